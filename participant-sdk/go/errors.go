package vow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The classes of an [Error], for use with [errors.Is].
var (
	// ErrRolledBack means that the transaction can never commit.
	ErrRolledBack = errors.New("vow: rolled back")
	// ErrOutcomeUnknown means that the transaction or request may have taken effect, and must not be
	// repeated.
	ErrOutcomeUnknown = errors.New("vow: outcome unknown")
	// ErrUnavailable means that no coordinator was reached, and that nothing took effect.
	ErrUnavailable = errors.New("vow: coordinator unavailable")
	// ErrMisuse indicates a bug or a misconfiguration in the application.
	ErrMisuse = errors.New("vow: misuse")
	// ErrLockTimeout means that another owner held a lock for the whole wait.
	ErrLockTimeout = errors.New("vow: lock timeout")
	// ErrDeadlock means that a lock request would complete a cycle.
	ErrDeadlock = errors.New("vow: deadlock")
	// ErrLockLost means that a lock is no longer held. It also matches [ErrRolledBack].
	ErrLockLost = fmt.Errorf("%w: lock lost", ErrRolledBack)
)

// Outcome is the result of a transaction.
type Outcome string

// The outcomes of a transaction.
const (
	Committed  Outcome = "committed"
	RolledBack Outcome = "rolled_back"
	Unknown    Outcome = "unknown"
)

// Error is a failure that the SDK detected. `vow explain CODE` describes it.
type Error struct {
	Code      string // such as "VOW-5001"
	Message   string
	Remedy    string
	XID       string // empty outside a transaction
	Outcome   Outcome
	Retryable bool // a new attempt may succeed

	class, cause error
}

func (e *Error) Error() string {
	text := e.Code + ": " + e.Message
	if e.XID != "" {
		text += " [" + e.XID + "]"
	}
	if e.Remedy != "" {
		text += "; " + e.Remedy
	}
	return text
}

// withRemedy returns a copy with a remedy for a more specific cause.
func (e Error) withRemedy(remedy string) *Error {
	e.Remedy = remedy
	return &e
}

// Is reports whether e belongs to a class, such as [ErrRolledBack].
func (e *Error) Is(class error) bool { return errors.Is(e.class, class) }

// Unwrap returns the underlying error of the driver, the network, the context or the application, if there is
// one.
func (e *Error) Unwrap() error { return e.cause }

// Must returns v, or panics if err is not nil. It shortens the startup of a program.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

const retryable, permanent = true, false

// template is an entry of the error catalog.
type template struct {
	code            int
	class           error
	retryable       bool
	outcome         Outcome
	message, remedy string
}

func define(code int, class error, retryable bool, outcome Outcome, message, remedy string) template {
	return template{code, class, retryable, outcome, message, remedy}
}

// with fills the message and then the remedy with details. A detail that is a foreign error becomes the
// cause.
func (t template) with(details ...any) *Error {
	n := strings.Count(t.message, "%v")
	e := &Error{
		Code:      fmt.Sprint("VOW-", t.code),
		Message:   fmt.Sprintf(t.message, details[:n]...),
		Remedy:    fmt.Sprintf(t.remedy, details[n:]...),
		Outcome:   t.outcome,
		Retryable: t.retryable,
		class:     t.class,
	}

	for _, detail := range details {
		// A nested Error stays hidden, because errors.Is would match its class too.
		if err, ok := detail.(error); ok && as[*Error](err) == nil {
			e.cause = err
		}
	}
	return e
}

func (t template) retryableIf(condition bool) template {
	t.retryable = condition
	return t
}

// as returns the first error of type E in the tree of err, or the zero value.
func as[E error](err error) (target E) {
	errors.As(err, &target)
	return target
}

func outcomeOf(err error) Outcome {
	if err == nil {
		return Committed
	}
	if e := as[*Error](err); e != nil {
		return e.Outcome
	}
	return RolledBack
}

// verdict is the coordinator's response about a transaction.
type verdict struct {
	Verdict, Reason, Message string
	Unfinished               int // branches that have not confirmed the outcome
}

func (v verdict) String() string {
	cause := v.Reason
	if cause == "" || cause == "none" {
		cause = v.Verdict
	}
	if v.Message != "" {
		cause += " (" + v.Message + ")"
	}
	return cause
}

// isFinal reports whether repeating the request would not change the verdict.
func (v verdict) isFinal() bool {
	switch v.Verdict {
	case "committed", "rolled_back", "nothing_to_commit", "forgotten", "accepted":
		return true
	case "wrong_cluster", "overloaded", "invalid", "denied": // the request was rejected
		return true
	}
	return false
}

// isOutcome reports whether the verdict shows that the transaction has ended.
func (v verdict) isOutcome() bool {
	return slices.Contains([]string{"committed", "rolled_back", "nothing_to_commit", "forgotten"}, v.Verdict)
}

// verdictCodes has the error codes of the verdicts that reject a request.
var verdictCodes = map[string]int{"overloaded": 3003, "invalid": 3004, "denied": 2013, "wrong_cluster": 2010}

// asError returns the error for a transaction that is not known to have committed.
func (v verdict) asError(name string, outcome Outcome) *Error {
	reason := reasons[v.Reason]
	t := template{outcome: outcome}

	// The reason has a more specific code than the verdict.
	if outcome == RolledBack {
		t.code = cmp.Or(reason.code, verdictCodes[v.Verdict], 2101)
		t.class = ErrRolledBack
		t.retryable = reason.retryable || v.Verdict == "overloaded"
		t.message = "'%v' was not committed: %v"
	} else {
		t.code = 2008
		if v.Verdict == "forgotten" {
			t.code = cmp.Or(reason.code, 2004)
		}
		t.class = ErrOutcomeUnknown
		t.message = "the outcome of '%v' is unknown: the last response was %v"
		t.remedy = "do not retry; call Client.WaitForOutcome to get the outcome; "
	}

	t.remedy += fmt.Sprintf("see `vow explain VOW-%d`", t.code)
	return t.with(name, v)
}

// protect turns a panic into an error, for callbacks that run on the SDK's goroutines.
func protect(fn func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v", value)
		}
	}()
	return fn()
}

// maxReportBytes limits each text that the SDK reports to the coordinator.
const maxReportBytes = 500

// brief returns a non-empty text of err that fits into a request.
func brief(err error) string { return truncate(cmp.Or(err.Error(), "error"), maxReportBytes) }

// truncate returns valid UTF-8 of at most maxBytes.
func truncate(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
