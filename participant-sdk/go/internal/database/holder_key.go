package database

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"time"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/sqlconn"
)

const (
	holderKeyBytes    = 32
	holderKeyLifetime = 10 * time.Second // of a copy, so that all instances follow a replaced row
)

// holderKey is a copy of the key's row in vow_branch.
type holderKey struct {
	value  string
	readAt time.Time
}

// HolderKey returns the secret with which the instances of a service sign their addresses. It creates the key if the
// database has none, and fails only if no earlier call has succeeded.
func (db *DB) HolderKey(ctx context.Context) (string, error) {
	cached := db.holderKey.Load()
	if cached != nil && time.Since(cached.readAt) < holderKeyLifetime {
		return cached.value, nil
	}

	value, err := db.loadHolderKey(ctx)
	if err != nil && cached == nil {
		return "", err
	}
	if err != nil {
		value = cached.value
	}

	db.holderKey.Store(&holderKey{value: value, readAt: time.Now()})
	return value, nil
}

func (db *DB) loadHolderKey(ctx context.Context) (key string, err error) {
	table, err := db.OpenTable(ctx, "vow_branch", CreateIfMissing)
	if err != nil {
		return "", err
	}

	err = db.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		key, err = db.readOrInsertHolderKey(ctx, conn, table)
		if err != nil {
			return db.Dialect.Wrap(dialect.OpQuery, "reading the holder key", err)
		}
		return nil
	})
	return key, err
}

func (db *DB) readOrInsertHolderKey(ctx context.Context, conn *sqlconn.Conn, table string) (string, error) {
	query := fmt.Sprintf("select action from %s where xid = '%s' and branch = 'key' limit 1", table, dialect.TableIDXID)
	rows, err := conn.Query(ctx, query)
	if err != nil {
		return "", err
	}
	if len(rows) > 0 {
		return rows[0][0], nil
	}

	random := make([]byte, holderKeyBytes)
	_, _ = rand.Read(random) // never fails
	err = conn.ExecAll(ctx, fmt.Sprintf(`insert into %s (xid, branch, nonce, kind, action, state, created_at, deadline)
		values ('%s', 'key', 1, 'id', '%s', 'permanent', 0, 0) %s`,
		table, dialect.TableIDXID, hex.EncodeToString(random), db.Dialect.Text().OnConflict))
	if err != nil {
		return "", err
	}

	// Read the row again, because another instance may have inserted it first.
	row, err := conn.QueryRow(ctx, query)
	if err != nil {
		return "", err
	}
	return row[0], nil
}
