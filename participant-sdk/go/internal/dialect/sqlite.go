package dialect

import (
	"context"
	"fmt"
	"strings"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
)

// SQLite is the dialect of SQLite.
var SQLite Dialect = sqlite{}

type sqlite struct{}

var sqliteText = Statements{
	Syntax:     sqltext.SQLite,
	Now:        "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)",
	OnConflict: "ON CONFLICT DO NOTHING",
	Arg1:       "?",
	Arg2:       "?",
	HexPayload: "hex(payload)",
	FindTable:  "SELECT 'main.' || name FROM main.sqlite_master WHERE type = 'table' AND name = '%s'",
	CreateTable: map[string][]string{
		"vow_branch": {"BEGIN IMMEDIATE",
			`CREATE TABLE IF NOT EXISTS main.vow_branch(xid TEXT NOT NULL, branch TEXT NOT NULL, nonce INTEGER NOT NULL,
			kind TEXT NOT NULL, action TEXT NOT NULL, state TEXT NOT NULL, payload BLOB, created_at INTEGER NOT NULL,
			deadline INTEGER NOT NULL, PRIMARY KEY(xid, branch))`,
			`CREATE UNIQUE INDEX IF NOT EXISTS main.vow_branch_one_prepared ON vow_branch(state)
			WHERE state = 'prepared' AND kind = 'xa'`,
			"CREATE INDEX IF NOT EXISTS main.vow_branch_state ON vow_branch(state, created_at)", "COMMIT"},
		"vow_fence": {
			"CREATE TABLE IF NOT EXISTS main.vow_fence(name TEXT PRIMARY KEY NOT NULL, token INTEGER NOT NULL)"},
		"vow_expiry": {
			"CREATE TABLE IF NOT EXISTS main.vow_expiry(scope INTEGER PRIMARY KEY, deadline INTEGER NOT NULL)"},
		"vow_inbox": {"BEGIN IMMEDIATE",
			`CREATE TABLE IF NOT EXISTS main.vow_inbox(consumer TEXT NOT NULL, id TEXT NOT NULL,
			created_at INTEGER NOT NULL, duplicates INTEGER NOT NULL, PRIMARY KEY(consumer, id))`,
			"CREATE INDEX IF NOT EXISTS main.vow_inbox_created_at ON vow_inbox(created_at)", "COMMIT"},
	},
	Commit:        "COMMIT",
	Rollback:      []string{"ROLLBACK"},
	MoveSavepoint: []string{"RELEASE SAVEPOINT vow_app", "SAVEPOINT vow_app"},
	BeginSnapshot: []string{"PRAGMA query_only = ON", "BEGIN"},
	MarkSnapshot:  "SAVEPOINT vow_snapshot",
	CheckSnapshot: "RELEASE SAVEPOINT vow_snapshot",
	Fence:         []string{upsertFence},
	RaiseBound:    upsertBound,
	DeleteOldest:  "DELETE FROM %[1]s WHERE rowid IN (SELECT rowid FROM %[1]s WHERE %[2]s ORDER BY %[3]s LIMIT %[4]d)",
	UpsertInbox:   "INSERT INTO %s VALUES (%s, %s, %s, 0) ON CONFLICT DO NOTHING",
	Retention:     24 * time.Hour,
	QuoteText:     func(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" },
}

func (sqlite) Text() *Statements { return &sqliteText }
func (sqlite) IsLost(error) bool { return false }

func (sqlite) IsTransient(err error) bool {
	return errs.Mentions(err, "database is locked", "SQLITE_BUSY")
}

func (s sqlite) Wrap(op Operation, subject string, err error) error {
	const database = "the SQLite database"
	switch {
	case op == OpCommit:
		return errs.SQLiteLocalCommitInDoubt.With(subject, err)
	case s.IsTransient(err):
		return errs.SQLiteBusy.With(database, err)
	case op == OpConnect:
		return errs.SQLiteCannotUse.With(subject, err)
	case op == OpCheck && errs.Mentions(err, "no such savepoint"):
		return errs.SQLiteRolledBackBySQLite.With(database)
	}
	return errs.SQLiteActionFailed.With(subject, database, err)
}

func (sqlite) PoolExhausted(int, time.Duration) error {
	return errs.SQLiteBusy.With("the SQLite database", context.DeadlineExceeded)
}

func (sqlite) Connect(ctx context.Context, conn *sqlconn.Conn) error {
	return conn.ExecAll(ctx, fmt.Sprint("PRAGMA busy_timeout = ", conn.LockTimeout.Milliseconds()),
		"PRAGMA synchronous = FULL")
}

func (s sqlite) CheckSettings(ctx context.Context, conn *sqlconn.Conn, o CheckOptions) (xaError *errs.Error, err error) {
	// Changing the journal needs the busy timeout.
	if err := s.Connect(ctx, conn); err != nil {
		return nil, s.Wrap(OpConnect, o.Resource, err)
	}
	row, err := conn.QueryRow(ctx, "PRAGMA journal_mode = WAL")
	if err != nil {
		return nil, s.Wrap(OpConnect, o.Resource, err)
	}
	if row[0] != "wal" {
		return nil, errs.SQLiteNoWAL.With(o.Resource, row[0])
	}
	return errs.XAUnsupported.With(o.Resource, "SQLite"), nil
}

func (sqlite) BeginLocal(ctx context.Context, conn *sqlconn.Conn) (string, error) {
	return "RELEASE SAVEPOINT vow_work", conn.ExecAll(ctx, "BEGIN IMMEDIATE", "SAVEPOINT vow_work")
}

func (sqlite) OpenSnapshot(ctx context.Context, conn *sqlconn.Conn) error {
	_, err := conn.QueryRow(ctx, "SELECT count(*) FROM sqlite_schema")
	return err
}
