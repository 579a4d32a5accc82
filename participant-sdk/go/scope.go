package vow

import (
	"context"
	"sync"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
)

// outside is the scope of work that is known to belong to no transaction.
type outside struct {
	request string         // the name of the request that arrived without a transaction, if that is the reason
	inner   *sync.Map      // the contexts of the transactions and snapshots that this request is running
	hidden  database.Scope // the transaction that WithoutTransaction has left, or nil
}

// running returns the contexts of the transactions and snapshots that the request is running.
func (o outside) running() (contexts []context.Context) {
	if o.inner == nil {
		return nil
	}
	for inner := range o.inner.Range {
		contexts = append(contexts, inner.(context.Context))
	}
	return contexts
}

// callInside calls the function of a transaction or a snapshot that has begun from the context outer.
func callInside(outer, inner context.Context, fn func(context.Context) error) error {
	if scope, _ := scopeOf(outer).(outside); scope.inner != nil {
		scope.inner.Store(inner, nil)
		defer scope.inner.Delete(inner)
	}
	return fn(inner)
}

// scopeOf returns the *transaction, the *local, the *snapshot or the outside of a context. An unmarked context
// yields nil.
func scopeOf(ctx context.Context) any {
	scope := ctx.Value(adapter.ContextKey)
	if t, ok := scope.(interface{ hasReleasedLateWork() bool }); ok && t.hasReleasedLateWork() {
		return outside{}
	}
	return scope
}

// hasWork reports whether the scope of ctx is a transaction, a local transaction or a snapshot.
func hasWork(ctx context.Context) bool {
	_, ok := scopeOf(ctx).(database.Scope)
	return ok
}

func withScope(ctx context.Context, scope any) context.Context {
	return context.WithValue(ctx, adapter.ContextKey, scope)
}

// noTransaction returns the error for an operation that needs a transaction.
func noTransaction(ctx context.Context, what string) error {
	if scope, _ := scopeOf(ctx).(outside); scope.request != "" {
		return errs.BadContext.With(scope.request)
	}
	return errs.BadOptions.With("cannot use "+what+": the context has no transaction for it",
		"pass the context from Client.Run or the callback; in a handler, use Client.Middleware and r.Context()")
}

// fenceSet is the locks with which a transaction has fenced.
type fenceSet struct{ tokens sync.Map }

func (s *fenceSet) add(name string, token uint64) { s.tokens.Store(name, token) }

func (s *fenceSet) has(name string, token uint64) bool {
	fenced, _ := s.tokens.Load(name)
	return fenced == token
}
