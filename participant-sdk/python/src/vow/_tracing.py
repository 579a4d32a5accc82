"""The spans of docs/develop/tracing.md. A failing tracer never affects an outcome, so its exceptions are ignored."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from ._errors import Error
from ._names import Xid

try:
    from opentelemetry import context, trace
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    _PROPAGATOR: TraceContextTextMapPropagator | None = TraceContextTextMapPropagator()
except ImportError:
    _PROPAGATOR = None


def _enabled() -> bool:
    return _PROPAGATOR is not None and not isinstance(trace.get_tracer_provider(), trace.ProxyTracerProvider)


def _traceparent(source: context.Context | None) -> dict[str, str]:
    carrier: dict[str, str] = {}
    if _PROPAGATOR:
        with suppress(Exception):
            _PROPAGATOR.inject(carrier, source)
    carrier.pop("tracestate", None)
    return carrier


def current_traceparent() -> dict[str, str]:
    """Returns {"traceparent": ...} for the current span, or nothing."""
    return _traceparent(None)


class Span:
    """An OpenTelemetry span, or nothing if no tracer is configured. It is current within a `with` block."""

    def __init__(self, span: trace.Span | None = None) -> None:
        self._span = span
        self._token: Any = None

    @staticmethod
    def start(kind: str, traceparent: str | None = None, **attributes: str) -> Span:
        """Starts a child of `traceparent`, or else of the current span."""
        with suppress(Exception):
            if _PROPAGATOR and _enabled():
                parent = _PROPAGATOR.extract({"traceparent": traceparent}) if traceparent else None
                return Span._start(kind, parent, attributes)
        return _NO_SPAN

    def child(self, kind: str, **attributes: str) -> Span:
        if self._span is not None:
            with suppress(Exception):
                return Span._start(kind, trace.set_span_in_context(self._span), attributes)
        return _NO_SPAN

    @staticmethod
    def _start(kind: str, parent: context.Context | None, attributes: dict[str, str]) -> Span:
        span = Span(trace.get_tracer("vow").start_span(f"vow.{kind}", parent))
        span.set(**attributes)
        return span

    def set(self, **attributes: str) -> None:
        if self._span is not None:
            with suppress(Exception):
                self._span.set_attributes({f"vow.{key}": value for key, value in attributes.items()})
                if "xid" in attributes:
                    self._span.set_attribute("vow.cluster", Xid.parse(attributes["xid"]).cluster_id)

    def end(self, outcome: str, error: BaseException | None = None) -> None:
        if self._span is not None:
            self.set(outcome=outcome)
            with suppress(Exception):
                if error is not None:
                    self._span.set_status(trace.StatusCode.ERROR)
                    code = error.code if isinstance(error, Error) else type(error).__name__
                    self._span.set_attribute("error.type", code)
                self._span.end()

    def traceparent(self) -> dict[str, str]:
        return {} if self._span is None else _traceparent(trace.set_span_in_context(self._span))

    def __enter__(self) -> Span:
        if self._span is not None:
            self._token = context.attach(trace.set_span_in_context(self._span))
        return self

    def __exit__(self, *exception: object) -> None:
        if self._span is not None:
            context.detach(self._token)


_NO_SPAN = Span()
