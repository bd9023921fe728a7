"""Carries a trace from the enqueuer to the handler, if the application has loaded OpenTelemetry.

The application's own SDK makes and exports the spans. A tracer that raises never fails an enqueue or a job.
"""
import contextlib
import json
import sys
from collections.abc import Iterator, Mapping
from typing import Any

from ._failures import retry_of
from ._log import warn_once
from ._sentry import sentry_headers

HEADER_BYTES_MAX = 1000

TraceContext = Mapping[str, str]
"""Headers such as `traceparent` and `baggage`."""


class Span:
    """An open span, or nothing without OpenTelemetry."""

    def __init__(self, span: Any = None) -> None:
        self._span = span

    def set_job_id(self, id: str) -> None:
        if self._span is not None:
            with _tolerate_tracer():
                self._span.set_attribute("messaging.message.id", id)

    def note_failure(self, error: BaseException) -> None:
        if self._span is not None:
            with _tolerate_tracer():
                kind = f"{type(error).__module__}.{type(error).__qualname__}".removeprefix("builtins.")
                self._span.set_attribute("error.type", kind)
                self._span.record_exception(error)
                self._span.set_status(sys.modules["opentelemetry.trace"].StatusCode.ERROR, type(error).__name__)


_NO_SPAN = contextlib.nullcontext(Span())


def is_tracing() -> bool:
    return "opentelemetry.trace" in sys.modules


def current_trace() -> TraceContext:
    carrier: dict[str, str] = {}
    if is_tracing():
        with _tolerate_tracer():
            from opentelemetry import propagate

            propagate.inject(carrier)
    return carrier


def trace_header(trace: TraceContext) -> dict[str, str]:
    """Sends a context together with Sentry's current one. If that is too long, it loses its baggage and state first.

    It is no part of the body, because a node refuses a repeated idempotency key if the body differs.
    """
    trace = _with_sentry(trace)
    ids = {name: value for name, value in trace.items() if name not in ("baggage", "tracestate")}
    for context in (dict(trace), ids):
        text = json.dumps(context, separators=(",", ":"), default=str) if context else ""
        if text and len(text) <= HEADER_BYTES_MAX and text.isprintable():
            return {"Tribe-Trace": text}
    return {}


def _with_sentry(trace: TraceContext) -> TraceContext:
    """Both tracers use `baggage`. Inside a job, OpenTelemetry's also has the members that Sentry sent with that job."""
    headers = sentry_headers()
    if not headers or "sentry-trace" in trace:
        return trace
    members = [each for each in trace.get("baggage", "").split(",") if not each.strip().startswith("sentry-")]
    baggage = ",".join(filter(None, [*members, headers.get("baggage")]))
    return {**trace, **headers, **({"baggage": baggage} if baggage else {})}


def send_span(job_type: str, queue: str, trace: TraceContext) -> contextlib.AbstractContextManager[Span]:
    """Continues the trace in which a job was prepared, or else the current one."""
    if not is_tracing():
        return _NO_SPAN
    parent = trace if trace and trace != current_trace() else None
    return _open_span(f"send {job_type}", "PRODUCER", _messaging_attributes("send", queue), parent)


def process_span(leased: Mapping[str, Any]) -> contextlib.AbstractContextManager[Span]:
    """Continues a job's trace. A job without one begins a new trace."""
    if not is_tracing():
        return _NO_SPAN
    attributes = _messaging_attributes("process", leased["queue"])
    attributes["messaging.message.id"] = leased["id"]
    attributes["messaging.message.retry.count"] = leased["attempt"] - 1
    return _open_span(f"process {leased['type']}", "CONSUMER", attributes, leased.get("trace") or {})


def step_span(name: str) -> contextlib.AbstractContextManager[Span]:
    if not is_tracing():
        return _NO_SPAN
    return _open_span(f"step {name.partition(' ')[0]}", "INTERNAL", {}, None)


def _messaging_attributes(operation: str, queue: str) -> dict[str, str | int]:
    return {
        "messaging.system": "tribe",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": queue,
    }


@contextlib.contextmanager
def _open_span(
    name: str, kind: str, attributes: Mapping[str, str | int], parent: TraceContext | None,
) -> Iterator[Span]:
    """Without a `parent`, the span is a child of the current one."""
    span = Span()
    cleanup = contextlib.ExitStack()
    with _tolerate_tracer():
        from opentelemetry import context, trace

        if parent is not None:
            cleanup.callback(context.detach, context.attach(_extract_context(parent)))
        origin = trace.get_current_span().get_span_context()
        links = [trace.Link(origin)] if kind == "CONSUMER" and origin.is_valid else []
        span = Span(cleanup.enter_context(trace.get_tracer("tribe").start_as_current_span(
            name, kind=trace.SpanKind[kind], attributes=attributes, links=links)))

    try:
        yield span
    except Exception as error:
        if not retry_of(error):
            span.note_failure(error)
        raise
    finally:
        with _tolerate_tracer():
            cleanup.close()


def _extract_context(carrier: TraceContext) -> Any:
    """A platform's propagator may replace the extracted span with its own, so `traceparent` has the last word."""
    from opentelemetry import context, propagate, trace
    from opentelemetry.trace.propagation.tracecontext import (
        TraceContextTextMapPropagator,
    )

    if not carrier:
        return context.Context()
    extracted = propagate.extract(carrier, context.Context())
    named = TraceContextTextMapPropagator().extract(carrier, extracted)
    extracted_id, named_id = (trace.get_current_span(each).get_span_context().trace_id for each in (extracted, named))
    return extracted if extracted_id == named_id else named


@contextlib.contextmanager
def _tolerate_tracer() -> Iterator[None]:
    try:
        yield
    except Exception as error:  # noqa: BLE001
        warn_once("OpenTelemetry has raised an error, so a trace is incomplete", error=error)
