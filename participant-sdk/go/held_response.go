package vow

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"net/http"

	"vow.invalid/vow/internal/callstack"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

var errStatus = errors.New("the handler responded with a failure")

// heldResponse buffers a handler's response until its work has voted.
type heldResponse struct {
	name         string
	firstFailure int // the lowest status that rolls back
	limit        int
	isFailure    func(status int, header http.Header, body []byte) bool // may be nil

	header   http.Header
	status   int
	failed   bool // any status, not only the first, was a failure
	isMarked bool // the response is a failure, even if its status is 2xx
	body     bytes.Buffer

	overflow error // the body is incomplete
}

func (h *heldResponse) Header() http.Header { return h.header }

// MarkFailed implements the interface adapter.HeldResponse.
func (h *heldResponse) MarkFailed() { h.isMarked = true }

func (h *heldResponse) WriteHeader(status int) {
	if status < http.StatusOK {
		return // an informational status precedes the real one
	}

	// Recovery middleware hides the handler's panic, and may report it with any status.
	if h.status == 0 && status/100 == 2 && callstack.IsHandlingPanic() {
		h.MarkFailed()
	}

	h.status = cmp.Or(h.status, status)
	h.failed = h.failed || status >= h.firstFailure
}

func (h *heldResponse) Write(data []byte) (int, error) {
	h.WriteHeader(http.StatusOK)

	if h.overflow == nil && h.body.Len()+len(data) > h.limit {
		h.overflow = errs.BodyTooLarge.With(h.name, h.limit)
	}
	if h.overflow != nil {
		return 0, h.overflow
	}
	return h.body.Write(data)
}

// failure returns nil if the response allows the commit. A status of the class 4xx yields its Problem.
func (h *heldResponse) failure() error {
	switch {
	case h.overflow != nil:
		return h.overflow
	case h.status/100 == 4:
		return CheckResponse(&http.Response{
			Status:     http.StatusText(h.status),
			StatusCode: h.status,
			Header:     h.header,
			Body:       io.NopCloser(bytes.NewReader(h.body.Bytes())),
		})
	case h.isMarked:
		return errMarkedFailure
	case h.failed:
		return errStatus
	case h.status/100 == 2 && h.describesFailure():
		return errMarkedFailure
	}
	return nil
}

// describesFailure reports whether the headers or the body of a 2xx contradict its status.
func (h *heldResponse) describesFailure() bool {
	if h.header.Get(failedHeader) != "" || wire.ReportsErrors(h.status, h.body.Bytes()) {
		return true
	}
	return h.isFailure != nil && h.isFailure(h.status, h.header, h.body.Bytes())
}

// explains reports whether the handler's response can stand for the failure of its request. It cannot if it
// reports success, if it hides that a retry may succeed, or if it is a server error without the SDK's remedy.
func (h *heldResponse) explains(err error) bool {
	if h.overflow != nil || errors.As(err, new(handOverError)) {
		return false // the handler has not seen this failure
	}

	// An envelope with the status 2xx would hide the SDK's remedy. But it may describe the failure of a nested call.
	e := errs.As[*Error](err)
	if h.status/100 == 2 && errors.Is(err, errMarkedFailure) {
		return e == nil || (e.Code == errs.ServiceFailed.Code && !e.Retryable)
	}

	if h.status < h.firstFailure {
		return false
	}
	if e == nil {
		return true
	}
	return !e.Retryable && e.Outcome == RolledBack && h.status < http.StatusInternalServerError
}

// send writes the response to w, with these headers instead of any of the SDK that the handler has relayed.
func (h *heldResponse) send(w http.ResponseWriter, headers map[string]string) {
	clear(w.Header())
	maps.Copy(w.Header(), h.header)
	for _, name := range []string{BranchesHeader, resourcesHeader, failedHeader} {
		w.Header().Del(name)
	}
	for name, value := range headers {
		w.Header().Set(name, value)
	}

	// A client that follows a failed redirect would take the next response for the success of this request.
	if h.status >= h.firstFailure && h.status < http.StatusBadRequest {
		w.Header().Del("Location")
	}

	w.WriteHeader(h.status)
	_, _ = h.body.WriteTo(w) // a caller without the response rolls back
}
