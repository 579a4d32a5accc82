package integration

// This file tests effects that the rollback of a Tx or of a local transaction cannot undo.

import (
	"context"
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
