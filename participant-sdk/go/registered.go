package vow

// A registered transaction has its begin and its branches in the coordinator's log, so that Seata's clients can
// join it. Its commit covers every branch that has voted, and the initiator does not know them all. Unlike a native
// commit, it therefore cannot exclude the work of a failed or repeated request; the code in this file does that.

import (
	"cmp"
	"context"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const maxApplicationBytes = 512

// IsRegistered reports whether ctx has a transaction that Seata's clients can join; see [RunOptions]. A request in
// such a transaction must never be repeated, because both executions could commit.
func IsRegistered(ctx context.Context) bool {
	t := transactionOf(ctx)
	return t != nil && t.registered
}

type seataKey struct{}

// Seata returns a context for one call to a service that uses Seata's client instead of a Vow SDK. To mark all calls
// to a host, use Transport.SeataHosts.
//
// Any success completes such a call, although nothing proves that the service has joined. Any error prevents the
// commit, even an expected one. Unless the transaction is registered, the call fails before it is sent.
func Seata(ctx context.Context) context.Context { return context.WithValue(ctx, seataKey{}, true) }

func isSeataCall(ctx context.Context) bool { return ctx.Value(seataKey{}) != nil }

// beginRegistered requests an xid from the coordinator. If a response is lost, the unused transaction expires.
func (p *process) beginRegistered(ctx context.Context, name string, options RunOptions) (*transaction, error) {
	if options.Calls == SharedCalls {
		return nil, errs.RegisteredShare.With("'" + name + "'")
	}

	ctx, cancel := context.WithTimeout(ctx, options.timeout())
	defer cancel()

	var s *session.Session
	body := wire.Object{
		"name":        errs.Truncate(name, maxNameBytes),
		"application": errs.Truncate(p.config.Process, maxApplicationBytes),
	}
	addTimeout := func(current *session.Session) {
		s = current
		body["timeout_ms"] = 1000 * s.TimeoutSeconds(options.timeout())
	}

	var response struct{ XID string }
	r := session.Request{Path: "/v1/registered", Body: body, FailFast: true, Before: addTimeout}
	if _, err := p.cluster.Call(ctx, r, &response); err != nil {
		return nil, beginFailure(name, err)
	}

	x, _ := wire.ParseXID(response.XID)
	t := p.newTransaction(s, name, x)
	t.mode = options.Calls
	t.initiator = &initiator{session: s, options: options}
	return t, nil
}

// servedPath identifies a request of a registered transaction.
type servedPath struct {
	xid  string
	path uint64
}

// claimPath fails if this process has received the request's context before. A Seata service that copies its
// incoming headers sends one context with different requests, whose branches would have the same names.
func (t *transaction) claimPath(ctx context.Context) error {
	served := &t.process.served
	key := servedPath{t.xid, t.path}

	if _, isDuplicate := served.LoadOrStore(key, nil); isDuplicate {
		t.refuse(ctx) // the caller could otherwise commit without this request
		return errs.WithXID(errs.DuplicatePath.With(t.name), t.xid)
	}
	time.AfterFunc(time.Until(t.deadline), func() { served.Delete(key) })
	return nil
}

// commitRegistered votes like a called service, and requests the commit. It does so even without a known branch,
// because a Seata service may have registered one.
func (t *transaction) commitRegistered(ctx context.Context) error {
	if err := t.vote(ctx); err != nil {
		return err
	}
	return t.requestCommit(ctx, wire.Object{"preparations": []wire.Preparation{}})
}

// refuse rolls back the whole transaction from a called service, because a Seata caller may ignore the failure of
// the request, and commit. The transaction outlasts an election and a disconnect, so the attempts do too.
func (t *transaction) refuse(ctx context.Context) {
	timeout := max(time.Until(t.deadline), 0) + session.CallTimeout
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()

	fictitious := wire.Preparation{Branch: "refusal", Nonce: 1}
	ballot := wire.Vote{Preparation: fictitious, Resource: t.anyResource(), Kind: "refused"}
	v, err := t.process.cluster.SendVote(ctx, t.xid, ballot)

	// An overloaded node rejects votes, but still accepts the caller's commit.
	for v.Verdict == "overloaded" && async.Sleep(ctx, rollbackPollPause) {
		v, err = t.process.cluster.SendVote(ctx, t.xid, ballot)
	}

	// A mismatch means that the transaction has committed, without this fictitious branch.
	if v.Verdict != "rolled_back" || v.Reason == "preparation_mismatch" {
		t.process.log.WarnContext(ctx, "cannot roll back the transaction of a failed request; "+
			"its commit may include a part of the request's work",
			"name", t.name, "xid", t.xid, "cause", cmp.Or[any](err, v))
	}
}

// anyResource returns a name under which this process probably has the right to vote.
func (t *transaction) anyResource() string {
	if len(t.branches) > 0 {
		return t.branches[0].resource.name
	}

	if names := t.process.resourceNames(); len(names) > 0 {
		return names[0]
	}
	return "relay"
}
