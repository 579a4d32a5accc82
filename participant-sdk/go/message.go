package vow

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	maxKeyBytes     = 255
	maxPayloadBytes = 512 << 10
	maxHeaders      = 64
	maxHeaderBytes  = 8 << 10
	maxInboxBytes   = 128 // of a consumer, and of an ID
)

// Publish adds a message to the transaction in ctx, and returns its ID. `vow relay` delivers the message if and
// only if that work commits. The messages of one topic and key arrive in order, so publish after the write that
// a message describes. headers may be nil.
//
// ctx must come from a transaction, or from a step, a compensation, a confirm, a cancel or [Resource.Local] on
// this database. Inside a transaction of the application, such as an sql.Tx, use the adapter's method In.
//
// After an error, the work in ctx cannot commit.
func (r *Resource) Publish(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (id string, err error) {
	return Messenger{resource: r}.Publish(ctx, topic, key, payload, headers)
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
	exec     execFunc // nil in autocommit mode
}

// NewMessenger returns the Messenger for the transaction in which exec runs a statement. Only driver adapters
// use this function.
func NewMessenger(r *Resource, exec func(ctx context.Context, statement string) error) Messenger {
	return Messenger{resource: r, exec: exec}
}

// Publish is [Resource.Publish] in the application's transaction.
func (m Messenger) Publish(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (id string, err error) {
	err = m.call(ctx, "Publish", func(ctx context.Context, w messageWriter) error {
		if err := checkMessage(topic, key, payload, headers); err != nil {
			return err
		}
		if w.dialect == SQLite {
			return errOutboxInSQLite.with(w.name)
		}

		id, err = w.addToOutbox(ctx, topic, key, payload, headers)
		return err
	})
	return id, err
}

// Once is [Resource.Once] in the application's transaction.
func (m Messenger) Once(ctx context.Context, consumer, id string) (first bool, err error) {
	err = m.call(ctx, "Once", func(ctx context.Context, w messageWriter) error {
		err := cmp.Or(checkText("consumer", consumer, maxInboxBytes), checkText("ID", id, maxInboxBytes))
		if err != nil {
			return err
		}

		first, err = w.addToInbox(ctx, consumer, id)
		return err
	})
	return first, err
}

// call runs fn with a writer for the work in ctx, if that work may use messages. Any error prevents the commit.
func (m Messenger) call(ctx context.Context, method string, fn func(context.Context, messageWriter) error) error {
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
		w.client.log.ErrorContext(ctx, "a call of "+method+" failed", "resource", w.name, "error", err)
	}
	if scope, _ := scopeOf(ctx).(outside); scope.hidden != nil {
		scope.hidden.fail(err)
	}
	return preventCommit(ctx, err)
}

// messageWriter is one call of Publish or Once.
type messageWriter struct {
	*Resource
	method string
	access *Access
	tx     *Tx // nil in autocommit mode
}

// join sets the access and the Tx of the call. Even after an error, it returns the context of the caller's work.
func (w *messageWriter) join(ctx context.Context, exec execFunc) (_ context.Context, err error) {
	if exec != nil {
		w.tx, err = w.identifyTx(ctx, exec)
	}

	// Like the other statements of a Tx, this one needs no context of its own.
	if w.tx != nil && !Joins(ctx, w.Resource) {
		ctx = withScope(ctx, scopeOf(w.tx.ctx))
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
	return errMessageNotAllowed.with(w.method, w.name, reason)
}

// identifyTx returns the Tx in which exec runs statements, or nil in autocommit mode and outside a transaction.
func (w messageWriter) identifyTx(ctx context.Context, exec execFunc) (*Tx, error) {
	access, tx, err := traceStatement(ctx, exec)
	switch {
	case access != nil && access.conn.resource == w.Resource:
		return tx, err
	case err != nil && (as[*Error](err) != nil || ctx.Err() != nil):
		return nil, err
	case err != nil:
		return nil, w.notAllowed(err).withRemedy("call it before the commit or rollback of the transaction given to In")
	case access != nil || Joins(ctx, w.Resource):
		return nil, w.notAllowed("the transaction given to In belongs to another database, or bypasses Vow").
			withRemedy("begin that transaction on " + w.name + ", through Vow's connector or pool")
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
	case l != nil && l.Resource != w.Resource:
		return errOtherDatabase.with(w.name, l.name)
	case Joins(ctx, w.Resource):
		return nil
	}

	if err := checkBypass(ctx, w.name); err != nil {
		return err
	}
	return w.notAllowed("the context has no transaction, such as that of Client.Run or Local")
}

// addToOutbox inserts a valid message, and returns its ID.
func (w messageWriter) addToOutbox(ctx context.Context, topic, key string, payload []byte, headers map[string]string,
) (string, error) {
	// The relay needs vow_fence, and creates no table.
	if _, err := w.openTable(ctx, "vow_fence"); err != nil {
		return "", err
	}

	t := w.dialect.text()
	textOrNull := func(text string) string {
		if text == "" {
			return "null"
		}
		return t.quoteText(text)
	}

	// The relay holds a message with an xid until the other branches of that transaction have committed.
	xid := XID(ctx)
	if l := localOf(ctx); l != nil && l.isConfirm {
		xid = l.id.XID
	}

	id := newUUID()
	stored := encodeHeaders(headers, w.client.traceparent(ctx))
	err := w.write(ctx, "vow_outbox", func(ctx context.Context, conn *connection, table string) error {
		return conn.execAll(ctx, fmt.Sprintf(`insert into %s (id, topic, message_key, payload, headers, xid, created_at)
			values ('%s', '%s', %s, %s, %s, %s, %s)`,
			table, id, topic, t.quoteText(key), t.quoteBytes(payload), textOrNull(stored), textOrNull(xid), t.now))
	})
	if err != nil {
		return "", err
	}
	return id, nil
}

// addToInbox inserts the row of a message, and reports whether it is new. On a server, it updates an existing
// row, so that the commit waits until the standbys have that row (proof by update).
func (w messageWriter) addToInbox(ctx context.Context, consumer, id string) (isNew bool, err error) {
	t := w.dialect.text()
	err = w.write(ctx, "vow_inbox", func(ctx context.Context, conn *connection, table string) error {
		upsert := fmt.Sprintf(t.upsertInbox, table, t.quoteText(consumer), t.quoteText(id), t.now)

		// PostgreSQL counts an update like an insert, so its statement returns the number of duplicates.
		if w.dialect == Postgres {
			row, err := conn.queryRow(ctx, upsert)
			isNew = err == nil && row[0] == "0"
			return err
		}

		result, err := conn.exec(ctx, upsert)
		if err != nil {
			return err
		}
		count, err := result.RowsAffected()
		isNew = err == nil && count == 1
		return err
	})
	return isNew, err
}

// openTable returns the qualified name of a table, which it creates if necessary.
func (w messageWriter) openTable(ctx context.Context, name string) (string, error) {
	table, err := w.ensureTable(ctx, name)
	if e := as[*Error](err); err != nil && (e == nil || !e.Retryable) {
		return "", errMessageTableFailed.with(name, w.name, err)
	}
	return table, err
}

// write calls insert as a write of the application, with its connection and the qualified name of the table.
func (w messageWriter) write(ctx context.Context, name string, insert func(context.Context, *connection, string) error,
) error {
	table, err := w.openTable(ctx, name)
	if err != nil {
		return err
	}

	// Never guess that the caller is inside an open Tx. It may be another goroutine's, whose rollback would lose
	// the row. One that does not end is probably the caller's own, whose rollback would otherwise leave the row.
	if w.tx == nil && !w.access.awaitOpenTxs(ctx) {
		stillOpen := w.notAllowed("a transaction of the application, such as an sql.Tx, is open").withRemedy(
			"pass it, as in In(tx)." + w.method + " or with GORM In(tx.Statement.ConnPool), or end it first")
		return cmp.Or[error](ctx.Err(), stillOpen)
	}

	err = w.access.Run(ctx, w.tx, "insert", func(ctx context.Context, _ Conn) error {
		return insert(ctx, w.access.conn, table)
	})

	// Leave a transient error or a cancellation unchanged, to be classified like that of any other statement.
	if err == nil || as[*Error](err) != nil || w.access.transientError() != nil || ctx.Err() != nil {
		return err
	}
	return errMessageTableFailed.with(name, w.name, err)
}

var (
	topicPattern          = regexp.MustCompile(`^[\w.-]{1,249}$`)
	headerNamePattern     = regexp.MustCompile(`^[\w.-]{1,64}$`)
	reservedHeaderPattern = regexp.MustCompile(`^(id$|traceparent$|tx[_-]xid$|ce[_-]|vow-)`)
	traceparentPattern    = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
)

// invalidMessage returns the error for an argument of Publish or Once.
func invalidMessage(format string, args ...any) error {
	return errInvalidMessage.with(fmt.Sprintf(format, args...))
}

// checkMessage returns an Error that names the first invalid argument, or nil.
func checkMessage(topic, key string, payload []byte, headers map[string]string) error {
	if !topicPattern.MatchString(topic) || topic == "." || topic == ".." {
		return invalidMessage("the topic %.300q must have 1 to 249 letters, digits, '.', '_' and '-', "+
			"and must not be '.' or '..'", topic)
	}
	if len(payload) > maxPayloadBytes {
		return invalidMessage("the payload has %d bytes, but the limit is %d", len(payload), maxPayloadBytes)
	}
	return cmp.Or(checkText("key", key, maxKeyBytes), checkHeaders(headers))
}

// checkText checks a key, a consumer or an ID.
func checkText(what, text string, maxBytes int) error {
	switch {
	case text == "" || len(text) > maxBytes:
		return invalidMessage("the %s has %d bytes, but must have 1 to %d", what, len(text), maxBytes)
	case !utf8.ValidString(text) || strings.ContainsRune(text, 0):
		return invalidMessage("the %s must be valid UTF-8 without U+0000", what)
	}
	return nil
}

func checkHeaders(headers map[string]string) error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	seen := map[string]bool{}
	size := 0

	for _, name := range slices.Sorted(maps.Keys(headers)) {
		value, lower := headers[name], strings.ToLower(name)
		switch {
		case !headerNamePattern.MatchString(name):
			return invalidMessage("the header name %.100q must have 1 to 64 letters, digits, '.', '_' and '-'", name)
		case reservedHeaderPattern.MatchString(lower):
			return invalidMessage("the header name %q is reserved", name)
		case seen[lower]:
			return invalidMessage("the header %q occurs twice, because names are not case-sensitive", name)
		case !utf8.ValidString(value) || strings.ContainsFunc(value, isControl):
			return invalidMessage("the header %q must be valid UTF-8 without control characters", name)
		}
		seen[lower] = true
		size += len(name) + len(value)
	}

	if len(headers) > maxHeaders || size > maxHeaderBytes {
		return invalidMessage("there are %d headers with %d bytes, but the limits are %d and %d",
			len(headers), size, maxHeaders, maxHeaderBytes)
	}
	return nil
}

// encodeHeaders returns valid headers and the trace context as a JSON object in ASCII, or "" if there are none.
func encodeHeaders(headers map[string]string, traceparent string) string {
	stored := map[string]string{}
	for name, value := range headers {
		stored[strings.ToLower(name)] = value
	}
	if traceparentPattern.MatchString(traceparent) {
		stored["traceparent"] = traceparent
	}
	if len(stored) == 0 {
		return ""
	}

	var ascii []byte
	for _, unit := range utf16.Encode([]rune(string(Must(marshal(stored))))) {
		if unit < utf8.RuneSelf {
			ascii = append(ascii, byte(unit))
		} else {
			ascii = fmt.Appendf(ascii, `\u%04x`, unit)
		}
	}
	return string(ascii)
}

// newUUID returns a random UUID of version 4.
func newUUID() string {
	var b [16]byte
	rand.Read(b[:])
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
