package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

type service struct {
	client                                *vow.Client
	db                                    *vowpgx.Pool
	http                                  *http.Client // adds each request to the transaction in its context
	inventory, billing, loyalty, couriers string       // base URLs
	timeout                               time.Duration
	deliveries                            *vow.Action[orderRequest]
}

type orderRequest struct {
	ID            string `json:"id"`
	Customer      string `json:"customer"`
	Item          string `json:"item"`
	Quantity      int64  `json:"quantity"`
	DeliverTo     string `json:"deliver_to"` // empty if the customer picks the order up
	NeedsApproval bool   `json:"needs_approval"`
}

type order struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Item     string `json:"item"`
	Quantity int64  `json:"quantity"`
	Amount   int64  `json:"amount"`
	Courier  string `json:"courier,omitempty"` // set by the delivery saga
}

type object = map[string]any

// place deducts the stock, bills and rewards the customer, and records the order, all in the transaction of ctx.
func (s *service) place(ctx context.Context, request orderRequest) (order, error) {
	o := order{ID: request.ID, Customer: request.Customer, Item: request.Item, Quantity: request.Quantity}

	var allocation struct{ Amount int64 }
	stock := object{"item": o.Item, "quantity": o.Quantity}
	if err := s.post(ctx, s.inventory+"/allocations", stock, &allocation); err != nil {
		return order{}, err
	}

	var invoice struct{ Amount int64 }
	bill := object{"order": o.ID, "customer": o.Customer, "amount": allocation.Amount}
	if err := s.post(ctx, s.billing+"/invoices", bill, &invoice); err != nil {
		return order{}, err
	}

	var reward struct{ Points int64 }
	if err := s.post(ctx, s.loyalty+"/rewards", bill, &reward); err != nil {
		return order{}, err
	}

	o.Amount = invoice.Amount
	_, err := s.db.Exec(ctx,
		"INSERT INTO purchase(id, customer, item, quantity, amount, deliver_to) VALUES ($1, $2, $3, $4, $5, $6)",
		o.ID, o.Customer, o.Item, o.Quantity, o.Amount, request.DeliverTo)
	if err != nil || request.DeliverTo == "" {
		return o, err
	}
	return o, s.deliveries.Try(ctx, &request)
}

// find returns the order with this ID, or pgx.ErrNoRows.
func (s *service) find(ctx context.Context, id string) (order, error) {
	rows, _ := s.db.Query(ctx, // the rows report the error
		"SELECT id, customer, item, quantity, amount, COALESCE(courier, '') FROM purchase WHERE id = $1", id)
	return pgx.CollectOneRow(rows, pgx.RowToStructByPos[order])
}

// post calls another service in the transaction of ctx.
func (s *service) post(ctx context.Context, url string, body, result any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := s.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if err := vow.CheckResponse(response); err != nil {
		return err
	}
	return json.NewDecoder(response.Body).Decode(result)
}

func (s *service) postOrder(w http.ResponseWriter, r *http.Request) {
	var request orderRequest
	err := json.NewDecoder(r.Body).Decode(&request)
	isComplete := request.ID != "" && request.Customer != "" && request.Item != "" && request.Quantity >= 0
	if err != nil || !isComplete {
		const detail = "expected an id, a customer, an item and a quantity"
		respond(w, http.StatusBadRequest, object{"detail": detail})
		return
	}

	var placed order
	var status int
	options := vow.RunOptions{
		Registered:  true, // so that Seata's client can join
		Timeout:     s.timeout,
		MaxAttempts: 3, // the customer is waiting
	}
	err = s.client.RunWith(r.Context(), "place-order", options, func(ctx context.Context) (err error) {
		status = http.StatusOK // a repeated request returns the existing order
		placed, err = s.find(ctx, request.ID)
		if errors.Is(err, pgx.ErrNoRows) {
			status = http.StatusCreated
			placed, err = s.place(ctx, request)
		}
		return err
	})
	if err != nil {
		respondError(w, err)
		return
	}
	respond(w, status, placed)
}

func (s *service) getOrder(w http.ResponseWriter, r *http.Request) {
	var found order
	options := vow.RunOptions{MaxAttempts: 3}
	err := s.client.RunWith(r.Context(), "get-order", options, func(ctx context.Context) (err error) {
		found, err = s.find(ctx, r.PathValue("id"))
		return err
	})
	if err != nil {
		respondError(w, err)
		return
	}
	respond(w, http.StatusOK, found)
}

// respondError tells the customer whether the order was rejected, may have been placed, or can be retried.
func respondError(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	body := object{"detail": err.Error()}

	var problem *vow.Problem
	switch {
	case errors.Is(err, vow.ErrOutcomeUnknown):
		status = http.StatusAccepted
	case errors.Is(err, pgx.ErrNoRows):
		status = http.StatusNotFound
	case errors.As(err, &problem) && isRejection(problem):
		status = problem.Status
		body["detail"] = problem.Detail
	}

	var failure *vow.Error
	if errors.As(err, &failure) {
		body["code"] = failure.Code
		body["xid"] = failure.XID
	}
	respond(w, status, body)
}

// isRejection reports whether a service has declined the order for a business reason.
func isRejection(p *vow.Problem) bool {
	return !p.Retryable && (p.Status == http.StatusPaymentRequired || p.Status == http.StatusConflict)
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // a customer without the response retries
}
