package vow

import "vow.invalid/vow/internal/errs"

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

// Must returns v, or panics if err is not nil. It shortens the startup of a program.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
