package vow

import (
	"context"
	"fmt"
	"strings"
	"time"

	"vow.invalid/vow/internal/errs"
)

// SQLite is the dialect of SQLite, which supports no xa branches. Open each file only once in a process.
var SQLite Dialect = sqlite{}

type sqlite struct{}

var sqliteText = statements{
	now:        "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)",
	onConflict: "ON CONFLICT DO NOTHING",
	arg1:       "?",
	arg2:       "?",
	hexPayload: "hex(payload)",
	findTable:  "SELECT 'main.' || name FROM main.sqlite_master WHERE type = 'table' AND name = '%s'",
	createTable: map[string][]string{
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
	commit:        "COMMIT",
	rollback:      []string{"ROLLBACK"},
	moveSavepoint: []string{"RELEASE SAVEPOINT vow_app", "SAVEPOINT vow_app"},
	beginSnapshot: []string{"PRAGMA query_only = ON", "BEGIN"},
	markSnapshot:  "SAVEPOINT vow_snapshot",
	checkSnapshot: "RELEASE SAVEPOINT vow_snapshot",
	fence:         []string{upsertFence},
	raiseBound:    upsertBound,
	deleteOldest:  "DELETE FROM %[1]s WHERE rowid IN (SELECT rowid FROM %[1]s WHERE %[2]s ORDER BY %[3]s LIMIT %[4]d)",
	upsertInbox:   "INSERT INTO %s VALUES (%s, %s, %s, 0) ON CONFLICT DO NOTHING",
	retention:     24 * time.Hour,
	quoteText:     func(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" },
}

func (sqlite) text() *statements { return &sqliteText }
func (sqlite) isLost(error) bool { return false }

func (sqlite) isTransient(err error) bool {
	return errs.Mentions(err, "database is locked", "SQLITE_BUSY")
}

func (s sqlite) wrap(op operation, subject string, err error) error {
	const database = "the SQLite database"
	switch {
	case op == opCommit:
		return errs.SQLiteLocalCommitInDoubt.With(subject, err)
	case op == opWaitForPool || s.isTransient(err):
		return errs.SQLiteBusy.With(database, err)
	case op == opConnect:
		return errs.SQLiteCannotUse.With(subject, err)
	case op == opCheck && errs.Mentions(err, "no such savepoint"):
		return errs.SQLiteRolledBackBySQLite.With(database)
	}
	return errs.SQLiteActionFailed.With(subject, database, err)
}

func (sqlite) connect(ctx context.Context, conn *connection) error {
	return conn.execAll(ctx, fmt.Sprint("PRAGMA busy_timeout = ", conn.resource.options.LockTimeout.Milliseconds()),
		"PRAGMA synchronous = FULL")
}

func (s sqlite) checkSettings(ctx context.Context, r *Resource, conn *connection) error {
	r.xaError = errs.XAUnsupported.With(r.name, "SQLite")

	// Changing the journal needs the busy timeout.
	if err := conn.configure(ctx); err != nil {
		return err
	}
	row, err := conn.queryRow(ctx, "PRAGMA journal_mode = WAL")
	if err != nil {
		return s.wrap(opConnect, r.name, err)
	}
	if row[0] != "wal" {
		return errs.SQLiteNoWAL.With(r.name, row[0])
	}
	return nil
}

func (sqlite) beginLocal(ctx context.Context, conn *connection) (string, error) {
	return "RELEASE SAVEPOINT vow_work", conn.execAll(ctx, "BEGIN IMMEDIATE", "SAVEPOINT vow_work")
}

func (sqlite) openSnapshot(ctx context.Context, conn *connection) error {
	_, err := conn.queryRow(ctx, "SELECT count(*) FROM sqlite_schema")
	return err
}
