package vow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// Run calls fn in a new transaction, and commits it if fn returns nil. It returns nil after the commit, once
// the changes are visible in every database, or after 5 s if a participant does not confirm them; see [Visible].
//
// Errors and panics of fn roll back the transaction and reach the caller. An error that matches
// [ErrOutcomeUnknown] means that the transaction may have committed; after any other, it has not.
//
// Run calls fn once. After a deadlock, a failover or another transient failure, it returns an [Error] that is
// Retryable. To retry automatically, set RunOptions.MaxAttempts.
//
// If ctx already has a transaction, fn joins it, and the options of that transaction apply. Run then calls fn
// once and returns without a commit. An error or a panic of fn prevents the commit, even if the caller hides it.
//
// Cancelling ctx rolls back the transaction until the commit request is sent. From then on, Run waits for the
// true outcome for two more seconds.
func (c *Client) Run(ctx context.Context, name string, fn func(context.Context) error) error {
	return c.RunWith(ctx, name, RunOptions{}, fn)
}

// RunWith is like [Client.Run], with options.
func (c *Client) RunWith(ctx context.Context, name string, options RunOptions, fn func(context.Context) error) error {
	labels, err := wire.FormatLabels(options.Labels)
	if err != nil {
		return err
	}
	if options.Calls.String() == "" {
		return errs.BadOptions.With("the call mode is unknown", "use vow.SingleCalls, vow.SharedCalls or vow.SeparateCalls")
	}

	if err := awaitIfLate(ctx, "'"+name+"'"); err != nil {
		return err
	}
	if t := transactionOf(ctx); t != nil {
		return t.join(ctx, name, fn)
	}

	switch cmp.Or(options.Mode, Required) {
	case Supports:
		return fn(ctx)
	case Mandatory:
		return errs.TransactionRequired.With("'" + name + "'")
	case Required:
		if hasWork(ctx) {
			return errs.Nested.With(name)
		}
		return c.runAttempts(ctx, name, options, labels, fn)
	}
	return errs.BadOptions.With(fmt.Sprintf("the mode %q is unknown", options.Mode),
		"use vow.Supports, vow.Required or vow.Mandatory")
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

// runAttempts runs fn in new transactions, until one commits or must not be retried.
func (c *Client) runAttempts(ctx context.Context, name string, options RunOptions, labels []string,
	fn func(context.Context) error,
) (err error) {
	if c.config.Rehearse != nil && options.MaxAttempts != 1 {
		c.config.Rehearse(name, func() { c.rehearse(ctx, name, options, fn) })
	}

	ctx, span := c.startSpan(ctx, "vow.transaction", "")
	var xid string // the xid of the latest attempt
	err = errPanicked
	defer func() { span.set("vow.name", name).end(xid, err, Committed, errs.OutcomeOf(err)) }()

	var timeLimit time.Time // for the begin of further attempts
	for attempt := 1; ; attempt++ {
		t, beginErr := c.begin(ctx, name, options)
		if beginErr != nil {
			err = beginErr // not retried, because that would occupy the caller for the whole outage
			return err
		}

		// Label all later attempts with the xid of the first.
		xid = t.xid
		t.initiator.labels = labels
		if attempt == 1 {
			labels = append(labels, "retry_of="+xid)
			timeLimit = time.Now().Add(min(options.timeout(), time.Until(t.deadline)))
		}

		backoff := async.Backoff(attempt-1, 10*time.Millisecond, 2*time.Second)
		if attempt < options.MaxAttempts {
			t.initiator.retryBy = timeLimit.Add(-backoff)
		}

		err = t.attempt(ctx, fn, t.commit)
		if err == nil {
			t.runCallbacks(context.WithoutCancel(ctx))
			return nil
		}
		if !t.willRetry(err) {
			return err
		}

		c.log.DebugContext(ctx, "retrying the transaction", "name", name, "error", err)
		if !async.Sleep(ctx, backoff) {
			return err
		}
	}
}

// attempt runs the initiator's transaction, and releases the late work that waits for it, even after a panic.
func (t *transaction) attempt(ctx context.Context, fn, decide func(context.Context) error) (err error) {
	err = errPanicked
	defer func() { t.finish(err == nil) }()
	return t.run(ctx, "vow.attempt", "", fn, decide)
}

// rehearse runs an attempt that always rolls back. It ignores errors, because the real attempt follows.
func (c *Client) rehearse(ctx context.Context, name string, options RunOptions, fn func(context.Context) error) {
	if t, err := c.begin(ctx, name, options); err == nil {
		refuse := func(context.Context) error { return errors.New("the attempt was a rehearsal") }
		_ = t.attempt(ctx, fn, refuse)
	}
}

// begin starts an attempt. For a native one, it generates an xid from the current session, and sends no request.
func (c *Client) begin(ctx context.Context, name string, options RunOptions) (*transaction, error) {
	if options.Registered {
		return c.beginRegistered(ctx, name, options)
	}

	for {
		s, err := c.awaitSession(ctx, name, options.timeout())
		if err != nil {
			return nil, err
		}

		x := s.NextXID(options.timeout())
		if x.Sequence > wire.MaxSequence {
			s.End() // a new session starts a new sequence
			continue
		}

		t := c.newTransaction(s, name, x)
		t.mode = options.Calls
		t.initiator = &initiator{session: s, options: options}
		return t, nil
	}
}
