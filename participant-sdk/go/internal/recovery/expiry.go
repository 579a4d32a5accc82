package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

const (
	expiryBatchRows  = 500
	oldestBatchRows  = 1000
	MinRetention     = time.Minute
	inboxRetention   = 14 * 24 * time.Hour
	maxExpiryBatches = 20
)

// expiry is the deletion of one cluster's rows after a scan. The cluster ID 0 has no expiry bound.
type expiry struct {
	*scanner
	cluster     uint64
	cutoff      int64 // in Unix milliseconds
	boundRaised bool
}

// expiryBatch is the result of examining consecutive rows of a cluster.
type expiryBatch struct {
	xids  []string // the xids of the expired rows
	sagas []found  // the sagas of old steps, which may still run
	next  string   // the xid after which the next batch starts; empty at the cluster's end
}

// deleteExpired deletes the cluster's markers and barrier rows whose retention has ended. Its work is
// limited, and the next call continues it. hasBacklog means that it reached the limit while it was changing
// rows.
func (s *scanner) deleteExpired(ctx context.Context, cluster uint64, finishedBefore int64,
) (hasBacklog bool, _ error) {
	cutoff, err := s.timeAgo(ctx, cmp.Or(s.options.Retention, s.Dialect.Text().Retention))
	if err != nil {
		return false, err
	}

	e := &expiry{scanner: s, cluster: cluster, cutoff: min(cutoff, finishedBefore)}
	moreMarkers, markersErr := e.deleteMarkers(ctx)
	moreBarriers, barriersErr := e.deleteBarriers(ctx)
	return moreMarkers || moreBarriers, errors.Join(markersErr, barriersErr)
}

// expireInbox is like deleteExpired, for the rows of vow_inbox. They belong to no cluster.
func (s *scanner) expireInbox(ctx context.Context) (hasBacklog bool, err error) {
	table, err := s.OpenTable(ctx, "vow_inbox", database.FindOnly)
	if table == "" {
		return false, err
	}
	cutoff, err := s.timeAgo(ctx, inboxRetention)
	if err != nil {
		return false, err
	}

	e := &expiry{scanner: s, cutoff: cutoff}
	hasBacklog, err = e.deleteOldest(ctx, table, fmt.Sprint("created_at < ", cutoff), "created_at")
	if dialect.IsMissingTable(err) {
		return false, nil
	}
	return hasBacklog, err
}

// timeAgo returns an earlier time on the database's clock, in Unix milliseconds.
func (s *scanner) timeAgo(ctx context.Context, age time.Duration) (int64, error) {
	now, err := s.Query(ctx, "select %s limit 1", s.Dialect.Text().Now)
	if err != nil {
		return 0, err
	}
	return sqltext.Number(now[0][0]) - age.Milliseconds(), nil
}

// delete runs a statement that deletes rows. It raises the expiry bound first, or the rows would appear to be
// lost.
func (e *expiry) delete(ctx context.Context, format string, args ...any) error {
	if e.cluster != 0 && !e.boundRaised {
		raiseBound := e.Dialect.Text().RaiseBound
		_, err := e.Query(ctx, raiseBound, e.TableName("vow_expiry"), wire.ResourceScope(e.cluster, e.Name), e.cutoff)
		if err != nil {
			return err
		}
		e.boundRaised = true
	}

	_, err := e.Query(ctx, format, args...)
	return err
}

// deleteMarkers deletes expired rows of vow_xa.
func (e *expiry) deleteMarkers(ctx context.Context) (hasBacklog bool, err error) {
	table := e.TableName("vow_xa")
	if table == "" || e.Server == nil || e.cluster == 0 {
		return false, nil
	}

	isExpired := fmt.Sprintf("scope = %d and deadline < %d", wire.ResourceScope(e.cluster, e.Name), e.cutoff)
	return e.deleteOldest(ctx, table, isExpired, "deadline")
}

// deleteOldest deletes the rows that meet a condition, in batches and in the order of a column.
func (e *expiry) deleteOldest(ctx context.Context, table, isExpired, column string) (hasBacklog bool, err error) {
	for range maxExpiryBatches {
		rows, err := e.Query(ctx,
			"select count(*) from (select 1 from %s where %s limit %d) as expired limit 1",
			table, isExpired, oldestBatchRows)
		if err != nil || rows[0][0] == "0" {
			return false, err
		}

		// Delete exactly that many rows. With a higher limit, InnoDB would wait for the next row, which
		// may be prepared.
		count := sqltext.Number(rows[0][0])
		err = e.delete(ctx, e.Dialect.Text().DeleteOldest, table, isExpired, column, count)
		if dialect.IsLockTimeout(err) {
			return false, nil
		}
		if err != nil || count < oldestBatchRows {
			return false, err
		}
	}
	return true, nil
}

// deleteBarriers deletes expired rows of vow_branch, continuing where the last scan stopped.
func (e *expiry) deleteBarriers(ctx context.Context) (hasBacklog bool, err error) {
	table := e.TableName("vow_branch")
	if table == "" {
		return false, nil
	}

	for range maxExpiryBatches {
		batch, err := e.findExpired(ctx, e.positions[e.cluster])
		if err != nil {
			return false, err
		}
		e.positions[e.cluster] = batch.next

		// Ask the leader which sagas have finished, because only then may the rows of their steps expire.
		if batch.sagas != nil {
			released, keepRows, err := e.releaseSteps(ctx, batch.sagas)
			if err != nil || keepRows {
				return false, err
			}
			hasBacklog = hasBacklog || released
		}

		if batch.xids != nil {
			hasBacklog = true
			if err := e.deleteRows(ctx, table, batch.xids); err != nil {
				return false, err
			}
		}
		if batch.next == "" {
			return false, nil
		}
	}
	return hasBacklog, nil
}

// deleteRows deletes the expired barrier rows of the transactions, and keeps their other rows.
func (e *expiry) deleteRows(ctx context.Context, table string, xids []string) error {
	// coalesce keeps the database from deleting along the state index, which can deadlock with updates.
	return e.delete(ctx, `delete /*+ INDEX(vow_branch PRIMARY) */ from %s
		where xid in ('%s') and coalesce(state, '') in ('committed', 'cancelled')
		and created_at < %d and deadline < %[3]d`, table, strings.Join(xids, "', '"), e.cutoff)
}

// findExpired examines the cluster's rows that follow an xid, or else its first rows. They are adjacent in
// the primary key, so the rows of other clusters cost nothing.
func (e *expiry) findExpired(ctx context.Context, after string) (batch expiryBatch, err error) {
	cluster, cutoff := e.cluster, e.cutoff
	start := cmp.Or(after, wire.XID{Cluster: cluster}.String())
	end := wire.LastXID(cluster, wire.MaxTerm)

	// Select by the xid alone, and filter below. Any further condition could make the database use the state
	// index, or read more rows than the limit.
	rows, err := e.Query(ctx, `select xid, state, created_at, deadline from %s
		where xid > '%s' and xid <= '%s' order by xid limit %d`,
		e.TableName("vow_branch"), start, end, expiryBatchRows)

	for _, row := range rows {
		xid, state, createdAt, deadline := row[0], row[1], sqltext.Number(row[2]), sqltext.Number(row[3])
		x, valid := wire.ParseXID(xid)
		if !valid {
			continue
		}

		// Skip the rest of the term after a recent xid, because the following transactions began even later.
		batch.next = xid
		if int64(x.BeginMs) >= cutoff {
			batch.next = wire.LastXID(x.Cluster, x.Term)
		}

		// Keep open and recent rows. Check the cluster too, because some collations sort the xids of other
		// clusters into the range.
		if x.Cluster != cluster || !database.IsFinished(state) || createdAt >= cutoff {
			continue
		}
		if deadline < cutoff {
			batch.xids = append(batch.xids, xid)
		} else if deadline == database.NoDeadline {
			batch.sagas = append(batch.sagas, found{Name: xid, State: "finished"})
		}
	}

	batch.sagas = slices.Compact(batch.sagas)
	if len(rows) < expiryBatchRows {
		batch.next = ""
	}
	return batch, err
}

// releaseSteps starts the retention of the rows whose sagas no longer need them.
func (s *scanner) releaseSteps(ctx context.Context, sagas []found) (released, keepRows bool, err error) {
	response, err := s.reconcile(ctx, wire.Object{"page": 0, "branches": sagas})
	if err != nil || response.KeepRows {
		return false, true, err
	}

	var finished []string
	for i, resolution := range response.Resolutions[:min(len(sagas), len(response.Resolutions))] {
		if resolution.Action == wire.DeleteRows {
			finished = append(finished, sagas[i].Name)
		}
	}

	if finished != nil {
		_, err = s.Query(ctx,
			`update /*+ INDEX(vow_branch PRIMARY) */ %s set deadline = %[2]s, created_at = %[2]s
			where xid in ('%s') and kind = 'step' and deadline = %d`,
			s.TableName("vow_branch"), s.Dialect.Text().Now,
			strings.Join(finished, "', '"), int64(database.NoDeadline))
	}
	return finished != nil, false, err
}
