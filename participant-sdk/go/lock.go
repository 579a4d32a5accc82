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

const (
	renewalsPerTTL = 5
	maxLockPoll    = 5 * time.Second // for which the leader holds one request for a lock
)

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

// lease covers all locks of a process.
type lease struct {
	path   string
	ctx    context.Context // ends when the lease is lost
	cancel context.CancelCauseFunc

	// Guarded by leaseKeeper.mu.
	expires  time.Time
	requests uint64
	locks    map[uint64]context.CancelCauseFunc // ends each lock, by the number of its request
}

// leaseKeeper opens the lease of a process when a lock needs one, and renews it.
type leaseKeeper struct {
	*process
	opening chan struct{} // held while a lease is being opened

	mu    sync.Mutex // guards the field below, and the mutable fields of leases
	lease *lease
}

// latest returns the last lease that was opened, which may have expired, or nil.
func (k *leaseKeeper) latest() *lease {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lease
}

var errLeaseExpired = errors.New("its lease was not renewed in time")

// isValid reports whether the lease lives. An expiry is permanent. The wall clock reveals a suspend of the
// system.
func (k *leaseKeeper) isValid(l *lease) bool {
	k.mu.Lock()
	defer k.mu.Unlock()

	now := time.Now()
	if now.After(l.expires) || now.Round(0).After(l.expires) {
		l.cancel(errLeaseExpired)
	}
	return l.ctx.Err() == nil
}

// currentLease returns a valid lease, and opens one if necessary.
func (k *leaseKeeper) currentLease(ctx context.Context) (*lease, error) {
	select {
	case k.opening <- struct{}{}:
		defer func() { <-k.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if k.lease != nil && k.isValid(k.lease) {
		return k.lease, nil
	}
	l, err := k.openLease(ctx)
	if err != nil {
		return nil, err
	}

	// Close would not end a lease that is stored after the cancellation.
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ctx.Err() != nil {
		return nil, errs.ErrClosed
	}
	k.lease = l
	return l, nil
}

// openLease requests a new lease, and starts to renew it.
func (k *leaseKeeper) openLease(ctx context.Context) (*lease, error) {
	var sent time.Time
	r := session.Request{
		Path:     "/v1/leases",
		Body:     wire.Object{"process": k.config.Process, "ttl_ms": k.config.LeaseTTL.Milliseconds()},
		FailFast: true,
		Before:   func(*session.Session) { sent = time.Now() },
	}
	var response struct {
		Lease uint64
		TTL   int64 `json:"ttl_ms"`
	}
	if _, err := k.cluster.Call(ctx, r, &response); err != nil {
		return nil, err
	}

	ttl := time.Duration(response.TTL) * time.Millisecond
	l := &lease{
		path:    fmt.Sprint("/v1/leases/", response.Lease),
		expires: sent.Add(ttl),
		locks:   map[uint64]context.CancelCauseFunc{},
	}
	l.ctx, l.cancel = context.WithCancelCause(k.ctx)
	k.workers.Go(func() { k.keepRenewing(l, ttl, sent) })
	return l, nil
}

// keepRenewing counts the TTL from the sending of a request, so that the lease ends here before it ends on
// the leader.
func (k *leaseKeeper) keepRenewing(l *lease, ttl time.Duration, sent time.Time) {
	defer l.cancel(errLeaseExpired)

	for async.Sleep(l.ctx, time.Until(sent.Add(ttl/renewalsPerTTL))) {
		ctx, cancel := context.WithDeadline(l.ctx, sent.Add(ttl))
		var response struct{ Revoked []uint64 }
		r := session.Request{Path: l.path + "/renew", Body: wire.Object{}}
		r.Before = func(*session.Session) { sent = time.Now() }
		_, err := k.cluster.Call(ctx, r, &response)
		cancel()
		if err != nil || !k.isValid(l) {
			return
		}

		k.mu.Lock()
		l.expires = sent.Add(ttl)
		for _, number := range response.Revoked {
			if end := l.locks[number]; end != nil {
				end(errors.New("an operator revoked it"))
			}
		}
		k.mu.Unlock()
	}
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
