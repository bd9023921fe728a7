"""A job's result, and the mark that stands for one that could not be kept.

Such a job still completes, because it must not do its work again. The mark keeps a reader from taking it for a job that
has returned nothing.
"""
from collections.abc import Mapping
from typing import Any, cast

from ._errors import ResultDropped
from ._io import T
from ._log import warn_once
from ._text import to_json
from ._values import encode_plain

RESULT_BYTES_DEFAULT = 65_536
"""The limit of a job's result and of a step's, if the lease has no `resultMax`."""

_MARK = {"$tribe": "dropped"}


def encode_result(value: Any, job_type: str, bytes_max: int) -> Any:
    """A handler's value as plain JSON, or the mark."""
    try:
        result = encode_plain(value)
    except TypeError as error:
        mark = mark_of_dropped(str(error))
    else:
        size = len(to_json(result).encode())
        if size <= bytes_max:
            return result
        mark = {**_MARK, "bytes": size, "limit": bytes_max}
    warn_once(f"the result of a job '{job_type}' is not kept: {_reason_of(mark)}", f"result {job_type}")
    return mark


def mark_of_dropped(reason: str) -> dict[str, Any]:
    return {**_MARK, "reason": reason}


def is_dropped(result: Any) -> bool:
    return isinstance(result, dict) and _MARK.items() <= result.items()


def value_of_result(result: Any) -> Any:
    """Returns a stored result. Raises `ResultDropped` for the mark."""
    if is_dropped(result):
        message = f"The job's result was not kept: {_reason_of(result)}"
        raise ResultDropped(message, result.get("bytes"), result.get("limit"))
    return result


def stored_result_of(job: Mapping[str, Any]) -> Any:
    """A job's result or its mark. It never raises."""
    return dict(job.items()).get("result")


def guard_result(job: T) -> T:
    """Returns the job. If its result was dropped, reading that field raises, and reading any other does not."""
    if isinstance(job, dict) and is_dropped(stored_result_of(job)):
        return cast(T, _JobWithoutResult(job))
    return job


class _JobWithoutResult(dict[str, Any]):
    """It prints and becomes JSON with the mark, so a log or a list of jobs does not fail."""

    def __getitem__(self, name: str) -> Any:
        value = super().__getitem__(name)
        return value_of_result(value) if name == "result" else value

    def get(self, name: str, default: Any = None, /) -> Any:
        return self[name] if name in self else default  # noqa: SIM401 (that would be this method)


def _reason_of(mark: Mapping[str, Any]) -> str:
    return str(mark.get("reason") or f"it has {mark.get('bytes')} bytes, and the limit is {mark.get('limit')}")
