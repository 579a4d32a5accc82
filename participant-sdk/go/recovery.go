package vow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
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
	Resolutions    []struct{ Action, Message string }
	KeepRows       bool  `json:"keep_rows"`
	FinishedBefore int64 `json:"finished_before"`
}

// scanner is the state that recovery keeps between the scans of a resource.
type scanner struct {
	*Resource
	firstSeen map[string]time.Time // for databases that report no ages
	failures  map[string]string    // of the last scan, by name
	positions map[uint64]string    // the xid after which the expiry continues, by cluster ID
}

func (r *Resource) keepRecovering() {
	s, c := scanner{Resource: r, positions: map[uint64]string{}}, r.client
	isNewPrimary := false
	var aged <-chan time.Time // fires when the branches on a new primary have reached the minimum age
	for {
		ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
		repeatSoon, err := s.scan(ctx)
		cancel()
		if err != nil && c.ctx.Err() == nil {
			c.log.Warn("a recovery scan failed", "resource", r.name, "error", err)
		}
		if isNewPrimary && err == nil {
			isNewPrimary = false
			aged = time.After(c.config.RecoveryAge)
		}

		pause := c.config.RecoveryInterval/2 + rand.N(c.config.RecoveryInterval)
		if repeatSoon {
			pause = min(pause, 500*time.Millisecond)
		}
		select {
		case <-c.ctx.Done():
			return
		case <-r.reconnected:
			isNewPrimary = true
		case <-aged:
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
	if message := s.throttle.writeError(); message != "" {
		body["write_error"] = message
	}

	// A retry in a later session could act on a stale list; every new session triggers a scan.
	current, err := c.session(ctx)
	if err == nil {
		err = c.callOn(ctx, current, request{path: "/v1/reconcile", body: body}, &response)
	}
	return response, err
}

// scan finishes abandoned branches, and deletes expired rows. repeatSoon means that expired rows remain, or that a
// repair or a new error has made `vow status` outdated.
func (s *scanner) scan(ctx context.Context) (repeatSoon bool, err error) {
	current, err := s.client.session(ctx)
	if err != nil {
		return false, nil // keepSession logs it
	}
	var branches []found
	var tableID int64
	if err := s.withControl(ctx, func(conn *connection) (err error) {
		branches, err = s.list(ctx, conn, current.ClusterID)
		if err == nil && s.expectsTableID.Load() {
			tableID, err = s.readTableID(ctx, conn)
		}
		return err
	}); err != nil {
		_, reportErr := s.reconcile(ctx, object{"page": 0, "error": brief(err)})
		return false, errors.Join(err, reportErr)
	}

	failures, keepRows, finishedBefore := map[string]string{}, false, int64(math.MaxInt64)
	defer func() { s.failures = failures }()
	for page := 1; page == 1 || len(branches) > 0; page++ {
		batch := branches[:min(len(branches), pageSize)]
		branches = branches[len(batch):]
		response, err := s.reconcile(ctx,
			object{"page": page, "has_more": len(branches) > 0, "branches": batch, "table_id": tableID})
		if err != nil {
			return repeatSoon, err
		}
		keepRows = keepRows || response.KeepRows
		finishedBefore = min(finishedBefore, response.FinishedBefore)

		for i, resolution := range response.Resolutions[:min(len(batch), len(response.Resolutions))] {
			name, action := batch[i].Name, resolution.Action
			id, valid := parsePreparedName(name)
			if action == "needs_operator" {
				s.client.log.Warn("a branch needs an operator", "branch", name, "message", resolution.Message)
			}
			if !valid || action != "commit" && action != "rollback" || !s.client.branches.claim(name, nil) {
				continue
			}
			err := (&branch{branchID: id, resource: s.Resource, isFromListing: true}).finish(ctx, action, "")
			if err == nil {
				s.client.report(report{branchID: id, Action: action, Completed: true}, 0)
			} else if err != errUnproven { // the coordinator's command confirms an unproven branch
				failures[name] = brief(err)
			}
			repeatSoon = repeatSoon || err == nil || s.failures[name] == ""
		}
	}

	// The rows of any other cluster may be the only evidence of its commits, should it have to be restored.
	hasBacklog := false
	if !keepRows {
		hasBacklog, err = s.deleteExpired(ctx, current.ClusterID, finishedBefore)
	}
	hasOnePhaseBacklog, onePhaseErr := s.deleteExpired(ctx, 0, math.MaxInt64) // one-phase commits belong to no cluster
	return repeatSoon || hasBacklog || hasOnePhaseBacklog, errors.Join(err, onePhaseErr)
}

// listOpenRows returns the oldest open barrier rows. The rows of a lost cluster stay open and can fill the listing, so
// a full listing is followed by one for this client's cluster alone.
func (s *scanner) listOpenRows(ctx context.Context, conn *connection, table string, cluster uint64,
) ([][]string, error) {
	const limit = 10_000
	query := func(condition string) ([][]string, error) {
		return conn.query(ctx, fmt.Sprintf(`select xid, branch, nonce, kind, action, %s - created_at from %s
			where state in ('attempting', 'prepared') and kind <> 'step' %s order by created_at limit %d`,
			s.dialect.text().now, table, condition, limit))
	}
	rows, err := query("")
	if isMissingTable(err) {
		return nil, nil // the scan continues, and reports the missing ID
	}
	if err != nil || len(rows) < limit {
		return rows, err
	}
	isListed := map[[2]string]bool{}
	for _, row := range rows {
		isListed[[2]string(row)] = true
	}
	own, err := query(fmt.Sprintf("and xid between '%s' and '%s'", xidFields{cluster: cluster}, lastXID(cluster, maxTerm)))
	return append(rows, slices.DeleteFunc(own, func(row []string) bool { return isListed[[2]string(row)] })...), err
}

func (s *scanner) list(ctx context.Context, conn *connection, cluster uint64) ([]found, error) {
	table, err := s.table(ctx, conn, "vow_branch", false)
	if err != nil {
		return nil, err
	}
	var prepared, rows [][]string
	if s.server != nil {
		prepared, err = s.server.listPrepared(ctx, conn)
	}
	if err == nil && table != "" {
		rows, err = s.listOpenRows(ctx, conn, table, cluster)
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
