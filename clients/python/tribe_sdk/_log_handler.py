"""Passes the records of Python's `logging` to the log of the running job."""
import contextlib
import logging

from ._log import log
from ._run_log import PART_BYTES_MAX, Level
from ._runs import current_run, filter_attributes
from ._text import head_of, tail_of

_USUAL_ATTRIBUTES = {*vars(logging.makeLogRecord({})), "message", "asctime", "tribe_job"}
"""The other attributes of a record come from `extra`."""


class JobLogHandler(logging.Handler):
    """Adds each record to the log of the job that is running, with its `extra` as fields. Elsewhere it does nothing.

        logging.getLogger().addHandler(tribe.JobLogHandler())

    It leaves out the records of this package.
    """

    def handle(self, record: logging.LogRecord) -> bool:
        """Unlike the inherited method, it takes no lock that all jobs would share."""
        is_taken = record.name != log.name and current_run.get(None) is not None and bool(self.filter(record))
        if is_taken:
            self.emit(record)
        return is_taken

    def emit(self, record: logging.LogRecord) -> None:
        fields = {name: value for name, value in vars(record).items() if name not in _USUAL_ATTRIBUTES}
        with contextlib.suppress(Exception):  # A record's arguments may not fit its format.
            run = current_run.get()
            for name, value in filter_attributes(run).items():
                if fields.get(name) == value:
                    del fields[name]
            text = self.format(record)
            run.log(_without_middle(text) if record.exc_info else text, fields or None, level=_level_of(record))


def _without_middle(text: str) -> str:
    """A traceback ends with the exception, which a cut at the end would lose."""
    if head_of(text, PART_BYTES_MAX) == text:
        return text
    return head_of(text, PART_BYTES_MAX // 4) + "\n…\n" + tail_of(text, PART_BYTES_MAX * 2 // 3)


def _level_of(record: logging.LogRecord) -> Level:
    if record.levelno >= logging.ERROR:
        return "error"
    if record.levelno >= logging.WARNING:
        return "warning"
    return "info" if record.levelno >= logging.INFO else "debug"
