"""Passes the records of Python's `logging` to the log of the running job."""
import contextlib
import logging

from ._log import log
from ._run_log import Level
from ._runs import current_run, filter_attributes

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
            run.log(self.format(record), fields or None, level=_level_of(record))


def _level_of(record: logging.LogRecord) -> Level:
    if record.levelno >= logging.ERROR:
        return "error"
    if record.levelno >= logging.WARNING:
        return "warning"
    return "info" if record.levelno >= logging.INFO else "debug"
