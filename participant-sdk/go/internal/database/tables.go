package database

import (
	"cmp"
	"context"
	"fmt"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// The last argument of [DB.Table] and [DB.OpenTable].
const (
	CreateIfMissing = true
	FindOnly        = false
)

// TableName returns the qualified name of a table that has been found or created, or "".
func (db *DB) TableName(name string) string {
	if qualified, ok := db.tables.Load(name); ok {
		return qualified.(string)
	}
	return ""
}

// Table returns the qualified name of one of Vow's tables. Unless it creates the table, a missing one yields
// "".
func (db *DB) Table(ctx context.Context, conn *sqlconn.Conn, name string, create bool) (string, error) {
	if qualified := db.TableName(name); qualified != "" {
		return qualified, nil
	}

	text := db.Dialect.Text()
	rows, err := conn.Query(ctx, fmt.Sprintf(text.FindTable, name))
	if err == nil && len(rows) == 0 && create {
		err = conn.ExecAll(ctx, text.CreateTable[name]...)
		if err == nil || dialect.IsDuplicateTable(err) {
			return db.Table(ctx, conn, name, FindOnly)
		}
	}
	if err != nil {
		return "", db.Dialect.Wrap(dialect.OpQuery, "opening the table "+name, err)
	}
	if len(rows) == 0 {
		return "", nil
	}

	qualified := rows[0][0]
	if db.Dialect == dialect.MySQL {
		if engine := rows[0][1]; engine != "InnoDB" {
			return "", errs.MySQLWrongEngine.With(qualified, engine, qualified)
		}
	}
	db.tables.Store(name, qualified)
	return qualified, nil
}

// OpenTable is like [DB.Table], on a connection outside any transaction.
func (db *DB) OpenTable(ctx context.Context, name string, create bool) (qualified string, err error) {
	if qualified := db.TableName(name); qualified != "" {
		return qualified, nil
	}
	err = db.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		qualified, err = db.Table(ctx, conn, name, create)
		return err
	})
	return qualified, err
}

// EnsureTableID creates vow_branch and its permanent row.
func (db *DB) EnsureTableID(ctx context.Context) error {
	table, err := db.OpenTable(ctx, "vow_branch", CreateIfMissing)
	if err != nil || db.ExpectsTableID.Load() {
		return err
	}

	return db.WithControl(ctx, func(conn *sqlconn.Conn) error {
		id, err := db.ReadTableID(ctx, conn)
		if err != nil {
			return err
		}

		if id == dialect.MissingTableID {
			err = conn.ExecAll(ctx, fmt.Sprintf(`insert into %s
				(xid, branch, nonce, kind, action, state, created_at, deadline)
				values ('%s', 'id', %d, 'id', '', 'permanent', 0, 0) %s`,
				table, dialect.TableIDXID, wire.NewNonce(), db.Dialect.Text().OnConflict))
			if err != nil {
				return db.Dialect.Wrap(dialect.OpQuery, "inserting the ID of vow_branch", err)
			}
		}
		db.ExpectsTableID.Store(true)
		return nil
	})
}

// ReadTableID returns the ID of vow_branch, or -1 if it is missing.
func (db *DB) ReadTableID(ctx context.Context, conn *sqlconn.Conn) (int64, error) {
	// Query even a table that has not been found, because MySQL hides it from a user without privileges.
	table := cmp.Or(db.TableName("vow_branch"), "vow_branch")
	query := fmt.Sprintf("select nonce from %s where xid = '%s' and branch = 'id' limit 1", table, dialect.TableIDXID)
	rows, err := conn.Query(ctx, query)
	switch {
	case err != nil && !dialect.IsMissingTable(err):
		return 0, db.Dialect.Wrap(dialect.OpQuery, "reading the ID of vow_branch", err)
	case len(rows) == 0:
		return dialect.MissingTableID, nil
	}
	return sqltext.Number(rows[0][0]), nil
}

// Identify reads the identity of a server's database. It fails instead of waiting for a table lock.
func (db *DB) Identify(ctx context.Context, cluster uint64) (identity dialect.Identity, err error) {
	table := cmp.Or(db.TableName("vow_branch"), "vow_branch")
	err = db.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		if identity, err = db.Server.Identify(ctx, conn, table, db.Name, cluster); err != nil {
			return err
		}
		return db.Server.CheckPrimary(ctx, conn) // a demoted primary would look like a copy
	})
	if err != nil && errs.As[*errs.Error](err) == nil {
		err = db.Dialect.Wrap(dialect.OpQuery, "reading the ID of vow_branch", err)
	}
	return identity, err
}

// IdentifyConnection is like [DB.Identify] on a connection for work, whose search path may hide the table.
func (db *DB) IdentifyConnection(ctx context.Context, conn *sqlconn.Conn, cluster uint64) (dialect.Identity, error) {
	table, err := db.OpenTable(ctx, "vow_branch", FindOnly)
	if err != nil {
		return dialect.Identity{}, err
	}
	identity, err := db.Server.Identify(ctx, conn, cmp.Or(table, "vow_branch"), db.Name, cluster)

	// Such a connection has no autocommit on MySQL, so the query has begun a transaction.
	if db.Dialect == dialect.MySQL && (err == nil || dialect.IsIdentityLocked(err)) {
		err = cmp.Or(conn.ExecAll(ctx, db.Dialect.Text().Rollback...), err)
	}
	if err != nil && errs.As[*errs.Error](err) == nil {
		err = db.Dialect.Wrap(dialect.OpQuery, "reading the ID of vow_branch", err)
	}
	return identity, err
}

// hasExpired reports whether the transaction is below the expiry bound. Its rows may be deleted, but if it
// committed, all its branches were confirmed. Only a coordinator that was restored from a backup repeats such
// a commit.
func (db *DB) hasExpired(ctx context.Context, conn *sqlconn.Conn, xid string) (bool, error) {
	x, _ := wire.ParseXID(xid)
	rows, err := conn.Query(ctx, fmt.Sprintf("select deadline from %s where scope = %d limit 1",
		db.TableName("vow_expiry"), wire.ResourceScope(x.Cluster, db.Name)))
	return len(rows) > 0 && x.DeadlineMs() < sqltext.Number(rows[0][0]), err
}
