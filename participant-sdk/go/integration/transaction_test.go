package integration

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"vow.invalid/vow"
)

func TestCancellationAfterPrepareRollsBack(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	var s service
	prepared := 0
	s = startService(t, vow.Config{Tracer: on("end vow.prepare", func() {
		prepared = s.prepared()
		cancel()
	})})
	err := s.Run(ctx, "withdraw", s.withdraw)
	expect(t, "the number of branches at the cancellation", prepared, 1)
	expectError(t, err, context.Canceled)
	expectError(t, err, vow.ErrRolledBack)
	s.expectBalance(t, 100)
}

func TestCancellationDuringCommitReturnsTheTrueOutcome(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	s := startService(t, vow.Config{Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
		isFirstCommit := strings.HasSuffix(r.URL.Path, "/commit") && ctx.Err() == nil
		if isFirstCommit {
			cancel()
		}
		return isFirstCommit
	})})
	expectError(t, s.Run(ctx, "withdraw", s.withdraw), nil)
	expectError(t, ctx.Err(), context.Canceled)
	s.expectBalance(t, 90)
}

func TestUnknownOutcomeIsNeitherRetriedNorRolledBack(t *testing.T) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	s := startService(t, vow.Config{Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
		return strings.HasSuffix(r.URL.Path, "/commit")
	})})
	attempts := 0
	options := vow.RunOptions{Timeout: 2 * time.Second, OutcomeTimeout: time.Millisecond, MaxAttempts: 2}
	err := s.RunWith(ctx, "withdraw", options, func(ctx context.Context) error {
		attempts++
		return s.withdraw(ctx)
	})
	expectError(t, err, vow.ErrOutcomeUnknown)
	expect(t, "the number of attempts", attempts, 1)
	expect(t, "the outcome", vow.Must(s.WaitForOutcome(ctx, expectCode(t, err, "VOW-2008").XID)), vow.Committed)
	waitUntil(t, "the branch is finished", func() bool { return s.prepared() == 0 })
	s.expectBalance(t, 90)
}

func TestPanicRollsBackAndReachesTheCaller(t *testing.T) {
	s := startService(t, vow.Config{})
	reserve := vow.Must(registerReservation(background, s.db))
	defer func() {
		expect(t, "the panic", recover(), "bug")
		s.expectBalance(t, 100)
		expect(t, "the reserved amount", s.query("SELECT sum(reserved) FROM account"), 0)
	}()
	_ = s.Run(background, "withdraw", func(ctx context.Context) error {
		expectError(t, errors.Join(s.withdraw(ctx), reserve.Try(ctx, &payment{Account: 2, Amount: 5})), nil)
		panic("bug")
	})
}

func TestLabelsReachTheCoordinator(t *testing.T) {
	s := startService(t, vow.Config{})
	var xids []string
	nap := map[string]any{"name": "nap", "steps": []any{map[string]any{"name": "nap", "sleep": "1h"}}}
	options := vow.RunOptions{MaxAttempts: 2, Labels: map[string]string{"order": s.name}}
	expectError(t, s.RunWith(background, "label", options, func(ctx context.Context) error {
		if xids = append(xids, vow.XID(ctx)); len(xids) == 1 {
			return &vow.Error{Retryable: true, Outcome: vow.RolledBack}
		}
		_, err := s.StartSaga(ctx, nap, nil, vow.SagaOptions{Labels: map[string]string{"trip": s.name}})
		return err
	}), nil)
	expect(t, "the number of the caller's labels", len(options.Labels), 1)
	for _, query := range []string{"history?label=order%3D" + s.name, "history?label=retry_of%3D" + xids[0],
		"sagas?label=trip%3D" + s.name} {
		waitUntil(t, query+" finds the second attempt", func() bool {
			response := vow.Must(http.Get("http://" + os.Getenv("VOW_ENDPOINTS") + "/v1/" + query))
			defer response.Body.Close()
			return strings.Contains(string(vow.Must(io.ReadAll(response.Body))), xids[1])
		})
	}
}

func TestPanicInAStepIsRetried(t *testing.T) {
	s := startService(t, vow.Config{})
	var attempts atomic.Int32
	expectError(t, vow.RegisterStep(background, s.db, "withdraw", vow.Step[any, any]{
		Execute: func(ctx context.Context, _ any) (any, error) {
			err := s.withdraw(ctx)
			if attempts.Add(1) == 1 {
				panic("bug")
			}
			return nil, err
		}}), nil)
	steps := []any{map[string]any{"name": "withdraw", "call": s.name + "/withdraw", "pivot": true}}
	saga := vow.Must(s.StartSaga(background, map[string]any{"name": "panic", "steps": steps}, nil, vow.SagaOptions{}))
	expect(t, "the state", vow.Must(s.WaitForSaga(background, saga.ID)).State, "completed")
	expect(t, "the number of attempts", attempts.Load(), 2)
	s.expectBalance(t, 90)
}

func TestPlainStepIsCompensatedWithTheSameKey(t *testing.T) {
	s := startService(t, vow.Config{})
	compensated := make(chan bool, 10)
	expectError(t, vow.RegisterPlainStep(s.Client, s.name+"/mail", vow.Step[any, string]{
		Execute: func(ctx context.Context, _ any) (string, error) { return vow.IdempotencyKey(ctx), nil },
		Compensate: func(ctx context.Context, _ any, key string) error {
			compensated <- key != "" && key == vow.IdempotencyKey(ctx)
			return nil
		}}), nil)
	expectError(t, vow.RegisterSaga(s.Client, s.name, func(saga *vow.Saga, _ any) (any, error) {
		if err := saga.Step("mail", vow.StepOptions{Call: s.name + "/mail"}, nil); err != nil {
			return nil, err
		}
		return nil, errDeclined
	}), nil)
	saga := vow.Must(s.StartSaga(background, s.name, nil, vow.SagaOptions{}))
	expect(t, "the state", vow.Must(s.WaitForSaga(background, saga.ID)).State, "compensated")
	expect(t, "the equality of the keys", <-compensated, true)
}

// Neither database sees the cycle, so only the lock timeout ends it.
func TestDeadlockAcrossDatabasesIsRetried(t *testing.T) {
	s := startService(t, vow.Config{})
	other := service{s.Client, wrap(s.Client, uniqueName(), newPostgres()), ""}
	defer other.Close()
	var attempts atomic.Int32
	var bothLocked sync.WaitGroup
	bothLocked.Add(2)
	results := make(chan error)
	for _, order := range [][2]service{{s, other}, {other, s}} {
		meet := sync.OnceFunc(func() {
			bothLocked.Done()
			bothLocked.Wait()
		})
		go func() {
			results <- s.RunWith(background, "deadlock", vow.RunOptions{MaxAttempts: 12}, func(ctx context.Context) error {
				attempts.Add(1)
				if err := order[0].withdraw(ctx); err != nil {
					return err
				}
				meet()
				return order[1].withdraw(ctx)
			})
		}()
	}
	expectError(t, errors.Join(<-results, <-results), nil)
	expect(t, "the presence of a retry", attempts.Load() > 2, true)
	s.expectBalance(t, 80)
	other.expectBalance(t, 80)
}

func TestStatementsOutsideTheTransactionFail(t *testing.T) {
	s := startService(t, vow.Config{})
	expectCode(t, s.withdraw(background), "VOW-5070")
	var kept context.Context
	expectError(t, s.Run(background, "keep", func(ctx context.Context) error {
		kept = context.WithoutCancel(ctx)
		return s.withdraw(ctx)
	}), nil)
	expectCode(t, s.withdraw(kept), "VOW-5005")
	expectCode(t, s.db.QueryRow(kept, "SELECT 1").Scan(new(int)), "VOW-5005")
	s.expectBalance(t, 90)
}

func TestLostLockNotifiesItsHolderAndPreventsTheCommit(t *testing.T) {
	var cut atomic.Bool
	s := startService(t, vow.Config{LeaseTTL: 2 * time.Second, Endpoints: lossyEndpoints(t, func(r *http.Request) bool {
		return cut.Load() && strings.HasSuffix(r.URL.Path, "/renew")
	})})
	lock := vow.Must(s.Lock(background, s.name, vow.LockOptions{}))
	_, err := s.Lock(background, s.name, vow.LockOptions{Try: true})
	expectError(t, err, vow.ErrLockTimeout)
	expectError(t, lock.Err(), nil)
	cut.Store(true)
	<-lock.Done()
	cut.Store(false)
	expectError(t, s.Run(background, "ignore the fence", func(ctx context.Context) error {
		_ = s.db.Fence(ctx, lock)
		return s.withdraw(ctx)
	}), vow.ErrLockLost)
	s.expectBalance(t, 100)
	next := vow.Must(s.Lock(background, s.name, vow.LockOptions{}))
	expect(t, "the rise of the token", next.Token() > lock.Token(), true)
}

func goroutines() []string {
	stacks := make([]byte, 4<<20)
	return regexp.MustCompile(`(?m)^goroutine \d+`).FindAllString(string(stacks[:runtime.Stack(stacks, true)]), -1)
}

func TestCloseEndsAllGoroutinesAndReleasesLocks(t *testing.T) {
	before := goroutines()
	s := startService(t, vow.Config{LeaseTTL: time.Minute})
	db := openSQL(t, s.Client, "mysql", vow.DBOptions{})
	expectError(t, s.Run(background, "both", func(ctx context.Context) error {
		vow.Must(db.ExecContext(ctx, withdraw))
		return s.withdraw(ctx)
	}), nil)
	lock := vow.Must(s.Lock(background, s.name, vow.LockOptions{}))
	db.Close()
	s.Close()
	waitUntil(t, "the new goroutines have ended", func() bool {
		return !slices.ContainsFunc(goroutines(), func(id string) bool { return !slices.Contains(before, id) })
	})
	expectError(t, lock.Err(), vow.ErrLockLost)
	expectError(t, s.Run(background, "late", s.withdraw), vow.ErrUnavailable)
	_, err := startService(t, vow.Config{}).Lock(background, s.name, vow.LockOptions{Try: true})
	expectError(t, err, nil)
}

func TestRunAndStartSagaFailInALocalTransaction(t *testing.T) {
	s := startService(t, vow.Config{})
	nest := func(ctx context.Context, _ *int) error {
		_, err := s.StartSaga(ctx, s.name, nil, vow.SagaOptions{})
		expectCode(t, err, "VOW-5004")
		expectCode(t, s.Run(ctx, "nested", s.withdraw), "VOW-5004")
		return nil
	}
	action := vow.Must(vow.RegisterTCC(background, s.db, "nest", vow.TCC[int]{Try: nest}))
	expectError(t, s.Run(background, "try", func(ctx context.Context) error { return action.Try(ctx, new(int)) }), nil)
	expectError(t, s.db.Local(background, func(ctx context.Context) error { return nest(ctx, nil) }), nil)
	s.expectBalance(t, 100)
}

func TestTryDoesNotWaitForTheConnectionOfItsOwnBranch(t *testing.T) {
	s := startService(t, vow.Config{})
	address := vow.Must(url.Parse(newPostgres()))
	address.RawQuery = "pool_max_conns=1"
	s.db = wrap(s.Client, uniqueName(), address.String())
	defer s.Close()
	reserve := vow.Must(registerReservation(background, s.db))
	expectError(t, s.RunWith(background, "both", vow.RunOptions{MaxAttempts: 1}, func(ctx context.Context) error {
		return errors.Join(s.withdraw(ctx), reserve.Try(ctx, &payment{Account: 2, Amount: 5}))
	}), nil)
	expect(t, "the sum", s.query("SELECT sum(balance) FROM account"), 185)
}

func TestGoexitInAConfirmIsRetried(t *testing.T) {
	s := startService(t, vow.Config{})
	var attempts atomic.Int32
	action := vow.Must(vow.RegisterTCC(background, s.db, "exit", vow.TCC[int]{
		Try: func(context.Context, *int) error { return nil },
		Confirm: func(ctx context.Context, _ int) error {
			if attempts.Add(1) <= 2 { // in the initiator's call, and in a command
				runtime.Goexit()
			}
			return s.withdraw(ctx)
		}}))
	expectError(t, s.Run(background, "try", func(ctx context.Context) error { return action.Try(ctx, new(int)) }), nil)
	waitUntil(t, "the try is confirmed", func() bool { return s.balance() == 90 })
}

func TestUnexpectedEOFIsRetriedOnlyIfItComesFromTheDatabase(t *testing.T) {
	s := startService(t, vow.Config{})
	for want, fail := range map[int]func(context.Context) error{
		1: func(context.Context) error { return io.ErrUnexpectedEOF },
		2: func(ctx context.Context) error {
			_ = s.socket(ctx).CloseRead()
			return s.db.QueryRow(ctx, "SELECT pg_sleep(0.5)").Scan(nil)
		},
	} {
		attempts := 0
		expectError(t, s.RunWith(background, "fail", twice, func(ctx context.Context) error {
			attempts++
			vow.Must(s.db.Exec(ctx, "SELECT 1"))
			return fail(ctx)
		}), io.ErrUnexpectedEOF)
		expect(t, "the number of attempts", attempts, want)
	}
}
