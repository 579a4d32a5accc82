// Package errs has the SDK's error type, and the catalog from which all layers create their errors.
package errs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The classes of an [Error], which the root package documents.
var (
	ErrRolledBack     = errors.New("vow: rolled back")
	ErrOutcomeUnknown = errors.New("vow: outcome unknown")
	ErrUnavailable    = errors.New("vow: coordinator unavailable")
	ErrMisuse         = errors.New("vow: misuse")
	ErrLockTimeout    = errors.New("vow: lock timeout")
	ErrDeadlock       = errors.New("vow: deadlock")
	ErrLockLost       = fmt.Errorf("%w: lock lost", ErrRolledBack)
)

// ErrClosed is the cause with which the background work of a client ends.
var ErrClosed = errors.New("the client is closed")

// Outcome is the result of a transaction.
type Outcome string

// The outcomes of a transaction.
const (
	Committed  Outcome = "committed"
	RolledBack Outcome = "rolled_back"
	Unknown    Outcome = "unknown"
)

// Error is a failure that the SDK detected. Applications see it as vow.Error, whose comment lists the fields.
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

// Is reports whether e belongs to a class, such as [ErrRolledBack].
func (e *Error) Is(class error) bool { return errors.Is(e.class, class) }

// Unwrap returns the underlying error of the driver, the network, the context or the application, if there is
// one.
func (e *Error) Unwrap() error { return e.cause }

// The following are functions, because applications would see a method of Error.

// WithRemedy returns a copy with a remedy for a more specific cause.
func WithRemedy(e *Error, remedy string) *Error {
	specific := *e
	specific.Remedy = remedy
	return &specific
}

// WithCause sets the result of Unwrap for a new error, and returns that error.
func WithCause(e *Error, cause error) *Error {
	e.cause = cause
	return e
}

// SetClass sets the class that the error matches.
func SetClass(e *Error, class error) { e.class = class }

// WithXID adds the xid to an Error that has none. It changes a copy, because an Error can be shared.
func WithXID(err error, xid string) error {
	e, ok := err.(*Error)
	if !ok || e.XID != "" {
		return err
	}

	stamped := *e
	stamped.XID = xid
	return &stamped
}

const retryable, permanent = true, false

// Template is an entry of the error catalog.
type Template struct {
	Code            string
	Class           error
	Retryable       bool
	Outcome         Outcome
	Message, Remedy string
}

func define(code string, class error, retryable bool, outcome Outcome, message, remedy string) Template {
	return Template{code, class, retryable, outcome, message, remedy}
}

// With fills the message and then the remedy with details. A detail that is a foreign error becomes the
// cause.
func (t Template) With(details ...any) *Error {
	n := strings.Count(t.Message, "%v")
	e := &Error{
		Code:      t.Code,
		Message:   fmt.Sprintf(t.Message, details[:n]...),
		Remedy:    fmt.Sprintf(t.Remedy, details[n:]...),
		Outcome:   t.Outcome,
		Retryable: t.Retryable,
		class:     t.Class,
	}

	for _, detail := range details {
		// A nested Error stays hidden, because errors.Is would match its class too.
		if err, ok := detail.(error); ok && As[*Error](err) == nil {
			e.cause = err
		}
	}
	return e
}

// RetryableIf returns a copy that is retryable exactly if the condition holds.
func (t Template) RetryableIf(condition bool) Template {
	t.Retryable = condition
	return t
}

// As returns the first error of type E in the tree of err, or the zero value.
func As[E error](err error) (target E) {
	errors.As(err, &target)
	return target
}

// OutcomeOf returns the outcome of a transaction that has ended with err.
func OutcomeOf(err error) Outcome {
	if err == nil {
		return Committed
	}
	if e := As[*Error](err); e != nil {
		return e.Outcome
	}
	return RolledBack
}

// Mentions reports whether the text of err contains any of the parts.
func Mentions(err error, parts ...string) bool {
	text := err.Error()
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// Protect turns a panic into an error, for callbacks that run on the SDK's goroutines.
func Protect(fn func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v", value)
		}
	}()
	return fn()
}

// MaxReportBytes limits each text that the SDK reports to the coordinator.
const MaxReportBytes = 500

// Brief returns a non-empty text of err that fits into a request.
func Brief(err error) string { return Truncate(cmp.Or(err.Error(), "error"), MaxReportBytes) }

// Truncate returns valid UTF-8 of at most maxBytes.
func Truncate(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
