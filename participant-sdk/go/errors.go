package vow

import (
	"cmp"
	"errors"

	"vow.invalid/vow/internal/errs"
)

// The classes of an [Error], for use with [errors.Is].
var (
	// ErrRolledBack means that the transaction can never commit.
	ErrRolledBack = errs.ErrRolledBack
	// ErrOutcomeUnknown means that the transaction or request may have taken effect, and must not be
	// repeated.
	ErrOutcomeUnknown = errs.ErrOutcomeUnknown
	// ErrUnavailable means that no coordinator was reached, and that nothing took effect.
	ErrUnavailable = errs.ErrUnavailable
	// ErrMisuse indicates a bug or a misconfiguration in the application.
	ErrMisuse = errs.ErrMisuse
	// ErrLockTimeout means that another owner held a lock for the whole wait.
	ErrLockTimeout = errs.ErrLockTimeout
	// ErrDeadlock means that a lock request would complete a cycle.
	ErrDeadlock = errs.ErrDeadlock
	// ErrLockLost means that a lock is no longer held. It also matches [ErrRolledBack].
	ErrLockLost = errs.ErrLockLost
)

// Outcome is the result of a transaction, as a string.
type Outcome = errs.Outcome

// The outcomes of a transaction.
const (
	Committed  Outcome = errs.Committed  // "committed"
	RolledBack Outcome = errs.RolledBack // "rolled_back"
	Unknown    Outcome = errs.Unknown    // "unknown"
)

// Error is a failure that the SDK detected. `vow explain CODE` describes it. It has these fields:
//
//	Code      string // such as "VOW-5001"
//	Message   string
//	Remedy    string
//	XID       string // empty outside a transaction
//	Outcome   Outcome
//	Retryable bool // a new attempt may succeed
//
// With [errors.Is], a *Error matches its class, such as [ErrRolledBack], and the underlying error of the driver,
// the network, the context or the application.
type Error = errs.Error

// Refuse returns the error with which a step declines for a business reason. The step is rolled back, and the
// saga compensates its earlier steps. After the saga's pivot, a refusal is retried like any other error.
// [WriteError] responds to it with the status 422.
func Refuse(reason string) error { return &refusal{cmp.Or(reason, "refused")} }

type refusal struct{ reason string }

func (r *refusal) Error() string { return r.reason }

// errPanicked is the result that deferred cleanup sees while a panic of the application unwinds the stack.
var errPanicked = errors.New("the function panicked")

// errMarkedFailure is the failure of a handler whose response may have the status 2xx.
var errMarkedFailure = errors.New("the handler has failed, although its status may report a success")

// isMarkedFailure reports whether a request has failed in that way, and no error of the SDK has caused it.
func isMarkedFailure(err error) bool {
	return errors.Is(err, errMarkedFailure) && errs.As[*Error](err) == nil
}

// canRetry is false after an unknown outcome, because that attempt may have committed.
func canRetry(err error) bool {
	e := errs.As[*Error](err)
	return e != nil && e.Retryable && e.Outcome == RolledBack
}

// Must returns v, or panics if err is not nil. It shortens the startup of a program.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
