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
	"sync/atomic"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/sqltext"
	"vow.invalid/vow/internal/wire"
)

const maxHoldWait = time.Minute // the coordinator's limit for wait_ms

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
	if err := awaitIfLate(ctx, "a snapshot"); err != nil {
		return err
	}
	if isInTransaction(ctx) {
		return errs.SnapshotRejected.With("the caller is inside a transaction, a step or another snapshot",
			"take the snapshot before or after it")
	}
	s, err := newSnapshot(c.process, databases, options)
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
	return inParallel(s.readers, (*database.Reader).Verify)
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
	process *process
	options SnapshotOptions
	readers []*database.Reader
	names   []string // of all readers

	failure atomic.Pointer[error] // the first misuse by the function
}

func snapshotOf(ctx context.Context) *snapshot {
	s, _ := scopeOf(ctx).(*snapshot)
	return s
}

func newSnapshot(p *process, databases []Database, options SnapshotOptions) (*snapshot, error) {
	if len(databases) == 0 {
		return nil, errs.SnapshotRejected.With("it has no database", "pass each database that the function reads")
	}

	options.Timeout = cmp.Or(options.Timeout, 30*time.Second)
	options.PauseLimit = cmp.Or(options.PauseLimit, 500*time.Millisecond)
	s := &snapshot{process: p, options: options}

	for _, db := range databases {
		resource := db.resource()
		if err := resource.checkOptions(); err != nil {
			return nil, err
		}

		r := &database.Reader{DB: resource.db, Names: append([]string{resource.name}, resource.options.Aliases...)}
		for _, name := range r.Names {
			if slices.Contains(s.names, name) {
				return nil, errs.SnapshotRejected.With("the name '"+name+"' occurs twice", "pass each database once")
			}
			s.names = append(s.names, name)
		}
		s.readers = append(s.readers, r)
	}

	// All snapshots take their connections in one order, so that they cannot deadlock on full pools.
	slices.SortFunc(s.readers, func(a, b *database.Reader) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

// Fail makes the snapshot return err. A function that ignores the error of a rejected statement would otherwise
// report a zero value as data.
func (s *snapshot) Fail(err error) { s.failure.CompareAndSwap(nil, &err) }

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
			unavailable := errs.WithCause(errs.SnapshotUnavailable.With(timeout.Milliseconds(), cause), ctx.Err())
			return cmp.Or[error](s.finalError(ctx, err), unavailable)
		}
	}
}

// finalError returns the Error for a failed attempt that must not be repeated, and otherwise nil.
func (s *snapshot) finalError(ctx context.Context, err error) error {
	var writer unheldWriter
	switch {
	case s.process.ctx.Err() != nil:
		return errs.BadOptions.With(errs.ErrClosed, "create a new client")
	case ctx.Err() == context.Canceled:
		return beginFailure("snapshot", ctx.Err())
	case session.IsDenied(err):
		return errs.AccessDenied.With("snapshot", err)
	case errors.Is(err, session.ErrOutage):
		return beginFailure("snapshot", err)
	case errors.Is(err, sqlconn.ErrReadOnly):
		return errs.SnapshotRejected.With(err, "connect to the primary, because a replica can lag")
	case errors.As(err, &writer):
		return errs.SnapshotRejected.With(err, "correct the database's name, or add its others to DBOptions.Aliases; "+
			"`vow tx show "+writer.xid+"` lists the resources")
	case errors.Is(err, dialect.ErrCannotListBranches):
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
		if err := r.Begin(ctx); err != nil {
			return r.Explain(err)
		}
		if err := s.checkWriters(ctx, r, leader.ClusterID); err != nil {
			return err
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

	return inParallel(s.readers, func(r *database.Reader) error { return r.Explain(r.Mark(ctx)) })
}

// checkWriters fails if the database has a recent commit that the hold would not have paused.
func (s *snapshot) checkWriters(ctx context.Context, r *database.Reader, cluster uint64) error {
	xid, err := r.FindUnheldWriter(ctx, cluster, s.names)
	if xid != "" {
		return unheldWriter{xid: xid, reader: r.Name}
	}
	return r.Explain(err)
}

// unheldWriter is the cause of a rejection by checkWriters.
type unheldWriter struct{ xid, reader string }

func (w unheldWriter) Error() string {
	return "transaction " + w.xid + " has written the database under a name that no reader has (" + w.reader + ")"
}

// awaitLeader waits only briefly, so that a denial of access ends the snapshot before its timeout.
func (s *snapshot) awaitLeader(ctx context.Context) (*session.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, session.CallTimeout)
	defer cancel()

	leader, err := s.process.cluster.SessionUnlessOutage(ctx)
	if err != nil {
		return nil, fmt.Errorf("no leader is reachable: %w", err)
	}
	return leader, nil
}

// hold is the coordinator's grant. While it lasts, no transaction commits on the resources.
type hold struct {
	ID          string `json:"hold"`
	Unconfirmed []database.UnconfirmedBranch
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
	err = s.process.cluster.CallOn(leader.Ctx, leader, session.Request{Path: "/v1/holds", Body: body, Wait: wait}, &granted)
	return granted, err
}

// releaseHold fails unless the coordinator confirms that the hold was intact.
func (s *snapshot) releaseHold(leader *session.Session, id string) error {
	var response struct {
		Intact bool
		Reason string
	}
	r := session.Request{Method: "DELETE", Path: "/v1/holds/" + url.PathEscape(id)}
	if err := s.process.cluster.CallOn(context.Background(), leader, r, &response); err != nil {
		// Use %v to hide the code, which could pass for a rejection of the snapshot.
		return fmt.Errorf("the release of the hold failed: %v", err)
	}

	if !response.Intact {
		return errors.New("the hold was not intact: " + response.Reason)
	}
	return nil
}

// openReaders opens the snapshot in each database, while commits are paused.
func (s *snapshot) openReaders(ctx context.Context, unconfirmed []database.UnconfirmedBranch) error {
	limited, cancel := context.WithTimeout(ctx, s.options.PauseLimit)
	defer cancel()

	return inParallel(s.readers, func(r *database.Reader) error {
		err := r.Open(limited, unconfirmed)
		if err != nil && limited.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("no response within the pause limit of %v", s.options.PauseLimit)
		}
		return r.Explain(err)
	})
}

// call lends the connections to fn. Even after a panic, it takes them back from the goroutines that outlive fn.
func (s *snapshot) call(fn func() error, interrupt context.CancelFunc) error {
	var accesses []*database.Access
	for _, r := range s.readers {
		r.Lend(s)
		accesses = append(accesses, r.Access)
	}
	defer database.TakeBack(interrupt, accesses...) // its error concerns only a commit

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
	_ = inParallel(s.readers, func(r *database.Reader) error {
		r.RollBack()
		return nil
	})
}

// readerOf returns nil if the database is not part of the snapshot.
func (s *snapshot) readerOf(resource *Resource) *database.Reader {
	for _, r := range s.readers {
		if r.DB == resource.db {
			return r
		}
	}
	return nil
}

// enlist returns the access for a statement with the snapshot's context.
func (s *snapshot) enlist(ctx context.Context, resource *Resource) (*database.Access, error) {
	r := s.readerOf(resource)
	if r == nil {
		return nil, database.PreventCommit(ctx, errs.BadOptions.With(
			"cannot use "+resource.name+" in a snapshot that does not include it",
			"pass it to Client.Snapshot too; for its current data, use vow.WithoutTransaction"))
	}
	return r.Access, nil
}

// checkNoSnapshot rejects a statement outside any snapshot that was probably meant for one.
func (r *Resource) checkNoSnapshot(ctx context.Context, statement string) error {
	// Reject writes too, because any statement, such as CALL, can return data.
	scope, _ := scopeOf(ctx).(outside)
	for _, inner := range scope.running() {
		if s := snapshotOf(inner); s != nil && s.readerOf(r) != nil {
			return database.PreventCommit(inner, errs.BadOptions.With(
				"cannot use "+r.name+" with the context of a request that is running a snapshot",
				"pass the context that the snapshot's function receives; "+
					"to write, or to read the current data, use vow.WithoutTransaction"))
		}
	}

	switch {
	case sqltext.IsOneOf(statement, "select version()", "select sqlite_version()"):
		return nil // gorm.Open accepts no context for these
	case r.options.SnapshotsOnly:
		return r.db.SnapshotsOnlyError()
	case scopeOf(ctx) == nil && isInSnapshotFunction():
		return errs.BadOptions.With("cannot use "+r.name+" in a snapshot without its context",
			"pass the context that the snapshot's function receives, as in db.WithContext(ctx) or QueryContext; "+
				"to write, or to read the current data, use vow.WithoutTransaction")
	}
	return nil
}
