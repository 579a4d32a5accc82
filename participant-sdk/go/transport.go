package vow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

const defaultMaxBody = 16 << 20

// The limits for reading the body of an error response.
const (
	maxProblemBytes = 64 << 10
	maxDetailBytes  = 500
)

// retryableStatuses indicate a transient failure, unless a problem in the body says otherwise.
var retryableStatuses = []int{
	http.StatusTooManyRequests,
	http.StatusBadGateway,
	http.StatusServiceUnavailable,
	http.StatusGatewayTimeout,
}

// maxIdleLanes limits the connections to each sticky host that a Transport keeps between transactions.
const maxIdleLanes = 100

// Transport is an [http.RoundTripper] that adds a request to the transaction in its context. Requests without
// a transaction pass unchanged. In a local transaction, such as that of a step or a try, a POST, PUT, PATCH or
// DELETE to a participating host fails and prevents the commit, because a rollback would not undo it.
//
// After any status other than 2xx, the transaction cannot commit, unless the caller [Expect]s it. The
// application still receives the response; see [CheckResponse]. Transport follows the redirects 307 and 308
// within one origin. Any other redirect is an error, because it would change the request or disclose the
// transaction.
//
// In a registered transaction, a request is sent at most once. Transport then follows no redirect, and disables the
// retries of an [http.Transport]. Any other Base must not repeat requests.
//
// A Transport must not be copied or changed after its first use.
type Transport struct {
	// Hosts lists the services that take part, each as "HOST", "HOST:PORT" or "*.DOMAIN". In a transaction, a
	// request to any other host fails before it is sent.
	Hosts []string
	// StickyHosts also take part. A transaction sends its requests to such a host over one connection, so that
	// they reach the process that holds its shared branches. Base must then be an *http.Transport.
	StickyHosts []string
	// SeataHosts take part through Seata's client instead of a Vow SDK, and only in registered transactions.
	// See [Seata] for their rules.
	SeataHosts []string
	// Mandatory makes a request without a transaction fail, which reveals a lost context.
	Mandatory bool

	Base http.RoundTripper // http.DefaultTransport if nil

	mu    sync.Mutex
	lanes map[*transaction]*http.Transport // each has one connection to a host
	idle  []*http.Transport
}

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(request *http.Request) (response *http.Response, err error) {
	ctx := request.Context()
	txn := transactionOf(ctx)
	if err := t.checkWrite(request); err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	if txn == nil && !t.Mandatory {
		return t.base().RoundTrip(request)
	}

	if isListed(t.SeataHosts, request.URL) {
		ctx = Seata(ctx)
	}

	sent := false
	target := request.Method + " " + request.URL.Host + request.URL.Path
	base, err := t.route(txn, target, request.URL)
	if err == nil {
		err = Call(ctx, target, func(ctx context.Context, headers map[string]string) (branches string, err error) {
			sent = true
			response, branches, err = t.send(txn, base, withHeaders(ctx, request, headers))
			return branches, err
		})
	}

	// Pass on a response with an error status, so that the application can read it. Unless the status was
	// expected, it has already failed the transaction.
	hasErrorStatus := response != nil && response.StatusCode >= http.StatusBadRequest
	if err == nil || hasErrorStatus {
		return response, nil
	}

	// A RoundTripper that fails must leave no body open.
	if response != nil {
		response.Body.Close()
	} else if !sent && request.Body != nil {
		request.Body.Close()
	}
	return nil, err
}

// checkWrite rejects a write to a participating service that would survive the rollback of the caller's work.
func (t *Transport) checkWrite(request *http.Request) error {
	ctx, host := request.Context(), request.URL.Host
	if !isUnsafe(request.Method) || !t.takesPart(request.URL) {
		return nil
	}

	l := localOf(ctx)
	if l == nil {
		return checkBypass(ctx, host)
	}
	return database.PreventCommit(ctx, errs.WithRemedy(errs.OtherDatabase.With(host, l.resource.name),
		"give the request a step of its own, or send it with vow.WithoutTransaction and an idempotency key"))
}

func (t *Transport) base() http.RoundTripper { return cmp.Or(t.Base, http.DefaultTransport) }

func (t *Transport) takesPart(address *url.URL) bool {
	return isListed(t.Hosts, address) || isListed(t.StickyHosts, address) || isListed(t.SeataHosts, address)
}

// route returns the transport for a request that needs a transaction. An error prevents the commit.
func (t *Transport) route(txn *transaction, target string, address *url.URL) (base http.RoundTripper, err error) {
	switch {
	case txn == nil:
		return nil, errs.WithRemedy(errs.TransactionRequired.With(target),
			"pass the context from Client.Run; in a step, a TCC callback or Local, use a Transport without Mandatory")
	case isListed(t.StickyHosts, address):
		base, err = t.laneOf(txn)
	case t.takesPart(address):
		base = t.base()
	default:
		err = errs.HostNotListed.With(address.Host)
	}

	if err != nil {
		txn.Fail(err)
	}
	return base, err
}

// isListed reports whether an element of hosts matches the URL.
func isListed(hosts []string, address *url.URL) bool {
	name := strings.ToLower(address.Hostname())
	port := cmp.Or(address.Port(), "80")
	if address.Port() == "" && address.Scheme == "https" {
		port = "443"
	}

	return slices.ContainsFunc(hosts, func(host string) bool {
		listed := url.URL{Host: strings.ToLower(host)}
		if listed.Port() != "" && listed.Port() != port {
			return false
		}
		if domain, isWildcard := strings.CutPrefix(listed.Hostname(), "*."); isWildcard {
			return strings.HasSuffix(name, "."+domain)
		}
		return name == listed.Hostname()
	})
}

// laneOf returns a transport that has one connection to each host, and serves no other transaction until this
// one's function returns. Another transaction could occupy the connection while it waits for this one's locks.
func (t *Transport) laneOf(txn *transaction) (http.RoundTripper, error) {
	base, ok := t.base().(*http.Transport)
	if !ok {
		return nil, errs.BadOptions.With("Transport.StickyHosts needs an *http.Transport as Transport.Base",
			"wrap other transports around the vow.Transport")
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	lane := t.lanes[txn]
	if lane != nil {
		return lane, nil
	}

	if last := len(t.idle) - 1; last >= 0 {
		lane = t.idle[last]
		t.idle = t.idle[:last]
	} else {
		lane = base.Clone()
		lane.MaxConnsPerHost = 1
		lane.DisableKeepAlives = false
	}

	if t.lanes == nil {
		t.lanes = map[*transaction]*http.Transport{}
	}
	t.lanes[txn] = lane
	context.AfterFunc(txn.work, func() { t.releaseLane(txn) })
	return lane, nil
}

func (t *Transport) releaseLane(txn *transaction) {
	t.mu.Lock()
	defer t.mu.Unlock()

	lane := t.lanes[txn]
	delete(t.lanes, txn)
	if len(t.idle) < maxIdleLanes {
		t.idle = append(t.idle, lane)
	} else {
		lane.CloseIdleConnections()
	}
}

// send makes one call, and returns its response and the results for Call.
func (t *Transport) send(txn *transaction, base http.RoundTripper, request *http.Request,
) (response *http.Response, branches string, err error) {
	ctx, host := request.Context(), request.URL.Host
	txn.warnIfWritten(ctx, host)

	if txn.registered {
		preventReplay(request)
	}
	client := &http.Client{Transport: base, CheckRedirect: checkRedirect}
	response, err = client.Do(request)
	if err != nil {
		return nil, "", errors.Unwrap(err) // the application's client adds the URL
	}

	// Read the body now. Left unread, it would block the connection, and closing it would close the connection.
	if isListed(t.StickyHosts, request.URL) {
		peek(response, defaultMaxBody)
	}

	branches = strings.Join(response.Header.Values(BranchesHeader), ",")
	expected, _ := ctx.Value(expectKey{}).([]int)
	isExpected := response.StatusCode/100 == 4 && slices.Contains(expected, response.StatusCode)
	if isExpected && IsRolledBack(ctx, branches) {
		return response, branches, nil
	}
	if err := CheckResponse(response); err != nil {
		return response, "", err
	}

	if isUnsafe(request.Method) && hasPrepared(branches) {
		txn.noteWritten(host)
	}
	return response, branches, nil
}

// preventReplay keeps net/http from sending the request again when a reused connection closes without a response.
// It does that to a request that looks idempotent, unless it cannot rewind the body.
func preventReplay(request *http.Request) {
	_, hasKey := request.Header["Idempotency-Key"]
	_, hasExtensionKey := request.Header["X-Idempotency-Key"]
	if isUnsafe(request.Method) && !hasKey && !hasExtensionKey {
		return
	}

	request.GetBody = nil
	if request.Body == nil || request.Body == http.NoBody {
		request.Body = io.NopCloser(strings.NewReader("")) // a GET is still sent without a body
	}
}

// isUnsafe reports whether an HTTP method is expected to write.
func isUnsafe(method string) bool {
	return slices.Contains([]string{http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}, method)
}

// noteWritten remembers that the host holds writes in a branch that later calls cannot continue.
func (t *transaction) noteWritten(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writtenHosts = append(t.writtenHosts, host)
}

func (t *transaction) warnIfWritten(ctx context.Context, host string) {
	t.mu.Lock()
	isWritten := slices.Contains(t.writtenHosts, host)
	t.mu.Unlock()

	if !isWritten {
		return
	}

	remedy := "set ServeOptions.Share in the service, and list it in Transport.StickyHosts"
	if t.registered {
		remedy = "if both calls use the same rows, do their work in one call"
	}
	t.process.warnOnce(ctx, "a transaction calls a service again after a write; the call cannot see that write, "+
		"and waits for its locks; "+remedy, "host", host)
}

type expectKey struct{}

// Expect returns a context for a request whose caller handles these 4xx statuses, such as 404. If the service
// has rolled back the request and responds with one of them, the transaction can still commit.
func Expect(ctx context.Context, statuses ...int) context.Context {
	return context.WithValue(ctx, expectKey{}, statuses)
}

// IsRolledBack reports whether the [BranchesHeader] of an error response confirms that the service has rolled
// back the request. If the application expects that error, the function of [Call] returns the header instead.
//
// It is false for a call to a [Seata] service, which may have registered a branch before it failed.
func IsRolledBack(ctx context.Context, branches string) bool {
	_, valid := wire.ParseBranches(branches)
	return valid && !hasPrepared(branches) && !isSeataCall(ctx)
}

// hasPrepared reports whether a header lists any branch other than a shared one.
func hasPrepared(branches string) bool {
	list, _ := wire.ParseBranches(branches)
	return slices.ContainsFunc(list, func(p wire.Preparation) bool { return p.Nonce != 0 })
}

// withHeaders returns a copy of the request with the SDK's headers. The application's own take precedence,
// except for those that name the transaction.
func withHeaders(ctx context.Context, original *http.Request, headers map[string]string) *http.Request {
	request := original.Clone(ctx)
	request.RequestURI = "" // a proxy keeps it, and http.Client rejects it

	// Applications for Seata often bypass the canonical spelling of its header, and Set would then add a second one.
	maps.DeleteFunc(request.Header, func(name string, _ []string) bool { return strings.EqualFold(name, XIDHeader) })

	for name, value := range headers {
		if name == ContextHeader || request.Header.Get(name) == "" {
			request.Header.Set(name, value)
		}
	}
	return request
}

func checkRedirect(next *http.Request, via []*http.Request) error {
	const maxRequests = 10
	sameOrigin := next.URL.Scheme == via[0].URL.Scheme && next.URL.Host == via[0].URL.Host
	keepsRequest := next.Response.StatusCode >= http.StatusTemporaryRedirect
	if !keepsRequest || !sameOrigin || len(via) >= maxRequests || IsRegistered(next.Context()) {
		return http.ErrUseLastResponse
	}
	return nil
}

// CheckResponse returns nil for a status of 2xx, and otherwise a [*Problem]. A body of plain text becomes its
// Detail. The body remains readable.
func CheckResponse(response *http.Response) error {
	if response.StatusCode/100 == 2 {
		return nil
	}

	p := &Problem{Detail: response.Status, Retryable: slices.Contains(retryableStatuses, response.StatusCode)}
	contentType := response.Header.Get("Content-Type")
	switch {
	case strings.HasPrefix(contentType, "application/problem+json"):
		// Ignore any text that outer middleware has appended. If the body is invalid, the status suffices.
		_ = json.NewDecoder(bytes.NewReader(peek(response, maxProblemBytes))).Decode(p)
	case strings.HasPrefix(contentType, "text/plain"):
		text := strings.ToValidUTF8(string(peek(response, maxDetailBytes)), "")
		p.Detail = cmp.Or(strings.TrimSpace(text), p.Detail)
	}

	// The body may have named another status.
	p.Status = response.StatusCode
	return p
}

// peek returns the start of the body without consuming it.
func peek(response *http.Response, limit int64) []byte {
	start, _ := io.ReadAll(io.LimitReader(response.Body, limit))
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), response.Body), response.Body}
	return start
}

// Call extends the transaction in ctx to a request over any protocol. [Transport] uses it for HTTP.
//
// send must transmit the headers, and return the response's [BranchesHeader]. If the service responds with an
// error, send returns one that wraps a [*Problem]; any other error means that there was no response. After an
// error, the transaction cannot commit.
//
// If the transaction [IsRegistered], send must not repeat the request. A [Seata] service returns no header.
func Call(ctx context.Context, target string,
	send func(ctx context.Context, headers map[string]string) (branches string, err error),
) error {
	t := transactionOf(ctx)
	if t == nil {
		return errs.TransactionRequired.With(target)
	}

	isSeata := isSeataCall(ctx)
	if isSeata && !t.registered {
		return database.PreventCommit(ctx, errs.SeataNeedsRegistered.With(target))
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
	headers := map[string]string{ContextHeader: wire.FormatContext(t.xid, wire.CallPath(t.path, index)), XIDHeader: t.xid}
	if traceparent := t.process.traceparent(ctx); traceparent != "" {
		headers["traceparent"] = traceparent
	}

	// Apply the deadline even to a context that hides it, as Gin's does. The response's body outlives this function.
	if ctx.Done() == nil {
		ctx = context.WithoutCancel(ctx) // cancel would otherwise read Gin's context while Gin changes it
	}
	ctx, cancel := context.WithDeadline(ctx, t.deadline)
	context.AfterFunc(t.work, cancel)

	header, err := send(ctx, headers)
	branches, valid := wire.ParseBranches(header)
	if p := errs.As[*Problem](err); p != nil {
		err = serviceFailure(target, p, err)
	} else if err != nil {
		unreachable := errs.ServiceUnreachable
		unreachable.Message = "no response from %v: %v" // this SDK never repeats a call, so it counts no attempts
		err = unreachable.With(target, err)
		if !time.Now().Before(t.deadline) {
			t.symptoms.hung.Store(true)
		}
	} else if !valid && !isSeata {
		err = errs.BadResponse.With(target + " sent no valid " + BranchesHeader + " header")
	}

	return t.leave(target, err, func() { t.addRemote(branches) })
}

// addRemote adds the branches of a response, unless they have registered themselves. It requires t.mu.
func (t *transaction) addRemote(branches []wire.Preparation) {
	if !t.registered {
		t.remote = append(t.remote, branches...)
	}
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

	failure := errs.ServiceFailed.RetryableIf(p.Retryable).With(target, code, err, cmp.Or(p.Remedy, remedy))
	errs.SetClass(failure, ErrRolledBack)
	return failure
}
