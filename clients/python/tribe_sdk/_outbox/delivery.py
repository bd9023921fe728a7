"""Sends rows of the outbox to a node, and says what is to become of each."""
import dataclasses
import functools
import json
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import Any

from .._connection import (
    JOB_PATIENCE,
    PATIENCE,
    Request,
    ask,
    awaits_upgrade,
    content_of,
    error_of,
)
from .._errors import TribeError
from .._io import IO, HurriedIO, OutOfTime, finish
from .._jobs import TYPED_TAG
from .._log import log
from .._text import header_text, to_json
from .calls import perform_call
from .rows import OWN_TAG_PREFIX

BATCH_CHARACTERS_MAX = 256 << 10
"""A request has a fixed time limit, which a slow link must be able to meet."""

_PARKING_STATUSES = (400, 413, 422)
_GENERAL_STATUSES = (0, 401, 429)
"""Every other request would meet the same."""


@dataclasses.dataclass
class Row:
    seq: int
    key: str
    line: str | None
    body: str
    trace: str | None
    is_parked: bool
    is_sendable: bool
    """It is neither parked nor another relay's, and no row before its page holds up its line."""

    def __post_init__(self) -> None:
        # The table is the application's, so a row may have been edited by hand.
        self.key = header_text(self.key)
        self.trace = self.trace and header_text(self.trace)

    @functools.cached_property
    def content(self) -> dict[str, Any]:
        return job_of(self.body)

    @functools.cached_property
    def call(self) -> str:
        """Its kind, or the empty text for a job."""
        return str(self.content.get("call", ""))

    @property
    def is_invalidation(self) -> bool:
        return self.call == "invalidate"

    @property
    def queue(self) -> str:
        return str(self.content.get("queue", "default"))

    @property
    def subject(self) -> str:
        return subject_of(self.content)

    @functools.cached_property
    def tags(self) -> set[tuple[str, str]]:
        """The application's tags by which the row is ordered, each with its queue."""
        tags = [self.content.get("tag")] if self.call else self.content.get("tags")
        if self.is_invalidation or not isinstance(tags, list):
            return set()
        # The outbox's own tag is a job's last. One of the application's may begin in the same way.
        if not self.call and tags and str(tags[-1]).startswith(OWN_TAG_PREFIX):
            tags = [tag for tag in tags[:-1] if tag != TYPED_TAG]
        return {(self.queue, str(tag)) for tag in tags}


def subject_of(content: Mapping[str, Any]) -> str:
    if "call" in content:
        return f"call '{content['call']}' of '{content.get('tag', content.get('key'))}'"
    return f"job '{content.get('type')}'"


def job_of(body: str) -> dict[str, Any]:
    """Empty if an edit has broken the JSON. A node then says what is wrong with it."""
    try:
        job = json.loads(body)
    except ValueError:
        return {}
    return job if isinstance(job, dict) else {}


@dataclasses.dataclass
class Verdicts:
    """Rows that are in neither list wait for another try."""

    done: list[Row] = dataclasses.field(default_factory=list)
    refused: list[tuple[Row, TribeError]] = dataclasses.field(default_factory=list)


class Delivery:
    """The requests of one pass through a table."""

    def __init__(self, io: IO) -> None:
        self._io = io
        self._waiting_queues: set[str] = set()
        """A row of each has failed. Skipping their other rows keeps the order, and leaves time for the other queues."""
        self._waiting_calls: set[str] = set()
        """The kinds of which one has failed for a reason that the others would meet too, and no job would."""
        self.problem: Exception | None = None
        """Why rows are left waiting."""
        self.is_given_up = False

    def send(self, rows: list[Row], verdicts: Verdicts) -> None:
        """No row may have to wait for another. Jobs go first, so that a slow cache does not hold them up."""
        for batch in _split_into_batches([row for row in rows if not row.call]):
            self._send_batch(batch, verdicts)
        for row in sorted((row for row in rows if row.call), key=lambda row: row.is_invalidation):
            self._send_call(row, verdicts)

    def _send_call(self, row: Row, verdicts: Verdicts) -> None:
        is_queue_waiting = not row.is_invalidation and row.queue in self._waiting_queues
        if self.is_given_up or is_queue_waiting or row.call in self._waiting_calls:
            return
        try:
            perform_call(row.content, row.key, self.ask)
        except OutOfTime as error:
            self._give_up(error)
        except TribeError as error:
            self._handle_failed_call(row, error, verdicts)
        else:
            verdicts.done.append(row)

    def _handle_failed_call(self, row: Row, error: TribeError, verdicts: Verdicts) -> None:
        if error.status in _GENERAL_STATUSES:
            self._give_up(error)
        elif row.is_invalidation and error.status == 403:
            advice = "an invalidation needs a token with the role 'write' for its key"
            verdicts.refused.append((row, TribeError(f"{error} ({advice})", error.status, error.code)))
        elif awaits_upgrade(error) or (row.is_invalidation and error.status not in _PARKING_STATUSES):
            self.problem = error
            self._waiting_calls.add(row.call)
        else:
            self._note_error(row, error, verdicts)

    def _give_up(self, error: Exception) -> None:
        self.problem = error
        self.is_given_up = True

    def _send_batch(self, rows: list[Row], verdicts: Verdicts) -> None:
        rows = [row for row in rows if row.queue not in self._waiting_queues]
        if not rows or self.is_given_up:
            return
        try:
            self._post(rows)
        except OutOfTime as error:
            self._give_up(error)
        except TribeError as error:
            self._handle_failure(rows, error, verdicts)
        else:
            for row in rows:
                self._note_stored(row, verdicts)

    def _post(self, rows: list[Row]) -> None:
        """A node checks a key against its job's bytes, so a row may go alone once and in a batch the next time."""
        if len(rows) == 1:
            (row,) = rows
            headers = {"Idempotency-Key": row.key} | ({"Tribe-Trace": row.trace} if row.trace else {})
            request = Request("POST", "/v1/jobs", row.body, headers)
        else:
            jobs = ",".join(row.body for row in rows)
            keys = to_json([row.key for row in rows])
            traces = to_json([row.trace or "" for row in rows])
            request = Request("POST", "/v1/jobs/batch", f'{{"jobs":[{jobs}],"keys":{keys},"traces":{traces}}}')
        self.ask(request)

    def ask(self, request: Request) -> dict[str, Any]:
        request.insists = not isinstance(self._io, HurriedIO)
        request.patience = JOB_PATIENCE if request.insists else PATIENCE
        return content_of(finish(ask(self._io, request)))

    def _handle_failure(self, rows: list[Row], error: TribeError, verdicts: Verdicts) -> None:
        if error._results:
            for row, result in zip(rows, error._results):
                if "id" in result:
                    self._note_stored(row, verdicts)
                elif awaits_upgrade(own := error_of(result["status"], result["problem"])):
                    self._send_batch([row], verdicts)
                else:
                    self._note_error(row, own, verdicts)
        elif error.status in _GENERAL_STATUSES:
            self._give_up(error)
        elif (error.status < 500 or awaits_upgrade(error)) and len(rows) > 1:
            # One job can make a node refuse the whole batch.
            for row in rows:
                self._send_batch([row], verdicts)
        else:
            for row in rows:
                self._note_error(row, error, verdicts)

    def _note_stored(self, row: Row, verdicts: Verdicts) -> None:
        """A row that is past its deadline is sent all the same, because it may have to replace an older job."""
        verdicts.done.append(row)
        if (start_by := row.content.get("startBy")) and datetime.fromisoformat(start_by) <= datetime.now(UTC):
            log.warning("a %s has expired in the outbox: it had to start by %s", row.subject, start_by)

    def _note_error(self, row: Row, error: TribeError, verdicts: Verdicts) -> None:
        if error.code == "idempotency_key_reused":
            # Even two equal calls differ in their rows, once `delay` has become a time.
            log.warning("a %s is not added, because an earlier job has its idempotency_key", row.subject)
            verdicts.done.append(row)
        elif error.status in _PARKING_STATUSES:
            verdicts.refused.append((row, error))
        else:
            self.problem = error
            if not awaits_upgrade(error):  # That concerns only the job's options.
                self._waiting_queues.add(row.queue)


def _split_into_batches(rows: list[Row]) -> Iterator[list[Row]]:
    batch: list[Row] = []
    length = 0
    for row in rows:
        if batch and length + len(row.body) > BATCH_CHARACTERS_MAX:
            yield batch
            batch = []
            length = 0
        batch.append(row)
        length += len(row.body)
    yield batch
