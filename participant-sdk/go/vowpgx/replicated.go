package vowpgx

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

var errWaitCancelled error = &pgconn.PgError{
	Severity: "ERROR", Code: "57014", Message: "the wait for a synchronous standby was cancelled",
}

// execReplicated runs statements, and also fails if their wait for a synchronous standby is cancelled, which the server
// reports as success with a warning. It reads the messages itself, because an existing pool accepts no notice handler.
func execReplicated(ctx context.Context, session *pgconn.PgConn, query string) error {
	if session.IsBusy() || session.IsClosed() || ctx.Err() != nil {
		return session.Exec(ctx, query).Close() // fails with pgx's own error, and sends nothing
	}

	session.Frontend().SendQuery(&pgproto3.Query{String: query})
	if err := session.Frontend().Flush(); err != nil {
		abandon(session)
		return err
	}

	var failure error
	for {
		message, err := session.ReceiveMessage(ctx)
		if err != nil {
			abandon(session)
			return err
		}

		switch message := message.(type) {
		case *pgproto3.NoticeResponse:
			if message.Routine == "SyncRepWaitForLSN" {
				failure = cmp.Or(failure, errWaitCancelled)
			}
		case *pgproto3.ErrorResponse:
			failure = pgconn.ErrorResponseToPgError(message)
		case *pgproto3.ReadyForQuery:
			return failure
		}
	}
}

// abandon closes a session in the middle of a request. A waiting backend would not notice that without a cancellation.
func abandon(session *pgconn.PgConn) {
	if session.IsClosed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = session.CancelRequest(ctx)
	_ = session.Close(ctx)
}
