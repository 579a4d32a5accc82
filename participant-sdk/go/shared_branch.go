package vow

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// sharedPath replaces the path of a request in the names of shared branches, so that all calls agree on them.
const sharedPath = math.MaxUint64

// Each request on a shared branch also enlists a receipt, which is a branch without work. The commit must list it,
// so the coordinator detects a request whose response has not reached the initiator.
const receiptEnlistment, receiptNonce = 1, 1

// sharedBranch is an xa branch that several calls of one transaction continue. It keeps its connection until the
// coordinator's command prepares it. One request or command holds it at a time, and only the holder may use its
// fields or remove it.
//
// The coordinator knows the branch by its enlistment. If the branch is lost, or a call reaches another process,
// the successor has another enlistment, and the coordinator rolls back the transaction.
type sharedBranch struct {
	*branch
	enlistment uint64
	paths      map[uint64]bool // of the requests that it has served
	isPrepared bool            // the entry remains, so that a repeated command gets the same vote

	idle    chan struct{}   // has a token while no call holds the branch
	removed context.Context // ends when the branch leaves the client's table
	expire  context.CancelFunc
}

// newSharedBranch returns a branch that the caller holds, and that has not begun.
func newSharedBranch(xid string, r *Resource) *sharedBranch {
	id := wire.NewBranchID(xid, wire.BranchName(sharedPath, r.name))
	s := &sharedBranch{
		branch:     &branch{BranchID: id, resource: r},
		enlistment: 1 + rand.Uint64N(math.MaxInt64),
		paths:      map[uint64]bool{},
		idle:       make(chan struct{}, 1),
	}
	s.removed, s.expire = context.WithCancel(context.Background())
	return s
}

// isNew reports whether the branch is in its first request, and therefore not yet in the client's table.
func (s *sharedBranch) isNew() bool { return len(s.paths) == 0 }

// takeShared waits until the caller holds the branch with this key. It returns nil if there is none.
func (p *process) takeShared(key, resource string) (*sharedBranch, error) {
	timeout := time.After(session.CallTimeout)
	for {
		entry, exists := p.shared.Load(key)
		if !exists {
			return nil, nil
		}

		s := entry.(*sharedBranch)
		select {
		case <-s.idle:
			return s, nil
		case <-s.removed.Done():
		case <-timeout:
			return nil, errs.SharedInUse.With(resource)
		}
	}
}

// put lets the next request or command take the branch.
func (s *sharedBranch) put() { s.idle <- struct{}{} }

// remove forgets the branch, and rolls it back unless it is prepared.
func (s *sharedBranch) remove() {
	if s.isActive() {
		s.abort(context.Background())
	}
	s.resource.process.shared.CompareAndDelete(s.Key(), s)
	s.expire()
}

// watch removes the branch at the deadline, at shutdown, or when its transaction has ended without a command for
// it, as after a change of the leader.
func (s *sharedBranch) watch(deadline time.Time) {
	p := s.resource.process
	ctx, cancel := context.WithDeadline(p.ctx, deadline)
	defer cancel()
	context.AfterFunc(s.removed, cancel)

	for async.Sleep(ctx, p.config.RecoveryInterval) {
		if p.cluster.PeekOutcome(ctx, s.XID).IsOutcome() {
			break
		}
	}

	select {
	case <-s.idle:
		s.remove()
	case <-s.removed.Done():
	}
}

// prepareOnce prepares the branch unless an earlier command has.
func (s *sharedBranch) prepareOnce(traceparent string) error {
	if s.isPrepared {
		return nil
	}

	p := s.resource.process
	ctx, span := p.startSpan(context.Background(), "vow.prepare", traceparent)
	err := errs.Protect(func() error { return s.prepare(ctx) })
	span.set("vow.resource", s.resource.name).end(s.XID, err, "prepared", "failed")

	if err != nil {
		p.log.WarnContext(ctx, "cannot prepare a shared branch", "xid", s.XID, "error", err)
	}
	s.isPrepared = err == nil
	return err
}
