package vow

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const renewalsPerTTL = 5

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
