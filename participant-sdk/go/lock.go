package vow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const maxLockPoll = 5 * time.Second // for which the leader holds one request for a lock

// LockOptions configures a request for a named lock.
type LockOptions struct {
	Shared  bool
	Wait    time.Duration // 60 s by default
	Try     bool          // fail with ErrLockTimeout instead of queueing behind a holder
	Holding []*Lock       // the caller's other locks, which lets the coordinator detect deadlocks
}

// Lock is a named lock, held until [Lock.Unlock] or until the process fails to renew its lease. A paused
// holder cannot notice the loss in time, so protect its writes with [Resource.Fence].
type Lock struct {
	name          string
	number, token uint64
	keeper        *leaseKeeper
	lease         *lease
	ctx           context.Context
	cancel        context.CancelCauseFunc
	release       sync.Once
	scopes        []any // in which it was acquired
}

// Lock acquires a named lock. ctx limits only the wait. Acquire the lock before [Client.Run], and release it
// afterwards. If ctx has a transaction, a release before its end prevents the commit, unless the transaction has
// called [Resource.Fence] with the lock. For a lock that is unrelated to the transaction, use [WithoutTransaction].
//
// The error matches [ErrLockTimeout] if another owner still holds the lock at the end of the wait.
func (c *Client) Lock(ctx context.Context, name string, options LockOptions) (lock *Lock, err error) {
	ctx, span := c.startSpan(ctx, "vow.lock_wait", "")
	defer func() {
		failure := Outcome("failed")
		if errors.Is(err, ErrLockTimeout) {
			failure = "busy"
		}
		span.set("vow.resource", name).end("", err, "acquired", failure)
	}()

	end := time.Now().Add(cmp.Or(options.Wait, time.Minute))
	ctx, cancel := context.WithDeadline(ctx, end.Add(session.CallTimeout))
	defer cancel()

	// A request ends with its lease, and starts again under a new one.
	for {
		lock, err = c.leases.requestLock(ctx, name, options, end)
		if err == nil {
			lock.scopes = enclosingScopes(ctx)
			return lock, nil
		}
		if err != errLeaseExpired {
			return nil, lockError(name, err)
		}
		async.Sleep(ctx, session.RetryPause)
	}
}

// requestLock acquires the lock under the current lease.
func (k *leaseKeeper) requestLock(ctx context.Context, name string, options LockOptions, end time.Time,
) (*Lock, error) {
	l, err := k.currentLease(ctx)
	if err != nil {
		return nil, err
	}

	lock := &Lock{name: name, keeper: k, lease: l}
	lock.ctx, lock.cancel = context.WithCancelCause(l.ctx)
	k.mu.Lock()
	l.requests++
	lock.number = l.requests
	l.locks[lock.number] = lock.cancel
	k.mu.Unlock()

	if err := lock.acquire(ctx, options, end); err != nil {
		lock.Unlock() // the request may be queued or granted
		return nil, err
	}
	return lock, nil
}

// lockError turns the failure of a request for a lock into an Error.
func lockError(name string, err error) error {
	switch {
	case errs.As[*Error](err) != nil:
		return err
	case session.IsDenied(err):
		return errs.AccessDenied.With(name, err)
	case session.HasCode(err, "wrong_cluster"):
		return errs.BadOptions.With(err, "set the endpoints to the nodes of the home cluster")
	case session.IsRejected(err):
		return errs.BadOptions.With(err, "correct the lock's name or options")
	}
	return errs.LockUnavailable.With(name, err)
}

// acquire returns errLeaseExpired if the request must start again.
func (l *Lock) acquire(ctx context.Context, options LockOptions, end time.Time) error {
	body := l.requestBody(options)

	// Reuse the response in all iterations, so that a failed request leaves the last known state.
	var response struct {
		State  string
		Token  uint64
		Holder struct{ Process string }
		Cycle  []string
	}

	// The first request does not wait, so that a timeout can always name the holder.
	var wait time.Duration
	for {
		body["wait_ms"] = wait.Milliseconds()
		r := session.Request{Path: l.path(), Body: body, Wait: wait, FailFast: true}
		_, err := l.keeper.cluster.Call(ctx, r, &response)
		if session.HasCode(err, "not_found") {
			l.lease.cancel(errLeaseExpired)
		}

		holder := cmp.Or(response.Holder.Process, "another owner")
		switch {
		case err != nil && response.State == "waiting" && ctx.Err() != nil:
			return errs.WithCause(errs.LockHeld.With(l.name, holder), ctx.Err())
		case err != nil && !session.HasCode(err, "not_found"):
			return err
		case l.Err() != nil || response.State == "ended":
			return errLeaseExpired
		case response.State == "held":
			l.token = response.Token
			return nil
		case response.State == "deadlock":
			return errs.LockCycle.With(strings.Join(response.Cycle, " -> "), l.name)
		case response.State == "busy" || time.Until(end) < time.Millisecond:
			return errs.LockHeld.With(l.name, holder)
		}

		wait = max(min(time.Until(end), maxLockPoll), 0)
	}
}

func (l *Lock) requestBody(options LockOptions) wire.Object {
	// The number of a lock has a meaning only within its lease.
	var holding []uint64
	for _, other := range options.Holding {
		if other.lease == l.lease {
			holding = append(holding, other.number)
		}
	}

	body := wire.Object{"name": l.name}
	body.Set(options.Shared, "shared", true)
	body.Set(options.Try, "queue", false)
	body.Set(holding != nil, "holding", holding)
	return body
}

func (l *Lock) path() string { return fmt.Sprint(l.lease.path, "/locks/", l.number) }

// Token returns the fencing token, which is higher for each later holder.
func (l *Lock) Token() uint64 { return l.token }

// Done returns a channel that is closed when the lock is lost or released.
func (l *Lock) Done() <-chan struct{} { return l.ctx.Done() }

// Err returns nil while the lock is held, and afterwards an error that matches [ErrLockLost].
func (l *Lock) Err() error {
	if l.keeper.isValid(l.lease) && l.ctx.Err() == nil {
		return nil
	}
	return errs.LockIsLost.With(l.name, cmp.Or(context.Cause(l.ctx), errLeaseExpired))
}

// Unlock releases the lock, even a lost one. During an outage, or if the coordinator does not respond within two
// seconds, the release continues in the background. Further calls do nothing.
func (l *Lock) Unlock() {
	l.release.Do(func() {
		l.preventUnfencedCommit()

		k := l.keeper
		l.cancel(errors.New("it was released"))
		k.mu.Lock()
		delete(l.lease.locks, l.number)
		k.mu.Unlock()

		// The request runs in the background, so that it can outlast the caller's wait.
		waiting, done := context.WithTimeout(k.ctx, session.CallTimeout)
		defer done()
		k.workers.Go(func() {
			defer done()
			r := session.Request{Method: "DELETE", Path: l.path()}
			// Best effort: if the request fails, the lock ends with the lease.
			_, _ = k.cluster.Call(l.lease.ctx, r, nil)
		})
		if _, err := k.cluster.SessionUnlessOutage(waiting); err == nil {
			<-waiting.Done()
		}
	})
}

// preventUnfencedCommit fails the transaction that has acquired the lock, if that is still running. The next holder
// would miss its writes. After a fence, the fence's row stays locked until the commit.
func (l *Lock) preventUnfencedCommit() {
	err := errs.BadOptions.With("the lock '"+l.name+"' was released before its transaction committed",
		"fence with it first, or hold it around Client.Run; for an unrelated lock, use vow.WithoutTransaction")

	for _, enclosing := range l.scopes {
		switch scope := enclosing.(type) {
		case *transaction:
			if !scope.fences.has(l.name, l.token) {
				scope.failUnlessFunctionFails(err)
			}
		case *local:
			if !scope.fences.has(l.name, l.token) {
				scope.Fail(err)
			}
		}
	}
}

// enclosingScopes returns the scope of ctx. For a request, it adds the transactions that the request is running,
// because their functions may have captured its context.
func enclosingScopes(ctx context.Context) []any {
	scopes := []any{scopeOf(ctx)}
	request, _ := scopeOf(ctx).(outside)
	for _, inner := range request.running() {
		scopes = append(scopes, scopeOf(inner))
	}
	return scopes
}
