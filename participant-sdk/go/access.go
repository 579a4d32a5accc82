package vow

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// Access is the application's right to use a connection, which ends when the function of its transaction
// returns. A goroutine or a statement that outlives the function would otherwise write outside the
// transaction. Only driver adapters use this type.
type Access struct {
	conn    *connection
	gate    sync.RWMutex // shared by the statements; end takes it permanently
	ended   sync.Once
	closers sync.Map    // a set of io.Closer
	lost    atomic.Bool // a statement has lost the connection

	transient atomic.Pointer[error] // the first transient error of a statement
}

// Do calls fn with the connection, unless the access has ended.
func (a *Access) Do(fn func(Conn) error) error {
	if !a.gate.TryRLock() {
		return errTransactionFinished.with(a.conn.resource.name)
	}
	defer a.gate.RUnlock()

	err := fn(a.conn.native)
	a.conn.observe(err)
	if err != nil && a.conn.resource.dialect.isLost(err) {
		a.lost.Store(true)
	}
	if err != nil && a.isTransient(err) {
		a.transient.CompareAndSwap(nil, &err)
	}
	return err
}

// transientError returns the first transient error of a statement, or nil.
func (a *Access) transientError() error {
	if err := a.transient.Load(); err != nil {
		return *err
	}
	return nil
}

// end waits for the running statements, and closes the prepared ones. An error prevents the commit.
func (a *Access) end() error {
	a.ended.Do(func() {
		a.gate.Lock()
		for closer := range a.closers.Range {
			closer.(io.Closer).Close()
		}
	})
	return nil
}

// isTransient reports whether this database caused an error of the application, and a retry may succeed.
func (a *Access) isTransient(err error) bool {
	if a.conn.alive.Err() != nil && errors.Is(err, context.Canceled) {
		return true // the SDK has interrupted the statement
	}

	// Any socket or parser of the application can return these errors, so they count only after a statement
	// has lost the connection.
	isAmbiguous := as[*net.OpError](err) != nil || errors.Is(err, io.ErrUnexpectedEOF)
	return a.conn.resource.dialect.isTransient(err) && (!isAmbiguous || a.lost.Load())
}

// Enlist returns the access through which a driver adapter runs the application's statements. Its connection
// is that of the local transaction in ctx, or else of the resource's xa branch, which begins with the first
// call.
func Enlist(ctx context.Context, r *Resource) (*Access, error) {
	if l := localOf(ctx); l != nil && l.Resource == r {
		return l.access, nil
	}
	t := transactionOf(ctx)
	if t == nil {
		return nil, noTransaction(ctx, r.name)
	}
	return t.enlist(ctx, r)
}

// use calls fn with the connection of the transaction in ctx.
func (r *Resource) use(ctx context.Context, fn func(*Access) error) error {
	access, err := Enlist(ctx, r)
	if err != nil {
		return err
	}
	return access.Do(func(Conn) error { return fn(access) })
}
