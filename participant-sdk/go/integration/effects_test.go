package integration

// This file tests effects that the rollback of a Tx or of a local transaction cannot undo.

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow"
)

func TestSagaOrCallbackCannotSurviveTheRollbackOfItsTx(t *testing.T) {
	s := startService(t, vow.Config{})
	var effects atomic.Int32
	expectError(t, vow.RegisterSaga(s.Client, s.name, func(*vow.Saga, any) (any, error) { return effects.Add(1), nil }), nil)

	for name, add := range map[string]func(context.Context) error{
		"saga": func(ctx context.Context) error {
			_, err := s.StartSaga(ctx, s.name, nil, vow.SagaOptions{})
			return err
		},
		"callback": func(ctx context.Context) error {
			return vow.AfterCommit(ctx, func(context.Context) error {
				effects.Add(1)
				return nil
			})
		},
	} {
		run := func(result error) error {
			return s.Run(background, name, func(ctx context.Context) error {
				expectError(t, pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
					expectError(t, add(ctx), nil)
					vow.Must(tx.Exec(ctx, withdraw))
					return result
				}), result)
				return s.withdraw(ctx)
			})
		}
		expectText(t, expectCode(t, run(errDeclined), "VOW-5004").Message, "has rolled back")
		expectError(t, run(nil), nil)
	}

	waitUntil(t, "the saga has run", func() bool { return effects.Load() >= 2 })
	expect(t, "the number of effects", effects.Load(), 2)
	s.expectBalance(t, 60)
}

func TestLocalTransactionCannotWriteThroughAService(t *testing.T) {
	s, payments := startService(t, vow.Config{}), startService(t, vow.Config{})
	address := payments.route(t, vow.ServeOptions{}, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			_ = payments.withdraw(r.Context())
		}
	})
	post := func(ctx context.Context) error {
		_, _ = send(ctx, services, "POST", address, "")
		return s.withdraw(ctx)
	}
	action := vow.Must(vow.RegisterTCC(background, s.db, "post", vow.TCC[int]{
		Try: func(ctx context.Context, _ *int) error { return post(ctx) },
	}))

	expectText(t, expectCode(t, s.db.Local(background, post), "VOW-5067").Remedy, "idempotency key")
	expectCode(t, s.Run(background, "try", func(ctx context.Context) error { return action.Try(ctx, new(int)) }), "VOW-5067")
	s.expectBalance(t, 100)
	payments.expectBalance(t, 100)

	expectError(t, s.db.Local(background, func(ctx context.Context) error {
		vow.Must(send(ctx, services, "GET", address, ""))
		return post(vow.WithoutTransaction(ctx))
	}), nil)
	payments.expectBalance(t, 90)
}
