package integration

// This file tests payloads, inputs and outputs whose data would be lost in JSON.

import (
	"context"
	"sync"
	"testing"
	"time"

	health "google.golang.org/grpc/health/grpc_health_v1"

	"vow.invalid/vow"
)

func registerTypes[In, Out any](s service) error {
	return vow.RegisterStep(background, s.db, uniqueName(), vow.Step[In, Out]{})
}

func TestTypeThatJSONWouldTruncateIsRejected(t *testing.T) {
	type receipt struct{ id int }
	type nested struct{ Receipts map[string][]*receipt }
	s := startService(t, vow.Config{})

	_, tccErr := vow.RegisterTCC(background, s.db, "reserve", vow.TCC[receipt]{})
	sagaErr := vow.RegisterSaga(s.Client, s.name, func(*vow.Saga, receipt) (any, error) { return nil, nil })
	for _, err := range []error{tccErr, sagaErr, registerTypes[any, receipt](s), registerTypes[nested, any](s)} {
		expectText(t, expectCode(t, err, "VOW-5004").Message, "receipt.id")
	}

	type base struct{ ID int }
	type complete struct {
		base
		_       int
		mu      sync.Mutex
		cache   receipt `json:"-"`
		At      time.Time
		Next    *complete
		Message *health.HealthCheckRequest
	}
	expectError(t, registerTypes[*complete, struct{}](s), nil)
}

func TestStepRejectsAnInputWithoutAKnownField(t *testing.T) {
	type charge struct{ Amount int }
	var log logBuffer
	s := startService(t, vow.Config{Logger: log.logger()})

	execute := func(ctx context.Context, _ charge) error { return s.withdraw(ctx) }
	expectError(t, vow.RegisterStep(background, s.db, "charge", vow.StepWithoutOutput(execute, execute)), nil)
	expectError(t, vow.RegisterSaga(s.Client, s.name, func(saga *vow.Saga, input map[string]int) (any, error) {
		options := vow.StepOptions{Call: s.name + "/charge", Input: input, Retry: &vow.Retry{MaxAttempts: 1}}
		return nil, saga.Step("charge", options, nil)
	}), nil)

	run := func(input map[string]int) string {
		id := vow.Must(s.StartSaga(background, s.name, input, vow.SagaOptions{})).ID
		return vow.Must(s.WaitForSaga(background, id)).State
	}
	expect(t, "the state with a wrong name", run(map[string]int{"amount_cents": 30}), "compensated")
	expect(t, "the number of warnings", log.count("amount_cents"), 1)
	expect(t, "the state with a further field", run(map[string]int{"amount": 0, "tip": 1}), "completed")
	s.expectBalance(t, 90)
}

func TestStepWithOptionalFieldsAcceptsAnyObject(t *testing.T) {
	type notice struct {
		Note string `json:"note,omitempty"`
	}
	s := startService(t, vow.Config{})

	execute := func(ctx context.Context, _ notice) error { return s.withdraw(ctx) }
	expectError(t, vow.RegisterStep(background, s.db, "notify", vow.StepWithoutOutput(execute, execute)), nil)
	expectError(t, vow.RegisterSaga(s.Client, s.name, func(saga *vow.Saga, input map[string]int) (any, error) {
		options := vow.StepOptions{Call: s.name + "/notify", Input: input, Retry: &vow.Retry{MaxAttempts: 1}}
		return nil, saga.Step("notify", options, nil)
	}), nil)

	id := vow.Must(s.StartSaga(background, s.name, map[string]int{"order": 1}, vow.SagaOptions{})).ID
	expect(t, "the state", vow.Must(s.WaitForSaga(background, id)).State, "completed")
}
