package vow

import (
	"context"
	"reflect"
	"slices"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// TCC is the callbacks of an action in the mode try, confirm, cancel. It holds no database locks between the
// phases, and works on every supported database.
//
// Each callback runs in its own local transaction, which travels in its context, and takes effect at most
// once. Confirm and Cancel may be nil. They run in any process that registered the action, and are retried
// until they succeed.
type TCC[P any] struct {
	// Try may change the payload, which is then stored as JSON.
	Try     func(ctx context.Context, payload *P) error
	Confirm func(ctx context.Context, payload P) error
	Cancel  func(ctx context.Context, payload P) error
}

// Action is a registered [TCC] action.
type Action[P any] struct {
	resource *Resource
	name     string
	try      func(context.Context, *P) error
}

// RegisterTCC registers an action. Call it at startup, so that the process can finish the tries of its
// predecessor.
func RegisterTCC[P any](ctx context.Context, db Database, name string, tcc TCC[P]) (*Action[P], error) {
	r := db.resource()
	if err := checkName(name); err != nil {
		return nil, err
	}
	if err := checkEncodable(name, reflect.TypeFor[P]()); err != nil {
		return nil, err
	}
	if err := r.db.EnsureTableID(ctx); err != nil {
		return nil, err
	}

	_, exists := r.actions.LoadOrStore(name, finisher(tcc.finish))
	if exists {
		return nil, errs.BadOptions.With("'"+name+"' is already registered", "register each name once")
	}
	return &Action[P]{resource: r, name: name, try: tcc.Try}, nil
}

// finish decodes the stored payload, and calls Confirm or Cancel.
func (tcc TCC[P]) finish(ctx context.Context, confirm bool, stored []byte) error {
	callback := tcc.Cancel
	if confirm {
		callback = tcc.Confirm
	}

	var payload P
	if err := wire.Unmarshal(stored, &payload); err != nil {
		return err
	}
	if callback == nil {
		return nil
	}
	return callback(ctx, payload)
}

// Try runs the action's try as a branch of the transaction in ctx. After an error, the transaction cannot
// commit.
func (a *Action[P]) Try(ctx context.Context, payload *P) (err error) {
	if err := awaitIfLate(ctx, a.name); err != nil {
		return err
	}
	t, r := transactionOf(ctx), a.resource
	if t == nil {
		return noTransaction(ctx, a.name)
	}

	b := &branch{BranchID: wire.NewBranchID(t.xid, ""), resource: r} // enter names it
	pool := r.db.Pools.Work
	var conflict error
	err = t.enter(r.name, func() {
		conflict = t.uses.checkBegin(r, t.mode, false)
		if slices.ContainsFunc(t.branches, (*branch).isActive) {
			// Use a separate pool. If all holders of the work pool waited here for a second connection from
			// it, they would deadlock.
			pool = r.db.Pools.Tries
		}
		b.Branch = wire.BarrierName(t.path, r.name, t.tries)
		t.tries++
	})
	if err != nil {
		return err
	}
	if conflict != nil {
		return t.leave(r.name, conflict, noUpdate)
	}
	if time.Now().After(t.deadline) {
		return t.leave(r.name, errs.DeadlinePassed.With(r.name, "begin"), noUpdate)
	}
	if err := r.checker.Require(ctx); err != nil {
		return t.leave(r.name, err, noUpdate)
	}

	// Claim the branch before its row exists, so that recovery leaves it alone.
	r.process.branches.claim(b.BranchID.String(), nil) // cannot fail, because the nonce is new

	// Hand the branch to the transaction on return. If the try panics, err keeps this initial value, and
	// prevents the commit.
	err = errPanicked
	defer func() {
		if err != nil {
			b.release(unfinished)
		}
		err = t.adopt(ctx, b, err)
	}()

	reachedCommit := false
	failure := r.transact(ctx, pool, b.BranchID, func(l *local) error {
		err := a.run(ctx, l, payload)
		reachedCommit = err == nil || l.HasOnlyProof
		return err
	})

	// Cancel the branch if its commit got no response, because the row may exist.
	if reachedCommit && errs.OutcomeOf(failure) == Unknown {
		// Best effort: if the cancel fails, recovery cancels the branch.
		_ = b.finish(context.WithoutCancel(ctx), wire.Rollback, "")
		return errs.TryInDoubt.With(b.Branch, failure)
	}
	return failure
}

// run adds the barrier row, and calls the try.
func (a *Action[P]) run(ctx context.Context, l *local, payload *P) error {
	before, err := wire.Marshal(payload)
	if err != nil {
		return err
	}

	x, _ := wire.ParseXID(l.ID.XID)
	row := database.Barrier{Nonce: l.ID.Nonce, Kind: "tcc", Action: a.name, State: "prepared", Payload: before}
	added, err := l.Add(ctx, row, x.DeadlineMs())
	if err != nil {
		return err
	}
	if !added {
		return l.explainRejectedTry(ctx)
	}

	l.isTry = true
	if err := l.call(ctx, func(ctx context.Context) error { return a.try(ctx, payload) }); err != nil {
		return err
	}

	// The confirm or cancel must see the try's changes to the payload.
	after, err := wire.Marshal(payload)
	if err != nil || string(after) == string(before) {
		return err
	}
	return l.Set(ctx, "prepared", after)
}

// explainRejectedTry returns the reason why the row of a try was not added.
func (l *local) explainRejectedTry(ctx context.Context) error {
	row, err := l.Find(ctx)
	if err != nil {
		return err
	}

	switch row.State {
	case "":
		return errs.DatabaseDeadlinePassed.With(l.ID, "begin")
	case "cancelled":
		return errs.AlreadyCancelled.With(l.ID.Branch)
	case "committed":
		return errs.AlreadyCommitted.With(l.ID.Branch)
	}
	earlier := wire.BranchID{XID: l.ID.XID, Preparation: wire.Preparation{Branch: l.ID.Branch, Nonce: row.Nonce}}
	return errs.AlreadyTried.With(l.ID.Branch, earlier)
}
