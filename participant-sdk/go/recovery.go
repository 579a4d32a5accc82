package vow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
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

// preparedBranch is an xa branch in the database's list of prepared transactions.
type preparedBranch struct {
	name   string
	ageMs  int64
	hasAge bool // MySQL reports no age
}

// openRow is a barrier row that is neither committed nor cancelled.
type openRow struct {
	id           wire.BranchID
	kind, action string
	ageMs        int64
}

// outboxReport is the state of the oldest messages in a reconcile request.
type outboxReport struct {
	Messages     int64  `json:"messages"`
	OldestMs     int64  `json:"oldest_ms"`
	Blocked      int64  `json:"blocked"`
	BlockedID    string `json:"blocked_id,omitempty"`
	BlockedTopic string `json:"blocked_topic,omitempty"`
	Error        string `json:"error,omitempty"`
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
	failures  map[string]string    // the errors of the last scan, by branch name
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
func (s *scanner) reconcile(ctx context.Context, body wire.Object) (response resolutions, err error) {
	c := s.client
	body["resource"] = s.name
	body["process"] = c.config.Process
	body["interval_ms"] = c.config.RecoveryInterval.Milliseconds()
	body["min_age_ms"] = c.config.RecoveryAge.Milliseconds()
	if message := s.throttle.writeError(); message != "" {
		body["write_error"] = message
	}

	// Do not retry in a later session, whose leader could act on a stale list. Every new session triggers a
	// scan anyway.
	current, err := c.cluster.Session(ctx)
	if err == nil {
		err = c.cluster.CallOn(ctx, current, session.Request{Path: "/v1/reconcile", Body: body}, &response)
	}
	return response, err
}

// scan finishes abandoned branches, reports the outbox, and deletes expired rows. repeatSoon means that expired
// rows remain, or that a repair or a new error has made `vow status` outdated.
func (s *scanner) scan(ctx context.Context) (repeatSoon bool, err error) {
	current, err := s.client.cluster.Session(ctx)
	if err != nil {
		return false, nil // keepSession logs it
	}

	// List the open branches.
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
		return false, s.reportFailure(ctx, err)
	}

	// Finish the branches even if the outbox is unreadable.
	outbox, outboxErr := s.readOutbox(ctx)
	result, err := s.resolveAll(ctx, branches, tableID, outbox)
	if err != nil {
		return result.repeatSoon, err
	}
	if outboxErr != nil {
		outboxErr = s.reportFailure(ctx, s.dialect.wrap(opQuery, "reading vow_outbox", outboxErr))
	}

	// Expire only the rows of this cluster. Those of any other may be the only evidence of its commits,
	// should it have to be restored.
	hasBacklog := false
	if !result.keepRows {
		hasBacklog, err = s.deleteExpired(ctx, current.ClusterID, result.finishedBefore)
	}

	// Expire the rows of one-phase commits, which have the cluster ID 0 and need no response from a leader.
	hasOnePhaseBacklog, onePhaseErr := s.deleteExpired(ctx, 0, math.MaxInt64)
	hasInboxBacklog, inboxErr := s.expireInbox(ctx)

	repeatSoon = result.repeatSoon || hasBacklog || hasOnePhaseBacklog || hasInboxBacklog
	return repeatSoon, errors.Join(outboxErr, err, onePhaseErr, inboxErr)
}

// reportFailure sends the error of a scan to the leader, so that `vow status` shows it, and returns that error.
func (s *scanner) reportFailure(ctx context.Context, err error) error {
	_, reportErr := s.reconcile(ctx, wire.Object{"page": 0, "error": errs.Brief(err)})
	return errors.Join(err, reportErr)
}

// readOutbox returns the state of the oldest messages, or nil if the database has no outbox.
func (s *scanner) readOutbox(ctx context.Context) (*outboxReport, error) {
	table, err := s.findTable(ctx, "vow_outbox")
	if table == "" {
		return nil, err
	}

	rows, err := s.query(ctx, `select count(*), coalesce(%s - min(created_at), 0), count(error),
		min(case when error is not null then seq end)
		from (select seq, created_at, error from %s order by seq limit 10000) as oldest limit 1`,
		s.dialect.text().now, table)
	if isMissingTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	messages, oldestMs, blocked, blockedSeq := rows[0][0], rows[0][1], rows[0][2], rows[0][3]
	report := &outboxReport{Messages: sqltext.Number(messages), OldestMs: max(sqltext.Number(oldestMs), 0), Blocked: sqltext.Number(blocked)}
	if report.Blocked == 0 {
		return report, nil
	}

	// Describe the oldest blocked message, unless the relay has delivered it meanwhile.
	rows, err = s.query(ctx, "select id, topic, error from %s where seq = %s limit 1", table, blockedSeq)
	if err != nil {
		return nil, err
	}
	if len(rows) > 0 {
		column := func(i int) string {
			return errs.Truncate(strings.ToValidUTF8(rows[0][i], "\uFFFD"), errs.MaxReportBytes)
		}
		report.BlockedID, report.BlockedTopic, report.Error = column(0), column(1), column(2)
	}
	return report, nil
}

// resolveAll sends the listing in pages, at least one, and executes the leader's resolutions.
func (s *scanner) resolveAll(ctx context.Context, branches []found, tableID int64, outbox *outboxReport,
) (scanResult, error) {
	result := scanResult{finishedBefore: math.MaxInt64}
	failures := map[string]string{}
	defer func() { s.failures = failures }()

	for page := 1; page == 1 || len(branches) > 0; page++ {
		batch := branches[:min(len(branches), pageSize)]
		branches = branches[len(batch):]

		// Send the page. Rows may expire only as far as the responses to all pages allow.
		body := wire.Object{"page": page, "has_more": len(branches) > 0, "branches": batch, "table_id": tableID}
		body.Set(page == 1 && outbox != nil, "outbox", outbox)
		response, err := s.reconcile(ctx, body)
		if err != nil {
			return result, err
		}
		result.keepRows = result.keepRows || response.KeepRows
		result.finishedBefore = min(result.finishedBefore, response.FinishedBefore)

		// Execute the resolutions, which are in the order of the page.
		for i := range min(len(batch), len(response.Resolutions)) {
			name, resolution := batch[i].Name, response.Resolutions[i]
			if resolution.Action == "needs_operator" {
				s.client.log.Warn("a branch needs an operator", "branch", name, "message", resolution.Message)
			}

			attempted, err := s.finishListed(ctx, name, resolution.Action)
			if !attempted {
				continue
			}

			// An unproven branch is not a failure: the coordinator's command confirms it.
			if err != nil && err != errUnproven {
				failures[name] = errs.Brief(err)
			}

			// Scan again soon to update `vow status`, unless the branch has also failed in the last scan.
			keepsFailing := err != nil && s.failures[name] != ""
			result.repeatSoon = result.repeatSoon || !keepsFailing
		}
	}
	return result, nil
}

// finishListed commits or rolls back a branch of the listing. It skips other actions, and branches in use.
func (s *scanner) finishListed(ctx context.Context, name, action string) (attempted bool, err error) {
	id, valid := wire.ParsePreparedName(name)
	if !valid || (action != "commit" && action != "rollback") {
		return false, nil
	}
	if !s.client.branches.claim(name, nil) {
		return false, nil
	}

	b := &branch{BranchID: id, resource: s.Resource, isFromListing: true}
	if err := b.finish(ctx, action, ""); err != nil {
		return true, err
	}
	s.client.cluster.Report(wire.Report{BranchID: id, Action: action, Completed: true}, session.NoDelay)
	return true, nil
}

// listOpenRows returns the oldest open barrier rows. The rows of a lost cluster stay open and can fill the
// listing, so a full listing is followed by one for this client's cluster alone.
func (s *scanner) listOpenRows(ctx context.Context, conn *connection, table string, cluster uint64,
) ([]openRow, error) {
	const limit = 10_000
	query := func(condition string) (open []openRow, err error) {
		rows, err := conn.query(ctx, fmt.Sprintf(
			`select xid, branch, nonce, kind, action, %s - created_at from %s
			where state in ('attempting', 'prepared') and kind <> 'step' %s order by created_at limit %d`,
			s.dialect.text().now, table, condition, limit))
		for _, row := range rows {
			id := wire.BranchID{XID: row[0], Preparation: wire.Preparation{Branch: row[1], Nonce: uint64(sqltext.Number(row[2]))}}
			open = append(open, openRow{id: id, kind: row[3], action: row[4], ageMs: sqltext.Number(row[5])})
		}
		return open, err
	}

	rows, err := query("")
	if isMissingTable(err) {
		return nil, nil // the scan continues, and reports the missing ID
	}
	if err != nil || len(rows) < limit {
		return rows, err
	}

	// Add the rows of this cluster that the first query has not returned.
	type primaryKey struct{ xid, branch string }
	isListed := map[primaryKey]bool{}
	for _, row := range rows {
		isListed[primaryKey{row.id.XID, row.id.Branch}] = true
	}

	first, last := wire.XID{Cluster: cluster}.String(), wire.LastXID(cluster, wire.MaxTerm)
	own, err := query(fmt.Sprintf("and xid between '%s' and '%s'", first, last))
	own = slices.DeleteFunc(own, func(row openRow) bool { return isListed[primaryKey{row.id.XID, row.id.Branch}] })
	return append(rows, own...), err
}

// list returns the prepared xa branches and the open barrier rows.
func (s *scanner) list(ctx context.Context, conn *connection, cluster uint64) ([]found, error) {
	table, err := s.table(ctx, conn, "vow_branch", findOnly)
	if err != nil {
		return nil, err
	}

	var prepared []preparedBranch
	var rows []openRow
	if s.server != nil {
		prepared, err = s.server.listPrepared(ctx, conn)
	}
	if err == nil && table != "" {
		rows, err = s.listOpenRows(ctx, conn, table, cluster)
	}
	if err != nil {
		return nil, s.dialect.wrap(opQuery, "listing the prepared branches", err)
	}

	s.estimateAges(prepared)
	return s.describeListing(prepared, rows), nil
}

// estimateAges sets the ages that the database has not reported, counting from the first scan that saw each
// branch. It replaces s.firstSeen, and thereby forgets the branches that have vanished.
func (s *scanner) estimateAges(prepared []preparedBranch) {
	firstSeen := map[string]time.Time{}
	for i, b := range prepared {
		if !b.hasAge {
			firstSeen[b.name] = cmp.Or(s.firstSeen[b.name], time.Now())
			prepared[i].ageMs = time.Since(firstSeen[b.name]).Milliseconds()
		}
	}
	s.firstSeen = firstSeen
}

// describeListing converts the results of listPrepared and listOpenRows for a reconcile request.
func (s *scanner) describeListing(prepared []preparedBranch, openRows []openRow) []found {
	branches := []found{}
	add := func(name string, ageMs int64, canFinish bool) {
		// List a branch that this process cannot finish as in use, so that the leader does not ask it to.
		// Omitting the branch would clear the leader's findings about it.
		state := "prepared"
		if !canFinish || s.client.branches.isInUse(name) {
			state = "in_use"
		}
		branches = append(branches, found{name, state, max(ageMs, 0), s.failures[name]})
	}

	supportsXA := s.xaError == nil
	for _, b := range prepared {
		add(b.name, b.ageMs, supportsXA)
	}
	for _, row := range openRows {
		add(row.id.String(), row.ageMs, s.finisherOf(row.kind, row.action) != nil)
	}
	return branches
}
