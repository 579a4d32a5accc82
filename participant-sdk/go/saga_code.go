package vow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"time"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/session"
	"vow.invalid/vow/internal/wire"
)

// ErrRunEnded is returned by the methods of a [Saga] when this run of its function is over: a step takes
// long, the saga has aborted, or the connection was lost. The function must return. Its result is ignored,
// and the coordinator runs it again if there is more to do.
var ErrRunEnded = errors.New("vow: this run of the saga has ended")

// Saga is one run of a saga as code. It is valid only within the function, and is not safe for concurrent
// use.
//
// The methods that take an output decode JSON into it, unless it is nil. The names of steps and signals have
// 1 to 64 letters, digits, '-' and '_'.
type Saga struct {
	ID string

	process  *process
	session  *session.Session
	recorded int // steps that the coordinator has
	position int
	ended    bool
	output   json.RawMessage // of the latest step
	received []string        // the names of signals
	fault    error           // the latest error that the SDK has raised in this run
}

var sagaNamePattern = regexp.MustCompile(`^[\w-]{1,64}$`)

// RegisterSaga serves a saga as code. The coordinator records each step, and after an interruption runs fn
// again from the start, in any process, with the recorded outputs. fn must therefore be deterministic, and
// have effects only through the Saga.
//
// An error of fn's own aborts the saga, which compensates its steps. A panic does not, and neither does an error
// that fn passes on from a method of the Saga, or an input that cannot be decoded. `vow status` then reports the
// saga, and the coordinator runs fn again.
func RegisterSaga[In, Out any](c *Client, name string, fn func(*Saga, In) (Out, error)) error {
	if !sagaNamePattern.MatchString(name) {
		return errs.BadOptions.With("the saga name '"+name+"' is invalid",
			"use 1 to 64 letters, digits, '-' and '_'")
	}
	if err := checkEncodable(name, reflect.TypeFor[In](), reflect.TypeFor[Out]()); err != nil {
		return err
	}

	decodeAndCall := func(s *Saga, raw json.RawMessage) (any, error) {
		var input In
		if err := wire.Unmarshal(raw, &input); err != nil {
			s.fault = fmt.Errorf("cannot decode the input: %w", err)
			return nil, s.fault
		}
		return fn(s, input)
	}
	return announce(c.process, c.sagas, name, func(current *session.Session, cmd *wire.Command) {
		s := &Saga{ID: cmd.Run.Saga, process: c.process, session: current, recorded: cmd.Run.Steps}
		s.run(decodeAndCall, cmd.Run.Input)
	})
}

// run calls the saga's function, and reports its result.
func (s *Saga) run(fn func(*Saga, json.RawMessage) (any, error), input json.RawMessage) {
	isRefused := false
	err := errs.Protect(func() error {
		result, err := fn(s, input)
		if err != nil {
			isRefused = !errors.Is(err, s.fault)
			return err
		}

		raw, err := sagaJSON("result", result)
		if err != nil {
			return err
		}
		return s.send("end", wire.Object{"steps": s.position, "result": raw}, nil)
	})

	// Only the application's decision aborts the saga. Any other failure may be a bug, which a deployment can
	// still fix.
	if err != nil {
		s.fail(err, !isRefused)
	}
}

// fail ends the run with an error, unless it has ended.
func (s *Saga) fail(err error, isRetryable bool) {
	if isRetryable && !s.ended {
		s.process.log.Error("a saga's function failed, and will be retried", "saga", s.ID, "error", err)
	}

	// If this request is lost, the leader resends the command.
	_ = s.send("end", wire.Object{"steps": s.position, "error": errs.Brief(err), "retryable": isRetryable}, nil)
	s.ended = true
}

// send makes one attempt at a request, unless the run has ended.
func (s *Saga) send(operation string, body wire.Object, response any) error {
	if s.ended {
		return ErrRunEnded
	}

	r := session.Request{Path: "/v1/sagas/" + url.PathEscape(s.ID) + "/" + operation, Body: body, Wait: time.Second}
	err := s.process.cluster.CallOn(s.session.Ctx, s.session, r, response)
	if session.HasCode(err, "invalid", "forbidden") {
		return errs.SagaRequestRejected.With(err)
	}
	if err != nil {
		s.ended = true
		return ErrRunEnded
	}
	return nil
}

// take submits the step at the current position, and decodes its output. The run ends unless the step
// completes within a second.
func (s *Saga) take(step stepJSON, output any) (err error) {
	defer func() { s.fault = cmp.Or(err, s.fault) }()

	raw, err := sagaJSON("step", step)
	if err != nil {
		return err
	}

	var response struct {
		Outcome, Message string
		Output           json.RawMessage
	}
	body := wire.Object{"index": s.position, "wait_ms": 1000, "step": raw}
	if err := s.send("steps", body, &response); err != nil {
		return err
	}

	if response.Outcome != "completed" {
		s.ended = true
		if response.Outcome == "mismatch" {
			s.process.log.Error("a saga's function is not deterministic",
				"saga", s.ID, "message", response.Message)
		}
		return ErrRunEnded
	}

	s.position++
	s.output = response.Output
	if response.Output == nil && output != nil {
		message := "the output of '" + step.Name + "' is unusable: " + response.Message
		return errs.SagaRequestRejected.With(message)
	}
	return wire.Unmarshal(response.Output, output)
}

// StepOptions describes a step of a saga as code. The fields mean the same as in a saga definition.
type StepOptions struct {
	// Call is a registered step, "<resource>/<action>", or "POST http://...".
	Call  string    `json:"call,omitempty"`
	HTTP  *HTTPCall `json:"http,omitempty"` // instead of Call
	Input any       `json:"input,omitempty"`
	// Compensate is "none", or for an HTTP step, a request like Call or HTTP.
	Compensate any      `json:"compensate,omitempty"`
	Pivot      bool     `json:"pivot,omitempty"`    // the point of no return
	InDoubt    string   `json:"in_doubt,omitempty"` // "repeat", or empty to compensate
	RejectWhen any      `json:"reject_when,omitempty"`
	Output     []string `json:"output,omitempty"` // the paths of the response to keep
	Retry      *Retry   `json:"retry,omitempty"`
}

// HTTPCall is a request that the coordinator sends to a service in its configuration.
type HTTPCall struct {
	Service  string            `json:"service"`
	Method   string            `json:"method"` // POST by default
	Path     string            `json:"path"`
	Query    map[string]string `json:"query,omitempty"`
	Headers  map[string]string `json:"headers,omitempty"`
	Body     any               `json:"body,omitempty"`
	Timeout  Duration          `json:"timeout,omitempty"`
	RejectOn []int             `json:"reject_on,omitempty"`
	AcceptOn []int             `json:"accept_on,omitempty"`
}

// MarshalJSON implements [json.Marshaler].
func (h HTTPCall) MarshalJSON() ([]byte, error) {
	type plain HTTPCall
	h.Method = cmp.Or(h.Method, "POST")
	return wire.Marshal(plain(h))
}

// Retry limits the attempts at a step.
type Retry struct {
	MaxAttempts    int      `json:"max_attempts,omitempty"`
	InitialBackoff Duration `json:"initial_backoff,omitempty"`
	MaxBackoff     Duration `json:"max_backoff,omitempty"`
}

// Duration is a [time.Duration] in the format of saga definitions.
type Duration time.Duration

// MarshalText implements [encoding.TextMarshaler].
func (d Duration) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%dms", max(time.Duration(d).Milliseconds(), 1)), nil
}

type stepJSON struct {
	Name string `json:"name"`
	StepOptions
	Value   json.RawMessage `json:"value,omitempty"`
	Sleep   any             `json:"sleep,omitempty"`
	WaitFor *waitJSON       `json:"wait_for,omitempty"`
}

type waitJSON struct {
	Signal  string   `json:"signal"`
	Timeout Duration `json:"timeout,omitempty"`
	Default any      `json:"default,omitempty"`
}

// Step executes a step. If the step is refused or runs out of attempts, the saga aborts and the run ends.
func (s *Saga) Step(name string, options StepOptions, output any) error {
	return s.take(stepJSON{Name: name, StepOptions: options}, output)
}

// Record stores the value that compute returns, such as the time or a random number, and yields that value in
// every run. If compute fails, the run ends, and the coordinator retries it.
func (s *Saga) Record(name string, compute func(context.Context) (any, error), output any) error {
	step := stepJSON{Name: name, Value: json.RawMessage("null")}

	// The coordinator ignores the value of a step that it already has.
	if !s.ended && s.position >= s.recorded {
		err := errs.Protect(func() error {
			value, err := compute(s.session.Ctx)
			if err != nil {
				return err
			}
			step.Value, err = wire.Marshal(value)
			return err
		})
		if err != nil {
			s.fail(err, true)
		}
	}
	return s.take(step, output)
}

// Sleep waits without occupying a goroutine for long.
func (s *Saga) Sleep(name string, duration time.Duration) error {
	return s.take(stepJSON{Name: name, Sleep: Duration(duration)}, nil)
}

// SleepUntil is like [Saga.Sleep]. The time must come from the input or from an output.
func (s *Saga) SleepUntil(name string, t time.Time) error {
	return s.take(stepJSON{Name: name, Sleep: until(t)}, nil)
}

func until(t time.Time) wire.Object {
	roundedUp := t.Add(time.Millisecond - 1) // Format truncates
	return wire.Object{"until": roundedUp.UTC().Format("2006-01-02T15:04:05.000Z")}
}

// WaitOptions limits the wait for a signal.
type WaitOptions struct {
	Timeout time.Duration // none by default
	Default any           // the body after the timeout; if it is nil, the saga aborts instead
}

// WaitFor waits for a signal from [Client.SignalSaga], and yields its body. Only the first signal of a name counts,
// so waiting for it again fails, unless the earlier wait has yielded its default.
func (s *Saga) WaitFor(signal string, options WaitOptions, output any) error {
	if slices.Contains(s.received, signal) {
		s.fault = errs.BadOptions.With(
			"the saga has already received the signal '"+signal+"', and only the first signal of a name counts",
			"give each signal a name of its own, such as 'instalment-2'")
		return s.fault
	}

	wait := waitJSON{signal, Duration(options.Timeout), options.Default}
	if err := s.take(stepJSON{Name: signal, WaitFor: &wait}, output); err != nil {
		return err
	}

	// Waiting again after a timeout is correct.
	fallback, _ := wire.Marshal(options.Default) // take has encoded it too
	if options.Default == nil || !bytes.Equal(s.output, fallback) {
		s.received = append(s.received, signal)
	}
	return nil
}
