package vow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// noteWriteBeside records a write to the resource with a context from [WithoutTransaction].
func (t *transaction) noteWriteBeside(r *Resource) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if slices.ContainsFunc(t.accesses, func(a *database.Access) bool { return a.DB == r.db }) {
		t.symptoms.wroteBeside.Store(true)
	}
}

// explain names the application's likely mistake behind a failure that looks transient. The work must have stopped.
func (t *transaction) explain(err error) error {
	e, ok := err.(*Error)
	if !ok || !e.Retryable {
		return err
	}

	isLate := time.Now().After(t.deadline)
	if isLate && t.symptoms.wroteBeside.Load() {
		return errs.WithRemedy(e, "check whether a write with vow.WithoutTransaction waits for a row that the "+
			"transaction has locked, and move it to vow.AfterCommit; otherwise "+e.Remedy)
	}

	wasInterrupted := slices.ContainsFunc(t.accesses, func(a *database.Access) bool { return a.TimedOut.Load() })
	if !isLate && wasInterrupted {
		return errs.WithRemedy(e, "a statement's timeout has closed the transaction's connection; raise it, "+
			"or run an optional query with vow.WithoutTransaction")
	}
	return err
}

// classify makes an error of the application retryable if the deadline, a database or a service caused it.
// Applications often replace such a cause with an error or a status of their own, so the recorded ones count too.
func (t *transaction) classify(ctx context.Context, err error) error {
	if err == nil || errs.As[*Error](err) != nil {
		return err
	}

	if deadlock := t.symptoms.selfDeadlock.Load(); deadlock != nil {
		return fmt.Errorf("%w (%w)", deadlock, err)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	for _, access := range t.accesses {
		cause := err
		isTransient := access.IsTransient(err)
		if recorded := access.TransientError(); recorded != nil && !isTransient {
			cause = fmt.Errorf("%w (%w)", err, recorded)
			isTransient = true
		}

		mayBeTimeout := isTransient || errors.Is(err, context.DeadlineExceeded)
		if mayBeTimeout && time.Now().After(t.deadline) {
			return errs.DeadlinePassed.With(access.DB.Name, fmt.Errorf("continue (%w)", cause))
		}
		if ctx.Err() == nil && isTransient {
			return errs.Transient.With(t.name, cause)
		}
	}

	if t.recorded != nil {
		return fmt.Errorf("%w (%w)", err, t.recorded)
	}
	return err
}

// preferRefusal replaces a retryable error if a call has failed permanently before it. That failure would recur, and may
// have caused the later one. The work must have stopped.
func (t *transaction) preferRefusal(err error) error {
	isRefused := t.recorded != nil && t.recorded.Code == errs.CodeServiceCallFailed && !t.recorded.Retryable
	if later := errs.As[*Error](err); isRefused && later != nil && later.Retryable {
		return t.recorded
	}
	return err
}

// revealEscape reports a branch that the function has ended through the driver's connection. Its failure alone would
// claim that nothing has committed. The work must have stopped.
func (t *transaction) revealEscape(failure error) error {
	for _, access := range t.accesses {
		if conn, ok := access.Conn.Native.(interface{ IsIdle() bool }); ok && conn.IsIdle() {
			return fmt.Errorf("%w (%v)", errs.PgEndedByApplication.With(access.DB.Name), failure)
		}
	}
	return failure
}

// transientError returns the first transient error of the application's statements. The work must have stopped.
func (t *transaction) transientError() error {
	for _, access := range t.accesses {
		if err := access.TransientError(); err != nil {
			return err
		}
	}
	return nil
}

// blameTransient explains a failure that follows the function's success. If the function has swallowed a
// transient error, that error has probably broken the branch, and a retry may succeed.
func (t *transaction) blameTransient(ctx context.Context, failure error) error {
	if transient := t.transientError(); transient != nil && !canRetry(failure) {
		return t.classify(ctx, transient)
	}
	return failure
}

// willRetry reports whether another attempt follows this one, which has failed with err.
func (t *transaction) willRetry(err error) bool {
	if !canRetry(err) || time.Now().After(t.initiator.retryBy) {
		return false
	}

	// Retries would occupy the caller for the whole outage of the coordinator.
	return errs.As[*Error](err).Code != errs.CodeNoCoordinator
}

// The checks for a self-deadlock slow down, because pg_locks is expensive when many transactions wait.
const (
	firstDeadlockCheck = 200 * time.Millisecond
	maxDeadlockCheck   = 800 * time.Millisecond
)

// watchForSelfDeadlock detects that a statement waits for a lock of an earlier, separate call. Its lock timeout
// is then VOW-5060, because every retry would wait again. It returns when the handler does.
func (t *transaction) watchForSelfDeadlock(access *database.Access, pid uint32) {
	db := access.DB

	for pause := firstDeadlockCheck; async.Sleep(t.work, pause); pause = min(2*pause, maxDeadlockCheck) {
		if !access.IsBusy() {
			continue
		}

		// Best effort: without the result, the lock timeout stays retryable. A cancellation would close the connection.
		if db.WaitsForTransaction(context.WithoutCancel(t.work), pid, t.xid, wire.BranchName(t.path, db.Name)) {
			t.symptoms.selfDeadlock.Store(errs.SelfDeadlock.With(db.Name))
			return
		}
	}
}
