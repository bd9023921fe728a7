"""Counts a request once, for the middleware of any framework."""
import time
from collections.abc import Callable

from . import track

UNMATCHED = "unmatched"
"""The route of every request that matches no pattern. With its own path, each would be a series on the nodes."""
VISITOR_LEFT = 499
"""nginx's status for a visitor who has not waited for the response."""
HANG_SECONDS = 5
"""A visitor who leaves after this time has met a hang, which is a failure."""


class RequestTimer:
    """Starts when it is made. `find_route` is called at the end, because routing comes after middleware."""

    def __init__(self, method: str | None, find_route: Callable[[], str]) -> None:
        self._method = method
        self._find_route = find_route
        self._began = time.monotonic()
        self._is_counted = False

    def count(self, status: int) -> None:
        """Only the first call counts."""
        if not self._is_counted:
            self._is_counted = True
            track.request(self._find_route(), status, time.monotonic() - self._began, self._method)

    def count_if_unanswered(self) -> None:
        """For the very end of a request, which may have been cancelled before it had a response."""
        self.count(504 if time.monotonic() - self._began >= HANG_SECONDS else VISITOR_LEFT)
