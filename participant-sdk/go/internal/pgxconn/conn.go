// Package pgxconn runs the SDK's own statements on a connection of pgx, for the packages vowpgx and vowsql.
package pgxconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"vow.invalid/vow/adapter"
)

var errWaitCancelled error = &pgconn.PgError{
	Severity: "ERROR", Code: "57014", Message: "the wait for a synchronous standby was cancelled",
}

// SocketTimeout limits the time for which a connection waits for a silent server.
const SocketTimeout = 5 * time.Second

// Conn implements the requests of [adapter.Conn].
type Conn struct{ Native *pgx.Conn }

// NewState returns the state of a connection that the SDK has not used yet.
func (c Conn) NewState() *adapter.ConnState {
	return &adapter.ConnState{PID: c.Native.PgConn().PID(), ReportsCancelledWaits: true, OwnsSocket: true}
}

func (c Conn) socket() net.Conn {
	socket := c.Native.PgConn().Conn()
	if secure, ok := socket.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return socket
}

// DetectSilence makes the socket fail if the server stops acknowledging data. Where the system rejects these
// options, the SDK's deadlines still apply.
func (c Conn) DetectSilence() {
	if tcp, ok := c.socket().(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second})
		setUserTimeout(tcp)
	}
}

// CloseSocket bypasses TLS, whose closing alert could block.
func (c Conn) CloseSocket() { c.socket().Close() }

// Close ends the session without a cancel request.
func (c Conn) Close() {
	c.CloseSocket()
	c.Native.Close(context.Background())
}

// Exec implements [adapter.Conn].
func (c Conn) Exec(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if len(args) == 0 {
		_, err := c.Query(ctx, query)
		return driver.ResultNoRows, err
	}
	// The SDK's statements rarely repeat, so they bypass the statement cache.
	tag, err := c.Native.Exec(ctx, query, append([]any{pgx.QueryExecModeExec}, args...)...)
	return driver.RowsAffected(tag.RowsAffected()), err
}

// Query implements [adapter.Conn].
func (c Conn) Query(ctx context.Context, query string, args ...any) ([][]string, error) {
	if len(args) > 0 {
		return nil, errors.ErrUnsupported // only the MySQL dialect binds arguments of queries
	}

	session := c.Native.PgConn()
	if session.IsBusy() || session.IsClosed() || ctx.Err() != nil {
		return nil, session.Exec(ctx, query).Close() // fails with pgx's own error, and sends nothing
	}

	keepSocket := context.AfterFunc(ctx, c.CloseSocket)
	result, err := exchange(session, query)
	if !keepSocket() {
		err = ctx.Err()
	}
	if err != nil {
		c.Close()
	}
	return result.rows, cmp.Or(result.failure, err)
}

// response is the server's response to a simple query.
type response struct {
	rows    [][]string
	failure error
}

// exchange runs a simple query, and returns an error only if the connection fails. It reads the messages
// itself, because an existing pool accepts no notice handler, and because pgx sends a cancel request after
// any failed read.
func exchange(session *pgconn.PgConn, query string) (result response, err error) {
	session.Frontend().SendQuery(&pgproto3.Query{String: query})
	if err := session.Frontend().Flush(); err != nil {
		return result, err
	}

	running := countStatements(query)
	for {
		var message pgproto3.BackendMessage
		if running > 0 {
			message, err = session.Frontend().Receive()
		} else {
			// Nothing is left to cancel, and pgx must see the state of the transaction.
			message, err = session.ReceiveMessage(context.Background())
		}
		if err != nil {
			return result, err
		}

		switch message := message.(type) {
		case *pgproto3.DataRow:
			row := make([]string, len(message.Values))
			for i, value := range message.Values {
				row[i] = string(value)
			}
			result.rows = append(result.rows, row)
		case *pgproto3.NoticeResponse:
			// The server reports a cancelled wait for its standby as success with this warning.
			if message.Routine == "SyncRepWaitForLSN" {
				result.failure = errWaitCancelled
			}
		case *pgproto3.CommandComplete:
			running--
		case *pgproto3.ErrorResponse:
			result.failure = pgconn.ErrorResponseToPgError(message)
			running = 0
		case *pgproto3.ReadyForQuery:
			return result, nil
		}
	}
}

// countStatements counts the SDK's statements, in which only the quoted name of a schema can contain a
// semicolon.
func countStatements(query string) int {
	count := 1
	for i, part := range strings.Split(query, `"`) {
		if i%2 == 0 {
			count += strings.Count(part, ";")
		}
	}
	return count
}
