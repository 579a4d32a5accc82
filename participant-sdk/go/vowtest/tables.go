package vowtest

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"vow.invalid/vow"
)

// Message is a message that the application has published.
type Message struct {
	ID, Topic, Key string
	Payload        []byte
	Headers        map[string]string // with names in lower case
}

// Messages returns the committed messages in the database's outbox, in order. No relay runs in the test's
// cluster, so they stay there. For a pgx pool, pass stdlib.OpenDBFromPool(pool).
func Messages(t testing.TB, db *sql.DB) []Message {
	t.Helper()

	messages, err := readOutbox(db)
	if err != nil {
		t.Fatalf("vowtest: cannot read the outbox: %v", err)
	}
	return messages
}

func readOutbox(db *sql.DB) (messages []Message, err error) {
	// The first message creates the table.
	tables, err := query(db, listTables(db))
	if !slices.ContainsFunc(tables, func(table []sql.NullString) bool { return table[0].String == "vow_outbox" }) {
		return nil, err
	}

	rows, err := query(db, "select id, topic, message_key, payload, headers from vow_outbox order by seq")
	for _, row := range rows {
		message := Message{ID: row[0].String, Topic: row[1].String, Key: row[2].String, Payload: []byte(row[3].String)}
		if headers := row[4]; headers.Valid {
			if err := json.Unmarshal([]byte(headers.String), &message.Headers); err != nil {
				return nil, err
			}
		}
		messages = append(messages, message)
	}
	return messages, err
}

// snapshot has the sorted rows of each table.
type snapshot map[string][]string

// changedBy returns the names of the tables whose rows differ after the attempt.
func changedBy(attempt func(), databases []*sql.DB) (changed []string, err error) {
	before, err := readTables(databases)
	if err != nil {
		return nil, err
	}
	attempt()

	for end := time.Now().Add(settleTimeout); ; time.Sleep(50 * time.Millisecond) {
		after, err := readTables(databases)
		if err != nil {
			return nil, err
		}
		changed = before.differences(after)
		if changed == nil || time.Now().After(end) {
			return changed, nil
		}
	}
}

func (s snapshot) differences(other snapshot) (tables []string) {
	all := maps.Clone(s)
	maps.Copy(all, other)

	for _, table := range slices.Sorted(maps.Keys(all)) {
		if !slices.Equal(s[table], other[table]) {
			tables = append(tables, table)
		}
	}
	return tables
}

// readTables reads the application's tables. A rollback can change those of Vow: it is recorded, and a cancel
// may publish a message.
func readTables(databases []*sql.DB) (snapshot, error) {
	result := snapshot{}
	for i, db := range databases {
		tables, err := query(db, listTables(db))
		if err != nil {
			return nil, err
		}

		for _, table := range tables {
			name, quoted := table[0].String, table[1].String
			if slices.Contains(ownTables, name) {
				continue
			}

			rows, err := query(db, "select * from "+quoted)
			if err != nil {
				return nil, err
			}
			result[fmt.Sprintf("the table %s of database %d", quoted, i+1)] = format(rows)
		}
	}
	return result, nil
}

// listTables returns the database's query for the plain and the quoted name of each table.
func listTables(db *sql.DB) string {
	version, err := query(db, "select version()")
	switch {
	case err != nil: // SQLite lacks the function; any other error will recur
		return `select name, '"' || replace(name, '"', '""') || '"' from sqlite_master
			where type = 'table' and name not like 'sqlite%'`
	case strings.HasPrefix(version[0][0].String, "PostgreSQL"):
		return `select tablename, format('%I.%I', schemaname, tablename) from pg_catalog.pg_tables
			where schemaname not like 'pg\_%' and schemaname <> 'information_schema'`
	}
	return "select table_name, concat('`', replace(table_name, '`', '``'), '`') from information_schema.tables " +
		"where table_schema = database() and table_type = 'BASE TABLE'"
}

func format(rows [][]sql.NullString) (lines []string) {
	for _, row := range rows {
		lines = append(lines, fmt.Sprintf("%#v", row))
	}
	slices.Sort(lines)
	return lines
}

// query returns all rows as text.
func query(db *sql.DB, statement string) (table [][]sql.NullString, err error) {
	rows, err := db.QueryContext(vow.WithoutTransaction(context.Background()), statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}

	for rows.Next() {
		row := make([]sql.NullString, len(columns))
		targets := make([]any, len(row))
		for i := range row {
			targets[i] = &row[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		table = append(table, row)
	}
	return table, rows.Err()
}
