package vow

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"
)

// The names of the headers that carry a transaction between services.
const (
	ContextHeader  = "vow-context"
	BranchesHeader = "vow-branches"
)

// Problem is the error response of a called service, in the form of RFC 9457.
type Problem struct {
	Status    int    `json:"status"`
	Title     string `json:"title"`
	Detail    string `json:"detail"`
	Code      string `json:"code"`
	Remedy    string `json:"remedy"`
	Retryable bool   `json:"retryable"` // the caller should retry in a new transaction
}

func (p *Problem) Error() string {
	if p.Code == "VOW-5008" { // the call bypassed the SDK, so no Error shows the remedy
		return p.Code + ": " + p.Detail + "; " + p.Remedy
	}
	return p.Detail
}

// chosenProblem returns the response that this application has chosen for an error, or the final rejection by
// the application of a called service, or nil.
func chosenProblem(err error) *Problem {
	p := as[*Problem](err)
	if refused := as[*refusal](err); refused != nil {
		p = &Problem{Status: http.StatusUnprocessableEntity, Detail: refused.reason}
	}
	if p == nil || p.Status < http.StatusBadRequest {
		return nil
	}

	// An Error around the problem means that it is the response of a called service.
	e := as[*Error](err)
	if e == nil {
		return p
	}
	isFinal := !e.Retryable && e.Outcome == RolledBack
	isFromApplication := p.Status < http.StatusInternalServerError && !strings.HasPrefix(p.Code, "VOW-")
	if !isFinal || !isFromApplication {
		return nil
	}
	return p
}

// ProblemOf returns the response for an error in the request whose context is ctx. A [*Problem] keeps its
// status, and so does a service's final rejection (4xx) in the error of [Client.Run]. [Refuse] yields 422.
// Any other error than an [Error] or a transient database error has the status 500 and no details, which may
// be confidential.
func ProblemOf(ctx context.Context, err error) *Problem {
	if own := chosenProblem(err); own != nil {
		p := *own
		p.Title = cmp.Or(p.Title, http.StatusText(p.Status))
		return &p
	}

	if t := transactionOf(ctx); t != nil {
		err = t.classify(ctx, err)
	}
	p := &Problem{Status: http.StatusInternalServerError, Detail: "the handler failed"}
	if e := as[*Error](err); e != nil {
		p.Status = statusOf(e)
		p.Detail = e.Message
		p.Code = e.Code
		p.Remedy = e.Remedy
		p.Retryable = e.Retryable || e.Outcome == Unknown
	}
	p.Title = http.StatusText(p.Status)
	return p
}

// statusOf returns the HTTP status for an error of the SDK.
func statusOf(e *Error) int {
	switch {
	case e.Code == "VOW-5008" || e.Remedy == errRegisteredUnsupported.remedy:
		return http.StatusBadRequest
	case e.Is(ErrUnavailable) || e.Outcome == Unknown:
		return http.StatusServiceUnavailable
	case e.Retryable || e.Outcome == Committed || e.Is(ErrRolledBack):
		return http.StatusConflict
	}
	return http.StatusInternalServerError
}

// Call extends the transaction in ctx to a request over any protocol. [Transport] uses it for HTTP.
//
// send must transmit the headers, and return the response's [BranchesHeader]. If the service responds with an
// error, send returns one that wraps a [*Problem]; any other error means that there was no response. After an
// error, the transaction cannot commit.
func Call(ctx context.Context, target string, send func(headers map[string]string) (branches string, err error)) error {
	t := transactionOf(ctx)
	if t == nil {
		return noTransaction(ctx, target)
	}

	// Each call has its own path, from which the called service derives the names of its branches.
	var index uint32
	err := t.enter(target, func() {
		index = t.calls
		t.calls++
	})
	if err != nil {
		return err
	}
	headers := map[string]string{ContextHeader: formatContext(t.xid, callPath(t.path, index))}
	if traceparent := t.client.traceparent(ctx); traceparent != "" {
		headers["traceparent"] = traceparent
	}

	header, err := send(headers)
	branches, valid := parseBranches(header)
	if p := as[*Problem](err); p != nil {
		err = serviceFailure(target, p, err)
	} else if err != nil {
		err = errServiceUnreachable.with(target, 1, err)
		if !time.Now().Before(t.deadline) {
			t.hung.Store(true)
		}
	} else if !valid {
		err = errBadResponse.with(target + " sent no valid " + BranchesHeader +
			" header (call a service that does not use Vow with vow.WithoutTransaction)")
	}

	return t.leave(target, err, func() { t.remote = append(t.remote, branches...) })
}

// serviceFailure returns the Error for the error response of a service. err wraps p.
func serviceFailure(target string, p *Problem, err error) *Error {
	code := ""
	if p.Code != "" {
		code = p.Code + ": "
	}
	remedy := "check the request and the service's log"
	if p.Retryable {
		remedy = "the transaction is rolled back"
	}

	failure := errServiceFailed.retryableIf(p.Retryable).with(target, code, err, cmp.Or(p.Remedy, remedy))
	failure.class = ErrRolledBack
	return failure
}

// Serve runs fn in the transaction of a request over any protocol. [Client.Middleware] uses it for HTTP.
//
// header returns a header of the request by its lowercase name. If fn succeeds, Serve prepares the work,
// votes, and returns the [BranchesHeader] for the response, which must not be sent earlier. For an error, see
// [ProblemOf].
//
// If the request has no transaction, Serve calls fn and returns "". All transactional work in fn then fails.
// If an outer Serve already handles the request, fn joins it, and the result is also "". If fn then fails or
// panics, the outer Serve fails too.
func (c *Client) Serve(ctx context.Context, name string, header func(string) string, fn func(context.Context) error,
) (branches string, err error) {
	text := header(ContextHeader)
	if text == "" && header("tx_xid") == "" {
		return "", fn(withScope(ctx, errBadContext.with(name)))
	}

	xid, path, valid := parseContext(text)
	if t := transactionOf(ctx); t != nil && t.xid == xid && t.path == path {
		return "", t.join(ctx, name, fn)
	}

	x, _ := parseXID(xid)
	if text == "" || x.registered() {
		return "", errRegisteredUnsupported.with(name)
	}
	if !valid {
		return "", errBadContext.with(name)
	}

	// The session identifies the cluster, and converts the xid's deadline to the local clock.
	timeout := min(time.Duration(x.timeoutS)*time.Second, time.Minute)
	s, err := c.awaitSession(ctx, name, timeout)
	if err != nil {
		return "", err
	}
	if x.cluster != s.ClusterID {
		return "", verdict{Verdict: "wrong_cluster"}.asError(name, RolledBack)
	}
	c.mu.Lock()
	deadline := s.localTime(x.deadlineMs())
	c.mu.Unlock()

	t := &transaction{client: c, name: name, xid: xid, path: path, deadline: deadline}
	if err := t.run(ctx, "vow.serve", header("traceparent"), fn, t.vote); err != nil {
		return "", err
	}
	return formatBranches(t.preparations()), nil
}

// join runs a nested handler. Its failure prevents the commit, even if the code between the two handlers
// hides it.
func (t *transaction) join(ctx context.Context, name string, fn func(context.Context) error) (err error) {
	if err := t.enter(name, noUpdate); err != nil {
		return err
	}

	err = errPanicked
	defer func() { err = t.leave(name, t.classify(ctx, err), noUpdate) }()
	return fn(ctx)
}

// vote sends the votes of a called service. The leader's commands finish the accepted branches.
func (t *transaction) vote(ctx context.Context) error {
	voting, cancel := outlive(ctx, t.deadline.Add(callTimeout))
	defer cancel()

	// From now on, only the coordinator's verdict allows a rollback.
	t.voted = true
	err := t.eachBranch(func(b *branch) error { return t.voteFor(voting, b) })
	if errors.Is(err, ErrRolledBack) {
		t.execute(ctx, "rollback")
	}
	return err
}

// voteFor returns nil if the leader has accepted the vote of the branch.
func (t *transaction) voteFor(ctx context.Context, b *branch) error {
	body := &vote{preparation: b.preparation, Resource: b.resource.name, Kind: "prepared"}
	r := request{
		path:   "/v1/transactions/" + t.xid + "/votes",
		body:   body,
		before: func(s *session) { body.Session = s.ID },
	}

	v, err := t.client.decide(ctx, r)
	switch {
	case err != nil:
		return errInDoubt.with(t.name, err)
	case v.Verdict == "accepted":
		return nil
	case v.Verdict == "rolled_back":
		return v.asError(t.name, RolledBack)
	}
	return v.asError(t.name, Unknown)
}
