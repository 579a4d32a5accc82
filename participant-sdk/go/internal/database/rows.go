package database

import (
	"context"
	"fmt"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/sqlconn"
)

// OutboxRow is a valid message. Headers and XID may be empty.
type OutboxRow struct {
	ID, Topic, Key string
	Payload        []byte
	Headers, XID   string
}

// InsertOutbox adds a message to vow_outbox, which must exist.
func (db *DB) InsertOutbox(ctx context.Context, conn *sqlconn.Conn, row OutboxRow) error {
	t := db.Dialect.Text()
	textOrNull := func(text string) string {
		if text == "" {
			return "null"
		}
		return t.QuoteText(text)
	}

	return conn.ExecAll(ctx, fmt.Sprintf(`insert into %s (id, topic, message_key, payload, headers, xid, created_at)
			values ('%s', '%s', %s, %s, %s, %s, %s)`,
		db.TableName("vow_outbox"), row.ID, row.Topic, t.QuoteText(row.Key), t.QuoteBytes(row.Payload),
		textOrNull(row.Headers), textOrNull(row.XID), t.Now))
}

// UpsertInbox adds a row to vow_inbox, which must exist, and reports whether it is new. On a server, it updates an
// existing row, so that the commit waits until the standbys have that row (proof by update).
func (db *DB) UpsertInbox(ctx context.Context, conn *sqlconn.Conn, consumer, id string) (isNew bool, err error) {
	t := db.Dialect.Text()
	upsert := fmt.Sprintf(t.UpsertInbox, db.TableName("vow_inbox"), t.QuoteText(consumer), t.QuoteText(id), t.Now)

	// PostgreSQL counts an update like an insert, so its statement returns the number of duplicates.
	if db.Dialect == dialect.Postgres {
		row, err := conn.QueryRow(ctx, upsert)
		return err == nil && row[0] == "0", err
	}

	result, err := conn.Exec(ctx, upsert)
	if err != nil {
		return false, err
	}
	count, err := result.RowsAffected()
	return err == nil && count == 1, err
}

// WriteFence returns the number of rows that now have the token, which is 0 if the fence has a later one.
func (db *DB) WriteFence(ctx context.Context, conn *sqlconn.Conn, table, name string, token uint64,
) (int64, error) {
	t := db.Dialect.Text()
	result, err := conn.Exec(ctx, fmt.Sprintf(t.Fence[0], table, t.Arg1, token), name)
	if err != nil {
		return 0, err
	}
	if len(t.Fence) == 1 {
		return result.RowsAffected()
	}

	// MySQL's statement changes the row in any case, so a query must compare the tokens.
	rows, err := conn.Query(ctx, fmt.Sprintf(t.Fence[1], table, t.Arg1, token), name)
	return int64(len(rows)), err
}
