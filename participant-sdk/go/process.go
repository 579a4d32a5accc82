package vow

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// process is the part of a [Client] that all its features share.
type process struct {
	tracing
	id      string // names this client as the holder of shared branches
	config  Config
	log     *slog.Logger
	cluster *session.Client
	workers *async.Group
	ctx     context.Context // ends with Close

	resourceNames func() []string // returns the sorted names of the databases that it serves

	pendingVotes pendingVotes

	branches branchTable
	shared   sync.Map // the *sharedBranch of each branch key
	served   sync.Map // each servedPath, until its deadline
	warned   sync.Map // the keys of warnOnce

	mu    sync.Mutex // guards the maps below, and Client.resources
	steps map[string]func(*wire.Command)
	sagas map[string]func(*session.Session, *wire.Command) // each receives the session of its command
}

// announce adds an entry to one of the client's maps, and replaces the session so that the leader learns of
// it.
func announce[T any](p *process, entries map[string]T, name string, entry T) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.ctx.Err() != nil {
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	}
	if _, exists := entries[name]; exists {
		return errs.BadOptions.With("'"+name+"' is already registered", "register each name once")
	}

	entries[name] = entry
	p.cluster.Renew()
	return nil
}

func lookUp[T any](p *process, entries map[string]T, name string) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return entries[name]
}

// warnOnce logs a warning, unless it has already been logged for this subject.
func (p *process) warnOnce(ctx context.Context, message, attribute, subject string) {
	if _, isRepeated := p.warned.LoadOrStore([2]string{message, subject}, true); !isRepeated {
		p.log.WarnContext(ctx, message, attribute, subject)
	}
}

// awaitSession returns the current session. During an outage or after the timeout, it returns an Error for the
// transaction of this name.
func (p *process) awaitSession(ctx context.Context, name string, timeout time.Duration) (*session.Session, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	s, err := p.cluster.SessionUnlessOutage(limited)
	if err != nil {
		return nil, beginFailure(name, err)
	}
	return s, nil
}

// beginFailure returns the Error for a transaction that got no session, or no xid from the coordinator.
func beginFailure(name string, err error) error {
	switch {
	case session.IsDenied(err):
		return errs.AccessDenied.With(name, err)
	case errors.Is(err, context.Canceled):
		return errs.WithCause(errs.Stopped.With(name), err)
	}
	return errs.NoCoordinator.RetryableIf(err != errs.ErrClosed).With(name, err)
}

// reassign is a failure after which another process should get the command.
type reassign struct{ error }

func (r reassign) Unwrap() error { return r.error }

// resultOf returns the report for a command that has ended with err.
func resultOf(cmd *wire.Command, err error) wire.Report {
	r := wire.Report{BranchID: cmd.BranchID, Action: cmd.Action, Completed: err == nil}
	if err != nil {
		r.Error = errs.Brief(err)
		r.Reassign = errors.As(err, new(reassign))
	}
	return r
}

// inParallel calls fn for all items concurrently, and returns the first error. A panic counts as an error.
func inParallel[T any](items []T, fn func(T) error) error {
	results := make([]error, len(items))
	var group sync.WaitGroup
	for i, item := range items {
		call := func() { results[i] = errs.Protect(func() error { return fn(item) }) }

		// The last item uses this goroutine, because a new one must first grow its stack.
		if i == len(items)-1 {
			call()
		} else {
			group.Go(call)
		}
	}
	group.Wait()
	return cmp.Or(results...)
}
