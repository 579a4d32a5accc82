package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

// recentWriterMs is the age above which a commit may come from a service that no longer exists.
const recentWriterMs = 5 * 60_000

// Reader is the part of a snapshot in one database.
type Reader struct {
	*DB
	Names  []string      // its own, and its aliases
	conn   *sqlconn.Conn // nil between the attempts
	Access *Access       // valid once the function runs
}

// Lend gives the function of the snapshot its access.
func (r *Reader) Lend(snapshot Scope) {
	r.Access = newAccess(r.DB, r.conn)
	r.Access.snapshot = snapshot
}

// Explain adds the database's name to an error.
func (r *Reader) Explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.Name, err)
}

// Begin takes a connection, and sends the statements that precede the hold. It skips idle connections that turn
// out to be dead.
func (r *Reader) Begin(ctx context.Context) error {
	for skipped := 0; ; skipped++ {
		conn, err := r.take(ctx, r.Pools.snapshots, poolTimeout)
		if err != nil {
			return err
		}

		err = conn.ExecAll(ctx, r.Dialect.Text().BeginSnapshot...)
		if err == nil {
			r.conn = conn
			return nil
		}

		conn.Release(sqlconn.Discard)
		isDead := r.Dialect.IsLost(err) && !sqlconn.IsTimeout(err)
		if !isDead || ctx.Err() != nil || skipped == r.MaxConns {
			return err
		}
	}
}

// FindUnheldWriter returns the xid of a recent commit of the cluster whose resource is not among the held ones, or
// "". It leaves the connection as Begin did.
func (r *Reader) FindUnheldWriter(ctx context.Context, cluster uint64, held []string) (xid string, err error) {
	if r.Server == nil {
		return "", nil
	}
	writers, err := r.recentWriters(ctx)
	if err != nil {
		return "", fmt.Errorf("reading vow_xa failed: %w", err)
	}

	for _, name := range held {
		delete(writers, wire.ResourceScope(cluster, name))
	}
	for _, text := range writers {
		if x, _ := wire.ParseXID(text); x.Cluster == cluster {
			xid = text
		}
	}

	// The queries have taken a snapshot, so start the transaction again.
	t := r.Dialect.Text()
	return xid, r.conn.ExecAll(ctx, slices.Concat(t.Rollback, t.BeginSnapshot)...)
}

// recentWriters returns the xid of a recent marker for each scope that has one. It reads only the last row of each
// scope.
func (r *Reader) recentWriters(ctx context.Context) (map[int64]string, error) {
	t := r.Dialect.Text()
	readable, err := r.conn.Query(ctx, t.CanReadMarkers)
	if err != nil || len(readable) == 0 {
		return nil, err
	}

	writers := map[int64]string{}
	for below := ""; ; {
		rows, err := r.conn.Query(ctx, fmt.Sprintf("select scope, xid, deadline - %s from vow_xa where nonce <> 0 %s "+
			"order by scope desc, deadline desc limit 1", t.Now, below))
		if err != nil || len(rows) == 0 {
			return writers, err
		}

		scope, xid, remainingMs := sqltext.Number(rows[0][0]), rows[0][1], sqltext.Number(rows[0][2])
		if remainingMs > -recentWriterMs {
			writers[scope] = xid
		}
		below = fmt.Sprint("and scope < ", scope)
	}
}

// Open makes the database take its snapshot.
func (r *Reader) Open(ctx context.Context, unconfirmed []UnconfirmedBranch) error {
	if err := r.checkCommitted(ctx, unconfirmed); err != nil {
		return err
	}

	err := r.Dialect.OpenSnapshot(ctx, r.conn)
	if errors.Is(err, sqlconn.ErrReadOnly) || errors.Is(err, sqlconn.ErrNoStandby) {
		r.Pools.snapshots.Reset() // after a switchover, the idle connections lead to the old primary too
	}
	return err
}

// checkCommitted fails if one of the branches is still prepared in this database. It must precede the snapshot,
// which would otherwise miss a branch that commits between the two.
func (r *Reader) checkCommitted(ctx context.Context, branches []UnconfirmedBranch) error {
	isOwn := func(b UnconfirmedBranch) bool { return slices.Contains(r.Names, b.Resource) }
	if r.Server == nil || !slices.ContainsFunc(branches, isOwn) {
		return nil
	}

	prepared, err := r.Server.ListSeataPrepared(ctx, r.conn)
	if err != nil {
		return fmt.Errorf("listing the prepared branches failed: %w", err)
	}
	for _, b := range branches {
		if slices.Contains(prepared, b.XID+"-"+b.BranchID) {
			return fmt.Errorf("branch %s of the committed transaction %s is still prepared", b.BranchID, b.XID)
		}
	}
	return nil
}

// Mark lets Verify tell the database transaction from a later one.
func (r *Reader) Mark(ctx context.Context) error {
	return r.conn.ExecAll(ctx, r.Dialect.Text().MarkSnapshot)
}

// Verify fails unless the database transaction is still the one that was opened.
func (r *Reader) Verify() error {
	err := r.conn.ExecAll(context.Background(), r.Dialect.Text().CheckSnapshot)
	switch {
	case err == nil:
		return nil
	case r.Dialect.IsLost(err):
		return errs.SnapshotEnded.With(r.Name, fmt.Errorf("its connection was lost (%w)", err))
	}
	return errs.SnapshotEnded.With(r.Name, "a statement has failed, or has ended its transaction")
}

// RollBack ends the database transaction, if there is one, and releases its connection.
func (r *Reader) RollBack() {
	if r.conn == nil {
		return
	}

	err := r.conn.ExecAll(context.Background(), r.Dialect.Text().Rollback...)
	r.conn.Release(err == nil)
	r.conn = nil
}

// UnconfirmedBranch is an XA branch of a Seata client. Only its database knows whether it has committed.
type UnconfirmedBranch struct {
	XID, Resource string
	BranchID      string `json:"branch_id"`
}
