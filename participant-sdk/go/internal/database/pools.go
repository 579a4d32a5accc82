package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
)

// The limits of the wait for a connection, which includes connecting.
const (
	poolTimeout = 5 * time.Second

	// A shared branch keeps its connection until the commit, so two transactions can wait for each other's pools.
	sharedPoolTimeout = 2 * time.Second
)

// Pools are the pools of a database. They are separate because a user of one may wait for a lock that only a
// user of the next can release.
type Pools struct {
	Work     adapter.Pool // xa branches, other tries and saga steps
	Tries    adapter.Pool // tries of a transaction that already holds the connection of an xa branch
	Barriers adapter.Pool // confirms and cancels
	control  adapter.Pool // phase two of xa branches, and recovery
	monitor  adapter.Pool // one connection, or the overlapping attempts to replace it

	snapshots adapter.Pool // its sessions are never configured, and may be read-only
}

// newPools adds the SDK's own pools to those for the application's work and its snapshots.
func newPools(source adapter.Pools, maxConns int) Pools {
	return Pools{
		Work:     source.Work,
		Tries:    source.New(4),
		Barriers: source.New(4),
		control:  source.NewControl(max(4, maxConns/2)),
		monitor:  source.NewControl(int(poolTimeout/monitorInterval) + 1),

		snapshots: source.Snapshots,
	}
}

func (p Pools) each(fn func(adapter.Pool)) {
	for _, pool := range []adapter.Pool{p.Work, p.Tries, p.Barriers, p.control, p.monitor, p.snapshots} {
		fn(pool)
	}
}

func (p Pools) isControl(pool adapter.Pool) bool { return pool == p.control || pool == p.monitor }

// take returns a connection, which may be new and not yet configured.
func (db *DB) take(ctx context.Context, pool adapter.Pool, timeout time.Duration) (*sqlconn.Conn, error) {
	began := time.Now()
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	hooks := &hookContext{Context: waiting}
	native, err := pool.Acquire(hooks)
	if err == context.DeadlineExceeded && ctx.Err() == nil {
		return nil, db.Dialect.PoolExhausted(db.MaxConns, timeout)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w (%v)", sqlconn.ErrTimedOut, err)
	}
	if err != nil {
		err = db.Dialect.Wrap(dialect.OpConnect, db.Name, err)
		db.connectFailed(ctx, pool, err, began)
		return nil, err
	}

	c := sqlconn.New(native, sqlconn.Options{
		IsControl:   db.Pools.isControl(pool),
		IsRemote:    db.Server != nil,
		LockTimeout: db.LockTimeout,
		HookInputs:  hooks.recorded(),
		OnRelease:   func(c *sqlconn.Conn) { db.inUse.Delete(c) },
	})
	db.inUse.Store(c, db.generation.Load())
	return c, nil
}

// connectFailed counts a failure to open a connection for work, unless the caller has given up.
func (db *DB) connectFailed(ctx context.Context, pool adapter.Pool, err error, began time.Time) {
	if !db.Pools.isControl(pool) && pool != db.Pools.snapshots && ctx.Err() == nil {
		db.throttle.recordConnectFailure(err, began)
	}
}

// configure sets up a new connection, and fails unless it leads to the primary.
func (db *DB) configure(ctx context.Context, c *sqlconn.Conn) error {
	if c.State.Ready {
		return nil
	}

	err := db.Dialect.Connect(ctx, c)
	if err == nil && db.Server != nil {
		err = db.Server.CheckPrimary(ctx, c)
	}
	if err != nil && errs.As[*errs.Error](err) == nil {
		return db.Dialect.Wrap(dialect.OpConnect, db.Name, err)
	}

	c.State.Ready = err == nil
	if c.State.Pooled && !db.HasPhaseTwoDSN {
		db.poolerWarning.Do(db.warnAboutPooler)
	}
	return err
}

func (db *DB) warnAboutPooler() {
	db.Log.Warn("the database is behind a pooler, where transactions that wait for a row can take the connections "+
		"that would release it; set DBOptions.PhaseTwoDSN to the server, or to a separate pool", "resource", db.Name)
}

// checkUsable waits until the database is open, and fails unless it may run work outside a snapshot.
func (db *DB) checkUsable(ctx context.Context) error {
	if db.SnapshotsOnly {
		return db.SnapshotsOnlyError()
	}
	return db.Ready(ctx)
}

// acquire returns a connection on which first has succeeded. It skips idle connections that turn out to be
// dead, so first must be safe to repeat.
func (db *DB) acquire(ctx context.Context, pool adapter.Pool, timeout time.Duration, first func(*sqlconn.Conn) error,
) (*sqlconn.Conn, error) {
	if err := db.checkUsable(ctx); err != nil {
		return nil, err
	}

	for {
		began := time.Now()
		conn, err := db.take(ctx, pool, timeout)
		if err != nil {
			return nil, err
		}

		wasIdle := conn.State.Ready
		err = db.configure(ctx, conn)
		if err != nil {
			db.connectFailed(ctx, pool, err, began)
		} else if !conn.IsControl {
			err = db.CheckConnection(ctx, conn)
		}
		if err == nil {
			err = errs.Protect(func() error { return first(conn) })
		}
		if err == nil {
			return conn, nil
		}

		// After a timeout, each further idle connection would probably take as long.
		conn.Release(sqlconn.Discard)
		diedWhileIdle := wasIdle && db.Dialect.IsLost(err) && !sqlconn.IsTimeout(err)
		if !diedWhileIdle || ctx.Err() != nil {
			return nil, err
		}
	}
}

// WithControl runs an idempotent function on a control connection.
func (db *DB) WithControl(ctx context.Context, fn func(*sqlconn.Conn) error) error {
	conn, err := db.acquire(ctx, db.Pools.control, poolTimeout, fn)
	if err == nil {
		conn.Release(sqlconn.Reuse)
	}
	return err
}

// Query formats an idempotent statement, and runs it on a control connection.
func (db *DB) Query(ctx context.Context, format string, args ...any) (rows [][]string, err error) {
	err = db.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		rows, err = conn.Query(ctx, fmt.Sprintf(format, args...))
		return err
	})
	return rows, err
}
