package vow

import (
	"cmp"
	"context"
	"errors"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/wire"
)

// Publish adds a message to the transaction in ctx, and returns its ID. `vow agent` delivers the message if and
// only if that work commits. The messages of one topic and key arrive in order, so publish after the write that
// a message describes, or set [PublishOptions.LockKey]. headers may be nil.
//
// ctx must come from a transaction, or from a step, a compensation, a confirm, a cancel or [Resource.Local] on
// this database. Inside a transaction of the application, such as an sql.Tx, use the adapter's method In.
//
// After an error, the work in ctx cannot commit.
func (r *Resource) Publish(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (id string, err error) {
	return Messenger{resource: r}.Publish(ctx, topic, key, payload, headers)
}

// PublishOptions configures a message.
type PublishOptions struct {
	// LockKey locks the topic and key until the work has committed or rolled back. The messages that are published
	// with it are then in commit order, even if no write has taken a row's lock before.
	LockKey bool
}

// PublishWith is like [Resource.Publish], with options.
func (r *Resource) PublishWith(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
	options PublishOptions,
) (id string, err error) {
	return Messenger{resource: r}.PublishWith(ctx, topic, key, payload, headers, options)
}

// Once records that the consumer has handled the message with this ID, and reports whether this is the first
// time in 14 days. Call it in the transaction of the message's effect, skip that effect unless first is true,
// and acknowledge the message only after the commit. The rules of [Resource.Publish] apply to ctx and to errors.
func (r *Resource) Once(ctx context.Context, consumer, id string) (first bool, err error) {
	return Messenger{resource: r}.Once(ctx, consumer, id)
}

// Messenger publishes and receives messages in a transaction of the application, whose rollback reverts those
// calls. The methods In of the packages vowsql and vowpgx return one.
type Messenger struct {
	resource *Resource
	exec     database.ExecFunc // nil in autocommit mode
}

// NewMessenger returns the Messenger for the transaction in which exec runs a statement. Only driver adapters
// use this function.
func NewMessenger(r *Resource, exec func(ctx context.Context, statement string) error) Messenger {
	return Messenger{resource: r, exec: exec}
}

// Publish is [Resource.Publish] in the application's transaction.
func (m Messenger) Publish(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (id string, err error) {
	return m.PublishWith(ctx, topic, key, payload, headers, PublishOptions{})
}

// PublishWith is [Resource.PublishWith] in the application's transaction.
func (m Messenger) PublishWith(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
	options PublishOptions,
) (id string, err error) {
	err = m.call(ctx, "Publish", func(ctx context.Context, w messageWriter) error {
		if err := wire.CheckMessage(topic, key, payload, headers); err != nil {
			return err
		}
		if w.db.Dialect == dialect.SQLite {
			return errs.OutboxInSQLite.With(w.name)
		}

		// The lock must precede the insert, which gives the message its position.
		if options.LockKey {
			if err := w.lockKey(ctx, topic, key); err != nil {
				return err
			}
		}

		id, err = w.addToOutbox(ctx, topic, key, payload, headers)
		return err
	})
	return id, err
}

// Once is [Resource.Once] in the application's transaction.
func (m Messenger) Once(ctx context.Context, consumer, id string) (first bool, err error) {
	err = m.call(ctx, "Once", func(ctx context.Context, w messageWriter) error {
		if err := wire.CheckInboxKey(consumer, id); err != nil {
			return err
		}
		return w.write(ctx, "vow_inbox", func(ctx context.Context, conn *sqlconn.Conn) (err error) {
			first, err = w.db.UpsertInbox(ctx, conn, consumer, id)
			return err
		})
	})
	return first, err
}

// call runs fn with a writer for the work in ctx, if that work may use messages. Any error prevents the commit.
func (m Messenger) call(ctx context.Context, method string, fn func(context.Context, messageWriter) error) error {
	if err := awaitIfLate(ctx, m.resource.name); err != nil {
		return err
	}

	w := messageWriter{Resource: m.resource, method: method}
	ctx, err := w.join(ctx, m.exec)
	if err == nil {
		err = fn(ctx, w)
	}
	if err == nil {
		return nil
	}

	// Log a misuse, because a wrong or finished context has no commit to prevent, and the caller may ignore the
	// error.
	if errors.Is(err, ErrMisuse) {
		w.process.log.ErrorContext(ctx, "a call of "+method+" failed", "resource", w.name, "error", err)
	}
	if scope, _ := scopeOf(ctx).(outside); scope.hidden != nil {
		scope.hidden.Fail(err)
	}
	return database.PreventCommit(ctx, err)
}

// messageWriter is one call of Publish or Once.
type messageWriter struct {
	*Resource
	method string
	access *database.Access
	tx     *database.Tx // nil in autocommit mode
}

// join sets the access and the Tx of the call. Even after an error, it returns the context of the caller's work.
func (w *messageWriter) join(ctx context.Context, exec database.ExecFunc) (_ context.Context, err error) {
	if exec != nil {
		w.tx, err = w.identifyTx(ctx, exec)
	}

	// Like the other statements of a Tx, this one needs no context of its own.
	if w.tx != nil && !w.joins(ctx) {
		ctx = withScope(ctx, scopeOf(w.tx.Ctx))
	}
	if err != nil {
		return ctx, err
	}

	if err := w.checkScope(ctx); err != nil {
		return ctx, err
	}
	w.access, err = w.enlist(ctx)
	return ctx, err
}

// notAllowed returns the error for a call whose row would not commit together with the caller's work.
func (w messageWriter) notAllowed(reason any) *Error {
	return errs.MessageNotAllowed.With(w.method, w.name, reason)
}

// identifyTx returns the Tx in which exec runs statements, or nil in autocommit mode and outside a transaction.
func (w messageWriter) identifyTx(ctx context.Context, exec database.ExecFunc) (*database.Tx, error) {
	access, tx, err := database.TraceStatement(ctx, exec)
	switch {
	case access != nil && access.DB == w.db:
		return tx, err
	case err != nil && (errs.As[*Error](err) != nil || ctx.Err() != nil):
		return nil, err
	case err != nil:
		return nil, errs.WithRemedy(w.notAllowed(err),
			"call it before the commit or rollback of the transaction given to In")
	case access != nil || w.joins(ctx):
		return nil, errs.WithRemedy(
			w.notAllowed("the transaction given to In belongs to another database, or bypasses Vow"),
			"begin that transaction on "+w.name+", through Vow's connector or pool")
	}
	return nil, nil
}

// checkScope fails unless a row that is written with ctx commits if and only if the caller's work takes effect.
func (w messageWriter) checkScope(ctx context.Context) error {
	l := localOf(ctx)
	switch {
	case snapshotOf(ctx) != nil:
		return w.notAllowed("a snapshot is read-only")
	case l != nil && l.isTry:
		return w.notAllowed("a try commits before its transaction is decided")
	case l != nil && l.resource != w.Resource:
		return errs.OtherDatabase.With(w.name, l.resource.name)
	case w.joins(ctx):
		return nil
	}

	if err := checkBypass(ctx, w.name); err != nil {
		return err
	}
	return w.notAllowed("the context has no transaction, such as that of Client.Run or Local")
}

// lockKey locks the row of vow_fence that stands for the topic and key.
func (w messageWriter) lockKey(ctx context.Context, topic, key string) error {
	return w.write(ctx, "vow_fence", func(ctx context.Context, conn *sqlconn.Conn) error {
		_, err := w.db.WriteFence(ctx, conn, w.db.TableName("vow_fence"), wire.KeyLockName(topic, key), 0)
		return err
	})
}

// addToOutbox inserts a valid message, and returns its ID.
func (w messageWriter) addToOutbox(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (string, error) {
	// The relay needs vow_fence, and creates no table.
	if err := w.openTable(ctx, "vow_fence"); err != nil {
		return "", err
	}

	// The relay holds a message with an xid until the other branches of that transaction have committed.
	xid := XID(ctx)
	if l := localOf(ctx); l != nil && l.isConfirm {
		xid = l.ID.XID
	}

	row := database.OutboxRow{
		ID:      wire.NewUUID(),
		Topic:   topic,
		Key:     key,
		Payload: payload,
		Headers: wire.EncodeHeaders(headers, w.process.traceparent(ctx)),
		XID:     xid,
	}
	err := w.write(ctx, "vow_outbox", func(ctx context.Context, conn *sqlconn.Conn) error {
		return w.db.InsertOutbox(ctx, conn, row)
	})
	if err != nil {
		return "", err
	}
	return row.ID, nil
}

// openTable creates a table if necessary.
func (w messageWriter) openTable(ctx context.Context, name string) error {
	_, err := w.db.OpenTable(ctx, name, database.CreateIfMissing)
	if e := errs.As[*Error](err); err != nil && (e == nil || !e.Retryable) {
		return errs.MessageTableFailed.With(name, w.name, err)
	}
	return err
}

// write calls insert as a write of the application, with its connection, once the table exists.
func (w messageWriter) write(ctx context.Context, name string, insert func(context.Context, *sqlconn.Conn) error) error {
	if err := w.openTable(ctx, name); err != nil {
		return err
	}

	// Never guess that the caller is inside an open Tx. It may be another goroutine's, whose rollback would lose
	// the row. One that does not end is probably the caller's own, whose rollback would otherwise leave the row.
	if w.tx == nil && !w.access.AwaitOpenTxs(ctx) {
		stillOpen := errs.WithRemedy(w.notAllowed("a transaction of the application, such as an sql.Tx, is open"),
			"pass it, as in In(tx)."+w.method+" or with GORM In(tx.Statement.ConnPool), or end it first")
		return cmp.Or[error](ctx.Err(), stillOpen)
	}

	err := w.access.Run(ctx, w.tx, "insert", func(ctx context.Context, _ adapter.Conn) error {
		return insert(ctx, w.access.Conn)
	})

	// Leave a transient error or a cancellation unchanged, to be classified like that of any other statement.
	if err == nil || errs.As[*Error](err) != nil || w.access.TransientError() != nil || ctx.Err() != nil {
		return err
	}
	return errs.MessageTableFailed.With(name, w.name, err)
}
