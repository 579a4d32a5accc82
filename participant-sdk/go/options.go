package vow

import (
	"cmp"
	"time"
)

// Mode selects what a function or route does without a transaction. In every mode, it joins an existing one.
type Mode string

// The modes of functions and routes.
const (
	Supports  Mode = "supports"  // runs without a transaction; the default of routes
	Required  Mode = "required"  // begins a transaction; the default of functions
	Mandatory Mode = "mandatory" // fails
)

// CallMode selects what happens if a call to a service uses a database that the transaction has already written.
// Calls that only read, or that use different databases, work in every mode.
type CallMode int

// The call modes. A called service passes the mode on to its own calls.
const (
	// SingleCalls makes such a call fail with VOW-5060, because it could not see the earlier writes.
	SingleCalls CallMode = iota
	// SharedCalls makes it continue the database transaction of the earlier call. The calls then run in sequence, and
	// each service that has written keeps a connection until the commit.
	SharedCalls
	// SeparateCalls gives it a database transaction of its own. The application asserts that the calls use different rows.
	SeparateCalls
)

var callModeNames = []string{"single", "shared", "separate"}

// String returns the name of the mode in the protocol and in error messages, or "" for an invalid one.
func (m CallMode) String() string {
	if m < 0 || int(m) >= len(callModeNames) {
		return ""
	}
	return callModeNames[m]
}

// SharePolicy selects the requests in which a service continues the database transaction of an earlier call.
type SharePolicy int

// The policies for sharing.
const (
	// ShareOnRequest shares if the caller has chosen [SharedCalls].
	ShareOnRequest SharePolicy = iota
	// ShareAlways also shares for callers of release 0.2.0, which send no call mode.
	ShareAlways
	// ShareNever declines, so that a second call after a write fails, and prepares before the response. It suits a
	// process that is frozen between requests.
	ShareNever
)

// RunOptions configures a transaction. The zero value of a field selects its default.
type RunOptions struct {
	Mode           Mode              // Required
	Timeout        time.Duration     // limits each attempt, and the time in which further ones begin; 60 s
	MaxAttempts    int               // 1; with more, the function must have no effects outside the transaction
	Calls          CallMode          // SingleCalls
	OutcomeTimeout time.Duration     // for which a lost outcome is queried after the deadline; 30 s
	Labels         map[string]string // up to 15 search terms, such as {"order": "4711"}

	// Registered begins a transaction that services with Seata's client can join. Its begin and each of its
	// branches cost a log record. It cannot start sagas or share branches, and has no labels.
	Registered bool
}

func (o RunOptions) timeout() time.Duration { return cmp.Or(o.Timeout, time.Minute) }
