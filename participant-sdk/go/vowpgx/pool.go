package vowpgx

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
	"vow.invalid/vow/internal/pgxconn"
)

// sdkPool is the vow.Pool of a pgx pool.
type sdkPool struct {
	pool  *pgxpool.Pool
	owned bool // false for the application's pool
}

// newSDKPool returns a pool with the application's configuration, whose slots a silent or frozen server
// cannot occupy for long.
func newSDKPool(application *pgxpool.Pool, size int) sdkPool {
	config := application.Config()
	config.MaxConns = int32(size)
	config.MinConns = 0
	config.MinIdleConns = 0
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, pgxconn.SocketTimeout)

	// The SDK replaces dead connections itself, and could not interrupt a ping.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }

	pool := vow.Must(pgxpool.NewWithConfig(context.Background(), config)) // only an invalid size fails
	return sdkPool{pool: pool, owned: true}
}

func (p sdkPool) Acquire(ctx context.Context) (vow.Conn, error) {
	pooled, err := p.pool.Acquire(ctx)
	// The plain error would claim that all connections stayed in use.
	if err == context.DeadlineExceeded && p.pool.Stat().AcquiredConns() < p.pool.Stat().MaxConns() {
		return nil, fmt.Errorf("no connection became ready: %w", err)
	}
	if err != nil {
		return nil, err
	}

	c := &sdkConn{Conn: pgxconn.Conn{Native: pooled.Conn()}, pool: p.pool, pooled: pooled}
	data := c.Native.PgConn().CustomData()
	c.state, _ = data["vow"].(*vow.ConnState)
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

// sdkConn is the vow.Conn of a pooled connection.
type sdkConn struct {
	pgxconn.Conn
	pool   *pgxpool.Pool
	pooled *pgxpool.Conn
	state  *vow.ConnState
}

func (c *sdkConn) State() *vow.ConnState { return c.state }

func (c *sdkConn) Release(reusable bool) {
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
