package vow

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"time"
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
	raw, err := marshal(value)
	if err != nil {
		err = fmt.Errorf("cannot encode the saga's %s: %w", part, err)
		return nil, errBadOptions.with(err, "pass a JSON value")
	}
	if len(raw) > maxSagaPartBytes {
		return nil, errSagaRequestTooLarge.with(part, len(raw))
	}
	return raw, nil
}

// StartSaga starts a saga without waiting for it. saga is the name of a saga as code, or a definition: a
// [json.RawMessage], or any other value that encodes as a JSON object.
//
// If ctx has a transaction, the saga starts if and only if that commits. It then has no key. In a local
// transaction, such as that of a step or a try, StartSaga fails, because a rollback would not undo the start.
func (c *Client) StartSaga(ctx context.Context, saga, input any, options SagaOptions) (status SagaStatus, err error) {
	// An invalid request also prevents the commit of the transaction.
	body, err := startBody(saga, input, options)
	if t := transactionOf(ctx); t != nil {
		return t.startSaga(body, options.Key, err)
	}

	if localOf(ctx) != nil {
		err = errNested.with("a saga")
	}
	err = cmp.Or(err, checkBypass(ctx, "Client.StartSaga"))
	if err != nil {
		return status, err
	}

	// Every start has a key, so that a retry of the request cannot start a second saga.
	key := cmp.Or(options.Key, randomKey())
	traceparent := c.traceparent(ctx)
	body["key"] = key
	body.set(options.Key == "", "generated_key", true)
	body.set(traceparent != "", "traceparent", traceparent)

	inDoubt, err := c.callSaga(ctx, request{path: "/v1/sagas", body: body}, &status)
	if inDoubt && err != nil {
		return status, errSagaStartInDoubt.with(key, err)
	}
	return status, err
}

// startBody returns the fields of a start that are the same inside and outside a transaction.
func startBody(saga, input any, options SagaOptions) (object, error) {
	definition, definitionErr := sagaJSON("definition", saga)
	rawInput, inputErr := sagaJSON("input", input)
	labels, labelsErr := formatLabels(options.Labels)

	body := object{"saga": definition, "input": rawInput}
	body.set(len(labels) > 0, "labels", labels)
	body.set(options.Timeout > 0, "timeout_ms", max(options.Timeout.Milliseconds(), 1))
	return body, cmp.Or(definitionErr, inputErr, labelsErr)
}

func randomKey() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	return hex.EncodeToString(random[:])
}

// startSaga adds a saga to the commit request, unless failure says that the body is invalid.
func (t *transaction) startSaga(body object, key string, failure error) (status SagaStatus, err error) {
	err = t.enter("a saga", func() {
		if t.registered {
			failure = errRegisteredSaga.with()
		} else if t.origin == nil || key != "" || len(t.sagas) == maxSagasPerTransaction {
			failure = errBadOptions.with("cannot start this saga in '"+t.name+"'",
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
	})
	return status, err
}

// callSaga sends a start or a signal. If it may have taken effect despite an error, that error is only the
// cause.
func (c *Client) callSaga(ctx context.Context, r request, response any) (inDoubt bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // a key may expire after ten
	defer cancel()

	inDoubt, err = c.call(ctx, r, response)
	switch {
	case err == nil:
		return inDoubt, nil
	case hasCode(err, "invalid", "not_found", "conflict", "wrong_cluster"):
		return false, errSagaRequestRejected.with(err)
	case inDoubt:
		return true, err
	case isDenied(err):
		return false, errAccessDenied.with("the saga", err)
	}
	return false, errSagaUnavailable.with(err)
}

// WaitForSaga waits until a saga has finished. If ctx ends first, it returns the latest status and the context's
// error, or [ErrOutcomeUnknown] if the coordinator has not responded.
func (c *Client) WaitForSaga(ctx context.Context, id string) (SagaStatus, error) {
	var last SagaStatus
	var wait time.Duration // the first request does not wait, so that there is a status when ctx ends

	for {
		var status SagaStatus
		path := fmt.Sprintf("/v1/sagas/%s/end?wait_ms=%d", url.PathEscape(id), wait.Milliseconds())
		_, err := c.call(ctx, request{method: "GET", path: path, wait: wait}, &status)
		switch {
		case err != nil && ctx.Err() != nil && last.State != "":
			return last, ctx.Err()
		case isDenied(err):
			return last, errAccessDenied.with(id, err)
		case hasCode(err, "invalid", "not_found"):
			return last, errSagaRequestRejected.with(err)
		case err != nil:
			return last, errSagaInDoubt.with(err)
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

// SignalSaga sends a signal to a saga. It is not part of a transaction in ctx.
func (c *Client) SignalSaga(ctx context.Context, id, signal string, body any) (SignalResult, error) {
	return c.signal(ctx, "/v1/sagas/"+url.PathEscape(id)+"/signals/"+url.PathEscape(signal), object{}, body)
}

// SignalSagaByKey is like [Client.SignalSaga], for the saga with this name and [SagaOptions.Key].
func (c *Client) SignalSagaByKey(ctx context.Context, name, key, signal string, body any) (SignalResult, error) {
	return c.signal(ctx, "/v1/signals", object{"saga_name": name, "key": key, "signal": signal}, body)
}

func (c *Client) signal(ctx context.Context, path string, fields object, body any) (_ SignalResult, err error) {
	fields["body"], err = sagaJSON("signal", body)
	if err != nil {
		return "", err
	}

	var response struct{ Result SignalResult }
	inDoubt, err := c.callSaga(ctx, request{path: path, body: fields}, &response)

	// An earlier attempt whose response was lost may have delivered the signal.
	if inDoubt && (err != nil || response.Result == SignalSagaFinished) {
		return "", errSagaInDoubt.with(cmp.Or[any](err, "it has finished, perhaps after this signal"))
	}
	return response.Result, err
}
