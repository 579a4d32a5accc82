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
	"slices"
	"strings"
)

// Transport is an [http.RoundTripper] that adds a request to the transaction in its context. Requests without a
// transaction pass unchanged.
//
// After any status other than 2xx, the transaction cannot commit. The application still receives the response.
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
		request, sent = request.Clone(ctx), true
		for name, value := range headers {
			if name == ContextHeader || request.Header.Get(name) == "" {
				request.Header.Set(name, value)
			}
		}
		if response, err = base.RoundTrip(request); err != nil {
			return "", err
		}
		if response.StatusCode/100 != 2 {
			return "", readProblem(response)
		}
		return strings.Join(response.Header.Values(BranchesHeader), ","), nil
	})
	switch {
	case err == nil || response != nil && response.StatusCode/100 != 2:
		return response, nil
	case response != nil:
		response.Body.Close()
	case !sent && request.Body != nil:
		request.Body.Close()
	}
	return nil, err
}

// readProblem describes an error response, whose body remains readable.
func readProblem(response *http.Response) *Problem {
	p := &Problem{Detail: response.Status}
	p.Retryable = slices.Contains([]int{409, 429, 502, 503, 504}, response.StatusCode)
	if strings.HasPrefix(response.Header.Get("Content-Type"), "application/problem+json") {
		start, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10))
		_ = json.Unmarshal(start, p) // the status suffices
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(start), response.Body), response.Body}
	}
	p.Status = response.StatusCode
	return p
}

var errStatus = errors.New("the handler responded with a status other than 2xx")

// Middleware runs a handler in the caller's transaction. It holds back the response until the work is prepared and has
// voted, so the handler cannot stream. A status other than 2xx or a panic rolls the work back.
//
// Requests without a transaction pass through. Their transactional work fails with VOW-5008.
func (c *Client) Middleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var held *heldResponse
		branches, err := c.Serve(r.Context(), r.Method+" "+r.URL.Path, r.Header.Get, func(ctx context.Context) error {
			if transactionOf(ctx) == nil {
				next.ServeHTTP(w, r.WithContext(ctx))
				return nil
			}
			held = &heldResponse{header: w.Header().Clone()}
			next.ServeHTTP(held, r.WithContext(ctx))
			held.WriteHeader(http.StatusOK) // unless the handler has set a status
			if held.status/100 != 2 {
				return errStatus
			}
			return nil
		})
		if err != nil && (held == nil || held.status/100 == 2) {
			WriteError(w, r, err)
		} else if held != nil {
			clear(w.Header())
			maps.Copy(w.Header(), held.header)
			w.Header().Del(BranchesHeader)
			if err == nil {
				w.Header().Set(BranchesHeader, branches)
			}
			w.WriteHeader(held.status)
			_, _ = held.body.WriteTo(w) // a caller without the response rolls back
		}
	})
}

// WriteError responds with the [ProblemOf] an error. Unlike [http.Error], it lets the caller retry after a deadlock or
// another transient failure. It logs the errors that the response does not describe.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	p := ProblemOf(r.Context(), err)
	if t := transactionOf(r.Context()); t != nil && p.Code == "" {
		t.client.log.ErrorContext(r.Context(), "the handler failed", "name", t.name, "xid", t.xid, "error", err)
	}
	w.Header().Set("Content-Type", "application/problem+json")
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // a caller without the response rolls back
}

type heldResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (h *heldResponse) Header() http.Header { return h.header }

func (h *heldResponse) WriteHeader(status int) {
	if status >= 200 {
		h.status = cmp.Or(h.status, status)
	}
}

func (h *heldResponse) Write(data []byte) (int, error) {
	h.WriteHeader(http.StatusOK)
	return h.body.Write(data)
}
