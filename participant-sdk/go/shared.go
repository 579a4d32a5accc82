package vow

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// sharedPath replaces the path of a request in the names of shared branches, so that all calls agree on them.
const sharedPath = math.MaxUint64

// Each request on a shared branch also enlists a receipt, which is a branch without work. The commit must list it,
// so the coordinator detects a request whose response has not reached the initiator.
const receiptEnlistment, receiptNonce = 1, 1

// Each request on a shared branch has a savepoint, to which an expected error returns.
const (
	beginCall  = "savepoint vow_call"
	revertCall = "rollback to savepoint vow_call"
	endCall    = "release savepoint vow_call"
)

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

	idle    chan struct{}   // has a token while nobody holds the branch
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

// takeShared waits until the caller holds the branch with this key. If there is none, it adds and returns
// fresh, which may be nil.
func (p *process) takeShared(key, resource string, fresh *sharedBranch) (*sharedBranch, error) {
	timeout := time.After(session.CallTimeout)
	for {
		entry, exists := p.shared.Load(key)
		if !exists && fresh != nil {
			entry, exists = p.shared.LoadOrStore(key, fresh)
		}
		if !exists {
			return fresh, nil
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
	s.resource.process.shared.Delete(s.Key())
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

// enlistShared ends the operation that enlist has entered, with an access to the resource's shared branch.
func (t *transaction) enlistShared(ctx context.Context, r *Resource) (*database.Access, error) {
	ctx, cancel := context.WithDeadline(ctx, t.deadline)
	defer cancel()

	s, err := t.continueShared(ctx, r)
	if err != nil {
		return nil, t.leave(r.name, err, noUpdate)
	}

	access := s.access
	err = t.leave(r.name, nil, func() {
		t.service.shared = append(t.service.shared, s)
		t.accesses = append(t.accesses, access)
	})
	if err != nil {
		s.remove()
	}
	return access, err
}

// continueShared takes or creates the resource's shared branch, and begins this request in it.
func (t *transaction) continueShared(ctx context.Context, r *Resource) (*sharedBranch, error) {
	if err := t.sendEnlistment(ctx, r, t.receipt(r), receiptEnlistment); err != nil {
		return nil, err
	}

	fresh := newSharedBranch(t.xid, r)
	s, err := t.process.takeShared(fresh.Key(), r.name, fresh)
	if err != nil {
		return nil, err
	}

	// Reject a duplicate or late request without harming the work of the others.
	if s.paths[t.path] {
		s.put()
		return nil, errs.DuplicateCall.With(r.name)
	}
	if s.isPrepared {
		s.put()
		return nil, wire.Verdict{Verdict: "rolled_back", Reason: "voted_after_commit"}.AsError(t.name, RolledBack)
	}
	s.paths[t.path] = true

	if s == fresh {
		err = t.beginShared(ctx, s)
	} else {
		s.access = s.active.OpenAccess()
	}
	if err == nil {
		err = s.active.Exec(ctx, beginCall)
	}
	if err != nil {
		s.remove()
		return nil, err
	}
	return s, nil
}

// beginShared enlists a new branch, and begins it. The enlistment comes first, because in the wrong process the
// handler would miss the writes of earlier calls, and could respond with a false 404.
func (t *transaction) beginShared(ctx context.Context, s *sharedBranch) error {
	t.process.workers.Go(func() { s.watch(t.deadline) }) // if the client is closed, the enlistment fails

	if err := t.sendEnlistment(ctx, s.resource, s.Branch, s.enlistment); err != nil {
		return err
	}
	return s.begin(ctx, t.deadline)
}

// receipt returns the name of this request's receipt for the resource.
func (t *transaction) receipt(r *Resource) string { return wire.BranchName(t.path, r.name) }

// sendEnlistment returns nil if the leader has accepted the shared branch or receipt.
func (t *transaction) sendEnlistment(ctx context.Context, r *Resource, name string, enlistment uint64) error {
	body := wire.Object{"branch": name, "resource": r.name, "enlistment": fmt.Sprint(enlistment)}
	v, err := t.process.cluster.Decide(ctx, session.Request{
		Path:     "/v1/transactions/" + t.xid + "/enlistments",
		Body:     body,
		FailFast: true,
		Before:   func(current *session.Session) { body["session"] = current.ID },
	})
	if errors.Is(err, session.ErrOutage) {
		return beginFailure(t.name, err)
	}
	return t.checkAccepted(v, err)
}

// handOverShared keeps or reverts the request's work in its shared branches, and leaves them to later calls. It
// returns their entries and those of the receipts for the response. The nonce 0 means that none has voted.
func (t *transaction) handOverShared(ctx context.Context, keep bool) (list []wire.Preparation, err error) {
	// Releasing the savepoint fails if the handler has swallowed an error that broke the branch.
	statements := []string{revertCall, endCall}
	if keep {
		statements = []string{endCall}
	}
	for _, s := range t.service.shared {
		if err := s.active.Exec(context.WithoutCancel(ctx), statements...); err != nil {
			return nil, err
		}
	}

	for _, s := range t.service.shared {
		list = append(list, wire.Preparation{Branch: s.Branch}, wire.Preparation{Branch: t.receipt(s.resource)})
		s.put()
	}
	t.service.shared = nil
	return list, nil
}

// abandonShared rolls back the shared branches that the request has not handed over.
func (t *transaction) abandonShared() {
	for _, s := range t.service.shared {
		s.remove()
	}
}

// dropShared removes the shared branch that a command names, if this process has it.
func (p *process) dropShared(cmd *wire.Command) error {
	s, err := p.takeShared(cmd.Key(), cmd.Resource, nil)
	if s != nil {
		s.remove()
	}
	return err
}

// prepareShared executes the command prepare: it votes for a shared branch or a receipt.
func (c *Client) prepareShared(cmd *wire.Command) {
	if cmd.Branch != wire.BranchName(sharedPath, cmd.Resource) {
		c.respondWithVote(cmd, wire.Vote{
			Preparation: wire.Preparation{Branch: cmd.Branch, Nonce: receiptNonce},
			Resource:    cmd.Resource,
			Kind:        "read_only",
			Enlistment:  receiptEnlistment,
		})
		return
	}

	s, err := c.takeShared(cmd.Key(), cmd.Resource, nil)
	if err != nil {
		c.cluster.Report(resultOf(cmd, err), session.NoDelay)
		return
	}

	// Start with a refusal, which stands if the branch is lost or fails to prepare.
	unprepared := wire.Preparation{Branch: cmd.Branch, Nonce: wire.NewNonce()}
	ballot := wire.Vote{Preparation: unprepared, Resource: cmd.Resource, Kind: "refused"}
	if s != nil {
		ballot.Preparation = s.Preparation
		ballot.Enlistment = s.enlistment
		if s.prepareOnce(cmd.Traceparent) {
			ballot.Kind = "prepared"
		}
	}

	v := c.respondWithVote(cmd, ballot)
	switch {
	case s == nil:
	case !s.isPrepared:
		s.remove()
	default:
		// After any verdict other than a rollback, or none, the vote may count, so the branch stays prepared.
		s.release(unfinished)
		s.put()
		if v.Verdict == "rolled_back" {
			c.dispatch(&wire.Command{BranchID: s.BranchID, Action: wire.Rollback, Resource: cmd.Resource})
		}
	}
}

// respondWithVote sends the vote and the report for the command prepare. Without a response, the verdict is zero.
func (p *process) respondWithVote(cmd *wire.Command, ballot wire.Vote) wire.Verdict {
	ctx, cancel := context.WithTimeout(p.ctx, session.CallTimeout)
	defer cancel()

	v, err := p.cluster.SendVote(ctx, cmd.XID, ballot)
	p.cluster.Report(resultOf(cmd, err), session.NoDelay)
	return v
}

// prepareOnce prepares the branch unless an earlier command has, and reports whether it is prepared.
func (s *sharedBranch) prepareOnce(traceparent string) bool {
	if s.isPrepared {
		return true
	}

	p := s.resource.process
	ctx, span := p.startSpan(context.Background(), "vow.prepare", traceparent)
	err := errs.Protect(func() error { return s.prepare(ctx) })
	span.set("vow.resource", s.resource.name).end(s.XID, err, "prepared", "failed")

	if err != nil {
		p.log.WarnContext(ctx, "cannot prepare a shared branch", "xid", s.XID, "error", err)
	}
	s.isPrepared = err == nil
	return s.isPrepared
}

// The checks for a self-deadlock slow down, because pg_locks is expensive when many transactions wait.
const (
	firstDeadlockCheck = 200 * time.Millisecond
	maxDeadlockCheck   = 800 * time.Millisecond
)

// watchForSelfDeadlock detects that a statement waits for a lock of an earlier, unshared call. Its lock timeout
// is then VOW-5060, because every retry would wait again. It returns when the handler does.
func (t *transaction) watchForSelfDeadlock(access *database.Access, pid uint32) {
	db := access.DB

	for pause := firstDeadlockCheck; async.Sleep(t.work, pause); pause = min(2*pause, maxDeadlockCheck) {
		if !access.IsBusy() {
			continue
		}

		// Best effort: without the result, the lock timeout is retried. A cancellation would close the connection.
		if db.WaitsForTransaction(context.WithoutCancel(t.work), pid, t.xid, wire.BranchName(t.path, db.Name)) {
			t.symptoms.selfDeadlock.Store(errs.SelfDeadlock.With(db.Name))
			return
		}
	}
}
