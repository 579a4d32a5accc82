package vow

import (
	"cmp"
	"context"
	"slices"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const (
	confirmTimeout        = 5 * time.Second
	firstConfirmTimeout   = 100 * time.Millisecond // short, because the outcome is unknown until it ends
	defaultOutcomeTimeout = 30 * time.Second
	maxNameBytes          = 64
)

// prepare prepares the xa branches. A cancellation does not interrupt it, because a branch in doubt would
// keep its locks until recovery.
func (t *transaction) prepare(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	return inParallel(t.branches, func(b *branch) error {
		if !b.isActive() {
			return nil
		}
		if time.Now().After(t.deadline) {
			return errs.DeadlinePassed.With(b.resource.name, wire.Prepare)
		}

		ctx, span := t.process.startSpan(ctx, "vow.prepare", "")
		err := b.prepare(ctx)
		span.set("vow.resource", b.resource.name).end(t.xid, err, "prepared", "failed")
		return err
	})
}

// rollBack ends a transaction whose own branches have not voted.
func (t *transaction) rollBack(ctx context.Context, cause error) {
	// Best effort: if a rollback fails, recovery rolls the branch back.
	_ = inParallel(t.branches, func(b *branch) error { return b.finish(ctx, wire.Rollback, "") })

	// Notify the leader, because the called services may have voted, and would otherwise hold their locks
	// until the deadline. For a registered transaction, abort does that.
	if t.initiator != nil && t.calls > 0 && !t.registered && !t.requestRollback(ctx, errs.Brief(cause)) {
		t.requestRollbackLater(ctx, errs.Brief(cause))
	}
}

// requestRollbackLater repeats the request in the background until the deadline, because an outage may end sooner.
func (t *transaction) requestRollbackLater(ctx context.Context, reason string) {
	p, deadline := t.process, t.deadline
	request := t.rollbackRequest(ctx, wire.Object{"reason": reason})
	request.FailFast = false

	p.workers.Go(func() {
		ctx, cancel := context.WithDeadline(p.ctx, deadline)
		defer cancel()
		_, _ = p.cluster.Decide(ctx, request)
	})
}

// requestRollback reports whether the transaction is certain to be rolled back.
func (t *transaction) requestRollback(ctx context.Context, reason string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), session.CallTimeout)
	defer cancel()

	v, _ := t.process.cluster.Decide(ctx, t.rollbackRequest(ctx, wire.Object{"reason": reason}))
	return v.Verdict == "rolled_back"
}

func (t *transaction) rollbackRequest(ctx context.Context, body wire.Object) session.Request {
	return session.Request{
		Path:     "/v1/transactions/" + t.xid + "/rollback",
		Body:     t.describe(ctx, body),
		FailFast: !t.state.mayHaveVoted(),
	}
}

// describe adds the transaction's name, labels and trace to the body of an initiator's request.
func (t *transaction) describe(ctx context.Context, body wire.Object) wire.Object {
	traceparent := t.process.traceparent(ctx)
	body.Set(t.name != "", "name", errs.Truncate(t.name, maxNameBytes)) // an end user can choose a route's name
	body.Set(len(t.initiator.labels) > 0, "labels", t.initiator.labels)
	body.Set(traceparent != "", "traceparent", traceparent)
	return body
}

// outlive returns a context that ends at the deadline, or one call timeout after ctx.
func outlive(ctx context.Context, deadline time.Time) (context.Context, func()) {
	longer, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() {
		async.Sleep(longer, session.CallTimeout)
		cancel()
	})
	return longer, func() {
		stop()
		cancel()
	}
}

func (b *branch) preparedVote() wire.Vote {
	return wire.Vote{Preparation: b.Preparation, Resource: b.resource.name, Kind: "prepared"}
}

// preparations returns the own and the remote branches, sorted and without duplicates.
func (t *transaction) preparations() []wire.Preparation {
	list := append([]wire.Preparation{}, t.remote...)
	for _, b := range t.branches {
		list = append(list, b.Preparation)
	}

	slices.SortFunc(list, func(a, b wire.Preparation) int {
		return cmp.Or(cmp.Compare(a.Branch, b.Branch), cmp.Compare(a.Nonce, b.Nonce))
	})
	return slices.Compact(list)
}

// commit ends the initiator's transaction, whose branches are prepared.
func (t *transaction) commit(ctx context.Context) error {
	if t.registered {
		return t.commitRegistered(ctx)
	}
	if !t.needsCoordinator() {
		return nil
	}

	body := wire.Object{"preparations": t.preparations()}
	body.Set(t.sagas != nil, "sagas", t.sagas)
	return t.requestCommit(ctx, body)
}

// requestCommit sends the commit request, and executes the verdict.
func (t *transaction) requestCommit(ctx context.Context, body wire.Object) error {
	body = t.describe(ctx, body)

	// Usually this saves the second request. With a branch of its own, the initiator would wait for itself.
	var wait time.Duration
	if len(t.branches) == 0 && len(t.remote) > 0 && !t.registered {
		wait = firstConfirmTimeout
	}

	// Wait for the verdict even after ctx ends. Once the request may have been sent, only the coordinator can
	// decide the outcome.
	_, span := t.process.startSpan(ctx, "vow.decision", "")
	outcomeTimeout := cmp.Or(t.initiator.options.OutcomeTimeout, defaultOutcomeTimeout)
	deciding, cancel := outlive(ctx, t.deadline.Add(outcomeTimeout))
	defer cancel()
	v, err := t.process.cluster.Decide(deciding, t.commitRequest(body, wait))
	err = t.resolveOutcome(ctx, v, err)
	span.end(t.xid, err, Committed, errs.OutcomeOf(err))

	// End the session that issued the xid, because its further xids would fail for the same reason.
	if v.Reason == "leader_changed" || v.Reason == "unknown_session" || v.Reason == "session_retired" {
		t.initiator.session.End()
	}

	// Roll back the branches that have voted only if the rollback is certain. After an unknown outcome they
	// must stay prepared, because the transaction may have committed. Without a request, run cleans up.
	if err != nil {
		if t.state == committing && errs.OutcomeOf(err) == RolledBack {
			t.execute(ctx, wire.Rollback)
		}
		return err
	}

	// Commit the own branches, and wait for any others, so that the caller can read its own writes.
	allFinished := t.execute(ctx, wire.Commit)
	isConfirmed := wait > 0 && v.Unfinished == 0 // without a wait, a follower of 0.1.0 does not count the branches
	if !allFinished || (len(t.remote) > 0 && !isConfirmed) || t.registered {
		t.awaitConfirmation(ctx, body)
	}
	return nil
}

// commitRequest returns a request that carries the votes of a native transaction. It adds them to the body before
// each attempt, because a vote names the current session. The leader holds it for up to wait, until all branches are finished.
func (t *transaction) commitRequest(body wire.Object, wait time.Duration) session.Request {
	body.Set(wait > 0, "wait_finished_ms", wait.Milliseconds())

	before := func(s *session.Session) {
		t.startCommitting()
		if t.registered {
			return
		}

		votes := make([]wire.Vote, len(t.branches))
		for i, b := range t.branches {
			votes[i] = b.preparedVote()
			votes[i].XID = t.xid
			votes[i].Session = s.ID
		}
		body["votes"] = votes
	}
	return session.Request{Path: "/v1/transactions/" + t.xid + "/commit", Body: body, Wait: wait, Before: before}
}

// resolveOutcome turns the result of the commit request into that of the transaction, which is nil after a
// commit.
func (t *transaction) resolveOutcome(ctx context.Context, v wire.Verdict, err error) error {
	switch {
	case t.state != committing:
		return errs.NoCoordinator.With(t.name, cmp.Or[any](err, v))
	case err != nil:
		return errs.InDoubt.With(t.name, err)
	case v.Verdict == "committed" || v.Verdict == "nothing_to_commit":
		return nil
	case v.Verdict == "rolled_back":
		return v.AsError(t.name, RolledBack)
	}

	// Any other verdict rejects only this attempt, and an earlier one whose response was lost may have been
	// accepted. Request a rollback, and report an unknown outcome unless the leader grants it.
	rolledBack := t.requestRollback(ctx, v.String())
	if rolledBack {
		return v.AsError(t.name, RolledBack)
	}
	return v.AsError(t.name, Unknown)
}

// awaitConfirmation repeats the commit request, which the leader now holds until all branches are finished.
// The transaction has committed whatever the response is.
func (t *transaction) awaitConfirmation(ctx context.Context, body wire.Object) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout+session.CallTimeout)
	defer cancel()

	t.process.cluster.FlushReports() // the leader also waits for the delayed reports of the own branches
	_, _ = t.process.cluster.Decide(ctx, t.commitRequest(body, confirmTimeout))
}

// execute applies a final verdict to the own branches, and reports whether it finished all of them.
func (t *transaction) execute(ctx context.Context, action wire.Action) bool {
	delay := session.ReportDelay
	if t.sagas != nil {
		delay = session.NoDelay // the sagas wait for the branches
	}

	ctx = context.WithoutCancel(ctx)
	err := inParallel(t.branches, func(b *branch) error { return b.finishAndReport(ctx, action, delay) })
	return err == nil
}

// WaitForOutcome waits until a transaction has committed or rolled back, or ctx ends. Call it with [Error.XID]
// after [ErrOutcomeUnknown]. The result is [Unknown] exactly if the error is not nil.
func (c *Client) WaitForOutcome(ctx context.Context, xid string) (Outcome, error) {
	v, err := c.cluster.Decide(ctx, session.OutcomeRequest(xid))
	switch {
	case err != nil:
		return Unknown, errs.InDoubt.With(xid, err)
	case v.Verdict == "committed":
		return Committed, nil
	case v.Verdict == "rolled_back" || v.Verdict == "nothing_to_commit":
		return RolledBack, nil
	}
	return Unknown, v.AsError(xid, Unknown)
}

// AfterCommit arranges for fn to run once the transaction in ctx has committed, for example to invalidate a
// cache or to send a mail. fn gets a context without a transaction, and its error is logged. It is lost if the
// process exits first or the outcome is unknown, so work that must happen belongs in a saga.
//
// In the process that began the transaction, fn runs before [Client.Run] returns. In a called service, it runs
// on another goroutine, and only if the transaction has a branch or a saga in any service.
//
// If a transaction of the application, such as an sql.Tx, has uncommitted writes, its rollback drops fn. If it
// is open without any, its rollback prevents the commit. The rollback of a nested transaction does neither.
//
// In a request without a transaction, or after [WithoutTransaction], AfterCommit calls fn immediately, and
// returns its error.
func AfterCommit(ctx context.Context, fn func(context.Context) error) error {
	const what = "vow.AfterCommit"

	switch scope := scopeOf(ctx).(type) {
	case outside:
		if err := checkBypass(ctx, what); err != nil {
			return err
		}
		return fn(ctx)
	case *local:
		return errs.BadOptions.With("cannot use "+what+" in a step, a TCC callback or a local transaction",
			"move the work to a later saga step, or run it after the local transaction")
	case *transaction:
		if err := scope.enter(what, noUpdate); err != nil {
			return err
		}

		owners := scope.owners(ctx)
		callback := func(ctx context.Context) error {
			if slices.ContainsFunc(owners, func(tx *database.Tx) bool { return tx.IsUndone }) {
				return nil
			}
			return fn(ctx)
		}
		return scope.leave(what, nil, func() {
			scope.callbacks = append(scope.callbacks, callback)
			scope.noteEnclosing(owners)
		})
	}

	// The caller may have lost the context of a transaction that has not committed yet.
	return errs.TransactionRequired.With(what)
}

// owners returns each Tx of the transaction that has uncommitted writes.
func (t *transaction) owners(ctx context.Context) (owners []*database.Tx) {
	t.mu.Lock()
	accesses := t.accesses
	t.mu.Unlock()

	for _, a := range accesses {
		if tx := a.Owner(ctx); tx != nil {
			owners = append(owners, tx)
		}
	}
	return owners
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

// checkEnclosing fails if a saga or a callback may belong to a Tx that has rolled back. Dropping it would be wrong if
// that Tx is another goroutine's. The work must have stopped.
func (t *transaction) checkEnclosing() error {
	for _, tx := range t.enclosing {
		if tx.IsUndone {
			return errs.BadOptions.With(
				"a database session of "+tx.Access.DB.Name+" has rolled back, but was open during StartSaga or AfterCommit",
				"call them after the session has committed, or return the session's error from the transaction")
		}
	}
	return nil
}

// runCallbacks calls the functions of AfterCommit in order.
func (t *transaction) runCallbacks(ctx context.Context) {
	for _, callback := range t.callbacks {
		err := errs.Protect(func() error { return callback(WithoutTransaction(ctx)) })
		if err != nil {
			t.process.log.ErrorContext(ctx, "a callback of AfterCommit failed",
				"name", t.name, "xid", t.xid, "error", err)
		}
	}
}

// runCallbacksLater runs the callbacks of a called service if its transaction commits. It polls the outcome,
// because the commands for the service's branches may go to another process.
func (t *transaction) runCallbacksLater(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(t.process.ctx, cancel)()

	committed := false
	giveUp := t.deadline.Add(defaultOutcomeTimeout)
	for polls := 0; time.Now().Before(giveUp); polls++ {
		if !async.Sleep(ctx, async.Backoff(polls, session.RetryPause, time.Second)) {
			return
		}
		v := t.process.cluster.PeekOutcome(ctx, t.xid)

		// Like the initiator, wait a little for the branches, so that the callbacks see their changes.
		if v.Verdict == "committed" && !committed {
			committed = true
			giveUp = time.Now().Add(confirmTimeout)
		}
		if v.IsOutcome() && (!committed || v.Unfinished == 0) {
			break
		}
	}

	if committed {
		t.runCallbacks(ctx)
	}
}
