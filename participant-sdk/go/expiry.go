package vow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

const (
	expiryBatchRows  = 500
	maxExpiryBatches = 20
	maxTerm          = 1<<28 - 1
)

// expiryBatch is the result of examining consecutive rows of a cluster.
type expiryBatch struct {
	keys  []string // conditions that match the expired rows
	sagas []found  // the sagas of old steps, which may still run
	next  string   // the xid after which the next batch starts; empty at the cluster's end
}

// lastXID returns the greatest xid of the term. The cluster ID and the term fill the first 12 digits.
func lastXID(cluster, term uint64) string {
	return xidFields{cluster: cluster, term: term}.String()[:12] + strings.Repeat("v", 28)
}

// query runs an idempotent statement on a control connection.
func (s *scanner) query(ctx context.Context, format string, args ...any) (rows [][]string, err error) {
	err = s.withControl(ctx, func(conn Conn) (err error) {
		rows, err = conn.Query(ctx, fmt.Sprintf(format, args...))
		return err
	})
	return rows, err
}

// deleteExpired deletes the cluster's barrier rows whose retention has ended. Its work is bounded, and the next call
// continues it. hasBacklog means that it reached the bound while it was changing rows.
func (s *scanner) deleteExpired(ctx context.Context, cluster uint64) (hasBacklog bool, err error) {
	for range maxExpiryBatches {
		batch, err := s.findExpired(ctx, cluster, s.positions[cluster])
		if err != nil {
			return false, err
		}
		s.positions[cluster] = batch.next
		if batch.sagas != nil {
			released, keepRows, err := s.releaseSteps(ctx, batch.sagas)
			if err != nil || keepRows {
				return false, err
			}
			hasBacklog = hasBacklog || released
		}
		if batch.keys != nil {
			hasBacklog = true
			// A delete along the state index can deadlock with updates.
			_, err = s.query(ctx, `delete /*+ INDEX(vow_branch PRIMARY) */ from %s
				where coalesce(state, '') in ('committed', 'cancelled') and (%s)`,
				s.barrierTable(), strings.Join(batch.keys, " or "))
		}
		if err != nil || batch.next == "" {
			return false, err
		}
	}
	return hasBacklog, nil
}

// findExpired examines the cluster's rows that follow an xid, or else its first rows. They are adjacent in the primary
// key, so the rows of other clusters cost nothing.
func (s *scanner) findExpired(ctx context.Context, cluster uint64, after string) (batch expiryBatch, err error) {
	text := s.dialect.text()
	now, err := s.query(ctx, "select %s", text.now)
	if err != nil {
		return batch, err
	}
	cutoff := number(now[0][0]) - text.retention.Milliseconds()
	// Any further condition could make the database use the state index, or read more rows than the limit.
	rows, err := s.query(ctx, `select xid, branch, state, created_at, deadline from %s
		where xid > '%s' and xid <= '%s' order by xid limit %d`, s.barrierTable(),
		cmp.Or(after, xidFields{cluster: cluster}.String()), lastXID(cluster, maxTerm), expiryBatchRows)
	for _, row := range rows {
		id := branchID{row[0], preparation{row[1], 1}}
		state, createdAt, deadline := row[2], number(row[3]), number(row[4])
		if !preparedPattern.MatchString(id.String()) {
			continue
		}
		x, _ := parseXID(id.XID)
		batch.next = id.XID
		if int64(x.beginMs) >= cutoff { // the rest of the term began even later, so none of it has expired
			batch.next = lastXID(x.cluster, x.term)
		}
		// Some collations sort the xids of other clusters into the range.
		if x.cluster != cluster || state != "committed" && state != "cancelled" || createdAt >= cutoff {
			continue
		}
		if deadline < cutoff {
			batch.keys = append(batch.keys, fmt.Sprintf("(xid = '%s' and branch = '%s')", id.XID, id.Branch))
		} else if deadline == noDeadline {
			batch.sagas = append(batch.sagas, found{Name: id.XID, State: "finished"})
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
	response, err := s.reconcile(ctx, object{"page": 0, "branches": sagas})
	if err != nil || response.KeepRows {
		return false, true, err
	}
	var finished []string
	for i, resolution := range response.Resolutions[:min(len(sagas), len(response.Resolutions))] {
		if resolution.Action == "delete_rows" {
			finished = append(finished, sagas[i].Name)
		}
	}
	if finished != nil {
		_, err = s.query(ctx, `update /*+ INDEX(vow_branch PRIMARY) */ %s set deadline = %[2]s, created_at = %[2]s
			where xid in ('%s') and kind = 'step' and deadline = %d`,
			s.barrierTable(), s.dialect.text().now, strings.Join(finished, "', '"), int64(noDeadline))
	}
	return finished != nil, false, err
}
