package vow

import (
	"cmp"
	"context"

	"vow.invalid/vow/adapter"
	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/recovery"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/sqlconn"
	"vow.invalid/vow/internal/wire"
)

// NewResource is the entry point for the driver adapters that the package adapter describes. It registers a
// database, takes over its pools, and opens it in the background. [Resource.Ready] reports any error, and so does
// each transaction that uses the resource.
func NewResource(c *Client, name string, source adapter.Pools, options DBOptions) (*Resource, adapter.Router) {
	options.LockTimeout = cmp.Or(options.LockTimeout, sqlconn.DefaultLockTimeout)
	db := database.New(source, database.Config{
		Name:          name,
		Lifetime:      c.ctx,
		Log:           c.log,
		Dialect:       options.Dialect,
		MaxConns:      options.MaxConns,
		Isolation:     options.Isolation,
		LockTimeout:   options.LockTimeout,
		SnapshotsOnly: options.SnapshotsOnly,
		Checks: dialect.CheckOptions{
			Resource:        name,
			AllowNonDurable: options.AllowNonDurable,
			IgnoredFindings: options.IgnoredFindings,
		},
		HasPhaseTwoDSN: options.PhaseTwoDSN != "",
	})
	r := &Resource{process: c.process, name: name, options: options, dsnError: source.DSNError, db: db}
	r.escapedName = wire.EscapeName(name)
	r.checker = recovery.NewChecker(db, c.cluster, c.config.Process)
	db.CheckConnection = r.checker.CheckConnection

	if err := r.start(c); err != nil {
		c.log.Error("the database cannot take part in transactions", "resource", name, "error", err)
		r.db.Reject(err)
	}
	return r, router{r}
}

// start begins the resource's background work, unless its options or its name are unusable.
func (r *Resource) start(c *Client) error {
	if err := r.checkOptions(); err != nil {
		return err
	}
	if r.options.SnapshotsOnly {
		c.workers.Go(r.closeWithClient)
		return nil
	}

	// Announce the resource before it is open. An announcement replaces the session, so a later one would
	// fail the transaction that has waited for it.
	if err := announce(c.process, c.resources, r.name, r); err != nil {
		return err
	}
	c.workers.Go(r.serve)
	return nil
}

// closeWithClient closes a resource that the client does not list, because it is not announced.
func (r *Resource) closeWithClient() {
	<-r.process.ctx.Done()
	r.db.Close()
}

// serve opens the database, and then monitors it and recovers its branches until the client is closed.
func (r *Resource) serve() {
	p := r.process
	if !r.db.KeepOpening() {
		return
	}

	if r.db.Server != nil {
		p.workers.Go(r.db.KeepMonitoring)
	}
	recovery.Run(r.db, p.cluster, recovery.Options{
		Process:   p.config.Process,
		Checker:   r.checker,
		Interval:  p.config.RecoveryInterval,
		MinAge:    p.config.RecoveryAge,
		Retention: r.options.Retention,
		IsInUse:   p.branches.isInUse,
		Supports:  func(kind, action string) bool { return r.finisherOf(kind, action) != nil },
		Finish:    r.finishListed,
	})
}

// finishListed finishes a branch that recovery has found, unless it is in use.
func (r *Resource) finishListed(ctx context.Context, id wire.BranchID, action wire.Action) (attempted bool, err error) {
	if !r.process.branches.claim(id.String(), nil) {
		return false, nil
	}

	b := &branch{BranchID: id, resource: r, isFromListing: true}

	// A rejected database may have only a copy of a branch that is still prepared in the original. So neither report
	// the result, nor remember it for a later command.
	if r.checker.Rejection() != nil && !id.IsBarrier() {
		defer b.release(unfinished)
		return true, r.db.FinishPrepared(ctx, id, action == wire.Commit, b.isFromListing)
	}
	return true, b.finishAndReport(ctx, action, session.NoDelay)
}
