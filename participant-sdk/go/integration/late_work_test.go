package integration

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"

	"vow.invalid/vow"
)

// lateWork returns the kinds of work that a listener may do. Each withdraws once.
func (s service) lateWork(t *testing.T) map[string]func(context.Context) error {
	address := s.route(t, vow.ServeOptions{}, s.executing)
	serverOption, dialOption := grpcOptions(s.Client, trustAll)
	rpc, _ := serveGRPC(t, serverOption, dialOption, func(ctx context.Context, _ string) error { return s.withdraw(ctx) })

	return map[string]func(context.Context) error{
		"statement":   s.withdraw,
		"transaction": func(ctx context.Context) error { return s.Run(ctx, "listener", s.withdraw) },
		"local":       func(ctx context.Context) error { return s.db.Local(ctx, s.withdraw) },
		"callback":    func(ctx context.Context) error { return vow.AfterCommit(ctx, s.withdraw) },
		"gRPC":        func(ctx context.Context) error { return rpc(ctx, "") },
		"HTTP": func(ctx context.Context) error {
			_, err := send(ctx, services, "POST", address, withdraw)
			return err
		},
		"session": func(ctx context.Context) error {
			tx, err := s.db.Begin(ctx)
			if err != nil {
				return err
			}
			vow.Must(tx.Exec(ctx, withdraw))
			return tx.Commit(ctx)
		},
	}
}

// startListeners runs each kind of work once the function of the transaction in ctx has returned, and returns a
// function that collects their results.
func startListeners(ctx context.Context, work map[string]func(context.Context) error) (results func() map[string]error) {
	channels := map[string]chan error{}
	for name, fn := range work {
		result := make(chan error, 1)
		channels[name] = result
		context.AfterFunc(ctx, func() { result <- fn(context.WithoutCancel(ctx)) })
	}

	return func() map[string]error {
		collected := map[string]error{}
		for name, result := range channels {
			collected[name] = <-result
		}
		return collected
	}
}

func TestLateWorkFailsAndIsLoggedOnce(t *testing.T) {
	var log logBuffer
	s := startService(t, vow.Config{Logger: log.logger()})
	work := s.lateWork(t)

	var results func() map[string]error
	expectError(t, s.Run(background, "publish", func(ctx context.Context) error {
		results = startListeners(ctx, work)
		return s.withdraw(ctx)
	}), nil)

	for _, err := range results() {
		expectText(t, expectCode(t, err, "VOW-5005").Remedy, "Config.DeferLateWork")
	}
	expect(t, "the logged errors", log.count("VOW-5005"), 1)
	s.expectBalance(t, 90)
}

func TestDeferredWorkRunsOnlyAfterTheCommit(t *testing.T) {
	orders, payments := startService(t, vow.Config{}), startService(t, vow.Config{DeferLateWork: true})
	work := payments.lateWork(t)

	// The service only reads, so its caller would send no commit unless it prepared that branch.
	started := make(chan func() map[string]error, 1)
	publish := func(ctx context.Context) error {
		started <- startListeners(ctx, work)
		_, err := payments.db.Exec(ctx, "SELECT 1")
		return err
	}
	address := payments.route(t, vow.ServeOptions{}, func(_ http.ResponseWriter, r *http.Request) {
		expectError(t, publish(r.Context()), nil)
	})
	call := func(ctx context.Context) error {
		_, err := send(ctx, services, "POST", address, "")
		return err
	}

	balance := 100
	for initiator, begin := range map[*vow.Client]func(context.Context) error{payments.Client: publish, orders.Client: call} {
		for _, ending := range []error{errDeclined, nil} {
			expectError(t, initiator.Run(background, "publish", func(ctx context.Context) error {
				expectError(t, begin(ctx), nil)
				expect(t, "the balance before the outcome", payments.balance(), balance)
				return ending
			}), ending)

			for _, err := range (<-started)() {
				if ending != nil {
					expectText(t, expectCode(t, err, "VOW-5005").Message, "is not known to have committed")
					continue
				}
				expectError(t, err, nil)
				balance -= 10
			}
			payments.expectBalance(t, balance)
		}
	}
}

func TestStatementThatRacesWithTheReturnIsNeverLost(t *testing.T) {
	client := newClient(t, vow.Config{DeferLateWork: true})
	db := openSQL(t, client, "pgx", vow.DBOptions{})
	pool := wrap(client, uniqueName(), newPostgres())
	defer pool.Close()

	const withdrawSlowly = withdraw + " AND pg_sleep(0.01) IS NOT NULL"
	for name, exec := range map[string]func(ctx context.Context, statement string) error{
		"database/sql": func(ctx context.Context, statement string) error {
			_, err := db.ExecContext(ctx, statement)
			return err
		},
		"pgx": func(ctx context.Context, statement string) error {
			_, err := pool.Exec(ctx, statement)
			return err
		},
	} {
		// The listeners wait for the connection, and most are still waiting when the function returns.
		results := make([]error, 10)
		var listeners sync.WaitGroup
		expectError(t, client.Run(background, name, func(ctx context.Context) error {
			expectError(t, exec(ctx, "SELECT 1"), nil)
			for i := range results {
				listeners.Go(func() { results[i] = exec(context.WithoutCancel(ctx), withdrawSlowly) })
			}
			return exec(ctx, "SELECT pg_sleep(0.05)")
		}), nil)

		listeners.Wait()
		expectError(t, errors.Join(results...), nil)
		expectError(t, exec(background, "SELECT 1 / count(*) FROM account WHERE balance = 0"), nil)
	}
}
