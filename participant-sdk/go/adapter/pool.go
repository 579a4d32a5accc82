package adapter

import (
	"context"
	"database/sql"
)

// Conn is a connection of a driver adapter.
//
// If the context of a request ends, the adapter closes the socket. It must not cancel a request without
// arguments, because the server would stop waiting for its standby.
type Conn interface {
	// Exec runs a statement. For PostgreSQL and without arguments, it also runs several.
	Exec(ctx context.Context, query string, args ...any) (sql.Result, error)
	// Query returns rows as text, with "" for NULL. Statements before a ";\n" return no rows, and form one
	// transaction with the query.
	Query(ctx context.Context, query string, args ...any) ([][]string, error)
	// State returns the same object for the lifetime of the server's session.
	State() *ConnState
	// CloseSocket ends the session. It may run concurrently with any other method.
	CloseSocket()
	// Release returns the connection to its pool, or closes it.
	Release(reusable bool)
}

// ConnState is the SDK's data about a [Conn].
type ConnState struct {
	PID uint32 // the process ID from PostgreSQL's handshake, or 0 if the driver hides it
	// ReportsCancelledWaits promises that a request without arguments fails with the SQLSTATE 57014 if
	// PostgreSQL warns that its wait for a synchronous standby was cancelled. A server with such standbys
	// requires that.
	ReportsCancelledWaits bool
	// OwnsSocket promises that CloseSocket interrupts a running statement.
	OwnsSocket bool

	// Private belongs to the SDK.
	Private any
}

// Pool is a connection pool of a driver adapter.
type Pool interface {
	// Acquire returns [context.DeadlineExceeded] itself only if all connections stayed in use.
	Acquire(ctx context.Context) (Conn, error)
	// Reset closes the idle connections, and the others when they are released.
	Reset()
	Close()
}

// Pools are the sources of a database's connections. The SDK closes each pool with its client.
type Pools struct {
	// Work serves the application's transactions and steps, and Snapshots its snapshots. Each has up to
	// DBOptions.MaxConns connections. The SDK never configures the sessions of Snapshots, and they may be read-only.
	Work, Snapshots Pool
	// New returns a further pool with up to size connections, such as that for the callbacks of TCC.
	New func(size int) Pool
	// NewControl is like New, for phase two, recovery and the monitor. It connects to DBOptions.PhaseTwoDSN, if that
	// is set.
	NewControl func(size int) Pool
	// DSNError is the driver's error if it rejects DBOptions.PhaseTwoDSN. The SDK then only closes the pools.
	DSNError error
}
