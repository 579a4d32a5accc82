package vow

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"vow.invalid/vow/internal/errs"
)

// Problem is the error response of a called service, in the form of RFC 9457.
type Problem struct {
	Status    int    `json:"status"`
	Title     string `json:"title"`
	Detail    string `json:"detail"`
	Code      string `json:"code,omitempty"`
	Remedy    string `json:"remedy,omitempty"`
	Retryable bool   `json:"retryable"` // the caller should retry in a new transaction
}

func (p *Problem) Error() string {
	if p.Code == errs.CodeMissingContext { // the call bypassed the SDK, so no Error shows the remedy
		return p.Code + ": " + p.Detail + "; " + p.Remedy
	}
	return p.Detail
}

// chosenProblem returns the response that this application has chosen for an error, or the final rejection by
// the application of a called service, or nil.
func chosenProblem(err error) *Problem {
	p := errs.As[*Problem](err)
	if refused := errs.As[*refusal](err); refused != nil {
		p = &Problem{Status: http.StatusUnprocessableEntity, Detail: refused.reason}
	}
	if p == nil || p.Status < http.StatusBadRequest {
		return nil
	}

	// An Error around the problem means that it is the response of a called service.
	e := errs.As[*Error](err)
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
	// Classify first, because a Problem may be the response of a called service, and not meant for this caller.
	if t := transactionOf(ctx); t != nil {
		err = t.classify(ctx, err)
	}

	if own := chosenProblem(err); own != nil {
		p := *own
		p.Title = cmp.Or(p.Title, http.StatusText(p.Status))
		return &p
	}

	p := &Problem{Status: http.StatusInternalServerError, Detail: "the handler failed"}
	if e := errs.As[*Error](err); e != nil {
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
	case e.Code == errs.CodeMissingContext:
		return http.StatusBadRequest
	case e.Code == errs.CodeUntrustedCaller:
		return http.StatusForbidden
	case e.Is(ErrUnavailable) || e.Outcome == Unknown:
		return http.StatusServiceUnavailable
	case e.Retryable || e.Outcome == Committed || e.Is(ErrRolledBack):
		return http.StatusConflict
	}
	return http.StatusInternalServerError
}
