package session

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// Request is a call of the HTTP API.
type Request struct {
	Method, Path string // the default method is POST
	Body         any
	Wait         time.Duration  // for which the server may hold the request
	FailFast     bool           // an outage ends the attempts with ErrOutage
	leaderOnly   bool           // a follower rejects the request instead of forwarding it
	Before       func(*Session) // updates the body before each attempt
}

// APIError is an error response of the coordinator.
type APIError struct{ Code, Message string }

func (e *APIError) Error() string { return e.Code + ": " + e.Message }

// HasCode reports whether err is an error response with one of the codes.
func HasCode(err error, codes ...string) bool {
	e := errs.As[*APIError](err)
	return e != nil && slices.Contains(codes, e.Code)
}

// IsDenied reports whether access control has rejected a request.
func IsDenied(err error) bool { return HasCode(err, "unauthenticated", "forbidden") }

// IsRejected reports whether a repetition of the request would fail too.
func IsRejected(err error) bool {
	return IsDenied(err) || HasCode(err, "invalid", "not_found", "conflict", "wrong_cluster")
}

// send makes one attempt at a request. Any error other than an APIError means that there was no usable
// response.
func (c *Client) send(ctx context.Context, endpoint string, r Request, response any) (err error) {
	var body []byte
	if r.Body != nil {
		body, err = wire.Marshal(r.Body)
		if err != nil {
			return &APIError{"invalid", err.Error()}
		}
	}

	ctx, cancel := context.WithTimeout(ctx, CallTimeout+r.Wait)
	defer cancel()
	method := cmp.Or(r.Method, "POST")
	out, err := http.NewRequestWithContext(ctx, method, endpoint+r.Path, bytes.NewReader(body))
	if err != nil {
		return &APIError{"invalid", err.Error()}
	}

	out.Header.Set("Content-Type", "application/json")
	if c.config.Token != "" {
		out.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	if r.leaderOnly {
		out.Header.Set("Vow-Member", "self")
	}

	in, err := c.transport.RoundTrip(out)
	if err != nil {
		return transportError(endpoint, r, err)
	}
	defer in.Body.Close()
	return readResponse(endpoint, in, response)
}

// transportError describes a request without a response.
func transportError(endpoint string, r Request, err error) error {
	// A port that accepts the connection but fails the very first request may speak another protocol.
	op := errs.As[*net.OpError](err)
	cannotConnect := op != nil && op.Op == "dial"
	if r.Path == "/v1/sessions" && !cannotConnect {
		return fmt.Errorf("%s: %w; is this the Thrift port instead of the HTTP port (7480)?", endpoint, err)
	}
	return fmt.Errorf("%s: %w", endpoint, err)
}

// readResponse decodes the body into response, unless that is nil, or returns the error in the body.
func readResponse(endpoint string, in *http.Response, response any) error {
	body, err := io.ReadAll(in.Body)
	if err != nil {
		return fmt.Errorf("%s: %w", endpoint, err)
	}

	if in.StatusCode != http.StatusOK {
		failure := new(APIError)
		err := json.Unmarshal(body, failure)

		// A node sends 408 when it closes an unused connection, perhaps while this request is on its way.
		if err == nil && failure.Code != "" && in.StatusCode != http.StatusRequestTimeout {
			return failure
		}
		return fmt.Errorf("%s responded with %s", endpoint, in.Status)
	}

	if response == nil {
		return nil
	}
	return json.Unmarshal(body, response)
}

// CallOn makes one attempt at a request, and ends the session if its endpoint no longer reaches the leader.
func (c *Client) CallOn(ctx context.Context, s *Session, r Request, response any) error {
	if r.Before != nil {
		r.Before(s)
	}
	err := c.send(ctx, s.endpoint, r, response)

	// A request that the caller has abandoned says nothing about the endpoint.
	isUnreachable := err != nil && errs.As[*APIError](err) == nil && ctx.Err() == nil
	if isUnreachable || HasCode(err, "not_leader", "no_session") {
		s.End()
	}
	return err
}

// Call repeats a request until it succeeds, is rejected, or ctx ends. It also reports whether a failed
// attempt may have taken effect. With a verdict as the response, an overloaded leader counts as a rejection.
func (c *Client) Call(ctx context.Context, r Request, response any) (inDoubt bool, err error) {
	_, wantsVerdict := response.(*wire.Verdict)
	for failures := 0; ; failures++ {
		s, cause := c.await(ctx, r.FailFast)
		if cause != nil {
			return inDoubt, cause
		}

		err = c.CallOn(ctx, s, r, response)
		isOverloaded := HasCode(err, "overloaded")
		if err == nil || IsRejected(err) || (wantsVerdict && isOverloaded) {
			return inDoubt, err
		}

		// Remember that the request may have taken effect, unless the code rules that out. The failure of a
		// later attempt would otherwise look definite.
		if !HasCode(err, "not_leader", "not_ready", "overloaded", "no_session") {
			inDoubt = true
		}

		pause := RetryPause
		if isOverloaded {
			pause = async.Backoff(failures, 50*time.Millisecond, 2*time.Second)
		}
		if !async.Sleep(ctx, pause) {
			return inDoubt, fmt.Errorf("%w (last error: %v)", ctx.Err(), err)
		}
	}
}

// Decide repeats a request until it gets a verdict that another attempt would not change, or ctx ends.
func (c *Client) Decide(ctx context.Context, r Request) (wire.Verdict, error) {
	for {
		var v wire.Verdict
		_, err := c.Call(ctx, r, &v)
		switch {
		case IsDenied(err):
			return wire.Verdict{Verdict: "denied", Message: errs.As[*APIError](err).Message}, nil
		case IsRejected(err):
			return wire.Verdict{Verdict: "invalid", Message: errs.As[*APIError](err).Message}, nil
		case HasCode(err, "overloaded") && ctx.Err() == nil:
			return wire.Verdict{Verdict: "overloaded", Message: errs.As[*APIError](err).Message}, nil
		case err != nil:
			return wire.Verdict{}, err
		}

		if v.IsFinal() {
			return v, nil
		}
		async.Sleep(ctx, RetryPause)
	}
}

// OutcomeRequest returns a query that leaves an open transaction unchanged.
func OutcomeRequest(xid string) Request {
	return Request{Method: "GET", Path: "/v1/transactions/" + url.PathEscape(xid) + "/outcome"}
}

// PeekOutcome returns the transaction's current verdict, or the zero value if the leader does not respond.
func (c *Client) PeekOutcome(ctx context.Context, xid string) (v wire.Verdict) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()

	if _, err := c.Call(ctx, OutcomeRequest(xid), &v); err != nil {
		return wire.Verdict{}
	}
	return v
}

// SendVote is like Decide, for a vote, which names the current session.
func (c *Client) SendVote(ctx context.Context, xid string, ballot wire.Vote) (wire.Verdict, error) {
	return c.Decide(ctx, Request{
		Path: "/v1/transactions/" + xid + "/votes",
		Body: &ballot,
		Before: func(s *Session) {
			ballot.Session = s.ID
			if !s.SupportsLateVotes {
				ballot.Error = nil // release 0.2.0 rejects the field
			}
		},
	})
}
