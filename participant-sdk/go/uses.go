package vow

// This file keeps a transaction from using one database in two branches that cannot see each other.
//
// Suppose that a transaction calls a service to create an order, and calls it again to mark that order as paid. Each
// call has its own branch, so the second finds no order, and both would commit.
//
// So each request lists the resources that the transaction has written, and each response those that the call has
// used. docs/internals/participant-calls.md has the four rules that compare them, to which the comments here refer.

import (
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// useLog is what one process knows about the uses of resources by the other parts of its transaction.
type useLog struct {
	known    wire.Uses // those of its own request, and the reported ones
	reported wire.Uses // those of the responses to its calls

	// responses counts the responses, and so serves as a clock. The maps have its value after the latest response
	// that has listed each escaped name.
	responses           int
	lastRead, lastWrite map[string]int
}

// add records the uses of a response.
func (l *useLog) add(uses wire.Uses) {
	l.known = l.known.With(uses...)
	l.reported = l.reported.With(uses...)

	if l.responses == 0 {
		l.lastRead, l.lastWrite = map[string]int{}, map[string]int{}
	}
	l.responses++

	for _, use := range uses {
		if use.Kind == wire.Read {
			l.lastRead[use.Name] = l.responses
		} else {
			l.lastWrite[use.Name] = l.responses
		}
	}
}

// checkBegin fails if a branch on the resource would miss earlier writes (rule 1).
func (l *useLog) checkBegin(r *Resource, mode CallMode, isShared bool) error {
	kind := l.known.KindOf(r.escapedName)
	missesWrites := kind == wire.Written || (kind == wire.Shared && !isShared)
	if missesWrites && mode != SeparateCalls {
		return usedTwice(r.name, mode)
	}
	return nil
}

// checkStatement fails if a call has written the resource since its branch began, which was after this many
// responses (rule 2).
func (l *useLog) checkStatement(r *Resource, mode CallMode, responsesBefore int) error {
	if l.lastWrite[r.escapedName] > responsesBefore && mode != SeparateCalls {
		return errs.UnsharedUse.With(r.name)
	}
	return nil
}

// checkResponse fails if a call has missed the writes of another, or the reverse (rule 3). The call began after this
// many responses, so it ran concurrently with the calls of any later ones.
func (l *useLog) checkResponse(uses wire.Uses, mode CallMode, responsesBefore int) error {
	if mode == SeparateCalls {
		return nil
	}

	for _, use := range uses {
		kind := l.known.KindOf(use.Name)
		missesWrites := kind == wire.Written || (kind == wire.Shared && use.Kind != wire.Shared)
		wasMissed := use.Kind != wire.Read && l.lastRead[use.Name] > responsesBefore
		if missesWrites || wasMissed {
			return usedTwice(use.Name, mode)
		}
	}
	return nil
}

// usedTwice returns the error for rules 1 and 3. Another mode is a remedy only if the application has chosen none.
func usedTwice(resource string, mode CallMode) error {
	if mode == SingleCalls {
		return errs.RepeatedUse.With(resource)
	}
	return errs.UnsharedUse.With(resource)
}
