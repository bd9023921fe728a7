"""Declares and enqueues jobs."""
import copy
import dataclasses
import functools
import inspect
import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import CodeType
from typing import Any, Generic, Unpack, overload

from . import _transaction_hooks
from ._connection import insist_unless_down
from ._errors import TribeError
from ._hints import hint_of, signature_of
from ._io import ASYNC, BLOCKING, IO, P, T, both, finish
from ._job_options import EnqueueOptions, Options, check_options, members_of
from ._key_templates import refuse_addresses
from ._marks import has_marks, unmarked
from ._option_templates import fill_templates, find_templates, refuse_templates
from ._results import guard_result
from ._text import header_text, is_name, to_json
from ._time import Span, seconds_of
from ._tracing import TraceContext, current_trace, send_span, trace_header
from ._values import encode, typed

TYPED_TAG = "tribe:typed"
"""Marks a job whose payload has marks. Other payloads are plain JSON, whatever their text looks like."""
SCHEDULE_PREFIX = "job-"
"""The id of the schedule that a job declares is this and the job's name."""
SCHEDULE_ID_BYTES_MAX = 256
PAGE_JOBS_MAX = 1000
PAGE_BYTES_MAX = 3 << 20
"""Of the jobs alone. A node's limit for a body leaves room for their keys."""
_FOLLOW_UPS = ("onComplete", "onDead")

registry: dict[str, "Job[..., Any]"] = {}
"""The declared jobs, by type."""
further_queues: set[str] = set()
"""What a worker without `--queue` serves besides the queues of the declared jobs."""
captures: list[list["Prepared"]] = []
"""While `testing.capture` has a list here, jobs go into it and not to a node."""


@dataclasses.dataclass(frozen=True)
class Prepared:
    """A job that is ready to be enqueued. Its arguments are encoded, so later changes to them do not reach it."""

    type: str
    payload: Any
    options: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    trace: TraceContext = dataclasses.field(default_factory=current_trace, compare=False, repr=False)

    @property
    def queue(self) -> str:
        return self.options.get("queue") or "default"

    @property
    def idempotency_key(self) -> str:
        """The caller's key, or the empty text."""
        key = self.options.get("idempotency_key")
        return "" if key is None else str(key)

    @property
    def is_traced(self) -> bool:
        return self.options.get("trace") is not False

    def body(self) -> dict[str, Any]:
        """The job as a node takes it. Raises TypeError if a key or tag contains a memory address."""
        members = members_of(self.options)
        keys = [members.get(name) for name in ("unique", "debounce", "replace", "sequence", "limit", "tags")]
        for name in members.keys() & _FOLLOW_UPS:
            keys.append(members[name].get("limit"))
        refuse_addresses(f"The job '{self.type}'", [*keys, self.idempotency_key])
        # Released clients tag every debounced or replaced job, and an idempotency key covers the bytes of a request.
        if "debounce" in members or "replace" in members or has_marks(self.payload):
            members["tags"] = [*members.get("tags", []), TYPED_TAG]
        return {"type": self.type, "payload": self.payload, **members}

    def enqueue(self) -> str:
        """Returns the job's id once it is stored. Raises `Unavailable` if it may not be."""
        return finish(_send_outside_transaction(BLOCKING, self))

    async def aenqueue(self) -> str:
        """Like `enqueue`, for asyncio."""
        return await _send_outside_transaction(ASYNC, self)

    def enqueue_now(self) -> str:
        """Like `enqueue`, but also inside Django's `atomic()`. The job then runs even after a rollback."""
        return finish(send(BLOCKING, self))

    async def aenqueue_now(self) -> str:
        """Like `enqueue_now`, for asyncio."""
        return await send(ASYNC, self)

    def enqueue_on_commit(self) -> None:
        """With Django: the job is enqueued if and only if the open transaction commits."""
        _transaction_hooks.current.enqueue_on_commit(self)


class Job(Generic[P, T]):
    """A function that `@job` has declared. Calling it runs it here and now, like any other function."""

    def __init__(
        self, function: Callable[P, T], name: str, options: Mapping[str, Any], timeout: float | None = None,
        keep_result: bool = False, waits_for_breakers: bool = False, cron: str | None = None,
        time_zone: str | None = None, overlap: bool | None = None, also_in_other_queues: bool = False,
    ) -> None:
        functools.update_wrapper(self, function, ("__module__", "__name__", "__qualname__", "__doc__"), ())
        self.function = function
        self.name = name
        self.options = options
        self.timeout = timeout
        self.keep_result = keep_result
        self.waits_for_breakers = waits_for_breakers
        self.cron = cron
        self.time_zone = time_zone
        self.overlap = overlap
        self.also_in_other_queues = also_in_other_queues
        self.is_async = inspect.iscoroutinefunction(function)
        self.module_spec = getattr(sys.modules.get(self.__module__), "__spec__", None)
        """Each loading of a module makes a new one. A script or a notebook has none."""
        self._signature = signature_of(function)
        self._whole_payload = _whole_payload_parameter(name, self._signature)
        self._templates = find_templates(options, self._signature.parameters)
        if cron is not None:
            _check_scheduled(name, self._signature, options)

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self.function(*args, **kwargs)

    def __repr__(self) -> str:
        return f"<Job {self.name}>"

    def using(self, **options: Unpack[Options]) -> "Job[P, T]":
        """The same job with further options, as in `send_mail.using(delay="1h").enqueue(to)`.

        Their keys and tags are not filled in, so it raises ValueError for braces around a parameter's name.
        """
        check_options(options)
        refuse_templates(options, self._signature.parameters)
        changed = copy.copy(self)
        changed.options = {**self.options, **copy.deepcopy(options)}
        changed._templates = {name: each for name, each in self._templates.items() if name not in options}
        return changed

    def prepare(self, /, *args: P.args, **kwargs: P.kwargs) -> Prepared:
        """Encodes a call for later. Raises TypeError if an argument would not reach the handler as it is."""
        bound = self._signature.bind(*args, **kwargs)
        if self._whole_payload:
            bound.apply_defaults()

        payload = {}
        for name, value in bound.arguments.items():
            try:
                payload[name] = self._encode_argument(name, value)
            except TypeError as error:
                raise TypeError(f"The argument '{name}' of the job '{self.name}': {error}") from error.__cause__

        options = self.options
        if self._templates:
            bound.apply_defaults()
            options = {**options, **fill_templates(self._templates, bound.arguments)}
        return Prepared(self.name, payload[self._whole_payload] if self._whole_payload else payload, options)

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Has a worker call the function. Returns the job's id once it is stored, or raises `Unavailable`."""
        return self.prepare(*args, **kwargs).enqueue()

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Like `enqueue`, for asyncio."""
        return await self.prepare(*args, **kwargs).aenqueue()

    def enqueue_now(self, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Like `enqueue`, but also inside Django's `atomic()`. The job then runs even after a rollback."""
        return self.prepare(*args, **kwargs).enqueue_now()

    async def aenqueue_now(self, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Like `enqueue_now`, for asyncio."""
        return await self.prepare(*args, **kwargs).aenqueue_now()

    def enqueue_on_commit(self, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """With Django: the job is enqueued if and only if the open transaction commits."""
        self.prepare(*args, **kwargs).enqueue_on_commit()

    def call_with(self, payload: Any) -> T:
        """Calls the function with the arguments in a payload, whose marks are already undone."""
        function: Callable[..., T] = self.function
        if self._whole_payload:
            return function(self._decode_argument(self._whole_payload, payload))
        if not isinstance(payload, dict | None):
            advice = "a handler that takes any payload has one positional-only parameter"
            raise TypeError(f"The payload of the job '{self.name}' is not an object of its arguments; {advice}")
        return function(**{name: self._decode_argument(name, data) for name, data in (payload or {}).items()})

    def _encode_argument(self, name: str, value: Any) -> Any:
        return encode(value, hint_of(self.function, name), marks_dates=False)

    def _decode_argument(self, name: str, data: Any) -> Any:
        if name not in self._signature.parameters:
            raise TypeError(f"The job '{self.name}' has no parameter '{name}'")
        try:
            value = typed(data, hint_of(self.function, name))
        except ValueError as error:
            raise TypeError(f"The argument '{name}' of the job '{self.name}' does not fit its annotation") from error

        # A follow-up gets its parent's result, in its own parameter or inside the whole payload.
        if name == self._whole_payload and isinstance(value, dict) and "parent" in value:
            value["parent"] = guard_result(value["parent"])
        return guard_result(value) if name == "parent" else value


def _whole_payload_parameter(job_name: str, signature: inspect.Signature) -> str | None:
    """The name of a lone positional-only parameter. Raises TypeError for parameters that a payload cannot name."""
    parameters = list(signature.parameters.values())
    for parameter in parameters:
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            raise TypeError(f"The job '{job_name}' cannot take *args or **kwargs; name its parameters")
        if parameter.kind is parameter.POSITIONAL_ONLY:
            if len(parameters) > 1:
                raise TypeError(f"A positional-only parameter is the whole payload, so '{job_name}' can have no other")
            return parameter.name
    return None


def _check_scheduled(job_name: str, signature: inspect.Signature, options: Mapping[str, Any]) -> None:
    """Raises if no tick could make this job. Only a node can judge the expression and the time zone."""
    for parameter in signature.parameters.values():
        if parameter.default is parameter.empty:
            raise TypeError(f"The job '{job_name}' has cron=, so its parameter '{parameter.name}' needs a default")
    for option in ("debounce", "replace", "sequence", "idempotency_key", "run_at"):
        if options.get(option) is not None:
            raise ValueError(f"The job '{job_name}' has cron=, so it cannot have {option}=")
    if is_name(job_name) and not is_name(SCHEDULE_PREFIX + job_name, SCHEDULE_ID_BYTES_MAX):
        raise ValueError(f"A job with cron= has a name of up to {SCHEDULE_ID_BYTES_MAX - len(SCHEDULE_PREFIX)} bytes")


@overload
def job(function: Callable[P, T], /) -> Job[P, T]: ...


@overload
def job(
    *, name: str | None = None, timeout: Span | None = None, keep_result: bool = False,
    waits_for_breakers: bool = False, cron: str | None = None, time_zone: str | None = None,
    overlap: bool | None = None, also_in_other_queues: bool = False, **options: Unpack[Options],
) -> Callable[[Callable[P, T]], Job[P, T]]: ...


def job(
    function: Callable[..., Any] | None = None, /, *, name: str | None = None, timeout: Span | None = None,
    keep_result: bool = False, waits_for_breakers: bool = False, cron: str | None = None, time_zone: str | None = None,
    overlap: bool | None = None, also_in_other_queues: bool = False, **options: Unpack[Options],
) -> Any:
    """Declares a function, blocking or async, as the handler of a job.

        @tribe.job(max_attempts=5)
        def send_mail(to: str) -> None: ...

        send_mail.enqueue("ada@example.com")

    - `name` is the job's type. Default: the function's name.
    - `timeout` ends a run that takes longer, which fails its attempt. Default: no limit.
    - `keep_result` stores what the handler returns, up to 1 MiB of JSON, for `get_job`.
    - `waits_for_breakers` lets a job that meets an open breaker wait for it, without spending an attempt.
    - `cron`, such as "0 3 * * *", runs the job on a schedule, which a worker stores when it starts.
    - `time_zone` is that of `cron`, such as "Europe/Brussels". Default: UTC.
    - `overlap` lets a tick's job start while an earlier one is unfinished. Default: only with a `limit`.
    - `also_in_other_queues` stores the schedule even if a job of this name has one in another queue.

    Keys and tags may name the function's parameters, as in `unique="tour:{id}"`. Other braces raise ValueError,
    unless they are doubled. The `cost` of a `limit` may be a function of some of those parameters.
    """
    check_options(options)
    seconds = None if timeout is None else seconds_of(timeout)
    if seconds is not None and seconds <= 0:
        raise ValueError(f"timeout: {timeout!r} is over at once")
    if not isinstance(cron, str | None):
        raise TypeError(f'cron: expected text such as "0 3 * * *", got {type(cron).__name__}')
    if cron is None and time_zone is not None:
        raise TypeError("time_zone= needs cron=")
    if cron is None and overlap:
        raise TypeError("overlap= needs cron=")
    if cron is None and also_in_other_queues:
        raise TypeError("also_in_other_queues= needs cron=")

    def declare(handler: Callable[P, T]) -> Job[P, T]:
        if not callable(handler):
            raise TypeError("job takes only keyword arguments, such as name=")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(f"{handler.__qualname__} is a generator, whose code a worker would never run")
        job_type = handler.__name__ if name is None else name
        declared = Job(
            handler, job_type, options, seconds, keep_result, waits_for_breakers, cron, time_zone, overlap,
            also_in_other_queues)
        _register(declared)
        return declared

    return declare if function is None else declare(function)


def check_job_name(name: str) -> None:
    if not is_name(name):
        raise ValueError(f"{name!r} is no name for a job: it needs 1 to 512 bytes without control characters")


def _register(declared: Job[..., Any]) -> None:
    check_job_name(declared.name)
    earlier = registry.get(declared.name, declared)
    is_same = earlier.function == declared.function or _is_reloaded(earlier, declared)
    if not is_same and not _is_imported_twice(earlier, declared):
        origins = f"{_origin_of(earlier)} and {_origin_of(declared)}"
        raise ValueError(f"Two jobs are called '{declared.name}': {origins}; give one of them another name=")
    registry[declared.name] = declared


def _is_reloaded(earlier: Job[..., Any], later: Job[..., Any]) -> bool:
    """Whether the same definition has run again, because its module was reloaded or its notebook's cell was rerun."""
    if _origin_of(earlier) != _origin_of(later):
        return False
    if later.module_spec is not None:
        return later.module_spec is not earlier.module_spec
    # The closures that a factory makes share their code.
    return _code_of(earlier) is not _code_of(later)


def _is_imported_twice(earlier: Job[..., Any], later: Job[..., Any]) -> bool:
    """Whether one definition has run under two module names, as when a script calls `uvicorn.run("main:app")`."""
    first, second = _code_of(earlier), _code_of(later)
    # Two modules that share a factory or a wrapper have the very same code object.
    if first is None or second is None or first is second or earlier.__module__ == later.__module__:
        return False
    try:
        return first.co_firstlineno == second.co_firstlineno and os.path.samefile(first.co_filename, second.co_filename)
    except OSError:
        return False


def _code_of(declared: Job[..., Any]) -> CodeType | None:
    return getattr(inspect.unwrap(declared.function), "__code__", None)


def _origin_of(declared: Job[..., Any]) -> str:
    return f"{declared.__module__}.{getattr(declared, '__qualname__', declared.name)}"


def payload_of(job: Mapping[str, Any]) -> Any:
    """The payload of a job from a node, without its marks."""
    return unmarked(job.get("payload")) if TYPED_TAG in job.get("tags", ()) else job.get("payload")


async def _send_outside_transaction(io: IO, job: Prepared) -> str:
    await _transaction_hooks.current.refuse_plain_enqueue(io, job)
    return await send(io, job)


async def send(io: IO, job: Prepared) -> str:
    """Enqueues one job, and returns its id."""
    body = job.body()
    if captures:
        captures[-1].append(job)
        return f"{len(captures[-1]):016x}"

    with send_span(job.type, job.queue, job.trace) as span:
        id: str = (await _ask_queue(io, "/v1/jobs", body, job, wire_key_of(job)))["id"]
        span.set_job_id(id)
    return id


def wire_key_of(job: Prepared) -> str | None:
    """The job's own key as a node reads it from a header, which loses the spaces at its ends."""
    return header_text(job.idempotency_key).strip(" ") if job.idempotency_key else None


async def _ask_queue(io: IO, path: str, content: dict[str, Any], job: Prepared, key: str | None) -> dict[str, Any]:
    """`key` is for the header. Without one, and without keys in `content`, a random key makes repeats harmless."""
    headers = {}
    if key is not None:
        headers["Idempotency-Key"] = key
    elif "keys" not in content:
        headers["Idempotency-Key"] = new_idempotency_key()
        path += "?keyFor=10m"
    if job.is_traced:
        headers |= trace_header(current_trace() or job.trace)

    return await insist_unless_down(io, f"queue {job.queue}", path, content, headers)


def new_idempotency_key() -> str:
    """Begins with the time, as nodes keep keys sorted on disk. It avoids `random`, which applications seed."""
    return f"{time.time_ns() // 1_000_000:x}-{os.urandom(12).hex()}"


async def _enqueue(io: IO, type: str, payload: Any = None, **options: Unpack[EnqueueOptions]) -> str:
    """Enqueues a job whose handler is elsewhere, as in TypeScript, and returns its id once it is stored.

        tribe.enqueue("resize", {"url": url}, queue="images")

    No annotation says what the payload becomes again, so a `datetime` or `Decimal` in it arrives as text.
    """
    if not isinstance(type, str):
        raise TypeError("enqueue takes the name of a type; a declared or prepared job has its own method enqueue")
    check_options(options, EnqueueOptions)
    prepared = Prepared(type, encode(payload, marks_dates=False, is_exact=False), options)
    return await _send_outside_transaction(io, prepared)


async def _enqueue_many(io: IO, jobs: Iterable[Prepared]) -> list[str]:
    """Enqueues prepared jobs in pages of up to 1,000, and returns their ids in the same order.

        tribe.enqueue_many(send_mail.prepare(to) for to in guests)

    A page is stored whole or not at all, unless it has idempotency keys: then each job succeeds or fails by itself.
    After a failure, the error's `ids` tells which jobs are stored.
    """
    prepared = list(jobs)
    if not all(isinstance(each, Prepared) for each in prepared):
        raise TypeError("enqueue_many takes prepared jobs, such as send_mail.prepare(to)")
    if prepared:
        await _transaction_hooks.current.refuse_plain_enqueue(io, prepared[0])
    if captures:
        return [await send(io, each) for each in prepared]

    bodies = [each.body() for each in prepared]
    ids: dict[int, str] = {}
    for page in _split_into_pages(prepared, bodies):
        try:
            ids.update(zip(page, await _send_page(io, [prepared[at] for at in page], [bodies[at] for at in page])))
        except TribeError as error:
            ids.update((index, result["id"]) for index, result in zip(page, error._results) if "id" in result)
            error.ids = [ids.get(index) for index in range(len(prepared))]
            error.add_note(f"{len(ids)} of {len(prepared)} jobs are stored; this error's `ids` tells which.")
            raise
    return [ids[index] for index in range(len(prepared))]


def _split_into_pages(jobs: list[Prepared], bodies: list[dict[str, Any]]) -> Iterator[list[int]]:
    """Yields the indexes of jobs that can share a request: it has one trace, and is atomic only in one queue."""
    indexes_by_queue: dict[str, list[int]] = {}
    for index, each in enumerate(jobs):
        indexes_by_queue.setdefault(each.queue, []).append(index)

    for indexes in indexes_by_queue.values():
        page: list[int] = []
        page_bytes = 0
        for index in indexes:
            job_bytes = len(to_json(bodies[index]).encode(errors="replace"))
            is_full = len(page) == PAGE_JOBS_MAX or page_bytes + job_bytes > PAGE_BYTES_MAX
            if page and (is_full or not _has_same_trace(jobs[page[0]], jobs[index])):
                yield page
                page = []
                page_bytes = 0
            page.append(index)
            page_bytes += job_bytes
        yield page


def _has_same_trace(first: Prepared, other: Prepared) -> bool:
    return first.trace == other.trace and first.is_traced == other.is_traced


async def _send_page(io: IO, jobs: list[Prepared], bodies: list[dict[str, Any]]) -> list[str]:
    first = jobs[0]
    if len(jobs) == 1:
        return [await send(io, first)]

    content: dict[str, Any] = {"jobs": bodies}
    if any(each.idempotency_key for each in jobs):
        # A node checks each key against its job's bytes, which are the same as in the request of `send`.
        content["keys"] = [new_idempotency_key() if key is None else key for key in map(wire_key_of, jobs)]
    with send_span(first.type, first.queue, first.trace):
        results = (await _ask_queue(io, "/v1/jobs/batch", content, first, None))["results"]
    return [result["id"] for result in results]


enqueue, aenqueue = both(_enqueue)
enqueue_many, aenqueue_many = both(_enqueue_many)
