package vow

import (
	"cmp"
	"context"
	"slices"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// The names of the headers that carry a transaction between services.
const (
	ContextHeader  = "vow-context"
	BranchesHeader = "vow-branches"
	XIDHeader      = "TX_XID" // the xid of a registered transaction, as Seata's clients send and expect it

	callsHeader     = "vow-calls"
	resourcesHeader = "vow-resources"
	failedHeader    = "vow-failed"
	forwardedHeader = "vow-forwarded"
)

// SendFunc transmits a request with these headers, and returns the headers of the response by their lowercase names.
// It may omit those that do not start with "vow-".
//
// If the service responds with an error, it returns one that wraps a [*Problem]; any other error means that there
// was no response.
type SendFunc func(ctx context.Context, headers map[string]string) (response map[string]string, err error)

// Call extends the transaction in ctx to a request over any protocol. [Transport] does the same for HTTP. After an
// error, the transaction cannot commit.
//
// With [SharedCalls], Call waits for the transaction's other calls. If the transaction [IsRegistered], send must not
// repeat the request. A [Seata] service returns no headers.
func Call(ctx context.Context, target string, send SendFunc) error {
	if err := awaitIfLate(ctx, target); err != nil {
		return err
	}
	t := transactionOf(ctx)
	if t == nil {
		return errs.TransactionRequired.With(target)
	}

	c := &call{txn: t, target: target, peer: target, mode: t.mode, isSeata: isSeataCall(ctx)}
	return c.run(ctx, send)
}

// IsRolledBack reports whether the [BranchesHeader] of an error response confirms that the service has rolled
// back the request. If the application expects that error, the function of [Call] returns the headers instead.
//
// It is false for a call to a [Seata] service, which may have registered a branch before it failed.
func IsRolledBack(ctx context.Context, branches string) bool {
	list, valid := wire.ParseBranches(branches)
	hasPrepared := slices.ContainsFunc(list, func(p wire.Preparation) bool { return p.Nonce != 0 })
	return valid && !hasPrepared && !isSeataCall(ctx)
}

// call is one request of a transaction to another service.
type call struct {
	txn          *transaction
	target, peer string // name the request and its service in messages
	mode         CallMode
	isSeata      bool

	index           uint32 // among the calls of this part of the transaction
	responsesBefore int    // the responses that its request takes into account
}

func (c *call) run(ctx context.Context, send SendFunc) error {
	t := c.txn
	if c.isSeata && !t.registered {
		return database.PreventCommit(ctx, errs.SeataNeedsRegistered.With(c.target))
	}
	if c.mode == SharedCalls && t.registered {
		return database.PreventCommit(ctx, errs.RegisteredShare.With(c.target))
	}

	err := t.enter(c.target, func() {
		c.index = t.calls
		t.calls++
	})
	if err != nil {
		return err
	}

	// Apply the deadline even to a context that hides it, as Gin's does. The response's body outlives this function.
	if ctx.Done() == nil {
		ctx = context.WithoutCancel(ctx) // cancel would otherwise read Gin's context while Gin changes it
	}
	ctx, cancel := context.WithDeadline(ctx, t.deadline)
	context.AfterFunc(t.work, cancel)

	// Send shared calls in sequence, so that each names the holders from all earlier ones.
	if c.mode == SharedCalls {
		select {
		case t.sharedTurn <- struct{}{}:
			defer func() { <-t.sharedTurn }()
		case <-ctx.Done():
			return t.leave(c.target, c.failure(ctx.Err()), noUpdate)
		}

		// A failed call has rolled its shared branch back, so this one would report that loss instead of the cause.
		if earlier := t.firstFailure(); earlier != nil {
			return t.leave(c.target, earlier, noUpdate)
		}
	}

	response, err := send(ctx, c.headers(ctx))
	if err != nil {
		return t.leave(c.target, c.failure(err), noUpdate)
	}
	return t.leave(c.target, c.complete(ctx, response), noUpdate)
}

// headers returns those of the request.
func (c *call) headers(ctx context.Context) map[string]string {
	t := c.txn

	t.mu.Lock()
	uses := t.uses.known.WithoutReads()
	for _, access := range t.accesses {
		if access.IsWritten() {
			uses = uses.With(wire.Use{Name: wire.EscapeName(access.DB.Name), Kind: wire.Written})
		}
	}
	c.responsesBefore = t.uses.responses
	t.mu.Unlock()

	// Each call has its own path, from which the called service derives the names of its branches.
	headers := map[string]string{
		ContextHeader:   wire.FormatContext(t.xid, wire.CallPath(t.path, c.index)),
		callsHeader:     c.mode.String(),
		resourcesHeader: uses.String(),
	}
	if t.registered {
		headers[XIDHeader] = t.xid
	}
	if traceparent := t.process.traceparent(ctx); traceparent != "" {
		headers["traceparent"] = traceparent
	}
	return headers
}

// failure returns the Error for an error of a SendFunc.
func (c *call) failure(err error) *Error {
	p := errs.As[*Problem](err)
	if p == nil {
		unreachable := errs.ServiceUnreachable
		unreachable.Message = "no response from %v: %v" // this SDK never repeats a call, so it counts no attempts
		return unreachable.With(c.target, err)
	}

	code := ""
	if p.Code != "" {
		code = p.Code + ": "
	}
	remedy := "check the request and the service's log"
	if p.Retryable {
		remedy = "the transaction is rolled back"
	}

	failure := errs.ServiceFailed.RetryableIf(p.Retryable).With(c.target, code, err, cmp.Or(p.Remedy, remedy))
	errs.SetClass(failure, ErrRolledBack)
	return failure
}

// complete adds the work of a response to the transaction, and fails if it conflicts with other work.
func (c *call) complete(ctx context.Context, headers map[string]string) error {
	t := c.txn

	work, err := parseRemoteWork(c.target, headers[BranchesHeader], headers[resourcesHeader])
	if err != nil && !c.isSeata {
		return err
	}
	if err := t.checkRelease(ctx, work, c.peer, c.mode); err != nil {
		return err
	}

	// Record the uses first. A concurrent statement then either sees them, or precedes the check of its branch.
	accesses, err := c.record(work)
	if err != nil || c.mode == SeparateCalls {
		return err
	}

	for _, access := range accesses {
		if work.uses.KindOf(wire.EscapeName(access.DB.Name)) == wire.Unused {
			continue
		}
		if err := checkCallback(ctx, access); err != nil {
			return err
		}
	}
	return nil
}

// record adds the work to the transaction, even if it conflicts with that of other calls, and returns the accesses to
// the open branches.
func (c *call) record(work remoteWork) ([]*database.Access, error) {
	t := c.txn
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.state != working {
		return nil, nil // the transaction has failed, because this call was incomplete
	}

	// A Seata service does not say whether it has written.
	if len(work.branches) > 0 || len(work.uses.WithoutReads()) > 0 || c.isSeata {
		t.callsUntilBranch = max(t.callsUntilBranch, c.index+1)
	}

	err := t.uses.checkResponse(work.uses, c.mode, c.responsesBefore)
	t.addRemote(work)
	return t.accesses, err
}

// checkCallback fails if a call that has used the database of an open branch has missed writes of that branch
// (rule 4). A read can call a function that writes, so the server must agree that there are none.
func checkCallback(ctx context.Context, access *database.Access) error {
	if access.IsWritten() {
		return errs.UnsharedUse.With(access.DB.Name)
	}

	ctx = context.WithoutCancel(ctx) // a cancellation would close the connection
	return access.Do(ctx, func() error {
		hasOnlyRead, err := access.HasOnlyRead(ctx)
		if err == nil && !hasOnlyRead {
			return errs.UnsharedUse.With(access.DB.Name)
		}
		return err
	})
}

// remoteWork is what a response says about the work of a call.
type remoteWork struct {
	branches []wire.Preparation
	uses     wire.Uses
	hasUses  bool // false for a service before release 0.3.0
}

func parseRemoteWork(source, branchesValue, usesValue string) (remoteWork, error) {
	branches, valid := wire.ParseBranches(branchesValue)
	if !valid {
		return remoteWork{}, errs.BadResponse.With(source + " sent no valid " + BranchesHeader + " header")
	}
	uses, valid := wire.ParseUses(usesValue)
	if !valid {
		return remoteWork{}, errs.BadResponse.With(source + " sent an invalid " + resourcesHeader + " header")
	}
	return remoteWork{branches: branches, uses: uses, hasUses: usesValue != ""}, nil
}

// checkRelease handles a service that knows no call modes, and has prepared a branch that later calls cannot see.
func (t *transaction) checkRelease(ctx context.Context, work remoteWork, peer string, mode CallMode) error {
	isPreparedXA := func(p wire.Preparation) bool { return p.Nonce != 0 && !p.IsBarrier() }
	if work.hasUses || !slices.ContainsFunc(work.branches, isPreparedXA) {
		return nil
	}

	switch mode {
	case SharedCalls:
		return errs.SharingUnsupported.With(peer)
	case SingleCalls:
		t.process.warnOnce(ctx, "a service is of a release before 0.3.0, so a second call to it in one transaction "+
			"would miss the writes of the first without an error; upgrade it", "service", peer)
	}
	return nil
}

// addRemote adds the work of a response. It requires t.mu.
func (t *transaction) addRemote(work remoteWork) {
	t.uses.add(work.uses)

	// The branches of a registered transaction have registered themselves.
	if !t.registered {
		t.remote = append(t.remote, work.branches...)
	}
}
