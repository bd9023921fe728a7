"""The package's logger, and warnings that appear only once."""
import logging

from ._process import per_process

WARNINGS_MAX = 100

log = logging.getLogger("tribe")
_warned_topics = per_process(set[str])


def warn_once(text: str, topic: str | None = None, error: BaseException | None = None) -> None:
    """Logs a problem that the application never sees, once for each topic. The default topic is the text."""
    topics = _warned_topics()
    topic = topic or text
    if topic not in topics and len(topics) < WARNINGS_MAX:
        topics.add(topic)
        log.warning("%s", text, exc_info=error)
