package vow

// This file runs the steps of sagas, so that the database work of a step and of its compensation each take effect at
// most once.
//
// The coordinator repeats a command until a process reports its result, and an attempt can be delayed for any time.
// If a process commits a charge and crashes before its report, the next attempt would charge again. If the saga gives
// up and compensates while a slow attempt is still on its way, the refund would return money that was never taken,
// and the charge would follow it.
//
// The rule is that each step has one row in vow_branch, which changes in the same local transaction as the callback's
// work. An execution inserts the row first. If it exists, the callback does not run, and the row supplies the earlier
// output or refusal. A refusal rolls that transaction back, so a second one records it. A compensation runs its
// callback if the row says that the step has committed, and leaves the row cancelled, which refuses a late execution.
//
// A step that an operator has completed manually is compensated even though no execution has committed its row.
// A plain step has no database, and gets none of this.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"vow.invalid/vow/internal/database"
	"vow.invalid/vow/internal/dialect"
	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

const maxOutputBytes = 64 << 10

// Step is the callbacks of a saga step. Inputs and outputs travel as JSON. The coordinator retries a callback
// until it succeeds, or until Execute returns [Refuse].
type Step[In, Out any] struct {
	Execute func(ctx context.Context, input In) (Out, error)
	// Compensate may be nil for the pivot and later steps.
	Compensate func(ctx context.Context, input In, output Out) error
}

// StepWithoutOutput returns the [Step] for callbacks that have no output. compensate may be nil.
func StepWithoutOutput[In any](execute, compensate func(ctx context.Context, input In) error) Step[In, any] {
	var step Step[In, any]
	step.Execute = func(ctx context.Context, input In) (any, error) { return nil, execute(ctx, input) }
	if compensate != nil {
		step.Compensate = func(ctx context.Context, input In, _ any) error { return compensate(ctx, input) }
	}
	return step
}

// RegisterStep serves the step "<name of db>/<action>". Each callback runs in a local transaction, which
// travels in its context, and takes effect exactly once.
func RegisterStep[In, Out any](ctx context.Context, db Database, action string, step Step[In, Out]) error {
	r := db.resource()
	if err := r.db.EnsureTableID(ctx); err != nil {
		return err
	}
	return step.register(r.process, r, r.name+"/"+action)
}

// RegisterPlainStep serves the step "<service>/<action>" without a database. Its callbacks must be
// idempotent, and Compensate must also handle a step that never ran; see [IdempotencyKey].
func RegisterPlainStep[In, Out any](c *Client, name string, step Step[In, Out]) error {
	return step.register(c.process, nil, name)
}

// stepHandler is a Step on JSON.
type stepHandler struct {
	process    *process
	resource   *Resource // nil for a plain step
	execute    func(ctx context.Context, input []byte) ([]byte, error)
	compensate func(ctx context.Context, input, output []byte) error
}

func (s Step[In, Out]) register(p *process, r *Resource, name string) error {
	service, action, _ := strings.Cut(name, "/")
	if checkName(service) != nil || checkName(action) != nil || strings.Contains(action, "/") {
		return errs.BadOptions.With("the step name '"+name+"' is invalid",
			"use two parts of 1 to 64 bytes, joined by one '/'")
	}
	if err := checkEncodable(name, reflect.TypeFor[In](), reflect.TypeFor[Out]()); err != nil {
		return err
	}

	h := stepHandler{process: p, resource: r}
	h.execute = func(ctx context.Context, rawInput []byte) ([]byte, error) {
		return s.executeJSON(ctx, name, rawInput)
	}
	if s.Compensate != nil {
		h.compensate = s.compensateJSON
	}
	return announce(p, p.steps, name, h.run)
}

func (s Step[In, Out]) executeJSON(ctx context.Context, name string, rawInput []byte) ([]byte, error) {
	var input In
	if err := wire.Unmarshal(rawInput, &input); err != nil {
		return nil, err
	}
	if err := checkFieldNames[In](name, rawInput); err != nil {
		return nil, err
	}

	output, err := s.Execute(ctx, input)
	if err != nil {
		return nil, err
	}

	raw, err := wire.Marshal(&output) // a marshaler may have a pointer receiver
	if len(raw) > maxOutputBytes {
		return nil, errs.OutputTooLong.With(name, len(raw))
	}
	return raw, err
}

func (s Step[In, Out]) compensateJSON(ctx context.Context, rawInput, rawOutput []byte) error {
	if string(rawOutput) == `""` {
		rawOutput = nil // the step had no output
	}

	var input In
	var output Out
	if err := errors.Join(wire.Unmarshal(rawInput, &input), wire.Unmarshal(rawOutput, &output)); err != nil {
		return err
	}
	return s.Compensate(ctx, input, output)
}

var errOtherAttempt = errors.New("another attempt at the step is running")

// run executes or compensates the step, and reports the result. A handler without callbacks declines the command.
func (h stepHandler) run(cmd *wire.Command) {
	p := h.process
	ctx, span := p.startSpan(p.ctx, "vow.saga_step", cmd.Traceparent)

	var output []byte
	outcome := Outcome("completed")
	err := errs.Protect(func() (err error) {
		// Another process may be connected to the right database.
		if h.resource != nil {
			if err := h.resource.checker.Require(ctx); err != nil {
				return reassign{err}
			}
		}

		switch {
		case h.execute == nil:
			return reassign{errs.StepUnknown.With(cmd.Resource)}
		case cmd.Action == wire.CompensateStep:
			outcome = "compensated"
			return h.runCompensation(ctx, cmd)
		}
		output, err = h.runExecution(ctx, cmd)
		return err
	})

	// Derive the report and the span's outcome from the result.
	result := resultOf(cmd, err)
	failure := Outcome("failed")
	switch {
	case err == errOtherAttempt:
		outcome = "duplicate"
		err = nil
	case err == nil && outcome == "completed":
		result.Output = outputJSON(output)
	case errs.As[*refusal](err) != nil && cmd.Action == wire.ExecuteStep && cmd.Step.MayRefuse:
		result.Refused = true
		failure = "refused"
	case err != nil && p.ctx.Err() == nil:
		p.log.WarnContext(ctx, "a saga step failed",
			"saga", cmd.Step.Saga, "step", cmd.Resource, "error", err)
	}

	span.set("vow.saga", cmd.Step.Saga).set("vow.name", cmd.Step.Name).set("vow.resource", cmd.Resource)
	span.end(cmd.XID, err, outcome, failure)

	// Another attempt has locked the row, and will report its result. A failure from this one would count as an
	// attempt of the step, although nothing has gone wrong.
	if outcome != "duplicate" {
		p.cluster.Report(result, session.NoDelay)
	}
}

// outputJSON returns the stored output of a step as valid JSON.
func outputJSON(output []byte) json.RawMessage {
	raw := json.RawMessage(cmp.Or(string(output), "null"))
	if !json.Valid(raw) {
		raw, _ = wire.Marshal(string(output)) // another SDK has stored plain text
	}
	return raw
}

func stepRow(cmd *wire.Command, state string, payload []byte) database.Barrier {
	_, action, _ := strings.Cut(cmd.Resource, "/")
	return database.Barrier{Nonce: 1, Kind: "step", Action: action, State: state, Payload: payload}
}

// runExecution returns a refusal only if no attempt has taken effect, or can take effect later.
func (h stepHandler) runExecution(ctx context.Context, cmd *wire.Command) (output []byte, err error) {
	execute := func(ctx context.Context) (err error) {
		if cmd.Step.Compensable && h.compensate == nil {
			return Refuse("the step " + cmd.Resource + " has no compensation, but precedes the pivot")
		}
		output, err = h.execute(ctx, cmd.Step.Input)
		return err
	}

	r := h.resource
	if r == nil {
		err = execute(withKey(ctx, cmd.BranchID))
		return output, err
	}

	// Add the row and run the callback in one local transaction, so that the step takes effect at most once.
	err = r.transact(ctx, r.db.Pools.Work, cmd.BranchID, func(l *local) error {
		added, err := l.claimStep(ctx, stepRow(cmd, "attempting", nil), &output)
		if !added {
			return err
		}
		if err := l.call(ctx, execute); err != nil {
			return err
		}
		return l.Set(ctx, "committed", output)
	})
	if errs.As[*refusal](err) == nil || !cmd.Step.MayRefuse {
		return output, err
	}

	// Record the refusal in a new transaction, because the first has rolled back its row. Without a row,
	// another attempt could take effect after the refusal was reported.
	refused := err
	err = r.transact(ctx, r.db.Pools.Work, cmd.BranchID, func(l *local) error {
		added, err := l.claimStep(ctx, stepRow(cmd, "cancelled", []byte(errs.Brief(refused))), &output)
		if !added {
			refused = nil // the row of an earlier attempt decides
		}
		return err
	})
	return output, cmp.Or(err, refused)
}

// claimStep adds the row of a step. If there is one, it yields the result of that earlier attempt instead: it
// sets output, or returns the refusal.
//
// The primary can show a row that its standbys lack, and a failover would then lose a result that this attempt has
// reported. So Find updates the row, and transact commits in both cases, which waits for the standbys.
func (l *local) claimStep(ctx context.Context, row database.Barrier, output *[]byte) (added bool, err error) {
	added, err = l.Add(ctx, row, database.NoDeadline)
	if dialect.IsLockTimeout(err) {
		return false, errOtherAttempt
	}
	if added || err != nil {
		return added, err
	}

	earlier, err := l.Find(ctx)
	switch {
	case err != nil:
		return false, err
	case earlier.State == "committed":
		*output = earlier.Payload
		return false, nil
	case earlier.State == "cancelled":
		return false, Refuse(cmp.Or(string(earlier.Payload), "the step is already compensated"))
	}
	return false, errs.StepInDoubt.With()
}

// runCompensation undoes the step if it took effect, and otherwise ensures that it never does.
func (h stepHandler) runCompensation(ctx context.Context, cmd *wire.Command) error {
	task, r := cmd.Step, h.resource
	compensate := func(ctx context.Context, output []byte) error {
		if h.compensate == nil {
			return reassign{errs.MissingCompensation.With(cmd.Resource)}
		}
		return h.compensate(ctx, task.Input, output)
	}

	if r == nil {
		if h.compensate == nil && task.Output == nil {
			return nil // runExecution refuses such a step, so it has not run
		}
		return compensate(withKey(ctx, cmd.BranchID), task.Output)
	}

	return r.transact(ctx, r.db.Pools.Work, cmd.BranchID, func(l *local) error {
		output, tookEffect, err := l.findEffect(ctx, cmd)
		if err != nil || !tookEffect {
			return err
		}

		// Change the row before the callback runs. A callback that wrongly commits the local transaction then
		// commits the row with its work. Otherwise each retry would compensate again.
		if err := l.Set(ctx, "cancelled", nil); err != nil {
			return err
		}
		return l.call(ctx, func(ctx context.Context) error { return compensate(ctx, output) })
	})
}

// findEffect reports whether a step has an effect that must be compensated, and returns its output. It adds
// the step's row if there is none.
func (l *local) findEffect(ctx context.Context, cmd *wire.Command) (output []byte, tookEffect bool, err error) {
	task := cmd.Step

	// Without a row, the step has not run, and a cancelled one keeps it from running later. But if an operator has
	// completed the step manually, it has an effect although no execution has added its row.
	row := stepRow(cmd, "cancelled", nil)
	if task.Manual {
		row = stepRow(cmd, "committed", task.Output)
	}
	added, err := l.Add(ctx, row, database.NoDeadline)
	if err == nil && !added {
		row, err = l.Find(ctx)
	}

	switch {
	case added && !task.Manual && task.Output != nil:
		// The coordinator has an output, so the step has run and its row is lost. Fail, which rolls back the
		// new row. Otherwise the retry would find that row, and succeed without compensating.
		return nil, false, errs.StepRowLost.With(cmd.Resource)
	case err != nil || row.State == "cancelled":
		return nil, false, err
	case row.State == "attempting" && task.Manual:
		return task.Output, true, nil
	case row.State != "committed":
		return nil, false, errs.StepInDoubt.With()
	}
	return row.Payload, true, nil
}
