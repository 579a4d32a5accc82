package integration

// This file tests common mistakes and idioms of applications. Each must be atomic, or fail with a remedy.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/lib/pq"
	"gorm.io/gorm"

	"vow.invalid/vow"
	"vow.invalid/vow/vowpgx"
)

// inRequest calls fn with the context of a request without a transaction.
func inRequest(client *vow.Client, fn func(context.Context)) {
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { fn(r.Context()) })
	client.Middleware(vow.ServeOptions{})(handler).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil))
}

func TestContextOfTheRequestCannotWriteDuringItsTransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	paymentsURL := serve(t, paymentsHandler(s.Client, s.db))

	for name, mistake := range map[string]func(context.Context){
		"write":    func(ctx context.Context) { _ = s.withdraw(ctx) },
		"call":     func(ctx context.Context) { _, _ = send(ctx, services, "POST", paymentsURL, "") },
		"callback": func(ctx context.Context) { _ = vow.AfterCommit(ctx, s.withdraw) },
		"saga":     func(ctx context.Context) { _, _ = s.StartSaga(ctx, "unknown", nil, vow.SagaOptions{}) },
	} {
		t.Run(name, func(t *testing.T) {
			inRequest(s.Client, func(outer context.Context) {
				fn := func(context.Context) error {
					mistake(outer)
					return nil
				}
				expectCode(t, s.Run(outer, name, fn), "VOW-5070")
				expectCode(t, s.db.Local(outer, fn), "VOW-5070")
			})
			s.expectBalance(t, 100)
		})
	}
}

func TestContextOfTheRequestCannotWriteInARouteThatBeginsATransaction(t *testing.T) {
	s := startService(t, vow.Config{})

	inRequest(s.Client, func(outer context.Context) {
		handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { _ = s.withdraw(outer) })
		response := httptest.NewRecorder()
		route := s.Middleware(vow.ServeOptions{Mode: vow.Required})(handler)
		route.ServeHTTP(response, httptest.NewRequestWithContext(outer, "POST", "/", nil))
		expectText(t, response.Body.String(), "VOW-5070")
	})
	s.expectBalance(t, 100)
}

func TestContextOfTheRequestWorksAroundItsTransaction(t *testing.T) {
	s := startService(t, vow.Config{})

	inRequest(s.Client, func(outer context.Context) {
		expectError(t, s.withdraw(outer), nil)
		expectError(t, s.Run(outer, "deliberate", func(ctx context.Context) error {
			vow.Must(s.db.Exec(outer, "SELECT 1"))
			expectError(t, s.withdraw(vow.WithoutTransaction(outer)), nil)
			return vow.AfterCommit(ctx, func(context.Context) error { return s.withdraw(outer) })
		}), nil)
		expectError(t, s.withdraw(outer), nil)
	})
	s.expectBalance(t, 60)
}

// The transaction has another connection, which would lack settings such as a tenant's search path.
func TestConnectionFromBeforeTheTransactionIsRejected(t *testing.T) {
	const setting = "SELECT set_config('search_path', 'tenant', false)"
	s := startService(t, vow.Config{})
	db := openSQL(t, s.Client, "pgx", vow.DBOptions{})

	expectError(t, db.Ping(), nil)
	sqlConn := vow.Must(db.Conn(outside))
	vow.Must(sqlConn.ExecContext(outside, setting))
	pgxConn := vow.Must(s.db.Acquire(outside))
	defer pgxConn.Release()
	vow.Must(pgxConn.Exec(outside, setting))

	for name, use := range map[string]func(context.Context){
		"sql": func(ctx context.Context) { _, _ = sqlConn.ExecContext(ctx, withdraw) },
		"pgx": func(ctx context.Context) { _, _ = pgxConn.Exec(ctx, withdraw) },
		"pgx transaction": func(ctx context.Context) {
			tx := vow.Must(pgxConn.Begin(ctx))
			_, _ = tx.Exec(ctx, withdraw)
			_ = tx.Commit(ctx)
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectCode(t, s.Run(background, name, func(ctx context.Context) error {
				use(ctx)
				return nil
			}), "VOW-5068")
		})
	}

	// Back in the pool, the connection belongs to no caller.
	sqlConn.Close()
	expectError(t, s.Run(background, "pool", db.withdraw), nil)
}

func TestCallbackIsDroppedWithTheWritesOfItsTx(t *testing.T) {
	s := startService(t, vow.Config{})
	var called []error

	expectError(t, s.RunWith(background, "callbacks", once, func(ctx context.Context) error {
		for _, result := range []error{errDeclined, nil} {
			expectError(t, pgx.BeginFunc(ctx, s.db, func(tx pgx.Tx) error {
				vow.Must(tx.Exec(ctx, withdraw))
				expectError(t, vow.AfterCommit(ctx, func(context.Context) error {
					called = append(called, result)
					return nil
				}), nil)
				return result
			}), result)
		}
		return nil
	}), nil)
	expect(t, "the results whose callbacks ran", fmt.Sprint(called), "[<nil>]")
}

// GORM wraps each Create in a Tx.
func TestGORMWritesOfSeveralGoroutinesTakeTurns(t *testing.T) {
	forEachShop(t, func(t *testing.T, s shop) {
		numbers := []string{"a", "b", "c", "d", "e", "f"}
		expectError(t, s.client.RunWith(background, "parallel", once, func(ctx context.Context) error {
			errs := make([]error, len(numbers))
			var group sync.WaitGroup
			for i, number := range numbers {
				group.Go(func() { errs[i] = s.WithContext(ctx).Create(newOrder(number)).Error })
				group.Go(func() {
					_ = s.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
						return errors.Join(tx.Create(newOrder("declined")).Error, errDeclined)
					})
				})
			}
			group.Wait()
			return errors.Join(errs...)
		}), nil)
		s.expectOrders(t, numbers...)
	})
}

func TestStatementInTheSourceOfACopyFails(t *testing.T) {
	s := startService(t, vow.Config{})
	pool := vow.Must(pgxpool.New(background, newPostgres()))
	defer pool.Close()
	db := vowpgx.WrapWith(s.Client, uniqueName(), pool, vow.DBOptions{LockTimeout: 50 * time.Millisecond})

	options := vow.RunOptions{Timeout: 10 * time.Second, MaxAttempts: 1}
	err := s.RunWith(background, "copy", options, func(ctx context.Context) error {
		source := pgx.CopyFromSlice(1, func(int) ([]any, error) {
			var id int
			err := db.QueryRow(ctx, "SELECT 3").Scan(&id)
			return []any{id, 0}, err
		})
		_, err := db.CopyFrom(ctx, pgx.Identifier{"account"}, []string{"id", "balance"}, source)
		return err
	})
	expectText(t, expectCode(t, err, "VOW-5004").Remedy, "CopyFrom")
}

func TestTransactionsLeaveAConnectionForOtherStatements(t *testing.T) {
	s := startService(t, vow.Config{})
	db := wrap(s.Client, uniqueName(), newPostgres()+"?pool_max_conns=2")
	defer db.Close()

	errs := make([]error, 2)
	var group sync.WaitGroup
	for i := range errs {
		group.Go(func() {
			errs[i] = s.Run(background, "read outside", func(ctx context.Context) error {
				if _, err := db.Exec(ctx, "SELECT pg_sleep(0.2)"); err != nil {
					return err
				}
				forgotten, cancel := context.WithTimeout(background, 10*time.Second)
				defer cancel()
				_, err := db.Exec(forgotten, "SELECT 1")
				return err
			})
		})
	}
	group.Wait()
	expectError(t, errors.Join(errs...), nil)
}

func TestWriteOutsideThatWaitsForItsOwnTransactionIsNotRetried(t *testing.T) {
	s := startService(t, vow.Config{})
	attempts := 0

	err := s.RunWith(background, "blocked", vow.RunOptions{Timeout: 2 * time.Second, MaxAttempts: 2},
		func(ctx context.Context) error {
			attempts++
			return errors.Join(s.withdraw(ctx), s.withdraw(vow.WithoutTransaction(ctx)))
		})
	expectText(t, expectCode(t, err, "VOW-5006").Remedy, "WithoutTransaction")
	expect(t, "the number of attempts", attempts, 1)
}

func TestMistakesHaveTheirOwnRemedies(t *testing.T) {
	client := newClient(t, vow.Config{})
	postgres := openSQL(t, client, "pgx", vow.DBOptions{})
	libpq := openSQL(t, client, "postgres", vow.DBOptions{})
	mysql := openSQL(t, client, "mysql", vow.DBOptions{})
	exec := func(db database, statement string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := db.ExecContext(ctx, statement)
			return err
		}
	}

	for _, c := range []struct {
		name, remedy string
		mistake      func(context.Context) error
	}{
		{"advisory lock", "pg_advisory_xact_lock", exec(postgres, "SELECT pg_try_advisory_lock(7)")},
		{"named lock", "FOR UPDATE", exec(mysql, "SELECT GET_LOCK('a', 1)")},
		{"implicit commit", "TRUNCATE", exec(mysql, "TRUNCATE account")},
		{"copy", "INSERT", func(ctx context.Context) error {
			_, err := vow.Must(libpq.PrepareContext(ctx, pq.CopyIn("account", "id", "balance"))).ExecContext(ctx, 3, 0)
			return err
		}},
		{"begin without a context", "BeginTx", func(ctx context.Context) error {
			tx := vow.Must(postgres.Begin())
			defer tx.Rollback()
			_, err := tx.ExecContext(ctx, withdraw)
			return err
		}},
		{"ignored timeout", "statement's timeout", func(ctx context.Context) error {
			expectError(t, postgres.withdraw(ctx), nil)
			short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			defer cancel()
			_ = exec(postgres, "SELECT pg_sleep(3)")(short)
			return postgres.withdraw(ctx)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var e *vow.Error
			err := client.RunWith(background, c.name, once, c.mistake)
			expect(t, fmt.Sprintf("the presence of a code in %q", err), errors.As(err, &e), true)
			expectText(t, e.Remedy, c.remedy)
		})
	}

	expectError(t, client.Run(background, "allowed", exec(postgres, "SELECT pg_advisory_xact_lock(7), 'get_lock('")), nil)
}

// New code can have other types than the code that started the saga, or recorded its steps.
func TestValueThatCannotBeDecodedStallsASaga(t *testing.T) {
	client, name := newClient(t, vow.Config{}), uniqueName()
	expectError(t, vow.RegisterSaga(client, name, func(saga *vow.Saga, _ int) (amount int, err error) {
		if err := saga.Record("amount", func(context.Context) (any, error) { return "ten", nil }, &amount); err != nil {
			return 0, fmt.Errorf("the amount: %w", err)
		}
		return amount, nil
	}), nil)

	for input, cause := range map[any]string{"one": "cannot decode the input", 1: "the amount"} {
		id := vow.Must(client.StartSaga(background, name, input, vow.SagaOptions{})).ID

		var saga struct {
			State    string
			RunError string `json:"run_error"`
		}
		waitUntil(t, "the function has failed", func() bool {
			response := vow.Must(http.Get("http://" + os.Getenv("VOW_ENDPOINTS") + "/v1/sagas/" + id))
			defer response.Body.Close()
			expectError(t, json.NewDecoder(response.Body).Decode(&saga), nil)
			return saga.RunError != "" || saga.State != "running"
		})
		expect(t, "the state", saga.State, "running")
		expectText(t, saga.RunError, cause)
	}
}

func TestRequestThatIsRepeatedBelowTheTransportHasARemedy(t *testing.T) {
	s := startService(t, vow.Config{})
	db := openSQL(t, s.Client, "pgx", vow.DBOptions{LockTimeout: 50 * time.Millisecond})
	handler := s.Middleware(internal)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		vow.Must(db.ExecContext(r.Context(), "UPDATE account SET balance = 0 WHERE false"))
	}))

	_, err := s.post(serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(httptest.NewRecorder(), r) // this response is lost
		handler.ServeHTTP(w, r)
	})), once)
	expectText(t, fmt.Sprint(err), "repeated")
}

func TestRawConnectionOfTheRequestCannotBypassItsTransaction(t *testing.T) {
	s := startService(t, vow.Config{})

	inRequest(s.Client, func(outer context.Context) {
		conn := vow.Must(s.db.Acquire(outer))
		defer conn.Release()
		expectError(t, conn.Conn().Ping(outer), nil)

		expectCode(t, s.Run(outer, "raw", func(ctx context.Context) error {
			conn.Conn()
			return s.withdraw(ctx)
		}), "VOW-5070")
	})
	s.expectBalance(t, 100)
}

func TestMistakesInStepsHaveTheirOwnRemedies(t *testing.T) {
	s := startService(t, vow.Config{})

	mandatory := &http.Client{Transport: &vow.Transport{Hosts: []string{"payments"}, Mandatory: true}}
	err := s.db.Local(background, func(ctx context.Context) error {
		_, err := send(ctx, mandatory, "GET", "http://payments", "")
		return err
	})
	expectText(t, expectCode(t, err, "VOW-5065").Remedy, "without Mandatory")

	write := func(ctx context.Context, _ any) error { return vow.Refuse(fmt.Sprint(s.withdraw(ctx))) }
	nothing := func(context.Context, any) error { return nil }
	expectError(t, vow.RegisterPlainStep(s.Client, s.name+"/write", vow.StepWithoutOutput(write, nothing)), nil)
	expectError(t, vow.RegisterSaga(s.Client, s.name, func(saga *vow.Saga, _ any) (any, error) {
		return nil, saga.Step("write", vow.StepOptions{Call: s.name + "/write"}, nil)
	}), nil)

	id := vow.Must(s.StartSaga(background, s.name, nil, vow.SagaOptions{})).ID
	expectText(t, vow.Must(s.WaitForSaga(background, id)).Reason, "RegisterStep")
	s.expectBalance(t, 100)
}
