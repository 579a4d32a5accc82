package database

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/sqlconn"
)

const (
	turnTimeout     = 2 * time.Second // the longest wait of a write while the database is stalled
	writeErrorDelay = 5 * time.Second
	minFailures     = 3
	maxIdleTime     = 30 * time.Second
)

var errStalled = errors.New("an earlier write has timed out, and the database may be waiting for a standby")

// throttle tracks the prepares and local commits of a resource. After a timeout, it runs one at a time until
// one succeeds, because a session that waits for a standby outlives its socket, and such sessions would fill
// the server.
type throttle struct {
	resource string
	turn     chan struct{} // held by the only write while the database is stalled

	mu         sync.Mutex
	inFlight   int
	busySince  time.Time // the last success, or the end of the last pause
	lastActive time.Time // the last failure, or the last request for a connection
	failures   writeFailures
}

// writeFailures describes the failures since the last success.
type writeFailures struct {
	count   int
	stalled bool      // a write has timed out
	since   time.Time // the begin of the first attempt
	message string    // the error of the last attempt
}

func newThrottle(resource string) *throttle {
	return &throttle{resource: resource, turn: make(chan struct{}, 1)}
}

// admit runs a prepare or a local commit.
func (t *throttle) admit(write func() error) error {
	if t.isStalled() {
		select {
		case t.turn <- struct{}{}:
			defer func() { <-t.turn }()
		case <-time.After(turnTimeout):
			return errs.Transient.With(t.resource, errStalled)
		}
	}

	t.enter()
	err := write()
	t.leave(err)
	return err
}

func (t *throttle) isStalled() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failures.stalled
}

func (t *throttle) enter() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.inFlight == 0 {
		t.busySince = time.Now()
	}
	t.inFlight++
}

func (t *throttle) leave(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.inFlight--
	switch {
	case err == nil:
		t.busySince = time.Now()
		t.failures = writeFailures{}
	case !dialect.IsApplicationError(err):
		t.recordFailure(err, t.busySince)
		t.failures.stalled = t.failures.stalled || sqlconn.IsTimeout(err)
	}
}

// recordRequest notes that the application still uses the database, because writeError stops reporting failures
// after maxIdleTime without any use. New failures alone would not show that: work that waits for the locks of a
// hanging commit never attempts its own.
func (t *throttle) recordRequest() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastActive = time.Now()
}

// recordConnectFailure counts a failure to open a connection. It leaves no waiting session, so it limits
// nothing.
func (t *throttle) recordConnectFailure(err error, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recordFailure(err, began)
}

// recordFailure requires the mutex.
func (t *throttle) recordFailure(err error, began time.Time) {
	f := &t.failures
	f.count++
	f.since = cmp.Or(f.since, began)
	f.message = errs.Brief(err)
	t.lastActive = time.Now()
}

// writeError returns a message while the writes keep failing or hang, and otherwise "".
func (t *throttle) writeError() string {
	t.mu.Lock()
	defer t.mu.Unlock()

	f := t.failures
	keepsFailing := f.stalled || f.count >= minFailures
	switch {
	case keepsFailing && time.Since(f.since) >= writeErrorDelay && time.Since(t.lastActive) < maxIdleTime:
		return f.message
	case t.inFlight > 0 && time.Since(t.busySince) >= writeErrorDelay:
		return "commits have not returned for 5 s; check the server and its synchronous standby"
	}
	return ""
}
