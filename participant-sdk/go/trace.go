package vow

import (
	"context"
	"strconv"

	"vow.invalid/vow/internal/errs"
	"vow.invalid/vow/internal/wire"
)

// Tracer connects the SDK to a tracing library. docs/develop/tracing.md has an implementation for
// OpenTelemetry. The SDK ignores panics of a tracer, so that they cannot change an outcome.
type Tracer interface {
	// Start begins a span, and returns a context that contains it. The parent is the W3C traceparent value,
	// or the span in ctx if that is empty or malformed. The SDK calls end once.
	Start(ctx context.Context, name, traceparent string) (_ context.Context, end EndSpan)
	// Traceparent returns the W3C value for the span in ctx, or "" if there is none.
	Traceparent(ctx context.Context) string
}

// EndSpan ends a span with its attributes, such as vow.xid and vow.outcome.
type EndSpan func(attributes map[string]string, failed bool)

// span is nil without a tracer.
type span struct {
	attributes map[string]string
	finish     EndSpan
}

// tracing starts the spans of a client.
type tracing struct {
	tracer Tracer // may be nil
}

func (t tracing) startSpan(ctx context.Context, name, traceparent string) (context.Context, *span) {
	if t.tracer == nil {
		return ctx, nil
	}

	var s *span
	_ = errs.Protect(func() error {
		child, end := t.tracer.Start(ctx, name, traceparent)
		if child != nil {
			ctx = child
			s = &span{attributes: map[string]string{}, finish: end}
		}
		return nil
	})
	return ctx, s
}

func (t tracing) traceparent(ctx context.Context) (value string) {
	if t.tracer != nil {
		_ = errs.Protect(func() error {
			value = t.tracer.Traceparent(ctx)
			return nil
		})
	}
	return value
}

// set adds an attribute unless it is empty.
func (s *span) set(name, value string) *span {
	if s != nil && value != "" {
		s.attributes[name] = value
	}
	return s
}

// end ends the span with the outcome that corresponds to err.
func (s *span) end(xid string, err error, success, failure Outcome) {
	if s == nil {
		return
	}

	if x, ok := wire.ParseXID(xid); ok {
		s.set("vow.xid", xid).set("vow.cluster", strconv.FormatUint(x.Cluster, 10))
	}
	s.set("vow.outcome", string(success))
	if err != nil {
		s.set("vow.outcome", string(failure))
	}
	if e := errs.As[*Error](err); e != nil {
		s.set("error.type", e.Code)
	}

	_ = errs.Protect(func() error {
		s.finish(s.attributes, err != nil)
		return nil
	})
}
