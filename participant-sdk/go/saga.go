package vow

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const (
	maxSagaPartBytes       = 512 << 10
	maxSagasPerTransaction = 16
	maxSagaPoll            = 10 * time.Second // for which the leader holds one request of WaitForSaga
)

// SagaOptions configures the start of a saga.
type SagaOptions struct {
	// Key makes the start idempotent: a second start with this key returns the first saga.
	Key string
	// Labels are up to 15 search terms, such as {"order": "4711"}.
	Labels map[string]string
	// Timeout is the time after which the saga aborts; by default that of its definition, or 24 hours for
	// code.
	Timeout time.Duration
}

// SagaStatus is the state of a saga.
type SagaStatus struct {
	ID string `json:"saga"`
	// State is "running", "compensating", "completed", "compensated" or "forced".
	State       string          `json:"state"`
	Reason      string          `json:"reason"` // why the saga aborted
	Result      json.RawMessage `json:"result"`
	ResultError string          `json:"result_error"` // the reason why a completed saga has no result
}

// Finished reports whether the state is final.
func (s SagaStatus) Finished() bool { return s.State != "running" && s.State != "compensating" }

// sagaJSON encodes a part of a saga request.
func sagaJSON(part string, value any) (json.RawMessage, error) {
	raw, err := wire.Marshal(value)
	if err != nil {
		err = fmt.Errorf("cannot encode the saga's %s: %w", part, err)
		return nil, errs.BadOptions.With(err, "pass a JSON value")
	}
	if len(raw) > maxSagaPartBytes {
		return nil, errs.SagaRequestTooLarge.With(part, len(raw))
	}
	return raw, nil
}

// StartSaga starts a saga without waiting for it. saga is the name of a saga as code, or a definition: a
// [json.RawMessage], or any other value that encodes as a JSON object.
//
// If ctx has a transaction, the saga starts if and only if that commits. It then has no key. In a local
// transaction, such as that of a step or a try, StartSaga fails, because a rollback would not undo the start.
//
// If a transaction of the application, such as an sql.Tx, is open, its rollback prevents the commit.
func (c *Client) StartSaga(ctx context.Context, saga, input any, options SagaOptions) (status SagaStatus, err error) {
	if err := awaitIfLate(ctx, "a saga"); err != nil {
		return status, err
	}

	// An invalid request also prevents the commit of the transaction.
	body, err := startBody(saga, input, options)
	if t := transactionOf(ctx); t != nil {
		return t.startSaga(body, options.Key, err)
	}

	if localOf(ctx) != nil {
		err = errs.Nested.With("a saga")
	}
	err = cmp.Or(err, checkBypass(ctx, "Client.StartSaga"))
	if err != nil {
		return status, err
	}

	// Every start has a key, so that a retry of the request cannot start a second saga.
	key := cmp.Or(options.Key, randomKey())
	traceparent := c.traceparent(ctx)
	body["key"] = key
	body.Set(options.Key == "", "generated_key", true)
	body.Set(traceparent != "", "traceparent", traceparent)

	inDoubt, err := c.callSaga(ctx, session.Request{Path: "/v1/sagas", Body: body}, &status)
	if inDoubt && err != nil {
		return status, errs.SagaStartInDoubt.With(key, err)
	}
	return status, err
}

// startBody returns the fields of a start that are the same inside and outside a transaction.
func startBody(saga, input any, options SagaOptions) (wire.Object, error) {
	definition, definitionErr := sagaJSON("definition", saga)
	rawInput, inputErr := sagaJSON("input", input)
	labels, labelsErr := wire.FormatLabels(options.Labels)

	body := wire.Object{"saga": definition, "input": rawInput}
	body.Set(len(labels) > 0, "labels", labels)
	body.Set(options.Timeout > 0, "timeout_ms", max(options.Timeout.Milliseconds(), 1))
	return body, cmp.Or(definitionErr, inputErr, labelsErr)
}

func randomKey() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	return hex.EncodeToString(random[:])
}

// startSaga adds a saga to the commit request, unless failure says that the body is invalid.
func (t *transaction) startSaga(body wire.Object, key string, failure error) (status SagaStatus, err error) {
	err = t.enter("a saga", func() {
		if t.registered {
			failure = errs.RegisteredSaga.With()
		} else if t.initiator == nil || key != "" || len(t.sagas) == maxSagasPerTransaction {
			failure = errs.BadOptions.With("cannot start this saga in '"+t.name+"'",
				"start at most 16 sagas, without keys, and only in the service that began the transaction")
		}
	})
	if err != nil {
		return status, err
	}

	// The first saga has the xid as its ID, and the others add their index.
	err = t.leave("a saga", failure, func() {
		status = SagaStatus{ID: t.xid, State: "running"}
		if t.sagas != nil {
			status.ID += fmt.Sprint(".", len(t.sagas))
		}
		t.sagas = append(t.sagas, body)
		t.noteEnclosing(nil)
	})
	return status, err
}

// callSaga sends a start or a signal. If it may have taken effect despite an error, that error is only the
// cause.
func (c *Client) callSaga(ctx context.Context, r session.Request, response any) (inDoubt bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // a key may expire after ten
	defer cancel()

	// Outlast an outage only if an attempt may have taken effect, because a repetition then finds out.
	r.FailFast = true
	inDoubt, err = c.cluster.Call(ctx, r, response)
	if inDoubt && errors.Is(err, session.ErrOutage) {
		r.FailFast = false
		_, err = c.cluster.Call(ctx, r, response)
	}

	switch {
	case err == nil:
		return inDoubt, nil
	case session.HasCode(err, "invalid", "not_found", "conflict", "wrong_cluster"):
		return false, errs.SagaRequestRejected.With(err)
	case inDoubt:
		return true, err
	case session.IsDenied(err):
		return false, errs.AccessDenied.With("the saga", err)
	}
	return false, errs.SagaUnavailable.With(err)
}

// WaitForSaga waits until a saga has finished. If ctx ends first, it returns the latest status and the context's
// error, or [ErrOutcomeUnknown] if the coordinator has not responded.
func (c *Client) WaitForSaga(ctx context.Context, id string) (SagaStatus, error) {
	var last SagaStatus
	var wait time.Duration // the first request does not wait, so that there is a status when ctx ends

	for {
		var status SagaStatus
		path := fmt.Sprintf("/v1/sagas/%s/end?wait_ms=%d", url.PathEscape(id), wait.Milliseconds())
		_, err := c.cluster.Call(ctx, session.Request{Method: "GET", Path: path, Wait: wait}, &status)
		switch {
		case err != nil && ctx.Err() != nil && last.State != "":
			return last, ctx.Err()
		case session.IsDenied(err):
			return last, errs.AccessDenied.With(id, err)
		case session.HasCode(err, "invalid", "not_found"):
			return last, errs.SagaRequestRejected.With(err)
		case err != nil:
			return last, errs.SagaInDoubt.With(err)
		}

		if status.Finished() {
			return status, nil
		}
		last = status
		wait = maxSagaPoll
	}
}

// SignalResult tells whether a signal reached its saga.
type SignalResult string

// The results of a signal.
const (
	SignalAccepted     SignalResult = "accepted"
	SignalDuplicate    SignalResult = "duplicate" // only the first signal of a name counts
	SignalTimedOut     SignalResult = "timed_out" // the saga has stopped waiting
	SignalSagaFinished SignalResult = "saga_finished"
)

// SignalSaga sends a signal to a saga. It fails if ctx has a transaction, whose rollback would not withdraw the
// signal.
func (c *Client) SignalSaga(ctx context.Context, id, signal string, body any) (SignalResult, error) {
	return c.signal(ctx, "/v1/sagas/"+url.PathEscape(id)+"/signals/"+url.PathEscape(signal), wire.Object{}, body)
}

// SignalSagaByKey is like [Client.SignalSaga], for the saga with this name and [SagaOptions.Key].
func (c *Client) SignalSagaByKey(ctx context.Context, name, key, signal string, body any) (SignalResult, error) {
	return c.signal(ctx, "/v1/signals", wire.Object{"saga_name": name, "key": key, "signal": signal}, body)
}

func (c *Client) signal(ctx context.Context, path string, fields wire.Object, body any) (_ SignalResult, err error) {
	if err := awaitIfLate(ctx, "a signal"); err != nil {
		return "", err
	}
	if transactionOf(ctx) != nil || localOf(ctx) != nil {
		err = errs.BadOptions.With("cannot signal a saga inside a transaction: it would take effect even after a rollback",
			"send the signal after the commit, with vow.AfterCommit")
		return "", database.PreventCommit(ctx, err)
	}
	if err := checkBypass(ctx, "Client.SignalSaga"); err != nil {
		return "", err
	}

	fields["body"], err = sagaJSON("signal", body)
	if err != nil {
		return "", err
	}

	var response struct{ Result SignalResult }
	inDoubt, err := c.callSaga(ctx, session.Request{Path: path, Body: fields}, &response)

	// An earlier attempt whose response was lost may have delivered the signal.
	if inDoubt && (err != nil || response.Result == SignalSagaFinished) {
		return "", errs.SagaInDoubt.With(cmp.Or[any](err, "it has finished, perhaps after this signal"))
	}
	return response.Result, err
}
