package vow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	maxRemembered    = 4096 // finished branches in one generation
	maxQueuedReports = 10_000
	reportPause      = 3 * time.Millisecond
	reportDelay      = 20 * time.Millisecond // delays a report that nothing waits for
	noDelay          = 0

	maxBatchBytes  = 400 << 10 // the estimated size at which a batch of reports is full
	reportOverhead = 200       // bytes of a report without its output and its error
	maxEscapeBytes = 6         // the longest encoding of one byte in a JSON string
)

// unfinished is the action with which a branch is released while its phase two is still open.
const unfinished = ""

// command is an instruction from the leader.
type command struct {
	branchID
	Action, Resource, Traceparent string
	Step                          stepTask
	Run                           runTask

	session *session
}

// branchTable keeps commands away from the branches that this process is working on.
type branchTable struct {
	mu              sync.Mutex
	inUse           map[string]*command // by prepared name, with the command that waits for the release
	finished, older map[string]string   // two generations of the action that finished each branch
}

// claim marks a branch as in use, and reports whether it was free. Otherwise a non-nil waiter runs after the
// release.
func (t *branchTable) claim(name string, waiter *command) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	_, used := t.inUse[name]
	if !used {
		t.inUse[name] = nil
	} else if waiter != nil {
		t.inUse[name] = waiter
	}
	return !used
}

func (t *branchTable) isInUse(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, used := t.inUse[name]
	return used
}

func (t *branchTable) wasFinished(name, action string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.finished[name] == action || t.older[name] == action
}

// release marks a branch as free, remembers how it was finished, and returns the command that waited for it.
func (t *branchTable) release(name, finishedBy string) *command {
	t.mu.Lock()
	defer t.mu.Unlock()

	waiter := t.inUse[name]
	delete(t.inUse, name)

	if finishedBy != unfinished {
		if t.finished == nil || len(t.finished) == maxRemembered {
			t.older = t.finished
			t.finished = map[string]string{}
		}
		t.finished[name] = finishedBy
	}
	return waiter
}

// release ends the use of a branch. finishedBy is the action that finished it, which the caller reports, or
// unfinished.
func (c *Client) release(name, finishedBy string) {
	waiter := c.branches.release(name, finishedBy)
	if waiter != nil && finishedBy == unfinished {
		c.dispatch(waiter)
	}
}

// startOnce runs a command on its own goroutine, unless one with the same key is running.
func (c *Client) startOnce(key string, cmd *command, run func(*command)) bool {
	if _, running := c.running.LoadOrStore(key, true); running {
		return false
	}
	c.spawn(func() {
		defer c.running.Delete(key)
		run(cmd)
	})
	return true
}

// dispatch reports whether the command started any work.
func (c *Client) dispatch(cmd *command) bool {
	if cmd.Action == "run_saga" {
		key := fmt.Sprint(cmd.session.ID, " ", cmd.Run.Saga, " ", cmd.Nonce)
		return c.startOnce(key, cmd, c.runSaga)
	}

	// Validate the name, because its parts are formatted into SQL statements.
	name := cmd.branchID.String()
	if !preparedPattern.MatchString(name) || cmd.Nonce > maxNonce {
		c.log.Error("ignoring a command with an invalid branch", "branch", name)
		return false
	}

	switch cmd.Action {
	case "execute_step", "compensate_step":
		return c.startOnce(cmd.key()+" "+cmd.Action, cmd, c.runStep)
	case "prepare":
		return c.startOnce(cmd.key()+" "+cmd.Action, cmd, c.prepareShared)
	case "commit", "rollback":
		return c.startPhaseTwo(cmd, name)
	default:
		c.decline(cmd, "this SDK does not support the command "+cmd.Action)
		return false
	}
}

// startPhaseTwo reports whether it started to commit or roll back the branch with this prepared name.
func (c *Client) startPhaseTwo(cmd *command, name string) bool {
	// The nonce 0 denotes a shared branch that has not voted.
	if cmd.Action == "rollback" && cmd.Nonce == 0 {
		return c.startOnce(cmd.key()+" "+cmd.Action, cmd, func(cmd *command) {
			c.report(cmd.result(c.dropShared(cmd)), noDelay)
		})
	}

	if c.branches.wasFinished(name, cmd.Action) {
		c.report(cmd.result(nil), noDelay)
		return false
	}

	r := lookUp(c, c.resources, cmd.Resource)
	if r == nil {
		c.decline(cmd, "this process does not serve "+cmd.Resource)
		return false
	}
	if !c.branches.claim(name, cmd) {
		return false // the command waits for the release
	}

	b := &branch{branchID: cmd.branchID, resource: r}
	c.spawn(func() {
		err := b.finish(c.ctx, cmd.Action, cmd.Traceparent)
		c.report(cmd.result(err), noDelay)

		// Best effort: the entry of a shared branch also expires by itself.
		_ = c.dropShared(cmd)
	})
	return true
}

// decline requests that the leader send the command to another process.
func (c *Client) decline(cmd *command, reason string) {
	c.report(cmd.result(reassign{errors.New(reason)}), noDelay)
}

// reassign is a failure after which another process should get the command.
type reassign struct{ error }

func (r reassign) Unwrap() error { return r.error }

// report is the result of a command.
type report struct {
	branchID
	Action    string          `json:"action"`
	Completed bool            `json:"completed"`
	Error     string          `json:"error,omitempty"`
	Reassign  bool            `json:"reassign,omitempty"`
	Refused   bool            `json:"refused,omitempty"`
	Output    json.RawMessage `json:"output,omitempty"`
}

func (cmd *command) result(err error) report {
	r := report{branchID: cmd.branchID, Action: cmd.Action, Completed: err == nil}
	if err != nil {
		r.Error = brief(err)
		r.Reassign = errors.As(err, new(reassign))
	}
	return r
}

type reportQueue struct {
	ready chan struct{}
	mu    sync.Mutex
	items []report
}

// report queues a result for at most the delay. A full queue drops it, and the leader resends its command.
func (c *Client) report(r report, delay time.Duration) {
	q := &c.reports
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.items) < maxQueuedReports {
		q.items = append(q.items, r)
	}

	// The first report in the queue starts the timer for all that follow.
	if delay == noDelay {
		notify(q.ready)
	} else if len(q.items) == 1 {
		time.AfterFunc(delay, func() { notify(q.ready) })
	}
}

// keepReporting sends the queued reports until the client is closed.
func (c *Client) keepReporting() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.reports.ready:
		}

		s, err := c.session(c.ctx)
		if err != nil {
			continue
		}

		// Close lets the last batch arrive, because no process may be left to repeat its commands.
		sent := c.sendReports(context.Background(), s)
		if sent {
			sleep(c.ctx, reportPause)
		}
	}
}

// sendReports sends one batch, and reports whether there was one.
func (c *Client) sendReports(ctx context.Context, s *session) bool {
	batch := c.reports.takeBatch()
	if len(batch) == 0 {
		return false
	}

	// A lost batch is not retried, because the leader resends its commands.
	r := request{path: "/v1/sessions/" + s.ID + "/reports", body: object{"reports": batch}}
	if err := c.callOn(ctx, s, r, nil); isRejected(err) {
		c.log.Warn("the coordinator rejected reports", "error", err)
	}
	return true
}

// takeBatch removes and returns the oldest reports, as many as fit into a request.
func (q *reportQueue) takeBatch() []report {
	q.mu.Lock()
	defer q.mu.Unlock()

	count, size := 0, 0
	for count < len(q.items) && size < maxBatchBytes {
		r := &q.items[count]
		size += reportOverhead + len(r.Output) + maxEscapeBytes*len(r.Error)
		count++
	}

	batch := q.items[:count]
	q.items = q.items[count:]
	if len(q.items) > 0 {
		notify(q.ready)
	}
	return batch
}
