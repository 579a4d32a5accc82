package vowpgx

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"vow.invalid/vow"
)

const socketTimeout = 5 * time.Second

// pool is the vow.Pool of a pgx pool.
type pool struct {
	pool  *pgxpool.Pool
	owned bool
}

// skipPing marks the context of the SDK's own Acquire.
type skipPing struct{}

// newPool returns a pool whose slots a silent or frozen server cannot occupy for long.
func newPool(ctx context.Context, config *pgxpool.Config) (pool, error) {
	config = config.Copy()
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, socketTimeout)

	// The SDK replaces dead connections itself, and could not interrupt a ping.
	config.ShouldPing = func(ctx context.Context, params pgxpool.ShouldPingParams) bool {
		return ctx.Value(skipPing{}) == nil && params.IdleDuration > time.Second
	}

	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := dial(ctx, network, address)
		if tcp, ok := socket.(*net.TCPConn); ok && err == nil {
			// Where the system rejects these options, the deadlines still apply.
			keepAlive := net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second}
			_ = tcp.SetKeepAliveConfig(keepAlive)
			setUserTimeout(tcp)
		}
		return socket, err
	}

	native, err := pgxpool.NewWithConfig(context.WithoutCancel(ctx), config)
	return pool{pool: native, owned: true}, err
}

func (p pool) Acquire(ctx context.Context) (vow.Conn, error) {
	c, err := p.pool.Acquire(context.WithValue(ctx, skipPing{}, true))
	// The plain error would claim that all connections stayed in use.
	if err == context.DeadlineExceeded && p.pool.Stat().AcquiredConns() < p.pool.Stat().MaxConns() {
		return nil, fmt.Errorf("no connection became ready: %w", err)
	}
	if err != nil {
		return nil, err
	}

	session := c.Conn().PgConn()
	state, known := session.CustomData()["vow"].(*vow.ConnState)
	if !known {
		state = &vow.ConnState{PID: session.PID(), ReportsCancelledWaits: true}
		session.CustomData()["vow"] = state
	}
	return &conn{pool: p.pool, pooled: c, native: c.Conn(), state: state}, nil
}

func (p pool) Reset() { p.pool.Reset() }

func (p pool) Close() {
	if p.owned {
		p.pool.Close()
	}
}
