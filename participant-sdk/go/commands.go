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
	reportDelay      = 20 * time.Millisecond // of a report that nothing waits for
)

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

// claim marks a branch as in use, and reports whether it was free. Otherwise a non-nil waiter runs after the release.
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

// release ends the use of a branch. finishedBy is the action that finished it, which the caller reports, or empty.
func (c *Client) release(name, finishedBy string) {
	t := &c.branches
	t.mu.Lock()
	waiter := t.inUse[name]
	delete(t.inUse, name)
	if finishedBy != "" {
		if t.finished == nil || len(t.finished) == maxRemembered {
			t.finished, t.older = map[string]string{}, t.finished
		}
		t.finished[name] = finishedBy
	}
	t.mu.Unlock()
	if waiter != nil && finishedBy == "" {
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
	name, r := cmd.branchID.String(), lookUp(c, c.resources, cmd.Resource)
	switch {
	case cmd.Action == "run_saga":
		return c.startOnce(fmt.Sprint(cmd.session.ID, " ", cmd.Run.Saga, " ", cmd.Nonce), cmd, c.runSaga)
	case !preparedPattern.MatchString(name) || cmd.Nonce > maxNonce:
		c.log.Error("ignoring a command with an invalid branch", "branch", name)
	case cmd.Action == "execute_step" || cmd.Action == "compensate_step":
		return c.startOnce(cmd.key()+" "+cmd.Action, cmd, c.runStep)
	case cmd.Action != "commit" && cmd.Action != "rollback":
		c.report(cmd.result(reassign{errors.New("this SDK does not support the command " + cmd.Action)}), 0)
	case cmd.Action == "rollback" && cmd.Nonce == 0, c.branches.wasFinished(name, cmd.Action):
		c.report(cmd.result(nil), 0)
	case r == nil:
		c.report(cmd.result(reassign{errors.New("this process does not serve " + cmd.Resource)}), 0)
	case c.branches.claim(name, cmd):
		b := &branch{branchID: cmd.branchID, resource: r}
		c.spawn(func() { c.report(cmd.result(b.finish(c.ctx, cmd.Action, cmd.Traceparent)), 0) })
		return true
	}
	return false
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
		r.Error, r.Reassign = brief(err), errors.As(err, new(reassign))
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
	if delay == 0 {
		notify(q.ready)
	} else if len(q.items) == 1 {
		time.AfterFunc(delay, func() { notify(q.ready) })
	}
}

func (c *Client) keepReporting() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.reports.ready:
		}
		// Close lets the last batch arrive, because no process may be left to repeat its commands.
		if s, err := c.session(c.ctx); err == nil && c.sendReports(context.Background(), s) {
			sleep(c.ctx, reportPause)
		}
	}
}

// sendReports sends one batch, and reports whether there was one.
func (c *Client) sendReports(ctx context.Context, s *session) bool {
	q := &c.reports
	q.mu.Lock()
	n := 0
	for size := 0; n < len(q.items) && size < 400<<10; n++ {
		size += 200 + len(q.items[n].Output) + 6*len(q.items[n].Error) // an escape is at most 6 bytes
	}
	batch := q.items[:n]
	if q.items = q.items[n:]; len(q.items) > 0 {
		notify(q.ready)
	}
	q.mu.Unlock()
	if n == 0 {
		return false
	}
	r := request{path: "/v1/sessions/" + s.ID + "/reports", body: object{"reports": batch}}
	if err := c.callOn(ctx, s, r, nil); isRejected(err) {
		c.log.Warn("the coordinator rejected reports", "error", err)
	}
	return true
}
