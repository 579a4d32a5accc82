// Package recovery checks a database with the leader, lists its open branches, executes the leader's resolutions, and
// deletes expired rows.
package recovery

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

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

const (
	pageSize    = 1000
	scanTimeout = time.Minute
	repeatPause = 500 * time.Millisecond // before a scan that must follow soon

	rejectedPause = time.Second // an operator may adopt the database at any time
)

// found is a branch or a finished saga in a reconcile request.
type found struct {
	Name  string `json:"name"`
	State string `json:"state"`
	AgeMs int64  `json:"age_ms"`
	Error string `json:"error,omitempty"`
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

// resolution is the leader's response about one listed branch.
type resolution struct {
	Action  wire.Action
	Message string
}

type resolutions struct {
	Resolutions    []resolution
	KeepRows       bool  `json:"keep_rows"`
	FinishedBefore int64 `json:"finished_before"`
	WantsTableID   bool  `json:"wants_table_id"`
}

// Options configures the recovery of a database.
type Options struct {
	Process          string // its display name
	Checker          *Checker
	Interval, MinAge time.Duration
	Retention        time.Duration // 0 selects the dialect's default

	// IsInUse reports whether the process is working on the branch with this prepared name.
	IsInUse func(name string) bool
	// Supports reports whether the process can finish the barrier rows of this kind and action.
	Supports func(kind, action string) bool
	// Finish commits or rolls back a branch and reports that to the leader, unless the branch is in use.
	Finish func(ctx context.Context, id wire.BranchID, action wire.Action) (attempted bool, err error)
}

// scanner is the state that recovery keeps between the scans of a database.
type scanner struct {
	*database.DB
	leader  *session.Client
	options Options

	firstSeen map[string]time.Time // for databases that report no ages
	failures  map[string]string    // the errors of the last scan, by branch name
	positions map[uint64]string    // the xid after which the expiry continues, by cluster ID

	wantsTableID bool // the leader has asked for it
}

// scanResult is the summary of the responses to all pages of a listing.
type scanResult struct {
	repeatSoon     bool
	keepRows       bool
	finishedBefore int64
}

// Run scans an open database periodically, and after each new session or primary, until the client is closed.
func Run(db *database.DB, leader *session.Client, options Options) {
	s := scanner{DB: db, leader: leader, options: options, positions: map[uint64]string{}}
	isNewPrimary := false
	var aged <-chan time.Time // fires when the branches on a new primary have reached the minimum age

	for {
		newSession := leader.Opened() // before the scan, which may miss a session that opens meanwhile
		ctx, cancel := context.WithTimeout(db.Lifetime, scanTimeout)
		repeatSoon, err := s.scan(ctx)
		cancel()
		if err != nil && db.Lifetime.Err() == nil {
			db.Log.Warn("a recovery scan failed", "resource", db.Name, "error", err)
		}
		if isNewPrimary && err == nil {
			isNewPrimary = false
			aged = time.After(options.MinAge)
		}

		pause := options.Interval/2 + rand.N(options.Interval)
		if repeatSoon {
			pause = min(pause, repeatPause)
		}
		if options.Checker.Rejection() != nil {
			pause = min(pause, rejectedPause)
		}
		select {
		case <-db.Lifetime.Done():
			return
		case <-db.Reconnected:
			isNewPrimary = true
		case <-aged:
		case <-newSession:
		case <-time.After(pause):
		}
	}
}

// reconcile makes one attempt to send a page of a listing to the leader.
func (s *scanner) reconcile(ctx context.Context, body wire.Object) (response resolutions, err error) {
	body["resource"] = s.Name
	body["process"] = s.options.Process
	body["interval_ms"] = s.options.Interval.Milliseconds()
	body["min_age_ms"] = s.options.MinAge.Milliseconds()
	if message := s.WriteError(); message != "" {
		body["write_error"] = message
	}

	// Do not retry in a later session, whose leader could act on a stale list. Every new session triggers a
	// scan anyway.
	current, err := s.leader.Session(ctx)
	if err == nil {
		err = s.leader.CallOn(ctx, current, session.Request{Path: "/v1/reconcile", Body: body}, &response)
	}
	return response, err
}

// scan finishes abandoned branches, reports the outbox, and deletes expired rows. repeatSoon means that expired
// rows remain, or that a repair or a new error has made `vow status` outdated.
func (s *scanner) scan(ctx context.Context) (repeatSoon bool, err error) {
	current, err := s.leader.Session(ctx)
	if err != nil {
		return false, nil // the session's client logs it
	}

	if err := s.options.Checker.check(ctx, true); err != nil { // the previous verdict remains
		s.Log.Debug("cannot check the database", "resource", s.Name, "error", err)
	}

	// Finish abandoned xa branches before any table is read. A statement such as VACUUM FULL waits for them, and
	// each read of its table waits behind it.
	prepared, err := s.listPrepared(ctx)
	if err == nil && s.finishAbandoned(ctx, prepared) {
		prepared, err = s.listPrepared(ctx)
	}
	if err != nil {
		return false, s.reportFailure(ctx, err)
	}

	// A scan of another database would clear the findings about the resource's.
	if s.options.Checker.Rejection() != nil {
		return false, nil
	}

	// List the open barrier rows.
	var barriers []found
	var tableID int64
	err = s.WithControl(ctx, func(conn *sqlconn.Conn) (err error) {
		barriers, err = s.listBarriers(ctx, conn, current.ClusterID)
		if err == nil {
			tableID, err = s.tableID(ctx, conn)
		}
		return err
	})
	if err != nil {
		return false, s.reportFailure(ctx, err)
	}

	// Finish the branches even if the outbox is unreadable.
	outbox, outboxErr := s.readOutbox(ctx)
	result, err := s.resolveAll(ctx, append(prepared, barriers...), tableID, outbox)
	if err != nil {
		return result.repeatSoon, err
	}
	if outboxErr != nil {
		outboxErr = s.reportFailure(ctx, s.Dialect.Wrap(dialect.OpQuery, "reading vow_outbox", outboxErr))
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

// tableID returns the ID of vow_branch, -1 if it is missing, or 0 if nothing needs it.
func (s *scanner) tableID(ctx context.Context, conn *sqlconn.Conn) (int64, error) {
	if s.ExpectsTableID.Load() {
		return s.ReadTableID(ctx, conn)
	}
	if !s.wantsTableID && s.TableName("vow_branch") == "" {
		return 0, nil
	}

	// Ignore an error, because a service without actions may lack the privilege to read it.
	id, _ := s.ReadTableID(ctx, conn)
	if !s.wantsTableID {
		return max(id, 0), nil // Without an agent, such a service needs no ID.
	}
	return id, nil
}

// finishAbandoned resolves the branches that have reached the minimum age, and reports whether it has tried to
// finish any. It ignores errors, because the complete listing follows, and repeats whatever has failed.
func (s *scanner) finishAbandoned(ctx context.Context, prepared []found) (anyAttempted bool) {
	abandoned := slices.DeleteFunc(slices.Clone(prepared), func(b found) bool {
		return b.State != "prepared" || b.AgeMs < s.options.MinAge.Milliseconds()
	})

	for batch := range slices.Chunk(abandoned, pageSize) {
		response, err := s.reconcile(ctx, wire.Object{"page": 0, "branches": batch})
		if err != nil {
			break
		}

		for i := range min(len(batch), len(response.Resolutions)) {
			attempted, _ := s.finishListed(ctx, batch[i].Name, response.Resolutions[i].Action)
			anyAttempted = anyAttempted || attempted
		}
	}
	return anyAttempted
}

// reportFailure sends the error of a scan to the leader, so that `vow status` shows it, and returns that error.
func (s *scanner) reportFailure(ctx context.Context, err error) error {
	_, reportErr := s.reconcile(ctx, wire.Object{"page": 0, "error": errs.Brief(err)})
	return errors.Join(err, reportErr)
}

// readOutbox returns the state of the oldest messages, or nil if the database has no outbox.
func (s *scanner) readOutbox(ctx context.Context) (*outboxReport, error) {
	table, err := s.OpenTable(ctx, "vow_outbox", database.FindOnly)
	if table == "" {
		return nil, err
	}

	rows, err := s.Query(ctx, `select count(*), coalesce(%s - min(created_at), 0), count(error),
		min(case when error is not null then seq end)
		from (select seq, created_at, error from %s order by seq limit 10000) as oldest limit 1`,
		s.Dialect.Text().Now, table)
	if dialect.IsMissingTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	messages, oldestMs, blocked, blockedSeq := rows[0][0], rows[0][1], rows[0][2], rows[0][3]
	report := &outboxReport{
		Messages: sqltext.Number(messages),
		OldestMs: max(sqltext.Number(oldestMs), 0),
		Blocked:  sqltext.Number(blocked),
	}
	if report.Blocked == 0 {
		return report, nil
	}

	// Describe the oldest blocked message, unless the relay has delivered it meanwhile.
	rows, err = s.Query(ctx, "select id, topic, error from %s where seq = %s limit 1", table, blockedSeq)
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
		if response.WantsTableID && !s.wantsTableID {
			s.wantsTableID = true
			result.repeatSoon = true
		}

		// Execute the resolutions, which are in the order of the page.
		for i := range min(len(batch), len(response.Resolutions)) {
			name, resolution := batch[i].Name, response.Resolutions[i]
			if resolution.Action == wire.NeedsOperator {
				s.Log.Warn("a branch needs an operator", "branch", name, "message", resolution.Message)
			}

			attempted, err := s.finishListed(ctx, name, resolution.Action)
			if !attempted {
				continue
			}

			// An unproven branch is not a failure: the coordinator's command confirms it.
			if err != nil && err != database.ErrUnproven {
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
func (s *scanner) finishListed(ctx context.Context, name string, action wire.Action) (attempted bool, err error) {
	id, valid := wire.ParsePreparedName(name)
	if !valid || (action != wire.Commit && action != wire.Rollback) {
		return false, nil
	}
	return s.options.Finish(ctx, id, action)
}

// listOpenRows returns the oldest barrier rows that are neither committed nor cancelled. The rows of a lost cluster
// stay open and can fill the listing, so a full listing is followed by one for this client's cluster alone.
func (s *scanner) listOpenRows(ctx context.Context, conn *sqlconn.Conn, table string, cluster uint64,
) ([]found, error) {
	const limit = 10_000
	query := func(condition string) (open []found, err error) {
		rows, err := conn.Query(ctx, fmt.Sprintf(
			`select xid, branch, nonce, kind, action, %s - created_at from %s
			where state in ('attempting', 'prepared') and kind <> 'step' %s order by created_at limit %d`,
			s.Dialect.Text().Now, table, condition, limit))
		for _, row := range rows {
			preparation := wire.Preparation{Branch: row[1], Nonce: uint64(sqltext.Number(row[2]))}
			id := wire.BranchID{XID: row[0], Preparation: preparation}
			kind, action, ageMs := row[3], row[4], sqltext.Number(row[5])
			open = append(open, s.describe(id.String(), ageMs, s.options.Supports(kind, action)))
		}
		return open, err
	}

	rows, err := query("")
	if dialect.IsMissingTable(err) {
		return nil, nil // the scan continues, and reports the missing ID
	}
	if err != nil || len(rows) < limit {
		return rows, err
	}

	// Add the rows of this cluster that the first query has not returned.
	isListed := map[string]bool{}
	for _, row := range rows {
		isListed[row.Name] = true
	}

	first, last := wire.XID{Cluster: cluster}.String(), wire.LastXID(cluster, wire.MaxTerm)
	own, err := query(fmt.Sprintf("and xid between '%s' and '%s'", first, last))
	own = slices.DeleteFunc(own, func(row found) bool { return isListed[row.Name] })
	return append(rows, own...), err
}

// listBarriers returns the open barrier rows, if the database has vow_branch.
func (s *scanner) listBarriers(ctx context.Context, conn *sqlconn.Conn, cluster uint64) ([]found, error) {
	table, err := s.Table(ctx, conn, "vow_branch", database.FindOnly)
	if table == "" {
		return nil, err
	}

	rows, err := s.listOpenRows(ctx, conn, table, cluster)
	if err != nil {
		return nil, s.Dialect.Wrap(dialect.OpQuery, "listing the prepared branches", err)
	}
	return rows, nil
}

// listPrepared returns the prepared xa branches. It needs no lock on a table.
func (s *scanner) listPrepared(ctx context.Context) (branches []found, err error) {
	err = s.WithControl(ctx, func(conn *sqlconn.Conn) error {
		prepared, err := s.ListPrepared(ctx, conn)
		if err != nil {
			return s.Dialect.Wrap(dialect.OpQuery, "listing the prepared branches", err)
		}
		branches = s.describePrepared(prepared)
		return nil
	})
	return branches, err
}

// describePrepared estimates the ages that the database has not reported, counting from the first scan that saw each
// branch. It replaces s.firstSeen, and thereby forgets the branches that have vanished.
func (s *scanner) describePrepared(prepared []dialect.PreparedBranch) []found {
	branches := []found{}
	supportsXA := s.XAError == nil
	firstSeen := map[string]time.Time{}
	for _, b := range prepared {
		if !b.HasAge {
			firstSeen[b.Name] = cmp.Or(s.firstSeen[b.Name], time.Now())
			b.AgeMs = time.Since(firstSeen[b.Name]).Milliseconds()
		}
		branches = append(branches, s.describe(b.Name, b.AgeMs, supportsXA))
	}

	s.firstSeen = firstSeen
	return branches
}

// describe returns the entry of an open branch for a reconcile request.
func (s *scanner) describe(name string, ageMs int64, canFinish bool) found {
	// List a branch that this process cannot finish as in use, so that the leader does not ask it to.
	// Omitting the branch would clear the leader's findings about it.
	state := "prepared"
	if !canFinish || s.options.IsInUse(name) {
		state = "in_use"
	}
	return found{name, state, max(ageMs, 0), s.failures[name]}
}
