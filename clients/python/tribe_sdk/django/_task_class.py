"""The class that `@task` makes for Tribe's backend. From Django 6.1, it passes its further options on to it."""
import dataclasses
import inspect
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from django.tasks import Task

from .._hints import signature_of
from .._job_options import Backoff, JobSequence, Limit, Unique
from .._option_templates import fill_templates, find_templates
from .._time import Span

if TYPE_CHECKING:  # Task takes type arguments only in django-stubs.
    AnyTask = Task[..., Any]
else:
    AnyTask = Task

_OPTION_NAMES = (
    "max_attempts", "backoff", "timeout", "tags", "limit", "unique", "sequence", "expires_in", "wait_for_commit")


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class TribeTask(AnyTask):
    """The options mean what they do for `@job`, and None leaves one to the backend. No list or dict is hashed."""

    max_attempts: int | None = None
    backoff: Backoff | None = dataclasses.field(default=None, hash=False)
    timeout: Span | None = None
    tags: Sequence[str] | None = dataclasses.field(default=None, hash=False)
    limit: Limit | None = dataclasses.field(default=None, hash=False)
    unique: str | Unique | None = dataclasses.field(default=None, hash=False)
    sequence: str | JobSequence | None = dataclasses.field(default=None, hash=False)
    expires_in: Span | None = None
    wait_for_commit: bool | None = None
    cron: str | None = None
    time_zone: str | None = None
    also_in_other_queues: bool = False


def declared_options(task: AnyTask) -> dict[str, Any]:
    """A task that `using` has moved here from another backend has none."""
    return {name: value for name in _OPTION_NAMES if (value := getattr(task, name, None)) is not None}


def options_for_call(task: AnyTask, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
    """Fills the call's arguments into keys and tags, as in `unique="tour:{id}"`."""
    options = declared_options(task)
    if options and (templates := find_templates(options, signature_of(task.func).parameters)):
        options |= fill_templates(templates, bind_call(task, args, kwargs).arguments)
    return options


def bind_call(task: AnyTask, args: Sequence[Any], kwargs: Mapping[str, Any]) -> inspect.BoundArguments:
    """Raises TypeError if the task does not take these arguments."""
    context = [None] if task.takes_context else []
    bound = signature_of(task.func).bind(*context, *args, **kwargs)
    bound.apply_defaults()
    return bound
