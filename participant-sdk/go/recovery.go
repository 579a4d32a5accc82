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

const (
	pageSize    = 1000
	scanTimeout = time.Minute
	repeatPause = 500 * time.Millisecond // before a scan that must follow soon
)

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

// scanResult is the summary of the responses to all pages of a listing.
type scanResult struct {
	repeatSoon     bool
	keepRows       bool
	finishedBefore int64
}

// keepRecovering scans the resource periodically, and after each new session or primary.
func (r *Resource) keepRecovering() {
	c := r.client
	s := scanner{Resource: r, positions: map[uint64]string{}}
	isNewPrimary := false
	var aged <-chan time.Time // fires when the branches on a new primary have reached the minimum age

	for {
		ctx, cancel := context.WithTimeout(c.ctx, scanTimeout)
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
			pause = min(pause, repeatPause)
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

// reconcile makes one attempt to send a page of a listing to the leader.
func (s *scanner) reconcile(ctx context.Context, body object) (response resolutions, err error) {
	c := s.client
	body["resource"] = s.name
	body["process"] = c.config.Process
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

// scan finishes abandoned branches, and deletes expired rows. repeatSoon means that expired rows remain, or
// that a repair or a new error has made `vow status` outdated.
func (s *scanner) scan(ctx context.Context) (repeatSoon bool, err error) {
	current, err := s.client.session(ctx)
	if err != nil {
		return false, nil // keepSession logs it
	}

	var branches []found
	var tableID int64
	err = s.withControl(ctx, func(conn *connection) (err error) {
		branches, err = s.list(ctx, conn, current.ClusterID)
		if err == nil && s.expectsTableID.Load() {
			tableID, err = s.readTableID(ctx, conn)
		}
		return err
	})
	if err != nil {
		_, reportErr := s.reconcile(ctx, object{"page": 0, "error": brief(err)})
		return false, errors.Join(err, reportErr)
	}

	result, err := s.resolveAll(ctx, branches, tableID)
	if err != nil {
		return result.repeatSoon, err
	}

	// The rows of any other cluster may be the only evidence of its commits, should it have to be restored.
	hasBacklog := false
	if !result.keepRows {
		hasBacklog, err = s.deleteExpired(ctx, current.ClusterID, result.finishedBefore)
	}

	// One-phase commits belong to no cluster.
	hasOnePhaseBacklog, onePhaseErr := s.deleteExpired(ctx, 0, math.MaxInt64)
	return result.repeatSoon || hasBacklog || hasOnePhaseBacklog, errors.Join(err, onePhaseErr)
}

// resolveAll sends the listing in pages, at least one, and executes the leader's resolutions.
func (s *scanner) resolveAll(ctx context.Context, branches []found, tableID int64) (scanResult, error) {
	result := scanResult{finishedBefore: math.MaxInt64}
	failures := map[string]string{}
	defer func() { s.failures = failures }()

	for page := 1; page == 1 || len(branches) > 0; page++ {
		batch := branches[:min(len(branches), pageSize)]
		branches = branches[len(batch):]

		body := object{"page": page, "has_more": len(branches) > 0, "branches": batch, "table_id": tableID}
		response, err := s.reconcile(ctx, body)
		if err != nil {
			return result, err
		}
		result.keepRows = result.keepRows || response.KeepRows
		result.finishedBefore = min(result.finishedBefore, response.FinishedBefore)

		for i := range min(len(batch), len(response.Resolutions)) {
			name, resolution := batch[i].Name, response.Resolutions[i]
			if resolution.Action == "needs_operator" {
				s.client.log.Warn("a branch needs an operator", "branch", name, "message", resolution.Message)
			}

			attempted, err := s.finishListed(ctx, name, resolution.Action)
			if !attempted {
				continue
			}
			if err != nil && err != errUnproven { // the coordinator's command confirms an unproven branch
				failures[name] = brief(err)
			}
			result.repeatSoon = result.repeatSoon || err == nil || s.failures[name] == ""
		}
	}
	return result, nil
}

// finishListed commits or rolls back a branch of the listing. It skips other actions, and branches in use.
func (s *scanner) finishListed(ctx context.Context, name, action string) (attempted bool, err error) {
	id, valid := parsePreparedName(name)
	if !valid || (action != "commit" && action != "rollback") {
		return false, nil
	}
	if !s.client.branches.claim(name, nil) {
		return false, nil
	}

	b := &branch{branchID: id, resource: s.Resource, isFromListing: true}
	if err := b.finish(ctx, action, ""); err != nil {
		return true, err
	}
	s.client.report(report{branchID: id, Action: action, Completed: true}, noDelay)
	return true, nil
}

// listOpenRows returns the oldest open barrier rows. The rows of a lost cluster stay open and can fill the
// listing, so a full listing is followed by one for this client's cluster alone.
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

	// The first two columns are the primary key.
	isListed := map[[2]string]bool{}
	for _, row := range rows {
		isListed[[2]string(row)] = true
	}

	first, last := xidFields{cluster: cluster}.String(), lastXID(cluster, maxTerm)
	own, err := query(fmt.Sprintf("and xid between '%s' and '%s'", first, last))
	own = slices.DeleteFunc(own, func(row []string) bool { return isListed[[2]string(row)] })
	return append(rows, own...), err
}

// list returns the prepared xa branches and the open barrier rows.
func (s *scanner) list(ctx context.Context, conn *connection, cluster uint64) ([]found, error) {
	table, err := s.table(ctx, conn, "vow_branch", findOnly)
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
	return s.describeListing(prepared, rows), nil
}

// describeListing converts the results of listPrepared and listOpenRows for a reconcile request.
func (s *scanner) describeListing(prepared, openRows [][]string) []found {
	branches := []found{}
	add := func(name string, ageMs int64, canFinish bool) {
		state := "prepared"
		if !canFinish || s.client.branches.isInUse(name) {
			state = "in_use"
		}
		branches = append(branches, found{name, state, max(ageMs, 0), s.failures[name]})
	}

	// If the database reports no age, it counts from the first scan that saw the branch.
	firstSeen := map[string]time.Time{}
	supportsXA := s.xaError == nil
	for _, row := range prepared {
		name := row[0]
		if len(row) > 1 {
			add(name, number(row[1]), supportsXA)
		} else {
			firstSeen[name] = cmp.Or(s.firstSeen[name], time.Now())
			add(name, time.Since(firstSeen[name]).Milliseconds(), supportsXA)
		}
	}
	s.firstSeen = firstSeen

	for _, row := range openRows {
		id := branchID{XID: row[0], preparation: preparation{Branch: row[1], Nonce: uint64(number(row[2]))}}
		kind, action, ageMs := row[3], row[4], number(row[5])
		add(id.String(), ageMs, s.finisherOf(kind, action) != nil)
	}
	return branches
}
