package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// A request is one attempt at a lock, from its first call to its release. Times are seconds on one clock.
type request struct {
	ID      string `json:"id"`
	Client  string `json:"client"`
	Lock    string `json:"lock"`
	Outcome string `json:"outcome"` // held, busy or unknown
	Token   int64  `json:"token"`   // if held
	Holder  string `json:"holder"`  // if busy: the ID of the request that had the lock

	AcquireSent  float64 `json:"acquire_sent"`
	AcquireEnded float64 `json:"acquire_ended"`
	ReleaseSent  float64 `json:"release_sent"` // a busy request has no release
	ReleaseEnded float64 `json:"release_ended"`

	// LeaseValidUntil is one TTL after the last successful renewal of the lease was sent.
	LeaseValidUntil float64 `json:"lease_valid_until"`
}

type action string

const (
	acquire action = "acquire"
	release action = "release"
	expire  action = "expire"
)

type step struct {
	action action
	request
}

// operations returns the steps of a request, each with the period in which it may have taken effect.
func operations(r request, client int) []porcupine.Operation {
	during := func(a action, from, until float64) porcupine.Operation {
		return porcupine.Operation{ClientId: client, Input: step{a, r}, Call: int64(from * 1e9), Return: int64(until * 1e9)}
	}
	if r.Outcome == "busy" {
		return []porcupine.Operation{during(acquire, r.AcquireSent, r.AcquireEnded)}
	}

	// A request without a response can be granted until its release, which cancels it. If it was never granted, the
	// checker can place it directly before the release, where it changes nothing.
	grantedBy := r.AcquireEnded
	if r.Outcome == "unknown" {
		grantedBy = r.ReleaseEnded
	}
	steps := []porcupine.Operation{during(acquire, r.AcquireSent, grantedBy), during(release, r.ReleaseSent, r.ReleaseEnded)}

	// The cluster may take the lock away only after the time that it has promised. If it has not done so, the checker
	// can place the expiry directly after the release.
	if r.LeaseValidUntil < r.ReleaseEnded {
		steps = append(steps, during(expire, max(r.LeaseValidUntil, r.AcquireSent), r.ReleaseEnded))
	}
	return steps
}

// A lock is the state of one exclusive lock.
type lock struct {
	holder string // the ID of a request, or empty
	token  int64  // the highest token that a client has received
}

// apply returns whether a correct lock could take this step, and its state afterwards.
func (l lock) apply(s step) (bool, lock) {
	switch {
	case s.action != acquire:
		if l.holder == s.ID {
			l.holder = ""
		}
		return true, l
	case s.Outcome == "held":
		return l.holder == "" && s.Token > l.token, lock{holder: s.ID, token: s.Token}
	case s.Outcome == "busy":
		return l.holder != "" && l.holder == s.Holder, l
	default:
		if l.holder == "" {
			l.holder = s.ID
		}
		return true, l
	}
}

func (s step) String() string {
	switch {
	case s.action != acquire:
		return fmt.Sprintf("%s %s", s.action, s.ID)
	case s.Outcome == "held":
		return fmt.Sprintf("acquire %s: token %d", s.ID, s.Token)
	case s.Outcome == "busy":
		return fmt.Sprintf("acquire %s: held by %s", s.ID, s.Holder)
	default:
		return fmt.Sprintf("acquire %s: unknown", s.ID)
	}
}

var model = porcupine.Model{
	Init:              func() any { return lock{} },
	Step:              func(state, input, _ any) (bool, any) { return state.(lock).apply(input.(step)) },
	DescribeOperation: func(input, _ any) string { return input.(step).String() },
	DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
}
