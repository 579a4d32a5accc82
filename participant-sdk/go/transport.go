package vow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
)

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

// Transport is an [http.RoundTripper] that adds a request to the transaction in its context. Requests without
// a transaction pass unchanged.
//
// After any status other than 2xx, the transaction cannot commit. The application still receives the
// response; see [CheckResponse]. Transport follows the redirects 307 and 308 within one origin. Any other
// redirect is an error, because it would change the request or disclose the transaction.
type Transport struct {
	Base http.RoundTripper // http.DefaultTransport if nil
}

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(request *http.Request) (response *http.Response, err error) {
	base, ctx := t.Base, request.Context()
	if base == nil {
		base = http.DefaultTransport
	}
	if transactionOf(ctx) == nil {
		return base.RoundTrip(request)
	}

	sent := false
	target := request.Method + " " + request.URL.Host + request.URL.Path
	err = Call(ctx, target, func(headers map[string]string) (string, error) {
		sent = true
		client := &http.Client{Transport: base, CheckRedirect: checkRedirect}
		response, err = client.Do(withHeaders(request, headers))
		if err != nil {
			return "", errors.Unwrap(err) // the application's client adds the URL
		}
		if err := CheckResponse(response); err != nil {
			return "", err
		}
		return strings.Join(response.Header.Values(BranchesHeader), ","), nil
	})

	// Pass on a response with an error status, so that the application can read it. The status has already
	// failed the transaction.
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

// withHeaders returns a copy of the request with the SDK's headers. The application's own take precedence,
// except for the transaction's context.
func withHeaders(original *http.Request, headers map[string]string) *http.Request {
	request := original.Clone(original.Context())
	request.RequestURI = "" // a proxy keeps it, and http.Client rejects it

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
	if !keepsRequest || !sameOrigin || len(via) >= maxRequests {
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
		_ = json.Unmarshal(peek(response, maxProblemBytes), p) // if the body is invalid, the status suffices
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

var errStatus = errors.New("the handler responded with a status other than 2xx")

// Middleware runs a handler in the caller's transaction. It holds back the response until the work is
// prepared and has voted, so the handler cannot stream. A status other than 2xx, even after a write, or a
// panic rolls the work back. If the handler is a proxy, the branches in its response join those of this
// service.
//
// Requests without a transaction pass through. Their transactional work fails with VOW-5008.
func (c *Client) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var held *heldResponse // nil unless the handler ran in a transaction
		handle := func(ctx context.Context) error {
			t := transactionOf(ctx)
			if t == nil {
				next.ServeHTTP(w, r.WithContext(ctx))
				return nil
			}

			held = &heldResponse{header: w.Header().Clone()}
			next.ServeHTTP(held, r.WithContext(ctx))
			held.WriteHeader(http.StatusOK) // unless the handler has set a status
			if held.failed {
				return errStatus
			}
			return t.forward(held.header.Values(BranchesHeader))
		}
		branches, err := c.Serve(r.Context(), r.Method+" "+r.URL.Path, r.Header.Get, handle)

		// The handler's own error response stands, but its success must not reach the caller after a failure.
		hasErrorResponse := held != nil && held.status/100 != 2
		if err != nil && !hasErrorResponse {
			WriteError(w, r, err)
		} else if held != nil {
			held.send(w, branches)
		}
	})
}

// forward adds the branches of a response that the handler has relayed.
func (t *transaction) forward(headers []string) error {
	branches, valid := parseBranches(strings.Join(headers, ","))
	if headers != nil && !valid {
		return errBadResponse.with(t.name + " relayed an invalid " + BranchesHeader + " header")
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed { // a nested handler may outlive the transaction, which has then failed
		t.remote = append(t.remote, branches...)
	}
	return nil
}

// WriteError responds with the [ProblemOf] an error. Unlike [http.Error], it lets the caller retry after a
// deadlock or another transient failure. It prevents the commit, and logs the errors that the response does
// not describe. To choose the status, pass a [*Problem].
//
// A request without a transaction may come from an end user. Its response omits the message of an [Error],
// which can name internal addresses, and never invites a retry after [ErrOutcomeUnknown].
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	ctx := r.Context()
	p := ProblemOf(ctx, err)
	log := slog.Default()
	isChosen := chosenProblem(err) != nil
	described := p.Code != "" || isChosen

	mayBeEndUser := r.Header.Get(ContextHeader) == "" && r.Header.Get("tx_xid") == ""
	if t := transactionOf(ctx); t != nil {
		t.fail(t.classify(ctx, cmp.Or(err, errStatus))) // w ignores the status after a write
		log = t.client.log.With("name", t.name, "xid", t.xid)
	} else if mayBeEndUser && !isChosen && !errors.Is(err, ErrMisuse) {
		p.redact(outcomeOf(err))
		described = false
	}
	if !described {
		log.ErrorContext(ctx, "the handler failed", "error", err)
	}

	w.Header().Set("Content-Type", "application/problem+json")
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // a caller without the response rolls back
}

// redact makes the problem suitable for an end user.
func (p *Problem) redact(outcome Outcome) {
	p.Detail = "the handler failed"
	p.Remedy = ""

	if outcome == Unknown {
		p.Status = http.StatusInternalServerError
		p.Title = http.StatusText(p.Status)
		p.Detail = "the request may have taken effect"
		p.Retryable = false
	}
}

// heldResponse buffers a handler's response until its work has voted.
type heldResponse struct {
	header http.Header
	status int
	failed bool // any status, not only the first, was above 2xx
	body   bytes.Buffer
}

func (h *heldResponse) Header() http.Header { return h.header }

func (h *heldResponse) WriteHeader(status int) {
	if status < http.StatusOK {
		return // an informational status precedes the real one
	}
	h.status = cmp.Or(h.status, status)
	h.failed = h.failed || status >= http.StatusMultipleChoices
}

func (h *heldResponse) Write(data []byte) (int, error) {
	h.WriteHeader(http.StatusOK)
	return h.body.Write(data)
}

// send writes the response to w, with these branches instead of any that the handler has set.
func (h *heldResponse) send(w http.ResponseWriter, branches string) {
	clear(w.Header())
	maps.Copy(w.Header(), h.header)
	w.Header().Del(BranchesHeader)
	if branches != "" {
		w.Header().Set(BranchesHeader, branches)
	}

	w.WriteHeader(h.status)
	_, _ = h.body.WriteTo(w) // a caller without the response rolls back
}
