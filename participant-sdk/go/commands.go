package vow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// startOnce runs a command on its own goroutine, unless one with the same key is running.
func (c *Client) startOnce(key string, cmd *wire.Command, run func(*wire.Command)) bool {
	if _, running := c.running.LoadOrStore(key, true); running {
		return false
	}
	c.workers.Go(func() {
		defer c.running.Delete(key)
		run(cmd)
	})
	return true
}

// workKey returns the key under which the repetitions of a command for a branch or a step run only once.
func workKey(cmd *wire.Command) string { return cmd.Key() + " " + string(cmd.Action) }

// servedNames returns the names to announce, which exclude each rejected database and its steps.
func (c *Client) servedNames() (resources, steps, sagas []string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	isRejected := func(name string) bool {
		r := c.resources[name]
		return r != nil && r.checker.Rejection() != nil
	}
	resources = slices.DeleteFunc(slices.Sorted(maps.Keys(c.resources)), isRejected)
	steps = slices.DeleteFunc(slices.Sorted(maps.Keys(c.steps)), func(step string) bool {
		service, _, _ := strings.Cut(step, "/")
		return isRejected(service)
	})
	return resources, steps, slices.Sorted(maps.Keys(c.sagas))
}

func (c *Client) receive(s *session.Session, cmd *wire.Command) bool {
	if cmd.Action != wire.RunSaga {
		return c.dispatch(cmd)
	}

	key := fmt.Sprint(s.ID, " ", cmd.Run.Saga, " ", cmd.Nonce)
	return c.startOnce(key, cmd, func(cmd *wire.Command) {
		if run := lookUp(c.process, c.sagas, cmd.Run.Name); run != nil {
			run(s, cmd)
		}
	})
}

// dispatch reports whether a command for a branch or a step started any work.
func (c *Client) dispatch(cmd *wire.Command) bool {
	// Validate the name, because its parts are formatted into SQL statements.
	name := cmd.BranchID.String()
	if !cmd.IsValid() {
		c.log.Error("ignoring a command with an invalid branch", "branch", name)
		return false
	}

	switch cmd.Action {
	case wire.ExecuteStep, wire.CompensateStep:
		run := lookUp(c.process, c.steps, cmd.Resource)
		if run == nil {
			run = stepHandler{process: c.process}.run
		}
		return c.startOnce(workKey(cmd), cmd, run)
	case wire.Prepare:
		return c.startOnce(workKey(cmd), cmd, c.prepareShared)
	case wire.Commit, wire.Rollback:
		return c.startPhaseTwo(cmd, name)
	default:
		c.decline(cmd, "this SDK does not support the command "+string(cmd.Action))
		return false
	}
}

// startPhaseTwo reports whether it started to commit or roll back the branch with this prepared name.
func (c *Client) startPhaseTwo(cmd *wire.Command, name string) bool {
	// The nonce 0 denotes a shared branch that has not voted.
	if cmd.Action == wire.Rollback && cmd.Nonce == 0 {
		return c.startOnce(workKey(cmd), cmd, func(cmd *wire.Command) {
			c.cluster.Report(resultOf(cmd, c.dropShared(cmd)), session.NoDelay)
		})
	}

	if c.branches.wasFinished(name, cmd.Action) {
		c.cluster.Report(resultOf(cmd, nil), session.NoDelay)
		return false
	}

	r := lookUp(c.process, c.resources, cmd.Resource)
	if r == nil {
		c.decline(cmd, "this process does not serve "+cmd.Resource)
		return false
	}
	if !c.branches.claim(name, func() { c.dispatch(cmd) }) {
		return false // the command waits for the release
	}

	b := &branch{BranchID: cmd.BranchID, resource: r}
	c.workers.Go(func() {
		err := b.finishOnCommand(c.ctx, cmd)
		if cmd.Action == wire.Commit {
			c.cluster.ReportUrgently(resultOf(cmd, err))
		} else {
			c.cluster.Report(resultOf(cmd, err), session.NoDelay)
		}

		// Best effort: the entry of a shared branch also expires by itself.
		_ = c.dropShared(cmd)
	})
	return true
}

// decline requests that the leader send the command to another process.
func (c *Client) decline(cmd *wire.Command, reason string) {
	c.cluster.Report(resultOf(cmd, reassign{errors.New(reason)}), session.NoDelay)
}

// dropShared removes the shared branch that a command names, if this process has it.
func (p *process) dropShared(cmd *wire.Command) error {
	s, err := p.takeShared(cmd.Key(), cmd.Resource)
	if s != nil {
		s.remove()
	}
	return err
}

// prepareShared executes the command prepare: it votes for a shared branch or a receipt.
func (c *Client) prepareShared(cmd *wire.Command) {
	if cmd.Branch != wire.BranchName(sharedPath, cmd.Resource) {
		c.respondWithVote(cmd, wire.Vote{
			Preparation: wire.Preparation{Branch: cmd.Branch, Nonce: receiptNonce},
			Resource:    cmd.Resource,
			Kind:        "read_only",
			Enlistment:  receiptEnlistment,
		})
		return
	}

	s, err := c.takeShared(cmd.Key(), cmd.Resource)
	if err != nil {
		c.cluster.Report(resultOf(cmd, err), session.NoDelay)
		return
	}

	// Start with a refusal, which stands if the branch is lost or fails to prepare.
	unprepared := wire.Preparation{Branch: cmd.Branch, Nonce: wire.NewNonce()}
	ballot := wire.Vote{Preparation: unprepared, Resource: cmd.Resource, Kind: "refused"}
	if s != nil {
		ballot.Preparation = s.Preparation
		ballot.Enlistment = s.enlistment
		if err := s.prepareOnce(cmd.Traceparent); err != nil {
			ballot.Error = wire.NewRefusal(err)
		} else {
			ballot.Kind = "prepared"
		}
	}

	v := c.respondWithVote(cmd, ballot)
	switch {
	case s == nil:
	case !s.isPrepared:
		s.remove()
	default:
		// After any verdict other than a rollback, or none, the vote may count, so the branch stays prepared.
		s.release(unfinished)
		s.put()
		if v.Verdict == "rolled_back" {
			c.dispatch(&wire.Command{BranchID: s.BranchID, Action: wire.Rollback, Resource: cmd.Resource})
		}
	}
}

// respondWithVote sends the vote and the report for the command prepare. Without a response, the verdict is zero.
func (p *process) respondWithVote(cmd *wire.Command, ballot wire.Vote) wire.Verdict {
	ctx, cancel := context.WithTimeout(p.ctx, session.CallTimeout)
	defer cancel()

	v, err := p.cluster.SendVote(ctx, cmd.XID, ballot)
	p.cluster.Report(resultOf(cmd, err), session.NoDelay)
	return v
}
