package vow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// state is the progress of this process's part of a transaction. It tells who may still roll back the branches.
//
//	working --> preparing --> voting --> committing
//	                |                        ^
//	                +------------------------+
//
//	From       To          Function         When
//	working    preparing   stopWork         the function has returned or panicked
//	preparing  voting      startVoting      before the votes of a called service, or of a registered initiator
//	preparing  committing  startCommitting  before a native commit request, which carries the votes
//	voting     committing  startCommitting  before a registered commit request
//
// run can return in any state after working, which then shows how far the attempt has come. The outcome is its
// result, and not a state, because only the coordinator knows it once a vote is out.
type state int

const (
	// working means that the function runs. Its goroutines may add branches, calls and sagas.
	working state = iota
	// preparing means that further work is rejected. No vote has been sent, so the process may roll back alone.
	preparing
	// voting means that a vote may have been sent, so only the coordinator's verdict allows a rollback.
	voting
	// committing means that the commit request may also have been sent, so the transaction may have committed.
	committing
)

// mayHaveVoted reports whether only the coordinator's verdict allows a rollback.
func (s state) mayHaveVoted() bool { return s == voting || s == committing }

// transaction is this process's part of one attempt, as the initiator or as a called service. Its owner is the
// goroutine that calls run.
type transaction struct {
	// These never change once the function runs.
	process    *process
	name, xid  string
	path       uint64
	deadline   time.Time
	registered bool            // the kind of the xid; see registered.go
	mode       CallMode        // of its calls, unless their host has its own
	initiator  *initiator      // nil in a called service
	work       context.Context // ends when the function returns, or at the deadline

	enlisting   sync.Mutex    // held while an xa branch begins
	sharedTurn  chan struct{} // has an element while a shared call is in flight
	outcome     outcome
	lateWorkLog sync.Once
	symptoms    symptoms
	fences      fenceSet

	// mayHaveRegistered means that a vote may have added a branch to the registered transaction.
	mayHaveRegistered atomic.Bool

	mu    sync.Mutex // guards the fields below; after the state working, only the owner changes them
	state state
	effects
	service service // unused by an initiator
}

// initiator is the part of a transaction that exists only in the process that has begun it.
type initiator struct {
	session *session.Session // has issued the xid
	options RunOptions
	labels  []string
	retryBy time.Time // no attempt follows a failure after this time, which is zero in the last one
}

// service is the part of a transaction that only a called service uses.
type service struct {
	instance instance
	hasMode  bool // false for a caller of release 0.2.0, or Seata's client

	// These are the options of its routes.
	share       SharePolicy
	allowUnused bool

	shared  []*sharedBranch
	written []*Resource // those with an xa branch of its own that has not only read; see releaseReads

	pendingVote func() error // the rest of the request's work, if that follows the response
}

// outcome is the end of the whole transaction, as far as this process knows it; see outcome.go.
type outcome struct {
	voted       chan struct{} // closed when a called service has succeeded
	polling     sync.Once
	settled     chan struct{} // closed when isCommitted is final
	isCommitted atomic.Bool   // the commit is also visible, or the wait for that has ended
	isVisible   atomic.Bool   // the initiator knows that all branches have committed
}

// effects is everything that the function has done in the transaction.
type effects struct {
	pending      int // operations in progress
	calls, tries uint32
	failure      error  // prevents the commit
	recorded     *Error // the first failure that the SDK has detected

	branches  []*branch
	accesses  []*database.Access // to the xa branches, including the shared ones
	sagas     []wire.Object
	callbacks []func(context.Context) error // of AfterCommit
	enclosing []*database.Tx                // were open when a saga or a callback was added; see checkEnclosing

	remote           []wire.Preparation // the branches of other services
	relayed          bool               // the handler's response had such branches
	callsUntilBranch uint32             // the number of calls up to the latest one that has left a branch
	uses             useLog
}

// symptoms are observations that explain a failure. Any goroutine may record them.
type symptoms struct {
	wroteBeside  atomic.Bool           // a write has left the transaction, on a database on which it has a branch
	selfDeadlock atomic.Pointer[Error] // a statement has waited for an earlier call of this transaction
}

// newTransaction returns this process's part of a transaction. The session converts the deadline to the local clock.
func (p *process) newTransaction(s *session.Session, name string, x wire.XID) *transaction {
	return &transaction{
		process:    p,
		name:       name,
		xid:        x.String(),
		deadline:   s.LocalTime(x.DeadlineMs()),
		registered: x.Registered(),
		sharedTurn: make(chan struct{}, 1),
		outcome:    outcome{voted: make(chan struct{}), settled: make(chan struct{})},
	}
}

func transactionOf(ctx context.Context) *transaction {
	t, _ := scopeOf(ctx).(*transaction)
	return t
}

// XID returns the ID of the transaction in ctx, or "" if there is none.
func XID(ctx context.Context) string {
	if t := transactionOf(ctx); t != nil {
		return t.xid
	}
	return ""
}

// WithoutTransaction returns a context for work that belongs to no transaction, even if ctx has one. Use it for
// requests to third parties, and for the writes of jobs, migrations and tests, which then commit by themselves.
// It also leaves a snapshot.
func WithoutTransaction(ctx context.Context) context.Context {
	var scope outside
	if t := transactionOf(ctx); t != nil {
		scope.hidden = t
	}
	return withScope(ctx, scope)
}

func (t *transaction) isWorking() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state == working
}

// hasReleasedLateWork reports whether the contexts of the transaction now count as contexts without one.
func (t *transaction) hasReleasedLateWork() bool {
	return t.process.config.DeferLateWork && t.outcome.isCommitted.Load()
}

// rejectLateWork returns the error for work that begins after the function has returned.
func (t *transaction) rejectLateWork(what string) error {
	err := errs.LateWork.With(what)
	t.logLateWork(err)
	return err
}

// logLateWork logs the first such error, because a goroutine often drops it while the transaction commits.
func (t *transaction) logLateWork(err error) {
	t.lateWorkLog.Do(func() {
		t.process.log.Error("work has outlived its transaction, and has failed", "name", t.name, "xid", t.xid, "error", err)
	})
}

// stopWork rejects further work, and takes the connections back from the application. Further calls do nothing.
func (t *transaction) stopWork(interrupt context.CancelFunc) {
	t.mu.Lock()
	if t.state != working {
		t.mu.Unlock()
		return
	}
	if t.pending > 0 {
		t.record(errs.IncompleteCall.With(t.name))
	}
	t.state = preparing
	t.mu.Unlock()

	err := database.TakeBack(interrupt, t.accesses...)

	// A goroutine that has outlived the function may still classify its errors.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.record(err)
}

// startVoting must precede the first vote.
func (t *transaction) startVoting() { t.advance(voting, preparing) }

// startCommitting must precede each attempt at the commit request.
func (t *transaction) startCommitting() { t.advance(committing, preparing, voting, committing) }

// advance changes the state, which must be one of from.
func (t *transaction) advance(to state, from ...state) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !slices.Contains(from, t.state) {
		panic(fmt.Sprintf("vow: a transaction cannot go from state %d to %d", t.state, to))
	}
	t.state = to
}

// needsCoordinator reports whether this part of the transaction ends with a vote or a commit request.
func (t *transaction) needsCoordinator() bool {
	if t.initiator == nil {
		return len(t.branches) > 0
	}

	// Even a call that lists no branch needs the leader, which knows any that a gateway has dropped from the response.
	return t.registered || t.calls > 0 || len(t.branches)+len(t.sagas) > 0
}

// checkCancelled returns an Error if ctx has ended. It is valid only before the commit request.
func (t *transaction) checkCancelled(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}

	v := wire.Verdict{Verdict: "rolled_back", Reason: "requested", Message: ctx.Err().Error()}
	return errs.WithCause(v.AsError(t.name, RolledBack), ctx.Err())
}

// enter starts an operation that must succeed before the transaction can commit. It calls update under the
// mutex.
func (t *transaction) enter(what string, update func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.state != working {
		return t.rejectLateWork(what)
	}
	t.pending++
	update()
	return nil
}

// noUpdate is the update for enter or leave that changes nothing.
func noUpdate() {}

// Fail prevents the commit.
func (t *transaction) Fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == working {
		t.record(err)
	}
}

// failUnlessFunctionFails prevents the commit, but leaves an error of the function unchanged. It is for a mistake
// that cannot have caused that error.
func (t *transaction) failUnlessFunctionFails(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.state == working {
		t.failure = cmp.Or(t.failure, err)
	}
}

// firstFailure returns the first error that prevents the commit, or nil.
func (t *transaction) firstFailure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failure
}

// record keeps the first failure, and the first one that is an Error. It requires t.mu.
func (t *transaction) record(err error) {
	if t.failure == nil {
		t.failure = err
	}
	if t.recorded == nil {
		t.recorded = errs.As[*Error](err)
	}
}

// leave ends the operation with its result, and calls update after a success. It fails if the transaction has
// ended.
func (t *transaction) leave(what string, err error, update func()) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.state != working {
		return cmp.Or[error](err, errs.TransactionFinished.With(what))
	}

	t.pending--
	if err == nil {
		update()
	}
	t.record(err)
	return err
}

// noteEnclosing makes the commit depend on each open Tx that may write, apart from the exceptions. It requires t.mu.
func (t *transaction) noteEnclosing(exceptions []*database.Tx) {
	for _, a := range t.accesses {
		for _, tx := range a.OpenTxs() {
			if !tx.IsReadOnly && !slices.Contains(exceptions, tx) {
				t.enclosing = append(t.enclosing, tx)
			}
		}
	}
}

// checkEnclosing fails if a call, a saga or a callback may belong to work that the application has rolled back. A call
// cannot be reverted, and dropping the others would be wrong if the Tx is another goroutine's. The work must have stopped.
func (t *transaction) checkEnclosing() error {
	for _, access := range t.accesses {
		if access.HasRevertedCall() {
			return errs.BadOptions.With(
				"a savepoint or database session of "+access.DB.Name+" has rolled back, which cannot revert the call inside it",
				"call the service before or after it, or return the error from the transaction")
		}
	}

	for _, tx := range t.enclosing {
		if tx.IsUndone {
			return errs.BadOptions.With(
				"a database session of "+tx.Access.DB.Name+" has rolled back, but was open during StartSaga or AfterCommit",
				"call them after the session has committed, or return the session's error from the transaction")
		}
	}
	return nil
}
