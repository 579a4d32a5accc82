package vow

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"sync"
	"time"
)

const confirmTimeout = 5 * time.Second

// branch is work of a transaction on one resource. It is in use from its claim until release or finish.
type branch struct {
	branchID
	resource      *Resource
	released      bool
	isFromListing bool // recovery found it, so it may belong to another resource

	conn     *connection // of an xa branch that this process began, until its prepare
	access   *Access     // the application's use of conn
	deadline *time.Timer // severs conn
}

func (b *branch) release(finishedBy string) {
	if b.isActive() {
		b.disconnect(false)
	}
	if !b.released {
		b.released = true
		b.resource.client.release(b.branchID.String(), finishedBy)
	}
}

// finish commits or rolls back the branch, and releases it.
func (b *branch) finish(ctx context.Context, action, traceparent string) (err error) {
	r := b.resource
	if b.isActive() {
		b.abort(ctx)
	}
	if b.released {
		return nil
	}

	ctx, span := r.client.startSpan(ctx, "vow.phase_two", traceparent)
	switch {
	case b.isBarrier():
		var group sync.WaitGroup // on this goroutine, runtime.Goexit would leave the branch in use
		err = errors.New("the callback called runtime.Goexit")
		group.Go(func() { err = protect(func() error { return r.finishBarrier(ctx, b.branchID, action == "commit") }) })
		group.Wait()
	case r.xaError != nil:
		err = reassign{r.xaError}
	default:
		err = b.finishPrepared(ctx, action == "commit")
	}

	outcome := RolledBack
	if action == "commit" {
		outcome = Committed
	}
	span.set("vow.resource", r.name).end(b.XID, err, outcome, "failed")

	if err == nil {
		b.release(action)
		return nil
	}
	b.release("")
	if err != errUnproven {
		r.client.log.WarnContext(ctx, "cannot finish a branch yet", "action", action, "error", err)
	}
	return err
}

// prepare prepares the xa branches. A cancellation does not interrupt it, because a branch in doubt would keep its
// locks until recovery.
func (t *transaction) prepare(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	return t.eachBranch(func(b *branch) error {
		if !b.isActive() {
			return nil
		}
		if time.Now().After(t.deadline) {
			return errDeadlinePassed.with(b.resource.name, "prepare")
		}
		ctx, span := t.client.startSpan(ctx, "vow.prepare", "")
		err := b.prepare(ctx)
		span.set("vow.resource", b.resource.name).end(t.xid, err, "prepared", "failed")
		return err
	})
}

// rollBack ends a transaction whose own branches have not voted.
func (t *transaction) rollBack(ctx context.Context, cause error) {
	_ = t.eachBranch(func(b *branch) error { return b.finish(ctx, "rollback", "") }) // or recovery does
	if t.origin != nil && t.calls > 0 {
		t.requestRollback(ctx, brief(cause))
	}
}

// requestRollback reports whether the transaction is certain to be rolled back.
func (t *transaction) requestRollback(ctx context.Context, reason string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	body := t.describe(ctx, object{"reason": reason})
	v, _ := t.client.decide(ctx, request{path: "/v1/transactions/" + t.xid + "/rollback", body: body})
	return v.Verdict == "rolled_back"
}

func (t *transaction) describe(ctx context.Context, body object) object {
	traceparent := t.client.traceparent(ctx)
	return body.set(t.name != "", "name", t.name).set(len(t.labels) > 0, "labels", t.labels).
		set(traceparent != "", "traceparent", traceparent)
}

// decide repeats a request until it gets a verdict that another attempt would not change, or ctx ends.
func (c *Client) decide(ctx context.Context, r request) (verdict, error) {
	for {
		var v verdict
		_, err := c.call(ctx, r, &v)
		switch {
		case isDenied(err):
			return verdict{Verdict: "denied", Message: as[*apiError](err).Message}, nil
		case isRejected(err):
			return verdict{Verdict: "invalid", Message: as[*apiError](err).Message}, nil
		case hasCode(err, "overloaded") && ctx.Err() == nil:
			return verdict{Verdict: "overloaded", Message: as[*apiError](err).Message}, nil
		case err != nil:
			return verdict{}, err
		}
		switch v.Verdict {
		case "committed", "rolled_back", "nothing_to_commit", "forgotten", "accepted", "wrong_cluster", "overloaded",
			"invalid", "denied":
			return v, nil
		}
		sleep(ctx, 20*time.Millisecond)
	}
}

// outlive returns a context that ends at the deadline, or one call timeout after ctx.
func outlive(ctx context.Context, deadline time.Time) (context.Context, func()) {
	longer, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() {
		sleep(longer, callTimeout)
		cancel()
	})
	return longer, func() {
		stop()
		cancel()
	}
}

type vote struct {
	XID string `json:"xid,omitempty"`
	preparation
	Resource string `json:"resource"`
	Kind     string `json:"vote_kind"`
	Session  string `json:"session"`
}

func (t *transaction) preparations() []preparation {
	list := append([]preparation{}, t.remote...)
	for _, b := range t.branches {
		list = append(list, b.preparation)
	}
	slices.SortFunc(list, func(a, b preparation) int {
		return cmp.Or(cmp.Compare(a.Branch, b.Branch), cmp.Compare(a.Nonce, b.Nonce))
	})
	return slices.Compact(list)
}

// commit sends the initiator's votes with the commit request, and executes the verdict.
func (t *transaction) commit(ctx context.Context) error {
	if len(t.branches)+len(t.remote)+len(t.sagas) == 0 {
		return nil
	}
	body := t.describe(ctx, object{"preparations": t.preparations()}).set(t.sagas != nil, "sagas", t.sagas)
	r := request{path: "/v1/transactions/" + t.xid + "/commit", body: body, before: func(s *session) {
		votes := make([]vote, len(t.branches))
		for i, b := range t.branches {
			votes[i] = vote{t.xid, b.preparation, b.resource.name, "prepared", s.ID}
		}
		body["votes"] = votes
		t.voted = true
	}}
	_, span := t.client.startSpan(ctx, "vow.decision", "")
	deciding, cancel := outlive(ctx, t.deadline.Add(cmp.Or(t.options.OutcomeTimeout, 30*time.Second)))
	defer cancel()
	v, err := t.client.decide(deciding, r)
	switch {
	case !t.voted:
		err = errNoCoordinator.with(t.name, cmp.Or[any](err, v))
	case err != nil:
		err = errInDoubt.with(t.name, err)
	case v.Verdict == "committed" || v.Verdict == "nothing_to_commit":
	// An earlier attempt whose response was lost may have been accepted, so only a rollback proves the outcome.
	case v.Verdict == "rolled_back" || t.requestRollback(ctx, v.String()):
		err = v.asError(t.name, RolledBack)
	default:
		err = v.asError(t.name, Unknown)
	}
	span.end(t.xid, err, Committed, outcomeOf(err))
	if v.Reason == "leader_changed" || v.Reason == "unknown_session" || v.Reason == "session_retired" {
		t.origin.end()
	}
	if err != nil {
		if t.voted && outcomeOf(err) == RolledBack {
			t.execute(ctx, "rollback")
		}
		return err
	}
	if !t.execute(ctx, "commit") || len(t.remote) > 0 {
		// The caller must be able to read its own writes.
		confirming, cancel := context.WithTimeout(ctx, confirmTimeout+callTimeout)
		defer cancel()
		body["wait_finished_ms"], r.wait = confirmTimeout.Milliseconds(), confirmTimeout
		notify(t.client.reports.ready)
		_, _ = t.client.decide(confirming, r)
	}
	return nil
}

// execute applies a final verdict to the own branches, and reports whether it finished all of them.
func (t *transaction) execute(ctx context.Context, action string) bool {
	delay := reportDelay
	if t.sagas != nil {
		delay = 0 // the sagas wait for the branches
	}
	err := t.eachBranch(func(b *branch) error {
		err := b.finish(context.WithoutCancel(ctx), action, "")
		if err == nil {
			t.client.report(report{branchID: b.branchID, Action: action, Completed: true}, delay)
		}
		return err
	})
	return err == nil
}

// WaitOutcome waits until a transaction has committed or rolled back, or ctx ends. Call it with [Error.XID] after
// [ErrOutcomeUnknown]. The result is [Unknown] exactly if the error is not nil.
func (c *Client) WaitOutcome(ctx context.Context, xid string) (Outcome, error) {
	v, err := c.decide(ctx, request{method: "GET", path: "/v1/transactions/" + url.PathEscape(xid) + "/outcome"})
	switch {
	case err != nil:
		return Unknown, errInDoubt.with(xid, err)
	case v.Verdict == "committed":
		return Committed, nil
	case v.Verdict == "rolled_back" || v.Verdict == "nothing_to_commit":
		return RolledBack, nil
	}
	return Unknown, v.asError(xid, Unknown)
}
