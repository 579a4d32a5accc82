// Package session is the connection to a cluster. It finds the leader, keeps a session with it, repeats requests,
// receives commands, and sends their reports. It knows neither transactions nor databases.
package session

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"vow.invalid/vow/internal/async"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

const (
	CallTimeout = 2 * time.Second
	pollWait    = 1 * time.Second // for which the leader holds a poll without commands
	RetryPause  = 20 * time.Millisecond

	// While there is no session, the client logs warnings.
	firstWarningDelay = time.Second
	warningInterval   = 10 * time.Second
)

// ErrOutage means that the client has had no session for Config.CoordinatorTimeout.
var ErrOutage = errors.New("no session for longer than Config.CoordinatorTimeout")

// Config configures a [Client]. It has no defaults.
type Config struct {
	Endpoints      []string // URLs
	ClusterID      uint32   // 0 accepts the first cluster that responds
	Process, Token string
	TLS            *tls.Config
	Log            *slog.Logger

	// CoordinatorTimeout is the time without a session after which an outage begins.
	CoordinatorTimeout time.Duration

	// Served returns the names for which the leader may send commands.
	Served func() (resources, steps, sagas []string)
	// Receive reports whether the command has started any work. It must not block.
	Receive func(*Session, *wire.Command) bool
}

// Client keeps a session with the leader of a cluster, and sends requests through it.
type Client struct {
	config    Config
	transport *http.Transport
	workers   *async.Group
	ctx       context.Context // of the workers
	reports   reportQueue

	mu         sync.Mutex // guards the fields below
	current    *Session   // the latest session, which may have ended
	opened     chan struct{}
	outage     chan struct{} // closed when an outage begins, and replaced with each session
	sessionErr error         // the reason why no session can be opened
	version    int           // counts the calls of Renew
}

// NewClient returns a client that works from [Client.Start] until the workers stop.
func NewClient(workers *async.Group, config Config) *Client {
	transport := &http.Transport{
		TLSClientConfig:     config.TLS,
		TLSHandshakeTimeout: CallTimeout,
		MaxIdleConnsPerHost: 256,
		IdleConnTimeout:     20 * time.Second,
		DisableCompression:  true,
	}
	return &Client{
		config:    config,
		transport: transport,
		workers:   workers,
		ctx:       workers.Context(),
		reports:   reportQueue{ready: make(chan struct{}, 1), urgent: make(chan struct{}, 1)},
		opened:    make(chan struct{}),
		outage:    make(chan struct{}),
	}
}

// Start connects in the background.
func (c *Client) Start() {
	c.scheduleOutage()
	c.workers.Go(c.keepSession)
	c.workers.Go(c.keepReporting)
}

// Renew replaces the session, so that the leader learns of a change in the result of Config.Served.
func (c *Client) Renew() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.version++
	if c.current != nil {
		c.current.End()
	}
}

// Close sends the remaining reports and the last requests, and ends the session. The workers must have stopped.
// Unless isOrderly, the session expires, and so the leader takes the process for a dead one.
func (c *Client) Close(last []Request, isOrderly bool) {
	defer c.transport.CloseIdleConnections()
	s := c.current
	if s == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), CallTimeout)
	defer cancel()

	for c.sendReports(ctx, s) { // until the queue is empty
	}
	for _, r := range last {
		_ = c.send(ctx, s.endpoint, r, nil) // best effort: whatever the request ends also expires
	}
	if isOrderly {
		c.closeSession(s, s.endpoint)
	}
}

// Session returns the current session, waiting for one until ctx ends.
func (c *Client) Session(ctx context.Context) (*Session, error) { return c.await(ctx, false) }

// SessionUnlessOutage is like [Client.Session], but fails with [ErrOutage] during an outage. It is for work that
// can still fail without an effect.
func (c *Client) SessionUnlessOutage(ctx context.Context) (*Session, error) {
	return c.await(ctx, true)
}

// Current returns the open session, or nil. It never waits.
func (c *Client) Current() *Session {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.current == nil || c.current.Ctx.Err() != nil {
		return nil
	}
	return c.current
}

func (c *Client) await(ctx context.Context, failFast bool) (*Session, error) {
	for {
		c.mu.Lock()
		s, opened, outage, cause := c.current, c.opened, c.outage, c.sessionErr
		c.mu.Unlock()
		if !failFast {
			outage = nil // never ready
		}

		switch {
		case c.ctx.Err() != nil:
			return nil, errs.ErrClosed
		case ctx.Err() != nil:
			return nil, withCause(ctx.Err(), cause)
		case s != nil && s.Ctx.Err() == nil:
			return s, nil
		case isClosed(outage):
			return nil, withCause(ErrOutage, cause)
		}

		select {
		case <-opened:
		case <-outage:
		case <-ctx.Done():
		case <-c.ctx.Done():
		}
	}
}

// withCause adds the reason why no session can be opened, if that is known yet.
func withCause(err, cause error) error {
	if cause == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}

func isClosed(signal chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// scheduleOutage starts the coordinator timeout, once for each loss of a session. The timer needs no
// cancellation, because the next session replaces its channel.
func (c *Client) scheduleOutage() {
	c.mu.Lock()
	defer c.mu.Unlock()

	outage := c.outage
	time.AfterFunc(c.config.CoordinatorTimeout, func() { close(outage) })
}

// Opened returns a channel that is closed when the next session opens.
func (c *Client) Opened() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.opened
}

// keepSession opens a session, polls it until it ends, and starts again.
func (c *Client) keepSession() {
	order := slices.Clone(c.config.Endpoints)
	superseded := map[uint64]bool{}
	failures := 0
	warnAt := time.Now().Add(firstWarningDelay)
	var previous *Session

	for c.ctx.Err() == nil {
		s, err := c.openAny(order, superseded)
		if err != nil {
			if time.Now().After(warnAt) && c.ctx.Err() == nil {
				warnAt = time.Now().Add(warningInterval)
				c.config.Log.Warn("cannot reach the cluster's leader", "error", err)
			}
			async.Sleep(c.ctx, async.Backoff(failures, 50*time.Millisecond, 100*time.Millisecond))
			failures++
			continue
		}

		// Repeat the close of the previous session, whose endpoint may have failed. If it expired instead, the
		// leader would roll back the transactions that began in it.
		if old := previous; old != nil && old.Incarnation == s.Incarnation && old.Term == s.Term {
			c.workers.Go(func() { c.closeSession(old, s.endpoint) })
		}
		previous = s

		c.poll(s)
		failures = 0
		warnAt = time.Now().Add(firstWarningDelay)
		s.End()
		c.scheduleOutage()
		c.workers.Go(func() { c.closeSession(s, s.endpoint) })

		// The endpoint may be frozen, so it goes last.
		order = slices.DeleteFunc(order, func(e string) bool { return e == s.endpoint })
		order = append(order, s.endpoint)
	}
}

// openAny tries each endpoint as the leader, and then those that responded as followers.
func (c *Client) openAny(order []string, superseded map[uint64]bool) (*Session, error) {
	var last error
	candidates := slices.Clone(order)
	for i := 0; i < len(candidates); i++ {
		leaderOnly := i < len(order)
		s, err := c.open(candidates[i], leaderOnly, superseded)
		if err == nil {
			return s, nil
		}

		if leaderOnly && errs.As[*APIError](err) != nil {
			candidates = append(candidates, candidates[i])
		}
		// A denial is the most useful error for the application, so later ones do not replace it.
		if !IsDenied(last) {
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
func (c *Client) open(endpoint string, leaderOnly bool, superseded map[uint64]bool) (*Session, error) {
	body, version, cluster := c.describeProcess()

	// Close does not interrupt the request, because the leader would send commands to the orphaned session.
	if c.ctx.Err() != nil {
		return nil, errs.ErrClosed
	}
	s := &Session{endpoint: endpoint}
	r := Request{Path: "/v1/sessions", Body: body, leaderOnly: leaderOnly}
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
	case s.received.Sub(sent) > CallTimeout:
		err = errors.New(endpoint + " responded too slowly")
	}
	if err != nil {
		c.closeSession(s, endpoint)
		return nil, err
	}

	for _, incarnation := range s.Superseded {
		superseded[incarnation] = true
	}
	s.Ctx, s.End = context.WithCancel(c.ctx)
	c.publish(s, version)
	return s, nil
}

// describeProcess returns the body that opens a session, the version of the names in it, and the cluster that
// must respond, or 0 for any.
func (c *Client) describeProcess() (body wire.Object, version int, cluster uint64) {
	// Read the version before the names, so that publish notices any name that the body lacks.
	c.mu.Lock()
	version, old := c.version, c.current
	c.mu.Unlock()
	names, steps, sagas := c.config.Served()

	resources := []wire.Object{}
	for _, name := range names {
		resources = append(resources, wire.Object{"resource": name})
	}
	body = wire.Object{"process": c.config.Process, "resources": resources}
	body.Set(len(steps) > 0, "steps", steps)
	body.Set(len(sagas) > 0, "sagas", sagas)

	// After its first session, the client stays with that cluster and its history.
	cluster = uint64(c.config.ClusterID)
	if old != nil {
		cluster = old.ClusterID
		body["known_epoch"] = old.knownEpoch()
	}
	return body, version, cluster
}

// publish makes s the current session, and wakes the callers that wait for one.
func (c *Client) publish(s *Session, version int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A registration during the request is unknown to the leader, and needs another session.
	if c.version != version {
		s.End()
	}

	c.current = s
	c.sessionErr = nil
	c.outage = make(chan struct{})
	close(c.opened)
	c.opened = make(chan struct{})
}

func (c *Client) closeSession(s *Session, endpoint string) {
	ctx, cancel := context.WithTimeout(context.Background(), CallTimeout/2)
	defer cancel()
	// Best effort: if the request fails, the session expires.
	_ = c.send(ctx, endpoint, Request{Method: "DELETE", Path: "/v1/sessions/" + s.ID}, nil)
}

// poll dispatches the commands of a session until a request fails.
func (c *Client) poll(s *Session) {
	r := Request{
		Path: "/v1/sessions/" + s.ID + "/poll",
		Body: wire.Object{"wait_ms": pollWait.Milliseconds()},
		Wait: pollWait,
	}

	for {
		var response struct {
			ClockMs  int64 `json:"clock_ms"`
			Epoch    uint64
			Commands []*wire.Command
		}
		if err := c.send(s.Ctx, s.endpoint, r, &response); err != nil {
			c.config.Log.Debug("replacing the session", "error", err)
			return
		}

		s.observe(response.Epoch, response.ClockMs)

		// Dispatch the commands. If none of them starts work, pause: the leader repeats them until it has
		// their reports, so the loop would otherwise spin.
		started := false
		for _, command := range response.Commands {
			if c.config.Receive(s, command) {
				started = true
			}
		}
		if !started && len(response.Commands) > 0 {
			async.Sleep(s.Ctx, reportPause)
		}
	}
}
