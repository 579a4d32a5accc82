package vowpgx

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"vow.invalid/vow/adapter"
)

// querier is the statements of a pool, a connection or a transaction of pgx.
type querier interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
	SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource) (int64, error)
}

// router is a querier that sends each statement to the connection of its transaction, if it has one.
type router struct {
	routes adapter.Router
	tx     adapter.Tx        // nil in autocommit mode
	held   *adapter.HeldConn // nil unless the statements are those of an acquired connection
	plain  querier           // runs the statements outside a distributed transaction
	joined *joinedTx         // nil unless the statements are those of a joinedTx
}

// route returns the access for a statement, or nil if it runs outside a distributed transaction.
func (r *router) route(ctx context.Context, sql string) (adapter.Access, error) {
	if r.joined.isClosed() {
		return nil, pgx.ErrTxClosed
	}
	return r.routes.Route(ctx, r.held, r.tx, sql)
}

// run calls send with the connection of the access.
func (r *router) run(ctx context.Context, access adapter.Access, sql string, send func(context.Context, *pgx.Conn) error,
	args ...any,
) error {
	return access.Run(ctx, r.tx, sql, func(ctx context.Context, conn adapter.Conn) error {
		return send(ctx, conn.(*sdkConn).Native)
	}, args...)
}

// Exec executes a statement.
func (r *router) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	access, err := r.route(ctx, sql)
	if err != nil {
		return tag, err
	}
	if access == nil {
		return r.plain.Exec(ctx, sql, args...)
	}

	err = r.run(ctx, access, sql, func(ctx context.Context, conn *pgx.Conn) (err error) {
		tag, err = conn.Exec(ctx, sql, args...)
		return err
	}, args...)
	if errors.Is(err, adapter.ErrRouteAgain) {
		return r.Exec(ctx, sql, args...)
	}
	return tag, err
}

// Query executes a query. As in pgx, the rows also report the error. In a transaction, Query reads the whole
// result into memory, so that other statements can run while the rows are open.
func (r *router) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	access, err := r.route(ctx, sql)
	if err != nil {
		return &rows{err: err}, err
	}
	if access == nil {
		return r.plain.Query(ctx, sql, args...)
	}

	result := r.query(ctx, access, sql, args)
	if errors.Is(result.err, adapter.ErrRouteAgain) {
		return r.Query(ctx, sql, args...)
	}
	return result, result.err
}

// QueryRow executes a query that returns at most one row. Scan returns any error.
func (r *router) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	access, err := r.route(ctx, sql)
	if err != nil {
		return row{&rows{err: err}}
	}
	if access == nil {
		return r.plain.QueryRow(ctx, sql, args...)
	}

	result := r.query(ctx, access, sql, args)
	if errors.Is(result.err, adapter.ErrRouteAgain) {
		return r.QueryRow(ctx, sql, args...)
	}
	return row{result}
}

func (r *router) query(ctx context.Context, access adapter.Access, sql string, args []any) *rows {
	result := &rows{ctx: ctx, access: access}
	result.err = r.run(ctx, access, sql, func(ctx context.Context, conn *pgx.Conn) error {
		native, _ := conn.Query(ctx, sql, args...) // the rows report the error
		return result.read(native, conn.TypeMap())
	}, args...)
	return result
}

// SendBatch sends all queued statements. The caller must close the results.
func (r *router) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	statements := make([]string, batch.Len())
	for i, queued := range batch.QueuedQueries {
		statements[i] = queued.SQL
	}
	sql := strings.Join(statements, "\n;")

	access, err := r.route(ctx, sql)
	if err != nil {
		return &batchResults{failure: err}
	}
	if access == nil {
		return r.plain.SendBatch(ctx, batch)
	}

	results := &batchResults{queued: batch.QueuedQueries}
	results.failure = r.run(ctx, access, sql, func(sendCtx context.Context, conn *pgx.Conn) error {
		native := conn.SendBatch(sendCtx, batch)
		for range batch.Len() {
			result := &rows{ctx: ctx, access: access}
			nativeRows, _ := native.Query() // the rows report the error
			if err := result.read(nativeRows, conn.TypeMap()); err != nil {
				native.Close()
				return err
			}
			results.results = append(results.results, result)
		}
		return native.Close()
	})
	if errors.Is(results.failure, adapter.ErrRouteAgain) {
		return r.SendBatch(ctx, batch)
	}
	return results
}

// CopyFrom inserts rows with the COPY protocol.
func (r *router) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource,
) (count int64, err error) {
	sql := "COPY " + table.Sanitize()
	access, err := r.route(ctx, sql)
	if err != nil {
		return 0, err
	}
	if access == nil {
		return r.plain.CopyFrom(ctx, table, columns, source)
	}

	err = r.run(ctx, access, sql, func(ctx context.Context, conn *pgx.Conn) (err error) {
		count, err = conn.CopyFrom(ctx, table, columns, source)
		return err
	})
	if errors.Is(err, adapter.ErrRouteAgain) {
		return r.CopyFrom(ctx, table, columns, source)
	}
	return count, err
}

// unknownStatements stands for the use of a connection of pgx. It counts as a write, because the SDK cannot see it.
const unknownStatements = "unknown statements"

// joinedConn returns the connection of the transaction in ctx, or nil if the transaction has failed.
func (r *router) joinedConn(ctx context.Context) (native *pgx.Conn) {
	if access, _ := r.routes.Route(ctx, r.held, r.tx, unknownStatements); access != nil {
		_ = r.run(ctx, access, unknownStatements, func(_ context.Context, conn *pgx.Conn) error {
			native = conn
			return nil
		})
	}
	return native
}
