package vow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// deadlineGrace lets a statement end through its context, with the clearer error, before its socket is
// closed.
const deadlineGrace = 500 * time.Millisecond

// errUnproven means that only the marker can show the outcome of phase two, usually because the branch is
// missing.
var errUnproven = errors.New("the outcome of the branch needs a probe")

// markerKey returns the primary key of the branch's row in vow_xa, as SQL. The branch inserts that row as its
// last statement, so the row commits if and only if the work does.
func (b *branch) markerKey() string {
	x, _ := wire.ParseXID(b.XID)
	return fmt.Sprintf("%d, %d, '%s', '%s'", wire.ResourceScope(x.Cluster, b.resource.name), x.DeadlineMs(), b.XID, b.Branch)
}

// begin starts the xa branch on a connection, which it keeps until the prepare or the deadline.
func (b *branch) begin(ctx context.Context, deadline time.Time) error {
	r := b.resource
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	if err := r.Ready(ctx); err != nil {
		return err
	}
	if r.xaError != nil {
		return r.xaError
	}

	// Take a connection, and begin. If the deadline has passed meanwhile, report that instead of the error
	// that it caused, and close the connection to roll back a branch that has begun.
	r.throttle.recordRequest()
	conn, err := r.acquire(ctx, r.pools.work, func(conn *connection) error {
		conn.timeout = 0 // the transaction's deadline applies instead
		return r.server.begin(ctx, conn, b, deadline)
	})
	if time.Now().After(deadline) {
		if err == nil {
			conn.release(discard)
		}
		return errs.DeadlinePassed.With(r.name, "begin")
	}
	if err != nil {
		return err
	}

	// Close the socket after the deadline, because a frozen server would otherwise block the work forever.
	// Claim the branch, so that recovery leaves it alone once it is prepared.
	b.conn = conn
	b.openAccess()
	b.deadline = time.AfterFunc(time.Until(deadline)+deadlineGrace, func() { conn.sever(errTimedOut) })
	r.client.branches.claim(b.BranchID.String(), nil) // cannot fail, because the nonce is new
	return nil
}

// openAccess gives the application a new access to the connection of an active branch.
func (b *branch) openAccess() { b.access = newAccess(b.conn) }

// isActive reports whether the branch is an xa branch that is not yet prepared.
func (b *branch) isActive() bool { return b.conn != nil }

func (b *branch) disconnect(reusable bool) {
	b.deadline.Stop()
	b.conn.release(reusable)
	b.conn = nil
}

// prepare succeeds only if the server acknowledges it. Otherwise recovery rolls back the branch if it was
// prepared.
func (b *branch) prepare(ctx context.Context) error {
	r := b.resource
	err := r.throttle.admit(func() error { return r.server.prepare(ctx, b) })
	b.disconnect(err == nil)
	if err != nil {
		b.release(unfinished)
	}
	return err
}

// abort rolls back an active branch. If that fails, closing the connection does.
func (b *branch) abort(ctx context.Context) {
	b.conn.timeout = requestTimeout
	err := b.resource.server.abort(ctx, b)
	b.disconnect(err == nil)
	b.release(unfinished)
}

// finishPrepared runs phase two of an xa branch. Only a branch from a listing can fail with errUnproven.
func (b *branch) finishPrepared(ctx context.Context, commit bool) error {
	r := b.resource

	// Keep an error about the branch's outcome out of the callback's result, which would close the
	// connection.
	var outcomeErr error
	err := r.withControl(ctx, func(conn *connection) error {
		proven, err := r.server.finish(ctx, conn, b.BranchID, commit)
		if err != nil || proven {
			return err
		}

		// Do not probe a branch from a listing. Its marker may belong to another resource or schema, so the
		// probe would miss it, and report a committed branch as lost.
		if b.isFromListing {
			outcomeErr = errUnproven
			return nil
		}
		outcomeErr, err = b.checkMarker(ctx, conn, commit)
		return err
	})

	if err != nil && errs.As[*Error](err) == nil {
		return r.server.wrapFinish(b.BranchID, commit, err)
	}
	if err != nil {
		return err
	}
	return outcomeErr
}

// checkMarker returns a mismatch if a missing branch does not have the intended outcome.
func (b *branch) checkMarker(ctx context.Context, conn *connection, commit bool) (mismatch, err error) {
	r := b.resource
	expired, err := r.hasExpired(ctx, conn, b.XID)
	if expired || err != nil {
		return nil, err
	}

	// Probe the marker instead of reading it, because a failover could lose a marker that only the primary
	// has (proof by update). It has the branch's nonce if and only if the branch has committed.
	nonce, err := r.server.probe(ctx, conn, b)
	switch {
	case err != nil:
		return nil, err
	case commit && nonce != b.Nonce:
		return errs.BranchLost.With(b.BranchID), nil
	case !commit && nonce == b.Nonce:
		return errs.BranchCommittedManually.With(b.BranchID), nil
	}
	return nil, nil
}
