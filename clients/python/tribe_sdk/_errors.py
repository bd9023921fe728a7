"""The exceptions of this package."""
from collections.abc import Mapping, Sequence
from typing import Any

from ._time import Span, looks_like_span, seconds_of

RETRY_SECONDS_MAX = 3650 * 86_400


class TribeError(Exception):
    """A node has refused a request, or none has answered.

    `status` is that of the answer, or 0. `code` is the node's word for the problem, which `/v1/errors/{code}` explains.
    """

    ids: list[str | None] | None = None
    """From `enqueue_many`: for each job its id, or None if no node has confirmed it."""
    _results: Sequence[Mapping[str, Any]] = ()
    """What became of each job of a batch, if the node has stored some of them."""
    _other_queue: str | None = None
    """The queue that already has the schedule which the node refuses to create."""

    def __init__(self, message: str, status: int = 0, code: str = "unreachable") -> None:
        super().__init__(message)
        self.status = status
        self.code = code


class Unavailable(TribeError):
    """No node could serve the request. It may still have taken effect, and another try may succeed."""


class BreakerOpen(TribeError):
    """A circuit breaker is open, so the guarded call was not made."""

    name: str | None = None
    """The breaker's."""
    retry_after: float | None = None
    """Seconds until it may let a call through."""


class ResultDropped(TribeError):
    """A job has completed, but its result could not be kept. For one that was too large, `bytes` exceeds `limit`."""

    def __init__(self, message: str, bytes: int | None = None, limit: int | None = None) -> None:
        super().__init__(message, 0, "result_dropped")
        self.bytes = bytes
        self.limit = limit


class Discard(Exception):
    """Raised by a handler: the job has failed for good, and is not tried again.

        raise tribe.Discard("the address does not exist")
    """


class Retry(Exception):
    """Raised by a handler: the attempt has failed, and the next one is due `after` some time.

        raise tribe.Retry("the export is not ready", after="10m")

    Without `after`, the job's backoff applies. It is no error for Sentry or the log, unless no attempt is left, and it
    never counts against a breaker.
    """

    def __init__(self, message: str = "The job has asked for a retry", *, after: Span | None = None) -> None:
        if after is None and looks_like_span(message):
            raise TypeError(f"Retry takes a message first; for a pause, write Retry(after={message!r})")
        super().__init__(str(message))
        self.after = None if after is None else seconds_of(after)
        """In seconds."""
        if self.after is not None and self.after > RETRY_SECONDS_MAX:
            raise ValueError(f"after: {after!r} is more than 3,650 days")


class StepFailed(Discard):
    """The saved failure of a `step.attempt`. Every run meets it again, so the job is dead unless it is caught.

    `kind` is the name of the original exception's class.
    """

    def __init__(self, step: str, kind: str, message: str) -> None:
        super().__init__(step, kind, message)
        self.step = step
        self.kind = kind
        self.message = message

    def __str__(self) -> str:
        return f"The step '{self.step}' has failed: {self.kind}: {self.message}"


class WorkerLost(Exception):
    """Stands for an attempt that ended without an exception, as when its process was killed."""


class Stopped(BaseException):
    """Unwinds a handler whose run has ended. Catching it changes nothing, because the ending is already noted."""


class Interrupted(Stopped):
    """Unwinds a blocking handler that is over its time limit, or has lost its job."""
