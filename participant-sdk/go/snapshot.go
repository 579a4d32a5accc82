package vow

// This file implements docs/internals/participant-snapshots.md.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

const (
	maxHoldWait   = time.Minute // the coordinator's limit for wait_ms
	seataFormatID = "9752"      // of the XA IDs of Seata's clients
)

var errCannotListBranches = errors.New("the user lacks a privilege")

// SnapshotOptions configures a snapshot. The zero value of a field selects its default.
type SnapshotOptions struct {
	Timeout      time.Duration // limits opening the snapshot, but not its function; 30 s
	PauseLimit   time.Duration // for which each attempt may pause commits; 500 ms, and at most 1.5 s
	AllowUnknown bool          // accepts a name that the cluster does not know, such as that of a stopped service
}

// Snapshot calls fn once, with a context whose statements read the databases at one point in time. They see
// all or none of each transaction's xa branches, and those of every transaction that has committed before the
// call. Commits on these databases pause briefly before fn runs.
//
// Use the results of fn only if Snapshot returns nil, because it verifies afterwards that each database has
// stayed in the snapshot. Errors and panics of fn reach the caller. An error that matches [ErrUnavailable]
// means that fn has not run.
//
// The snapshot is read-only. The statements on each database run one at a time, and only until fn returns.
func (c *Client) Snapshot(ctx context.Context, databases []Database, fn func(context.Context) error) error {
	return c.SnapshotWith(ctx, databases, SnapshotOptions{}, fn)
}

// SnapshotWith is like [Client.Snapshot], with options.
func (c *Client) SnapshotWith(ctx context.Context, databases []Database, options SnapshotOptions,
	fn func(context.Context) error,
) error {
	if isInTransaction(ctx) {
		return errs.SnapshotRejected.With("the caller is inside a transaction, a step or another snapshot",
			"take the snapshot before or after it")
	}
	s, err := newSnapshot(c, databases, options)
	if err != nil {
		return err
	}

	// End the snapshot with the client, because Close waits for the connections.
	work, cancel := context.WithCancel(withScope(ctx, s))
	defer cancel()
	stop := context.AfterFunc(c.ctx, cancel)
	defer stop()

	defer s.rollBack()
	if err := s.open(work); err != nil {
		return err
	}
	if err := s.call(func() error { return callInside(ctx, work, fn) }, cancel); err != nil {
		return err
	}
	if err := async.LoadOrZero(&s.failure); err != nil {
		return err
	}
	return s.inParallel((*reader).verify)
}

// isInTransaction reports whether ctx has a transaction of any kind, or belongs to a request that is running one.
// A request may take several snapshots concurrently.
func isInTransaction(ctx context.Context) bool {
	switch scope := scopeOf(ctx).(type) {
	case nil:
		return false
	case outside:
		return slices.ContainsFunc(scope.running(), func(inner context.Context) bool { return snapshotOf(inner) == nil })
	}
	return true
}

// snapshot is one call of Client.Snapshot, and the scope of its function.
type snapshot struct {
	client  *Client
	options SnapshotOptions
	readers []*reader
	names   []string // of all readers

	failure atomic.Pointer[error] // the first misuse by the function
}

func snapshotOf(ctx context.Context) *snapshot {
	s, _ := scopeOf(ctx).(*snapshot)
	return s
}

func newSnapshot(c *Client, databases []Database, options SnapshotOptions) (*snapshot, error) {
	if len(databases) == 0 {
		return nil, errs.SnapshotRejected.With("it has no database", "pass each database that the function reads")
	}

	options.Timeout = cmp.Or(options.Timeout, 30*time.Second)
	options.PauseLimit = cmp.Or(options.PauseLimit, 500*time.Millisecond)
	s := &snapshot{client: c, options: options}

	for _, database := range databases {
		r := &reader{Resource: database.resource()}
		if err := r.checkOptions(); err != nil {
			return nil, err
		}
		for _, name := range r.names() {
			if slices.Contains(s.names, name) {
				return nil, errs.SnapshotRejected.With("the name '"+name+"' occurs twice", "pass each database once")
			}
			s.names = append(s.names, name)
		}
		s.readers = append(s.readers, r)
	}

	// All snapshots take their connections in one order, so that they cannot deadlock on full pools.
	slices.SortFunc(s.readers, func(a, b *reader) int { return strings.Compare(a.name, b.name) })
	return s, nil
}

// fail makes the snapshot return err, which it also returns. A function that ignores the error of a rejected
// statement would otherwise report a zero value as data.
func (s *snapshot) fail(err error) error {
	s.failure.CompareAndSwap(nil, &err)
	return err
}

// open repeats attempts until one succeeds, the request is rejected, or the timeout passes.
func (s *snapshot) open(ctx context.Context) error {
	timeout := s.options.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Keep the last error of each kind. After a database has let a hold expire, the coordinator reports only
	// that the next hold must wait.
	var ownErr, coordinatorErr error
	for failures := 0; ; failures++ {
		err := s.attempt(ctx)
		if err == nil {
			return nil
		}
		s.rollBack()

		if final := s.finalError(ctx, err); final != nil {
			return final
		}
		switch {
		case ctx.Err() != nil && cmp.Or(ownErr, coordinatorErr) != nil:
			// The timeout has interrupted the attempt, so the earlier errors say more.
		case errs.As[*session.APIError](err) != nil:
			coordinatorErr = err
		default:
			ownErr = err
		}

		if !async.Sleep(ctx, async.Backoff(failures, session.RetryPause, time.Second)) {
			cause := strings.ReplaceAll(errors.Join(ownErr, coordinatorErr).Error(), "\n", "; ")
			unavailable := errs.SnapshotUnavailable.With(timeout.Milliseconds(), cause)
			errs.SetCause(unavailable, ctx.Err())
			return cmp.Or[error](s.finalError(ctx, err), unavailable)
		}
	}
}

// finalError returns the Error for a failed attempt that must not be repeated, and otherwise nil.
func (s *snapshot) finalError(ctx context.Context, err error) error {
	switch {
	case s.client.ctx.Err() != nil:
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	case ctx.Err() == context.Canceled:
		return beginFailure("snapshot", ctx.Err())
	case session.IsDenied(err):
		return errs.AccessDenied.With("snapshot", err)
	case errors.Is(err, errReadOnly):
		return errs.SnapshotRejected.With(err, "connect to the primary, because a replica can lag")
	case errors.Is(err, errCannotListBranches):
		return errs.SnapshotRejected.With(err, "GRANT XA_RECOVER_ADMIN ON *.* TO the reader's user")
	case session.HasCode(err, "not_found"):
		return errs.SnapshotRejected.With(err, "correct the name, or set SnapshotOptions.AllowUnknown")
	case session.IsRejected(err):
		return errs.SnapshotRejected.With(err, "correct the names of the databases, or the SnapshotOptions")
	}
	return nil
}

// attempt opens a snapshot in each database during one hold. After an error, the caller must roll back.
func (s *snapshot) attempt(ctx context.Context) error {
	// Wait for the coordinator first, so that no database transaction stays open during its outage.
	leader, err := s.awaitLeader(ctx)
	if err != nil {
		return err
	}
	for _, r := range s.readers {
		if err := r.begin(ctx); err != nil {
			return r.explain(err)
		}
	}

	granted, err := s.acquireHold(ctx, leader)
	if err != nil {
		return err
	}

	// Release the hold after a failure or a cancellation too. Commits would otherwise wait until it expires.
	openErr := s.openReaders(ctx, granted.Unconfirmed)
	releaseErr := s.releaseHold(leader, granted.ID)
	if err := cmp.Or(openErr, releaseErr); err != nil {
		return err
	}

	return s.inParallel(func(r *reader) error { return r.explain(r.mark(ctx)) })
}

// awaitLeader waits only briefly, so that a denial of access ends the snapshot before its timeout.
func (s *snapshot) awaitLeader(ctx context.Context) (*session.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, session.CallTimeout)
	defer cancel()

	leader, err := s.client.cluster.Session(ctx)
	if err != nil {
		return nil, fmt.Errorf("no leader is reachable: %w", err)
	}
	return leader, nil
}

// hold is the coordinator's grant. While it lasts, no transaction commits on the resources.
type hold struct {
	ID          string `json:"hold"`
	Unconfirmed []unconfirmedBranch
}

// unconfirmedBranch is an XA branch of a Seata client. Only its database knows whether it has committed.
type unconfirmedBranch struct {
	XID, Resource string
	BranchID      string `json:"branch_id"`
}

// acquireHold requests a hold once. ctx must have a deadline.
//
// The request outlives ctx, because the leader would still grant it. Commits would then pause until the hold
// expires, unless that late grant is released.
func (s *snapshot) acquireHold(ctx context.Context, leader *session.Session) (hold, error) {
	type response struct {
		granted hold
		err     error
	}
	responses := make(chan response)
	deadline, _ := ctx.Deadline()

	go func() {
		granted, err := s.requestHold(leader, deadline)
		select {
		case responses <- response{granted, err}:
		case <-ctx.Done():
			if err == nil {
				_ = s.releaseHold(leader, granted.ID) // after an error, the hold expires
			}
		}
	}()

	select {
	case r := <-responses:
		return r.granted, r.err
	case <-ctx.Done():
		return hold{}, fmt.Errorf("the leader has not granted a hold: %w", ctx.Err())
	}
}

// requestHold ends with the session, whose poll detects a frozen leader sooner than this request would.
func (s *snapshot) requestHold(leader *session.Session, deadline time.Time) (granted hold, err error) {
	// Leave time for the response, whose error names what the hold has waited for.
	remaining := max(time.Until(deadline), 0)
	wait := min(remaining-min(remaining/4, session.CallTimeout), maxHoldWait)

	body := wire.Object{
		"resources":     s.names,
		"limit_ms":      s.options.PauseLimit.Milliseconds(),
		"wait_ms":       wait.Milliseconds(),
		"allow_unknown": s.options.AllowUnknown,
	}
	err = s.client.cluster.CallOn(leader.Ctx, leader, session.Request{Path: "/v1/holds", Body: body, Wait: wait}, &granted)
	return granted, err
}

// releaseHold fails unless the coordinator confirms that the hold was intact.
func (s *snapshot) releaseHold(leader *session.Session, id string) error {
	var response struct {
		Intact bool
		Reason string
	}
	r := session.Request{Method: "DELETE", Path: "/v1/holds/" + url.PathEscape(id)}
	if err := s.client.cluster.CallOn(context.Background(), leader, r, &response); err != nil {
		// Use %v to hide the code, which could pass for a rejection of the snapshot.
		return fmt.Errorf("the release of the hold failed: %v", err)
	}

	if !response.Intact {
		return errors.New("the hold was not intact: " + response.Reason)
	}
	return nil
}

// openReaders opens the snapshot in each database, while commits are paused.
func (s *snapshot) openReaders(ctx context.Context, unconfirmed []unconfirmedBranch) error {
	limited, cancel := context.WithTimeout(ctx, s.options.PauseLimit)
	defer cancel()

	return s.inParallel(func(r *reader) error {
		err := r.open(limited, unconfirmed)
		if err != nil && limited.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("no response within the pause limit of %v", s.options.PauseLimit)
		}
		return r.explain(err)
	})
}

// call lends the connections to fn. Even after a panic, it takes them back from the goroutines that outlive fn.
func (s *snapshot) call(fn func() error, interrupt context.CancelFunc) error {
	for _, r := range s.readers {
		r.access = newAccess(r.conn)
		r.access.snapshot = s
	}

	defer func() {
		for _, r := range s.readers {
			r.access.revoke()
		}
		interrupt()
		for _, r := range s.readers {
			_ = r.access.end() // its errors concern only a commit
		}
	}()

	runningFunctions.Add(1)
	defer runningFunctions.Add(-1)
	return fn()
}

// runningFunctions counts the calls of snapshot.call, so that no stack is searched while there is none.
var runningFunctions atomic.Int64

// isInSnapshotFunction reports whether this goroutine is running the function of a snapshot. Only its stack
// shows that for a statement that has lost the context.
func isInSnapshotFunction() bool {
	if runningFunctions.Load() == 0 {
		return false
	}

	var callers [256]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	call := runtime.FuncForPC(reflect.ValueOf((*snapshot).call).Pointer()).Name()
	for {
		frame, more := frames.Next()
		if frame.Function == call || !more {
			return frame.Function == call
		}
	}
}

// rollBack ends the database transactions, and releases their connections.
func (s *snapshot) rollBack() {
	_ = s.inParallel(func(r *reader) error {
		r.rollBack()
		return nil
	})
}

// inParallel calls fn for all readers, and returns the first error.
func (s *snapshot) inParallel(fn func(*reader) error) error {
	results := make([]error, len(s.readers))
	var group sync.WaitGroup
	for i, r := range s.readers {
		group.Go(func() { results[i] = errs.Protect(func() error { return fn(r) }) })
	}
	group.Wait()
	return cmp.Or(results...)
}

// readerOf returns nil if the database is not part of the snapshot.
func (s *snapshot) readerOf(database *Resource) *reader {
	for _, r := range s.readers {
		if r.Resource == database {
			return r
		}
	}
	return nil
}

// enlist returns the access for a statement with the snapshot's context.
func (s *snapshot) enlist(database *Resource) (*Access, error) {
	r := s.readerOf(database)
	if r == nil {
		return nil, s.fail(errs.BadOptions.With("cannot use "+database.name+" in a snapshot that does not include it",
			"pass it to Client.Snapshot too; for its current data, use vow.WithoutTransaction"))
	}
	return r.access, nil
}

// reader is the part of a snapshot in one database.
type reader struct {
	*Resource
	conn   *connection // nil between the attempts
	access *Access     // valid once the function runs
}

func (r *reader) names() []string { return append([]string{r.name}, r.options.Aliases...) }

// explain adds the database's name to an error.
func (r *reader) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.name, err)
}

// begin takes a connection, and sends the statements that precede the hold. It skips idle connections that turn
// out to be dead.
func (r *reader) begin(ctx context.Context) error {
	for skipped := 0; ; skipped++ {
		conn, err := r.take(ctx, r.pools.snapshots)
		if err != nil {
			return err
		}

		err = conn.execAll(ctx, r.dialect.text().beginSnapshot...)
		if err == nil {
			r.conn = conn
			return nil
		}

		conn.release(discard)
		isDead := r.dialect.isLost(err) && !isTimeout(err)
		if !isDead || ctx.Err() != nil || skipped == r.options.MaxConns {
			return err
		}
	}
}

// open makes the database take its snapshot.
func (r *reader) open(ctx context.Context, unconfirmed []unconfirmedBranch) error {
	if err := r.checkCommitted(ctx, unconfirmed); err != nil {
		return err
	}

	err := r.dialect.openSnapshot(ctx, r.conn)
	if errors.Is(err, errReadOnly) {
		r.pools.snapshots.Reset() // after a switchover, the idle connections lead to the old primary too
	}
	return err
}

// checkCommitted fails if one of the branches is still prepared in this database. It must precede the snapshot,
// which would otherwise miss a branch that commits between the two.
func (r *reader) checkCommitted(ctx context.Context, branches []unconfirmedBranch) error {
	names := r.names()
	isOwn := func(b unconfirmedBranch) bool { return slices.Contains(names, b.Resource) }
	if r.server == nil || !slices.ContainsFunc(branches, isOwn) {
		return nil
	}

	prepared, err := r.server.listSeataPrepared(ctx, r.conn)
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

// mark lets verify tell the database transaction from a later one.
func (r *reader) mark(ctx context.Context) error {
	return r.conn.execAll(ctx, r.dialect.text().markSnapshot)
}

// verify fails unless the database transaction is still the one that was opened.
func (r *reader) verify() error {
	err := r.conn.execAll(context.Background(), r.dialect.text().checkSnapshot)
	switch {
	case err == nil:
		return nil
	case r.dialect.isLost(err):
		return errs.SnapshotEnded.With(r.name, fmt.Errorf("its connection was lost (%w)", err))
	}
	return errs.SnapshotEnded.With(r.name, "a statement has failed, or has ended its transaction")
}

func (r *reader) rollBack() {
	if r.conn == nil {
		return
	}

	err := r.conn.execAll(context.Background(), r.dialect.text().rollback...)
	r.conn.release(err == nil)
	r.conn = nil
}

// checkNoSnapshot rejects a statement outside any snapshot that was probably meant for one.
func (r *Resource) checkNoSnapshot(ctx context.Context, statement string) error {
	// Reject writes too, because any statement, such as CALL, can return data.
	scope, _ := scopeOf(ctx).(outside)
	for _, inner := range scope.running() {
		if s := snapshotOf(inner); s != nil && s.readerOf(r) != nil {
			return s.fail(errs.BadOptions.With(
				"cannot use "+r.name+" with the context of a request that is running a snapshot",
				"pass the context that the snapshot's function receives; "+
					"to write, or to read the current data, use vow.WithoutTransaction"))
		}
	}

	switch {
	case sqltext.IsOneOf(statement, "select version()", "select sqlite_version()"):
		return nil // gorm.Open accepts no context for these
	case r.options.SnapshotsOnly:
		return r.snapshotsOnlyError()
	case scopeOf(ctx) == nil && isInSnapshotFunction():
		return errs.BadOptions.With("cannot use "+r.name+" in a snapshot without its context",
			"pass the context that the snapshot's function receives, as in db.WithContext(ctx) or QueryContext; "+
				"to write, or to read the current data, use vow.WithoutTransaction")
	}
	return nil
}

func (r *Resource) snapshotsOnlyError() error {
	return errs.BadOptions.With("cannot use "+r.name+" outside a snapshot, because it has the option SnapshotsOnly",
		"pass the context that the function of Client.Snapshot receives, as in db.WithContext(ctx) or QueryContext")
}
