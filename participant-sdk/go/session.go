package vow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"
)

const (
	callTimeout = 2 * time.Second
	pollWait    = 2 * time.Second // for which the leader holds a poll without commands
	retryPause  = 20 * time.Millisecond

	// While there is no session, the client logs warnings.
	firstWarningDelay = time.Second
	warningInterval   = 10 * time.Second
)

// session is a verified connection to the leader, through one endpoint.
type session struct {
	ID          string   `json:"session"`
	ClusterID   uint64   `json:"cluster_id"`
	Incarnation uint64   `json:"incarnation"`
	Term        uint64   `json:"term"`
	MaxTimeoutS uint64   `json:"max_timeout_s"`
	Superseded  []uint64 `json:"superseded_incarnations"`
	Epoch       uint64   `json:"epoch"`    // mutable
	ClockMs     int64    `json:"clock_ms"` // mutable

	received time.Time // mutable: when ClockMs arrived
	sequence uint64    // mutable
	endpoint string
	ctx      context.Context
	end      context.CancelFunc // makes the client replace the session
}

func (s *session) nowMs() int64 { return s.ClockMs + time.Since(s.received).Milliseconds() }

// localTime converts a time on the leader's clock.
func (s *session) localTime(ms int64) time.Time {
	return s.received.Add(time.Duration(ms-s.ClockMs) * time.Millisecond)
}

// object is the body of a request.
type object map[string]any

// set adds an optional field.
func (o object) set(present bool, name string, value any) {
	if present {
		o[name] = value
	}
}

// marshal encodes JSON without Go's HTML escapes, so that other SDKs produce the same text.
func marshal(value any) (json.RawMessage, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(buffer.Bytes()), err
}

type request struct {
	method, path string // the default method is POST
	body         any
	wait         time.Duration  // for which the server may hold the request
	leaderOnly   bool           // a follower rejects the request instead of forwarding it
	before       func(*session) // updates the body before each attempt
}

// apiError is an error response of the coordinator.
type apiError struct{ Code, Message string }

func (e *apiError) Error() string { return e.Code + ": " + e.Message }

// hasCode reports whether err is an error response with one of the codes.
func hasCode(err error, codes ...string) bool {
	e := as[*apiError](err)
	return e != nil && slices.Contains(codes, e.Code)
}

func isDenied(err error) bool { return hasCode(err, "unauthenticated", "forbidden") }

func isRejected(err error) bool {
	return isDenied(err) || hasCode(err, "invalid", "not_found", "conflict", "wrong_cluster")
}

// send makes one attempt at a request. Any error other than an apiError means that there was no usable
// response.
func (c *Client) send(ctx context.Context, endpoint string, r request, response any) (err error) {
	var body []byte
	if r.body != nil {
		body, err = marshal(r.body)
		if err != nil {
			return &apiError{"invalid", err.Error()}
		}
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout+r.wait)
	defer cancel()
	method := cmp.Or(r.method, "POST")
	out, err := http.NewRequestWithContext(ctx, method, endpoint+r.path, bytes.NewReader(body))
	if err != nil {
		return &apiError{"invalid", err.Error()}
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
func transportError(endpoint string, r request, err error) error {
	// A port that accepts the connection but fails the very first request may speak another protocol.
	op := as[*net.OpError](err)
	cannotConnect := op != nil && op.Op == "dial"
	if r.path == "/v1/sessions" && !cannotConnect {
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
		failure := new(apiError)
		err := json.Unmarshal(body, failure)
		if err == nil && failure.Code != "" {
			return failure
		}
		return fmt.Errorf("%s responded with %s", endpoint, in.Status)
	}

	if response == nil {
		return nil
	}
	return json.Unmarshal(body, response)
}

// callOn makes one attempt at a request, and ends the session if its endpoint no longer reaches the leader.
func (c *Client) callOn(ctx context.Context, s *session, r request, response any) error {
	if r.before != nil {
		r.before(s)
	}
	err := c.send(ctx, s.endpoint, r, response)

	// A request that the caller has abandoned says nothing about the endpoint.
	isUnreachable := err != nil && as[*apiError](err) == nil && ctx.Err() == nil
	if isUnreachable || hasCode(err, "not_leader", "no_session") {
		s.end()
	}
	return err
}

// call repeats a request until it succeeds, is rejected, or ctx ends. It also reports whether a failed
// attempt may have taken effect. With a verdict as the response, an overloaded leader counts as a rejection.
func (c *Client) call(ctx context.Context, r request, response any) (inDoubt bool, err error) {
	_, wantsVerdict := response.(*verdict)
	for failures := 0; ; failures++ {
		s, cause := c.session(ctx)
		if cause != nil {
			return inDoubt, cause
		}

		err = c.callOn(ctx, s, r, response)
		isOverloaded := hasCode(err, "overloaded")
		if err == nil || isRejected(err) || (wantsVerdict && isOverloaded) {
			return inDoubt, err
		}

		// Remember that the request may have taken effect, unless the code rules that out. The failure of a
		// later attempt would otherwise look definite.
		if !hasCode(err, "not_leader", "not_ready", "overloaded", "no_session") {
			inDoubt = true
		}

		pause := retryPause
		if isOverloaded {
			pause = backoff(failures, 50*time.Millisecond, 2*time.Second)
		}
		if !sleep(ctx, pause) {
			return inDoubt, fmt.Errorf("%w (last error: %v)", ctx.Err(), err)
		}
	}
}

// session returns the current session, waiting for one until ctx ends.
func (c *Client) session(ctx context.Context) (*session, error) {
	for {
		c.mu.Lock()
		s, opened, cause := c.current, c.opened, c.sessionErr
		c.mu.Unlock()

		switch {
		case c.ctx.Err() != nil:
			return nil, errClosed
		case ctx.Err() != nil && cause != nil:
			return nil, fmt.Errorf("%w: %w", ctx.Err(), cause)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case s != nil && s.ctx.Err() == nil:
			return s, nil
		}

		select {
		case <-opened:
		case <-ctx.Done():
		case <-c.ctx.Done():
		}
	}
}

// keepSession opens a session, polls it until it ends, and starts again.
func (c *Client) keepSession() {
	order := slices.Clone(c.endpoints)
	superseded := map[uint64]bool{}
	failures := 0
	warnAt := time.Now().Add(firstWarningDelay)

	for c.ctx.Err() == nil {
		s, err := c.openAny(order, superseded)
		if err != nil {
			if time.Now().After(warnAt) && c.ctx.Err() == nil {
				warnAt = time.Now().Add(warningInterval)
				c.log.Warn("cannot reach the cluster's leader", "error", err)
			}
			sleep(c.ctx, backoff(failures, 50*time.Millisecond, 100*time.Millisecond))
			failures++
			continue
		}

		c.poll(s)
		failures = 0
		warnAt = time.Now().Add(firstWarningDelay)
		s.end()
		c.spawn(func() { c.closeSession(s) })

		// The endpoint may be frozen, so it goes last.
		order = slices.DeleteFunc(order, func(e string) bool { return e == s.endpoint })
		order = append(order, s.endpoint)
	}
}

// openAny tries each endpoint as the leader, and then those that responded as followers.
func (c *Client) openAny(order []string, superseded map[uint64]bool) (*session, error) {
	var last error
	candidates := slices.Clone(order)
	for i := 0; i < len(candidates); i++ {
		leaderOnly := i < len(order)
		s, err := c.open(candidates[i], leaderOnly, superseded)
		if err == nil {
			return s, nil
		}

		if leaderOnly && as[*apiError](err) != nil {
			candidates = append(candidates, candidates[i])
		}
		// A denial is the most useful error for the application, so later ones do not replace it.
		if !isDenied(last) {
			last = err
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessionErr = last
	return nil, last
}

// open opens a session through the endpoint, and makes it the current one. superseded collects the
// incarnations that a restore has replaced.
func (c *Client) open(endpoint string, leaderOnly bool, superseded map[uint64]bool) (*session, error) {
	body, version, cluster := c.describeProcess()

	// Close does not interrupt the request, because the leader would send commands to the orphaned session.
	if c.ctx.Err() != nil {
		return nil, errClosed
	}
	s := &session{endpoint: endpoint}
	r := request{path: "/v1/sessions", body: body, leaderOnly: leaderOnly}
	sent := time.Now()
	err := c.send(context.Background(), endpoint, r, s)
	s.received = time.Now()
	if err != nil {
		return nil, err
	}

	switch {
	case cluster != 0 && s.ClusterID != cluster:
		err = fmt.Errorf("%s belongs to cluster %d, not to %d", endpoint, s.ClusterID, cluster)
	case superseded[s.Incarnation]:
		err = fmt.Errorf("%s has the state from before a restore", endpoint)
	case s.received.Sub(sent) > callTimeout:
		err = errors.New(endpoint + " responded too slowly")
	}
	if err != nil {
		c.closeSession(s)
		return nil, err
	}

	for _, incarnation := range s.Superseded {
		superseded[incarnation] = true
	}
	s.ctx, s.end = context.WithCancel(c.ctx)
	c.publish(s, version)
	return s, nil
}

// describeProcess returns the body that opens a session, the version of the registrations in it, and the
// cluster that must respond, or 0 for any.
func (c *Client) describeProcess() (body object, version int, cluster uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	resources := []object{}
	for name := range c.resources {
		resources = append(resources, object{"resource": name})
	}
	body = object{"process": c.config.Process, "resources": resources}
	body.set(len(c.steps) > 0, "steps", slices.Sorted(maps.Keys(c.steps)))
	body.set(len(c.sagas) > 0, "sagas", slices.Sorted(maps.Keys(c.sagas)))

	// After its first session, the client stays with that cluster and its history.
	cluster = uint64(c.config.ClusterID)
	if old := c.current; old != nil {
		cluster = old.ClusterID
		body["known_epoch"] = object{"incarnation": old.Incarnation, "term": old.Term, "epoch": old.Epoch}
	}
	return body, c.version, cluster
}

// publish makes s the current session, and wakes the callers that wait for one.
func (c *Client) publish(s *session, version int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A registration during the request is unknown to the leader, and needs another session.
	if c.version != version {
		s.end()
	}

	c.current = s
	c.sessionErr = nil
	close(c.opened)
	c.opened = make(chan struct{})

	for _, r := range c.resources {
		notify(r.rescan)
	}
}

func (c *Client) closeSession(s *session) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout/2)
	defer cancel()
	// Best effort: if the request fails, the session expires.
	_ = c.send(ctx, s.endpoint, request{method: "DELETE", path: "/v1/sessions/" + s.ID}, nil)
}

// poll dispatches the commands of a session until a request fails.
func (c *Client) poll(s *session) {
	r := request{
		path: "/v1/sessions/" + s.ID + "/poll",
		body: object{"wait_ms": pollWait.Milliseconds()},
		wait: pollWait,
	}

	for {
		var response struct {
			ClockMs  int64 `json:"clock_ms"`
			Epoch    uint64
			Commands []*command
		}
		if err := c.send(s.ctx, s.endpoint, r, &response); err != nil {
			c.log.Debug("replacing the session", "error", err)
			return
		}

		// Update the epoch and the estimate of the leader's clock. The estimate only moves forward, because a
		// response that was delayed shows an earlier time.
		c.mu.Lock()
		s.Epoch = response.Epoch
		if response.ClockMs > s.nowMs() {
			s.ClockMs = response.ClockMs
			s.received = time.Now()
		}
		c.mu.Unlock()

		// Dispatch the commands. If none of them starts work, pause: the leader repeats them until it has
		// their reports, so the loop would otherwise spin.
		started := false
		for _, command := range response.Commands {
			command.session = s
			if c.dispatch(command) {
				started = true
			}
		}
		if !started && len(response.Commands) > 0 {
			sleep(s.ctx, reportPause)
		}
	}
}
