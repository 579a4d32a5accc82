package vowsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/jackc/pgx/v5"

	"vow.invalid/vow/adapter"
)

// conn is a connection in the pool of database/sql. It sends each statement to the connection of its
// transaction, if it has one.
type conn struct {
	database *Database
	plain    driver.Conn      // runs the statements outside a distributed transaction; nil before the first
	tx       adapter.Tx       // nil in autocommit mode
	held     adapter.HeldConn // since the connection left the pool
}

// connect opens the plain connection, unless it is open.
func (c *conn) connect(ctx context.Context) error {
	if c.plain != nil {
		return nil
	}

	plain, err := c.database.connector.Connect(ctx)
	if err == nil {
		c.plain = plain
	}
	return err
}

// route returns the access for a statement. If that is nil, the plain connection is open.
func (c *conn) route(ctx context.Context, query string) (adapter.Access, error) {
	if !c.database.seesReleases.Load() {
		c.held = adapter.HeldConn{} // the earlier statements may be those of another caller
	}

	access, err := c.database.routes.Route(ctx, &c.held, c.tx, query)
	if access == nil && err == nil {
		err = c.connect(ctx)
	}
	return access, err
}

// joins reports whether a statement with this context would use the connection of a transaction.
func (c *conn) joins(ctx context.Context) bool {
	return c.database.routes.Joins(ctx) || c.tx != nil && c.tx.Joined()
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	access, err := c.route(ctx, query)
	if err != nil {
		return nil, err
	}
	if access == nil {
		return execDirectly(ctx, c.plain, query, args)
	}

	result, err := c.execJoined(ctx, access, query, args)
	if errors.Is(err, adapter.ErrRouteAgain) {
		return c.ExecContext(ctx, query, args)
	}
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	access, err := c.route(ctx, query)
	if err != nil {
		return nil, err
	}
	if access == nil {
		return queryDirectly(ctx, c.plain, query, args)
	}

	result, err := c.queryJoined(ctx, access, query, args)
	if errors.Is(err, adapter.ErrRouteAgain) {
		return c.QueryContext(ctx, query, args)
	}
	return result, err
}

func (c *conn) execJoined(ctx context.Context, access adapter.Access, query string, args []driver.NamedValue,
) (result driver.Result, err error) {
	err = access.Run(ctx, c.tx, query, func(ctx context.Context, conn adapter.Conn) (err error) {
		result, err = conn.(*sdkConn).exec(ctx, query, args)
		return err
	}, valuesOf[any](args)...)
	return result, err
}

func (c *conn) queryJoined(ctx context.Context, access adapter.Access, query string, args []driver.NamedValue,
) (result driver.Rows, err error) {
	err = access.Run(ctx, c.tx, query, func(ctx context.Context, conn adapter.Conn) (err error) {
		result, err = conn.(*sdkConn).query(ctx, query, args)
		return err
	}, valuesOf[any](args)...)
	return result, err
}

// CheckNamedValue accepts any argument. The driver converts it once the statement's connection is known.
func (c *conn) CheckNamedValue(*driver.NamedValue) error { return nil }

func (c *conn) Ping(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	if pinger, ok := c.plain.(driver.Pinger); ok {
		return pinger.Ping(ctx)
	}
	return nil
}

// ResetSession skips the plain connection in a transaction, where its check could wait for a failed server.
// database/sql repeats the call before each further use.
func (c *conn) ResetSession(ctx context.Context) error {
	c.noteRelease()
	if resetter, ok := c.plain.(driver.SessionResetter); ok && !c.joins(ctx) {
		return resetter.ResetSession(ctx)
	}
	return nil
}

// noteRelease records that the connection has returned to the pool. database/sql then calls IsValid and later
// ResetSession, but a wrapper around the connector can hide either.
func (c *conn) noteRelease() {
	c.held = adapter.HeldConn{}
	c.database.seesReleases.Store(true)
}

func (c *conn) IsValid() bool {
	c.noteRelease()
	validator, ok := c.plain.(driver.Validator)
	return !ok || validator.IsValid()
}

func (c *conn) Close() error {
	if c.plain == nil {
		return nil
	}
	return c.plain.Close()
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	requested := sql.TxOptions{Isolation: sql.IsolationLevel(options.Isolation), ReadOnly: options.ReadOnly}
	begun, err := c.database.routes.Begin(ctx, requested)
	if err != nil {
		return nil, err
	}

	var plain driver.Tx
	if !begun.Joined() {
		if plain, err = c.beginPlain(ctx, options); err != nil {
			return nil, err
		}
	}
	c.tx = begun
	return tx{conn: c, begun: begun, plain: plain}, nil
}

func (c *conn) beginPlain(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if err := c.connect(ctx); err != nil {
		return nil, err
	}

	beginner, ok := c.plain.(driver.ConnBeginTx)
	if !ok {
		return nil, errors.New("vowsql: the driver does not implement driver.ConnBeginTx")
	}
	return beginner.BeginTx(ctx, options)
}

// tx is a transaction of the application.
type tx struct {
	conn  *conn
	begun adapter.Tx
	plain driver.Tx // nil inside a distributed transaction
}

func (t tx) Commit() error {
	t.conn.tx = nil
	if t.plain != nil {
		return t.plain.Commit()
	}

	rolledBack, err := t.begun.Commit()
	if err == nil && rolledBack {
		return pgx.ErrTxCommitRollback
	}
	return err
}

func (t tx) Rollback() error {
	t.conn.tx = nil
	if t.plain != nil {
		return t.plain.Rollback()
	}
	return t.begun.Rollback()
}

func (c *conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

func (c *conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	s := &stmt{conn: c, query: query}
	if c.joins(ctx) {
		return s, nil
	}

	if err := s.preparePlain(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

// stmt is a prepared statement. It belongs to no transaction: each execution joins that of its own context.
type stmt struct {
	conn  *conn
	query string
	plain driver.Stmt // on the plain connection; nil before the first use outside a transaction
}

// preparePlain prepares the statement on the plain connection, unless it is prepared.
func (s *stmt) preparePlain(ctx context.Context) error {
	if s.plain != nil {
		return nil
	}
	if err := s.conn.connect(ctx); err != nil {
		return err
	}

	plain, err := prepare(ctx, s.conn.plain, s.query)
	if err == nil {
		s.plain = plain
	}
	return err
}

// route returns the access for an execution. If that is nil, the plain statement is prepared.
func (s *stmt) route(ctx context.Context) (adapter.Access, error) {
	access, err := s.conn.route(ctx, s.query)
	if access == nil && err == nil {
		err = s.preparePlain(ctx)
	}
	return access, err
}

func (s *stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	access, err := s.route(ctx)
	if err != nil {
		return nil, err
	}
	if access == nil {
		return execPrepared(ctx, s.conn.plain, s.plain, args)
	}

	result, err := s.conn.execJoined(ctx, access, s.query, args)
	if errors.Is(err, adapter.ErrRouteAgain) {
		return s.ExecContext(ctx, args)
	}
	return result, err
}

func (s *stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	access, err := s.route(ctx)
	if err != nil {
		return nil, err
	}
	if access == nil {
		return queryPrepared(ctx, s.conn.plain, s.plain, args)
	}

	result, err := s.conn.queryJoined(ctx, access, s.query, args)
	if errors.Is(err, adapter.ErrRouteAgain) {
		return s.QueryContext(ctx, args)
	}
	return result, err
}

func (s *stmt) NumInput() int {
	if s.plain == nil {
		return -1 // the driver checks the number of arguments
	}
	return s.plain.NumInput()
}

func (s *stmt) Close() error {
	if s.plain == nil {
		return nil
	}
	return s.plain.Close()
}

// Exec and Query complete the interface. database/sql calls only their variants with a context.

func (s *stmt) Exec([]driver.Value) (driver.Result, error) { return nil, errors.ErrUnsupported }
func (s *stmt) Query([]driver.Value) (driver.Rows, error)  { return nil, errors.ErrUnsupported }
