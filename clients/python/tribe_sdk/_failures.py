"""Whose failure an exception is, and how it reads.

Libraries are known by the names and attributes of their exceptions, and are never imported. An `ExceptionGroup`, as a
`TaskGroup` raises it, is judged by its leaves.
"""
import contextlib
import re
import traceback
from collections.abc import Callable, Iterator
from typing import Any, Literal, TypedDict

from ._errors import BreakerOpen, Discard, Retry
from ._text import head_of, tail_of

Blame = Literal["service", "application", "request", "visitor"]
"""
- `service`: an outage, and all that is not listed as something else. It counts towards a breaker.
- `application`: its key, schema or code. It is reported as an error, and opens no breaker.
- `request`: one row, address or form.
- `visitor`: a declined card.
"""

CAUSES_MAX = 5
MESSAGE_BYTES_MAX = 1000
DETAIL_BYTES_MAX = 16_000
RETRY_AFTER_MAX = 86_400

_GRAVEST_FIRST: list[Blame] = ["service", "application", "request", "visitor"]
_MISSING_ROW_CLASSES = {"ObjectDoesNotExist", "NoResultFound", "Http404"}
_UNSENT_CLASSES = {"ValidationError", "FieldError"}
_REQUEST_CLASSES = {"IntegrityError", "DataError", "ValidationError", "SMTPRecipientsRefused", *_MISSING_ROW_CLASSES}
_DJANGO_REQUEST_CLASSES = {"PermissionDenied", "BadRequest", "SuspiciousOperation"}
"""Other libraries use these names for failures of their own."""
_APPLICATION_CLASSES = {
    "ProgrammingError", "FieldError", "MultipleObjectsReturned", "MultipleResultsFound", "SMTPAuthenticationError",
}
_REQUEST_STATES = ("22", "23", "40", "P0001")
"""SQL: bad data, a broken constraint, a write conflict, and RAISE EXCEPTION."""
_ACCOUNT_LIMIT_NUMBERS = (1203, 1226)
"""MySQL gives its limits on one account the SQL state of a syntax error."""
_AWS_RATE_LIMIT = re.compile("Throttling|ProvisionedThroughputExceeded|RequestLimitExceeded|TooManyRequests")
_QUERY_PARAMETERS = re.compile(r"\[parameters: .*")
"""SQLAlchemy quotes them in its messages, and they are customers' data."""

Description = TypedDict("Description", {"class": str, "message": str, "detail": str})


class FailedResponse(Exception):
    """Stands for an HTTP response that was returned, although it reports a failure."""

    def __init__(self, message: str, response: object = None) -> None:
        super().__init__(message)
        self.response = response


def blame_of(error: BaseException) -> Blame:
    """Judges by SQL state, then by HTTP status, then by class name."""
    if isinstance(error, BaseExceptionGroup):
        return blame_of(_gravest_leaf(error))

    # psycopg calls RAISE EXCEPTION a ProgrammingError, and a deadlock an OperationalError.
    state = next((each for each in _attributes(error, "sqlstate", "pgcode") if isinstance(each, str)), None)
    if state:
        if state.startswith(_REQUEST_STATES):
            return "request"
        is_account_limit = any(number in _ACCOUNT_LIMIT_NUMBERS for number in _attributes(error, "errno"))
        return "application" if state.startswith("42") and not is_account_limit else "service"

    status = status_of(error)
    if status in (408, 424, 425) or status >= 500 or is_rate_limit(error):
        return "service"
    if status == 402:
        return "visitor"
    if status >= 400:
        return "request" if status in (404, 409, 410, 422) else "application"

    classes = _class_names(error)
    if is_discard(error) or classes & _REQUEST_CLASSES or _class_names(error, "django.") & _DJANGO_REQUEST_CLASSES:
        return "request"
    return "application" if classes & _APPLICATION_CLASSES else "service"


def status_of(error: object) -> int:
    """The HTTP status, wherever requests, httpx, aiohttp, Flask, Stripe, Resend, Google and AWS put it. 0: none."""
    if isinstance(error, BaseExceptionGroup):
        return status_of(_gravest_leaf(error))
    names = ["http_status", "status_code", "status"]
    if _class_names(error, ("resend", "google", "werkzeug.")):
        names.append("code")
    for value in [*_attributes(error, *names), _aws_member(error, "ResponseMetadata", "HTTPStatusCode")]:
        if isinstance(value, str) and value.isascii() and value.isdigit() and len(value) == 3:
            value = int(value)
        if isinstance(value, int) and 100 <= value < 600:
            return int(value)
    return 0


def is_rate_limit(error: BaseException) -> bool:
    """Stripe and AWS report some rate limits with status 400."""
    if isinstance(error, BaseExceptionGroup):
        return any(map(is_rate_limit, leaves_of(error)))
    if status_of(error) == 429 or "RateLimitError" in _class_names(error):
        return True
    return bool(_AWS_RATE_LIMIT.match(str(_aws_member(error, "Error", "Code"))))


def is_not_found(error: BaseException) -> bool:
    return all(_class_names(leaf) & _MISSING_ROW_CLASSES or status_of(leaf) == 404 for leaf in leaves_of(error))


def is_unsent(error: BaseException) -> bool:
    """Whether a validator has refused the call, which then does not show that the service answers."""
    return all(not status_of(leaf) and _class_names(leaf) & _UNSENT_CLASSES for leaf in leaves_of(error))


def is_breaker_open(error: BaseException) -> bool:
    """Whether open breakers are all that went wrong."""

    def is_refusal(cause: Any) -> bool:
        return all(isinstance(each, BreakerOpen) for each in leaves_of(cause))

    return all(any(map(is_refusal, _causes(leaf))) for leaf in leaves_of(error))


def refusals_of(error: BaseException) -> list[BreakerOpen]:
    """The open breakers among an exception's leaves and their causes."""
    causes = (cause for leaf in leaves_of(error) for cause in _causes(leaf) if isinstance(cause, BaseException))
    return [each for cause in causes for each in leaves_of(cause) if isinstance(each, BreakerOpen)]


def is_discard(error: BaseException) -> bool:
    return any(isinstance(leaf, Discard) for leaf in leaves_of(error))


def retry_of(error: BaseException) -> Retry | None:
    """The `Retry` that asks for the longest pause. None if anything else went wrong."""
    leaves = leaves_of(error)
    retries = [leaf for leaf in leaves if isinstance(leaf, Retry)]
    return max(retries, key=lambda retry: retry.after or 0) if len(retries) == len(leaves) else None


def leaves_of(error: BaseException) -> list[BaseException]:
    """The exceptions in a group and in its subgroups. Any other exception is its own leaf."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for each in error.exceptions for leaf in leaves_of(each)]
    return [error]


def retry_after_of(error: BaseException) -> float | None:
    """Seconds for which the service has asked to be left alone."""
    if isinstance(error, BaseExceptionGroup):
        return max(filter(None, map(retry_after_of, leaves_of(error))), default=None)
    for headers in _attributes(error, "headers"):
        with contextlib.suppress(AttributeError, TypeError, ValueError):
            seconds = float(headers.get("Retry-After") or headers.get("retry-after"))
            if seconds > 0:
                return min(seconds, RETRY_AFTER_MAX)
    return None


def returned_error(value: object) -> FailedResponse | None:
    """The error for a returned outage: a 5xx or 429. requests and httpx raise nothing unless they are asked to."""
    return _failed_response(value, lambda status: status >= 500 or status == 429)


def returned_failure(value: object) -> FailedResponse | None:
    """The error for any returned status from 400 up. A job or a step whose call was refused has not done its work."""
    return _failed_response(value, lambda status: status >= 400)


def returned_denial(value: object) -> FailedResponse | None:
    """The error for a returned 401 or 403, which is no outage."""
    return _failed_response(value, lambda status: status in (401, 403))


def describe(error: BaseException) -> Description:
    """An exception as a node takes it. A node keeps the start of a long text, but a traceback's point is its end."""
    kind = f"{type(error).__module__}.{type(error).__qualname__}".removeprefix("builtins.")
    messages: list[str] = []
    for each in _causes(error):
        message = _readable_message_of(each)
        if message and not any(message in earlier for earlier in messages):
            messages.append(message)
    detail = _QUERY_PARAMETERS.sub("", "".join(traceback.format_exception(error)))

    return {
        "class": tail_of(re.sub(r"^tribe_sdk\._\w+\.", "tribe_sdk.", kind), 256),
        "message": head_of(": ".join(messages), MESSAGE_BYTES_MAX),
        "detail": tail_of(detail, DETAIL_BYTES_MAX),
    }


def _gravest_leaf(group: BaseException) -> BaseException:
    """Among equals, one without a status goes first, because a node may ignore a status."""
    return min(leaves_of(group), key=lambda leaf: (_GRAVEST_FIRST.index(blame_of(leaf)), bool(status_of(leaf))))


def _readable_message_of(error: object) -> str:
    """A group's own message only counts its leaves."""
    message = _QUERY_PARAMETERS.sub("", _message_of(error))
    if not isinstance(error, BaseExceptionGroup):
        return message
    leaves = dict.fromkeys(f"{type(leaf).__name__}: {_readable_message_of(leaf)}" for leaf in leaves_of(error))
    return f"{message}: {'; '.join(leaves)}"


def _message_of(error: object) -> str:
    try:
        return str(error)
    except Exception:  # noqa: BLE001
        return f"a {type(error).__name__} that cannot be printed"


def _failed_response(value: object, is_failure: Callable[[int], bool]) -> FailedResponse | None:
    if hasattr(type(value), "raise_for_status") and is_failure(status := status_of(value)):
        return FailedResponse(f"The answer was {status}", value)
    return None


def _causes(error: object) -> list[object]:
    """Follows `__cause__`, but not `__context__`: an outage inside `except DoesNotExist:` is still an outage."""
    chain = [error]
    while len(chain) < CAUSES_MAX and isinstance(chain[-1], BaseException) and chain[-1].__cause__ is not None:
        chain.append(chain[-1].__cause__)
    return chain


def _class_names(error: object, modules: str | tuple[str, ...] = "") -> set[str]:
    """The classes of an error and its causes, with their bases, whose module's name begins with one of `modules`."""
    kinds = (kind for each in _causes(error) for kind in type(each).__mro__)
    return {kind.__name__ for kind in kinds if str(kind.__module__).startswith(modules)}


def _attributes(error: object, *names: str) -> Iterator[Any]:
    """The values under these names, in an error, its causes and their responses."""
    for each in _causes(error):
        # The Response of requests is false for every failure, so only `is None` may test it.
        for holder in (each, _attribute(each, "response")):
            for name in names:
                if (value := _attribute(holder, name)) is not None:
                    yield value


def _attribute(holder: object, name: str) -> Any:
    try:
        return getattr(holder, name, None)
    except Exception:  # noqa: BLE001 (a property may raise anything)
        return None


def _aws_member(error: object, group: str, name: str) -> object:
    for response in _attributes(error, "response"):
        if isinstance(response, dict) and isinstance(response.get(group), dict):
            return response[group].get(name)
    return None
