// Package adapter is the interface between the SDK and the adapters of database drivers, such as vowsql and
// vowpgx. Applications do not use it.
//
// An adapter implements [Pool] and [Conn], on which the SDK runs transactions. It passes its pools to
// vow.NewResource, and sends each statement of the application where the resulting [Router] directs it.
package adapter

import (
	"context"
	"database/sql"
	"errors"
)

// ContextKey is the key under which a context carries its transaction, for the adapters of web frameworks. It is
// a string, because a framework's own context type, such as Gin's, may look up no other keys.
const ContextKey = "vow.invalid/vow.scope"

// ErrRouteAgain matches an error of [Access.Run] if the transaction has ended before a statement in autocommit mode got
// its turn. That statement is late work, so the adapter must start again with [Router.Route].
var ErrRouteAgain = errors.New("the transaction has ended before the statement was sent")

// Router decides where the application's statements on one database run.
type Router interface {
	// Joins reports whether the statements with this context belong to a transaction, a snapshot, or a step on
	// the database.
	Joins(ctx context.Context) bool

	// Route returns the access to the connection of the statement's transaction, step or snapshot. Otherwise it
	// returns nil, and the adapter runs the statement as if there were no Vow. It fails if the statement might
	// bypass the transaction or the snapshot that it was meant for.
	//
	// held is nil unless the application holds the connection, and tx is nil in autocommit mode.
	Route(ctx context.Context, held *HeldConn, tx Tx, statement string) (Access, error)

	// Begin begins a Tx. Unless that is joined, the adapter must also begin a transaction of the driver.
	Begin(ctx context.Context, options sql.TxOptions) (Tx, error)
}

// HeldConn is the state of a connection that the application has taken from its pool.
//
// Route rejects a statement that joins a transaction after an earlier one has not. The transaction has another
// connection, which lacks any settings, such as a search path, that the earlier statement has made.
type HeldConn struct {
	IsUsed bool // a statement has run on the connection itself
}

// Access is the application's right to use a connection, which ends when the function of its transaction returns.
type Access interface {
	// Run calls send, which must run the statement and read its whole result. Statements run one at a time. tx is
	// nil in autocommit mode. args has the values of the statement's parameters, which may name a setting.
	Run(ctx context.Context, tx Tx, statement string, send func(context.Context, Conn) error, args ...any) error

	// Do calls fn while no statement runs, unless the access has ended. An adapter uses it to decode a result
	// with the state of the connection.
	Do(ctx context.Context, fn func() error) error
}

// Tx is a transaction that the application has begun through its driver. Only [Router.Begin] creates one.
type Tx interface {
	// Joined reports whether the Tx is part of a distributed transaction, a step or a snapshot. It then has no
	// connection of its own.
	Joined() bool

	// Commit keeps the work of a joined Tx for the enclosing transaction. After a failed statement on PostgreSQL,
	// it rolls the work back instead, as the server would.
	Commit() (rolledBack bool, err error)

	// Rollback undoes the work of a joined Tx.
	Rollback() error
}
