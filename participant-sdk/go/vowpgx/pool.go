package vowpgx

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/pgxconn"
)

// sdkPool is the adapter.Pool of a pgx pool.
type sdkPool struct {
	pool  *pgxpool.Pool
	owned bool          // false for the application's pool
	slots chan struct{} // has an element for each connection that the SDK uses
}

// borrowPool leaves one connection of the application's pool to the statements outside transactions. If all
// transactions waited for such a statement, none could otherwise continue.
func borrowPool(application *pgxpool.Pool) sdkPool {
	return sdkPool{pool: application, slots: make(chan struct{}, max(application.Config().MaxConns-1, 1))}
}

// controlConfig returns the configuration for phase two. It keeps the hooks of the application's pool, which may
// supply a password or a search path.
func controlConfig(application *pgxpool.Pool, dsn string) (*pgxpool.Config, error) {
	config := application.Config()
	if dsn == "" {
		return config, nil
	}

	parsed, err := pgxpool.ParseConfig(dsn)
	if err == nil {
		config.ConnConfig = parsed.ConnConfig
	}
	return config, err
}

// newSDKPool returns a pool with a copy of the configuration, whose slots a silent or frozen server cannot
// occupy for long.
func newSDKPool(template *pgxpool.Config, size int) sdkPool {
	config := template.Copy()
	config.MaxConns = int32(size)
	config.MinConns = 0
	config.MinIdleConns = 0
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, pgxconn.SocketTimeout)

	// The SDK replaces dead connections itself, and could not interrupt a ping.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }

	pool := vow.Must(pgxpool.NewWithConfig(context.Background(), config)) // only an invalid size fails
	return sdkPool{pool: pool, owned: true, slots: make(chan struct{}, size)}
}

func (p sdkPool) Acquire(ctx context.Context) (adapter.Conn, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	pooled, err := p.pool.Acquire(ctx)
	if err != nil {
		<-p.slots
	}
	// The plain error would claim that all connections stayed in use.
	if err == context.DeadlineExceeded && p.pool.Stat().AcquiredConns() < p.pool.Stat().MaxConns() {
		return nil, fmt.Errorf("no connection became ready: %w", err)
	}
	if err != nil {
		return nil, err
	}

	c := &sdkConn{Conn: pgxconn.Conn{Native: pooled.Conn()}, pool: p.pool, slots: p.slots, pooled: pooled}
	data := c.Native.PgConn().CustomData()
	c.state, _ = data["vow"].(*adapter.ConnState)
	if c.state == nil {
		c.state = c.NewState()
		data["vow"] = c.state
		if p.owned {
			c.DetectSilence()
		}
	}
	return c, nil
}

func (p sdkPool) Reset() { p.pool.Reset() }

func (p sdkPool) Close() {
	if p.owned {
		p.pool.Close()
	}
}

// sdkConn is the adapter.Conn of a pooled connection.
type sdkConn struct {
	pgxconn.Conn
	pool   *pgxpool.Pool
	slots  chan struct{}
	pooled *pgxpool.Conn
	state  *adapter.ConnState
}

func (c *sdkConn) State() *adapter.ConnState { return c.state }

// IsIdle reports whether the connection is outside a transaction, as after a commit through [Conn.Conn].
func (c *sdkConn) IsIdle() bool { return c.Native.PgConn().TxStatus() == 'I' }

func (c *sdkConn) Release(reusable bool) {
	defer func() { <-c.slots }()

	if reusable {
		c.pooled.Release()
		return
	}

	// The pool would keep the slot for 15 s while pgx tries to cancel an application's statement on a frozen
	// server.
	c.Close()
	c.pooled.Hijack()
	if hook := c.pool.Config().BeforeClose; hook != nil {
		hook(c.Native)
	}
}
