package vow

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const pageSize = 1000

// found is a branch or a finished saga in a reconcile request.
type found struct {
	Name  string `json:"name"`
	State string `json:"state"`
	AgeMs int64  `json:"age_ms"`
	Error string `json:"error,omitempty"`
}

type resolutions struct {
	Resolutions []struct{ Action, Message string }
	KeepRows    bool `json:"keep_rows"`
}

// scanner is the state that recovery keeps between the scans of a resource.
type scanner struct {
	*Resource
	firstSeen map[string]time.Time // for databases that report no ages
	failures  map[string]string    // of the last scan, by name
	after     string               // the xid at which the search for finished sagas continues
}

func (r *Resource) keepRecovering() {
	s, c := scanner{Resource: r}, r.client
	for {
		ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
		changed, err := s.scan(ctx)
		cancel()
		if err != nil && c.ctx.Err() == nil {
			c.log.Warn("a recovery scan failed", "resource", r.name, "error", err)
		}
		pause := c.config.RecoveryInterval/2 + rand.N(c.config.RecoveryInterval)
		if changed {
			pause = min(pause, 500*time.Millisecond) // keeps `vow status` current
		}
		select {
		case <-c.ctx.Done():
			return
		case <-r.rescan:
		case <-time.After(pause):
		}
	}
}

func (s *scanner) reconcile(ctx context.Context, body object) (response resolutions, err error) {
	c := s.client
	body["resource"], body["process"] = s.name, c.config.Process
	body["interval_ms"] = c.config.RecoveryInterval.Milliseconds()
	body["min_age_ms"] = c.config.RecoveryAge.Milliseconds()
	// A retry in a later session could act on a stale list; every new session triggers a scan.
	current, err := c.session(ctx)
	if err == nil {
		err = c.callOn(ctx, current, request{path: "/v1/reconcile", body: body}, &response)
	}
	return response, err
}

// scan finishes abandoned branches, and reports whether there was a repair or a new error.
func (s *scanner) scan(ctx context.Context) (changed bool, err error) {
	if _, err := s.client.session(ctx); err != nil {
		return false, nil // keepSession logs it
	}
	var branches []found
	if err := s.withControl(ctx, func(conn Conn) (err error) {
		branches, err = s.list(ctx, conn)
		return err
	}); err != nil {
		_, _ = s.reconcile(ctx, object{"page": 0, "error": brief(err)}) // the next scan repeats it
		return false, err
	}
	failures, keepRows := map[string]string{}, false
	defer func() { s.failures = failures }()
	for page := 1; page == 1 || len(branches) > 0; page++ {
		batch := branches[:min(len(branches), pageSize)]
		branches = branches[len(batch):]
		response, err := s.reconcile(ctx, object{"page": page, "has_more": len(branches) > 0, "branches": batch})
		if err != nil {
			return changed, err
		}
		keepRows = keepRows || response.KeepRows
		for i, resolution := range response.Resolutions[:min(len(batch), len(response.Resolutions))] {
			name, action := batch[i].Name, resolution.Action
			id, valid := parsePreparedName(name)
			if action == "needs_operator" {
				s.client.log.Warn("a branch needs an operator", "branch", name, "message", resolution.Message)
			}
			if !valid || action != "commit" && action != "rollback" || !s.client.branches.claim(name, nil) {
				continue
			}
			err := (&branch{branchID: id, resource: s.Resource}).finish(ctx, action, "")
			if err == nil {
				s.client.report(report{branchID: id, Action: action, Completed: true}, 0)
			} else {
				failures[name] = brief(err)
			}
			changed = changed || err == nil || s.failures[name] == ""
		}
	}
	if keepRows || s.barrierTable() == nil {
		return changed, nil
	}
	return changed, s.deleteExpired(ctx)
}

func (s *scanner) list(ctx context.Context, conn Conn) ([]found, error) {
	table, err := s.table(ctx, conn, "vow_branch", false)
	if err != nil {
		return nil, err
	}
	var prepared, rows [][]string
	if s.xa != nil {
		prepared, err = s.xa.listPrepared(ctx, conn)
	}
	if err == nil && table != "" {
		rows, err = conn.Query(ctx, fmt.Sprintf(`select xid, branch, nonce, kind, action, %s - created_at from %s
			where state in ('attempting', 'prepared') and kind <> 'step' order by created_at limit 10000`,
			s.dialect.text().now, table))
	}
	if err != nil {
		return nil, s.dialect.wrap(opQuery, "listing the prepared branches", err)
	}
	branches, firstSeen := []found{}, map[string]time.Time{}
	add := func(name string, ageMs int64, canFinish bool) {
		state := "prepared"
		if !canFinish || s.client.branches.isInUse(name) {
			state = "in_use"
		}
		branches = append(branches, found{name, state, max(ageMs, 0), s.failures[name]})
	}
	for _, row := range prepared {
		if name := row[0]; len(row) > 1 {
			add(name, number(row[1]), s.xaError == nil)
		} else {
			firstSeen[name] = cmp.Or(s.firstSeen[name], time.Now())
			add(name, time.Since(firstSeen[name]).Milliseconds(), s.xaError == nil)
		}
	}
	for _, row := range rows {
		id := branchID{row[0], preparation{row[1], uint64(number(row[2]))}}
		add(id.String(), number(row[5]), s.finisherOf(row[3], row[4]) != nil)
	}
	s.firstSeen = firstSeen
	return branches, nil
}

// query runs an idempotent statement on a control connection.
func (s *scanner) query(ctx context.Context, format string, args ...any) (rows [][]string, err error) {
	err = s.withControl(ctx, func(conn Conn) (err error) {
		rows, err = conn.Query(ctx, fmt.Sprintf(format, args...))
		return err
	})
	return rows, err
}

// deleteExpired deletes the barrier rows whose retention has ended.
func (s *scanner) deleteExpired(ctx context.Context) error {
	text := s.dialect.text()
	now, err := s.query(ctx, "select %s", text.now)
	if err != nil {
		return err
	}
	cutoff := number(now[0][0]) - text.retention.Milliseconds()
	finished := fmt.Sprintf("from %s where state in ('committed', 'cancelled') and created_at < %d",
		s.barrierTable(), cutoff)
	if err := s.releaseSteps(ctx, finished); err != nil {
		return err
	}
	for range 20 {
		// A delete along the state index can deadlock with updates, so it uses the keys.
		rows, err := s.query(ctx, "select xid, branch %s and deadline < %d limit 500", finished, cutoff)
		var keys []string
		for _, row := range rows {
			if id := (branchID{row[0], preparation{row[1], 1}}); preparedPattern.MatchString(id.String()) {
				keys = append(keys, fmt.Sprintf("(xid = '%s' and branch = '%s')", id.XID, id.Branch))
			}
		}
		if keys != nil {
			_, err = s.query(ctx, `delete /*+ INDEX(vow_branch PRIMARY) */ from %s
				where coalesce(state, '') in ('committed', 'cancelled') and (%s)`,
				s.barrierTable(), strings.Join(keys, " or "))
		}
		if err != nil || len(keys) < 500 {
			return err
		}
	}
	return nil
}

// releaseSteps starts the retention of the rows whose sagas no longer need them.
func (s *scanner) releaseSteps(ctx context.Context, finished string) error {
	rows, err := s.query(ctx,
		"select distinct xid %s and kind = 'step' and deadline = %d and xid > '%s' order by xid limit %d",
		finished, int64(noDeadline), s.after, pageSize)
	var sagas []found
	for _, row := range rows {
		if _, valid := parseXID(row[0]); valid {
			sagas = append(sagas, found{Name: row[0], State: "finished"})
		}
	}
	s.after = ""
	if err != nil || sagas == nil {
		return err
	}
	if len(rows) == pageSize {
		s.after = sagas[len(sagas)-1].Name
	}
	response, err := s.reconcile(ctx, object{"page": 0, "branches": sagas})
	for i, resolution := range response.Resolutions[:min(len(sagas), len(response.Resolutions))] {
		if err == nil && resolution.Action == "delete_rows" {
			_, err = s.query(ctx, "update %s set deadline = %[2]s, created_at = %[2]s where xid = '%s' "+
				"and kind = 'step' and deadline = %d",
				s.barrierTable(), s.dialect.text().now, sagas[i].Name, int64(noDeadline))
		}
	}
	return err
}
