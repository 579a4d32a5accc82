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

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/errs"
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

// maxIdleLanes limits the connections to each host that a Transport keeps for shared calls between transactions.
const maxIdleLanes = 100

// Transport is an [http.RoundTripper] that adds a request to the transaction in its context. Requests without
// a transaction pass unchanged. In a local transaction, such as that of a step or a try, a POST, PUT, PATCH or
// DELETE to a participating host fails and prevents the commit, because a rollback would not undo it.
//
// After any status other than 2xx, or a 2xx that the service has marked as a failure, the transaction cannot commit,
// unless the caller [Expect]s it. The application still receives the response; see [CheckResponse].
//
// Transport follows the redirects 307 and 308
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
	// SharedHosts and SeparateHosts also take part. Their calls have the mode [SharedCalls] or [SeparateCalls], whatever
	// RunOptions.Calls says.
	SharedHosts, SeparateHosts []string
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
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	txn, err := t.admit(request)
	if err != nil {
		closeBody(request)
		return nil, err
	}
	if txn == nil {
		return t.base().RoundTrip(request)
	}

	ctx, address := request.Context(), request.URL
	if isListed(t.SeataHosts, address) {
		ctx = Seata(ctx)
	}
	c := &call{txn: txn, target: targetOf(request), peer: address.Host, mode: t.modeOf(txn, address), isSeata: isSeataCall(ctx)}

	var response *http.Response
	var isSent, isRejected bool
	err = c.run(ctx, func(ctx context.Context, headers map[string]string) (_ map[string]string, err error) {
		isSent = true
		response, err = t.send(c, withHeaders(ctx, request, headers))
		if err != nil {
			return nil, err
		}

		headers, err = completion(ctx, response)
		isRejected = err != nil
		return headers, err
	})

	// Pass on an error response, so that the application can read it. It has already failed the transaction.
	if err == nil || (isRejected && response.StatusCode/100 != 3) {
		return response, nil
	}

	// A RoundTripper that fails must leave no body open.
	if response != nil {
		response.Body.Close()
	} else if !isSent {
		closeBody(request)
	}
	return nil, err
}

func targetOf(request *http.Request) string {
	return request.Method + " " + request.URL.Host + request.URL.Path
}

func closeBody(request *http.Request) {
	if request.Body != nil {
		request.Body.Close()
	}
}

// admit returns the transaction that a request joins, or nil if it passes unchanged. An error prevents the commit.
func (t *Transport) admit(request *http.Request) (*transaction, error) {
	ctx := request.Context()
	if err := awaitIfLate(ctx, targetOf(request)); err != nil {
		return nil, err
	}
	if err := t.checkWrite(request); err != nil {
		return nil, err
	}

	txn := transactionOf(ctx)
	switch {
	case txn == nil && t.Mandatory:
		return nil, errs.WithRemedy(errs.TransactionRequired.With(targetOf(request)),
			"pass the context from Client.Run; in a step, a TCC callback or Local, use a Transport without Mandatory")
	case txn != nil && !t.takesPart(request.URL):
		return nil, database.PreventCommit(ctx, errs.HostNotListed.With(request.URL.Host))
	}
	return txn, nil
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
	return isListed(t.Hosts, address) || isListed(t.SeataHosts, address) ||
		isListed(t.SharedHosts, address) || isListed(t.SeparateHosts, address)
}

func (t *Transport) modeOf(txn *transaction, address *url.URL) CallMode {
	switch {
	case isListed(t.SharedHosts, address):
		return SharedCalls
	case isListed(t.SeparateHosts, address):
		return SeparateCalls
	}
	return txn.mode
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

// laneOf returns a transport for shared calls. Its one connection to each host keeps them in one process, even if
// several share a port and so cannot forward to each other.
//
// It serves no other transaction until this one's function returns. Another transaction could occupy the connection
// while it waits for this one's locks.
func (t *Transport) laneOf(txn *transaction, base *http.Transport) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()

	lane := t.lanes[txn]
	if lane != nil {
		return lane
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
	return lane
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

// send transmits the request of a call.
func (t *Transport) send(c *call, request *http.Request) (*http.Response, error) {
	base := t.base()
	plain, isPlain := base.(*http.Transport)
	hasLane := c.mode == SharedCalls && isPlain
	if hasLane {
		base = t.laneOf(c.txn, plain)
	}

	if c.txn.registered {
		preventReplay(request)
	}
	client := &http.Client{Transport: base, CheckRedirect: checkRedirect}
	response, err := client.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // the application's client adds the URL
	}

	// Read the body now. Left unread, it would block the connection, and closing it would close the connection.
	if hasLane {
		peek(response, defaultMaxBody)
	}
	return response, nil
}

// completion returns the results of a [SendFunc] for a response.
func completion(ctx context.Context, response *http.Response) (map[string]string, error) {
	header := headerOf(response.Header)
	branches := header(BranchesHeader)

	// A failure with the status 2xx has its branches in another header, so that no caller can mistake it for a success.
	isMarked := isMarkedResponse(response)
	if isMarked {
		branches = header(failedHeader)
	}

	expected, _ := ctx.Value(expectKey{}).([]int)
	isExpected := (isMarked || response.StatusCode/100 == 4) && slices.Contains(expected, response.StatusCode)
	if !isExpected || !IsRolledBack(ctx, branches) {
		if err := CheckResponse(response); err != nil {
			return nil, err
		}
	}
	return map[string]string{BranchesHeader: branches, resourcesHeader: header(resourcesHeader)}, nil
}

// isMarkedResponse reports whether a service has rolled back a request although its status is 2xx.
func isMarkedResponse(response *http.Response) bool {
	return response.StatusCode/100 == 2 && headerOf(response.Header)(failedHeader) != ""
}

// headerOf returns a function that joins all values of a header. An empty first one must not hide a context, which a
// proxy would pass on.
func headerOf(header http.Header) func(name string) string {
	return func(name string) string { return strings.Join(header.Values(name), ",") }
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

type expectKey struct{}

// Expect returns a context for a request whose caller handles these 4xx statuses, such as 404. If the service
// has rolled back the request and responds with one of them, the transaction can still commit.
//
// A status of 2xx stands for the failures that a service reports with it; see ServeOptions.IsFailure.
func Expect(ctx context.Context, statuses ...int) context.Context {
	return context.WithValue(ctx, expectKey{}, statuses)
}

// withHeaders returns a copy of the request with the SDK's headers. The application's own trace takes precedence.
func withHeaders(ctx context.Context, original *http.Request, headers map[string]string) *http.Request {
	request := original.Clone(ctx)
	request.RequestURI = "" // a proxy keeps it, and http.Client rejects it

	// Applications for Seata often bypass the canonical spelling of its header, and proxies copy their request's headers.
	maps.DeleteFunc(request.Header, func(name string, _ []string) bool {
		name = strings.ToLower(name)
		return name == "tx_xid" || name == "tx-xid" || name == forwardedHeader
	})

	for name, value := range headers {
		if name != "traceparent" || request.Header.Get(name) == "" {
			request.Header.Set(name, value)
		}
	}

	// A cache could replay a response without its work, or show uncommitted data to other clients.
	request.Header.Set("Cache-Control", "no-cache, no-store")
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

// CheckResponse returns a [*Problem] if the status is not 2xx, or if the service has marked the response as a failure.
// A body of plain text, or of such a marked response, becomes its Detail. The body remains readable.
func CheckResponse(response *http.Response) error {
	if isMarkedResponse(response) {
		return &Problem{Status: response.StatusCode, Detail: cmp.Or(startOfBody(response), response.Status)}
	}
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
		p.Detail = cmp.Or(startOfBody(response), p.Detail)
	}

	// The body may have named another status.
	p.Status = response.StatusCode
	return p
}

func startOfBody(response *http.Response) string {
	return strings.TrimSpace(strings.ToValidUTF8(string(peek(response, maxDetailBytes)), ""))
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
