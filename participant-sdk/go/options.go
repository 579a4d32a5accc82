package vow

import (
	"cmp"
	"time"
)

const defaultMaxAttempts = 12

// Mode selects what a function or route does without a transaction. In every mode, it joins an existing one.
type Mode string

// The modes of functions and routes.
const (
	Supports  Mode = "supports"  // runs without a transaction; the default of routes
	Required  Mode = "required"  // begins a transaction; the default of functions
	Mandatory Mode = "mandatory" // fails
)

// RunOptions configures a transaction. The zero value of a field selects its default.
type RunOptions struct {
	Mode           Mode              // Required
	Timeout        time.Duration     // limits each attempt; 60 s
	MaxAttempts    int               // 12
	OutcomeTimeout time.Duration     // for which a lost outcome is queried after the deadline; 30 s
	Labels         map[string]string // up to 15 search terms, such as {"order": "4711"}

	// Registered begins a transaction that services with Seata's client can join. Its begin and each of its
	// branches cost a log record. It cannot start sagas or share branches, and has no labels.
	Registered bool
}

func (o RunOptions) timeout() time.Duration { return cmp.Or(o.Timeout, time.Minute) }
