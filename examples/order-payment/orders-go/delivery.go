package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"vow.invalid/vow"
)

// deliverySaga is a saga definition, which the coordinator runs by itself. Its argument is the couriers
// service's URL.
const deliverySaga = `{"name": "delivery", "steps": [
	{"name": "courier", "call": "POST %[1]s/reservations", "compensate": "POST %[1]s/cancellations",
	 "input": "$.input"},
	{"name": "assign", "call": "orders-db/assign-courier", "pivot": true,
	 "input": {"order": "$.input.order", "to": "$.input.to", "courier": "$.steps.courier.courier"}},
	{"name": "mail", "call": "POST %[1]s/mails",
	 "input": {"order": "$.input.order", "to": "$.input.customer", "courier": "$.steps.courier.courier"}}]}`

type delivery struct {
	Order    string `json:"order"`
	To       string `json:"to"`
	Customer string `json:"customer"`
	Courier  string `json:"courier,omitempty"`
}

func (s *service) registerDelivery(ctx context.Context) (err error) {
	// A registered transaction cannot start a saga, so the confirm of a TCC action does that. The confirm runs if
	// and only if the order commits, even after a crash.
	s.deliveries, err = vow.RegisterTCC(ctx, s.db, "start-delivery", vow.TCC[orderRequest]{
		Try:     func(context.Context, *orderRequest) error { return nil },
		Confirm: s.startDelivery,
	})

	step := vow.StepWithoutOutput(s.assignCourier, s.unassignCourier)
	return errors.Join(
		err,
		vow.RegisterStep(ctx, s.db, "assign-courier", step),
		vow.RegisterSaga(s.client, "approved-delivery", s.approvedDelivery),
	)
}

// startDelivery starts the saga of a committed order. The start is no part of the confirm's local transaction, so
// it needs a context of its own, and a key that makes a repeated confirm idempotent.
func (s *service) startDelivery(_ context.Context, request orderRequest) error {
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()

	var saga any = json.RawMessage(fmt.Sprintf(deliverySaga, s.couriers))
	if request.NeedsApproval {
		saga = "approved-delivery"
	}

	input := delivery{Order: request.ID, To: request.DeliverTo, Customer: request.Customer}
	options := vow.SagaOptions{Key: "delivery-" + request.ID, Labels: map[string]string{"order": request.ID}}
	_, err := s.client.StartSaga(ctx, saga, input, options)
	return err
}

// approvedDelivery is the same saga as code, with a wait for approval. Any instance of this service can
// resume it.
func (s *service) approvedDelivery(saga *vow.Saga, d delivery) (object, error) {
	couriers := "POST " + s.couriers

	var reservation struct{ Courier string }
	reserve := vow.StepOptions{
		Call:       couriers + "/reservations",
		Input:      d,
		Compensate: couriers + "/cancellations",
	}
	if err := saga.Step("courier", reserve, &reservation); err != nil {
		return nil, err
	}

	var approval struct{ Approved bool }
	if err := saga.WaitFor("approval", vow.WaitOptions{}, &approval); err != nil {
		return nil, err
	}
	if !approval.Approved {
		return nil, errors.New("the delivery was declined")
	}

	d.Courier = reservation.Courier
	assign := vow.StepOptions{Call: "orders-db/assign-courier", Input: d, Pivot: true}
	if err := saga.Step("assign", assign, nil); err != nil {
		return nil, err
	}

	d.To = d.Customer
	mail := vow.StepOptions{Call: couriers + "/mails", Input: d}
	err := saga.Step("mail", mail, nil)
	return object{"courier": d.Courier}, err
}

func (s *service) assignCourier(ctx context.Context, d delivery) error {
	if d.To == "nowhere" {
		return vow.Refuse("invalid delivery address")
	}

	tag, err := s.db.Exec(ctx, "UPDATE purchase SET courier = $1 WHERE id = $2", d.Courier, d.Order)
	if err == nil && tag.RowsAffected() == 0 {
		err = fmt.Errorf("unknown order %s", d.Order)
	}
	return err
}

func (s *service) unassignCourier(ctx context.Context, d delivery) error {
	_, err := s.db.Exec(ctx, "UPDATE purchase SET courier = NULL WHERE id = $1", d.Order)
	return err
}
