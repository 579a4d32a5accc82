package recovery

// A copy of a database has an older position than the one that the cluster remembers. The original's position grows
// every second, so a process that read its own first, and then paused, would look like a copy too. A check therefore
// fetches the cluster's position, then reads the database, and then sends both. "Checking the database" in
// docs/internals/participant-protocol.md has the rules.

import (
	"context"
	"sync"
	"sync/atomic"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/wire"
)

// Checker has the cluster's verdict on whether the process is connected to the resource's database. Each scan renews
// the verdict, so other work sends a request only before the first one.
type Checker struct {
	db      *database.DB
	leader  *session.Client
	process string

	mu      sync.Mutex             // held during a check, so that its verdict cannot overwrite a later one
	verdict atomic.Pointer[string] // the cause of a rejection, "" for an acceptance, or nil

	baseline atomic.Pointer[baseline] // of the latest acceptance
}

// baseline is the identity that every connection to an accepted database shows, whose position can only grow.
type baseline struct {
	cluster uint64
	databaseState
}

type databaseState struct {
	TableID  int64 `json:"table_id"`
	Position int64 `json:"position"`
}

type checkResponse struct {
	ClusterID     uint64 `json:"cluster_id"`
	Expected      databaseState
	WrongDatabase string `json:"wrong_database"`
}

// NewChecker returns a Checker without a verdict.
func NewChecker(db *database.DB, leader *session.Client, process string) *Checker {
	return &Checker{db: db, leader: leader, process: process}
}

// Rejection returns an Error while the cluster rejects the database, and otherwise nil.
func (c *Checker) Rejection() error {
	if cause := c.verdict.Load(); cause != nil && *cause != "" {
		return errs.DatabaseRejected.With(c.db.Name, *cause)
	}
	return nil
}

// Require fails if the database is rejected, or if it has no verdict and a check gives none.
func (c *Checker) Require(ctx context.Context) error {
	if c.verdict.Load() == nil {
		if err := c.check(ctx, false); err != nil {
			return err
		}
	}
	return c.Rejection()
}

// check stores the cluster's verdict. It fails if the cluster gives none, unless that denies the check.
func (c *Checker) check(ctx context.Context, renew bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db.Server == nil || (!renew && c.verdict.Load() != nil) {
		return nil
	}

	wasAccepted := c.verdict.Load() != nil && c.Rejection() == nil
	result, err := c.exchange(ctx, c.db.Identify, wasAccepted)
	switch {
	case err != nil:
		return err
	case session.IsDenied(result.failure): // the vote fails too, with an error that names the missing grant
		return nil
	case result.failure != nil:
		return errs.NoCoordinator.With("the check of "+c.db.Name, result.failure)
	}

	if result.cause == "" {
		c.baseline.Store(&result.baseline)
	}
	c.store(result.cause)
	return nil
}

// CheckConnection fails if a new connection leads to a wrong database, as it may after a change in DNS. It stores no
// verdict, and so needs no mutex.
func (c *Checker) CheckConnection(ctx context.Context, conn *sqlconn.Conn) error {
	known := c.baseline.Load()
	if conn.State.IsChecked || known == nil || known.TableID <= 0 {
		return nil
	}

	identify := func(ctx context.Context, cluster uint64) (dialect.Identity, error) {
		return c.db.IdentifyConnection(ctx, conn, cluster)
	}
	found, err := identify(ctx, known.cluster)
	if dialect.IsIdentityLocked(err) {
		return nil // the next use of the connection repeats the check
	}
	if err != nil {
		return err
	}

	// After a mismatch, the cluster decides, because it may have accepted another database since the last check.
	if found.TableID != known.TableID || found.Position < known.Position {
		result, err := c.exchange(ctx, identify, false)
		switch {
		case err != nil:
			return err
		case result.failure != nil:
			return errs.NoCoordinator.With("the check of "+c.db.Name, result.failure)
		case result.cause != "":
			return errs.DatabaseRejected.With(c.db.Name, result.cause)
		}
	}

	conn.State.IsChecked = true
	return nil
}

type checkResult struct {
	failure  error  // of a request, which leaves no verdict
	cause    string // of a rejection, or "" for an acceptance
	baseline baseline
}

// exchange sends the requests of a check, and returns only the errors of identify.
func (c *Checker) exchange(ctx context.Context, identify func(context.Context, uint64) (dialect.Identity, error),
	wasAccepted bool,
) (result checkResult, err error) {
	body := wire.Object{"resource": c.db.Name, "process": c.process}
	response, failure := c.send(ctx, body)
	if failure == nil {
		identity, err := identify(ctx, response.ClusterID)
		if err != nil {
			return result, err
		}

		// A failover may lose the positions that the cluster has not confirmed.
		position := min(identity.Position, response.Expected.Position)
		result.baseline = baseline{response.ClusterID, databaseState{identity.TableID, position}}

		body["expected"] = response.Expected
		body["found"] = databaseState{identity.TableID, identity.Position}
		body["role"] = identity.Role
		body["is_superuser"] = identity.IsSuperuser
		body.Set(wasAccepted, "was_accepted", true)
		response, failure = c.send(ctx, body)
	}

	result.cause = response.WrongDatabase
	if !session.HasCode(failure, "not_found") { // a cluster of release 0.2.0 does not know the check
		result.failure = failure
	}
	return result, nil
}

func (c *Checker) send(ctx context.Context, body wire.Object) (response checkResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, session.CallTimeout)
	defer cancel()

	_, err = c.leader.Call(ctx, session.Request{Path: "/v1/check-database", Body: body, FailFast: true}, &response)
	return response, err
}

// store replaces the verdict. After a change, it withdraws the resource, or announces it again.
func (c *Checker) store(cause string) {
	wasRejected := c.Rejection() != nil
	c.verdict.Store(&cause)
	if wasRejected == (cause != "") {
		return
	}

	if wasRejected {
		c.db.Log.Info("the cluster accepts the database again", "resource", c.db.Name)
	} else {
		c.db.Log.Error("the database cannot take part in transactions", "resource", c.db.Name, "error", c.Rejection())
	}
	c.leader.Renew()
}
