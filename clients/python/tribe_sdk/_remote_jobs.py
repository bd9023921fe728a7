"""Declares a job whose handler is in another program."""
from typing import Any, NoReturn, Unpack, overload

from ._io import T
from ._job_options import EnqueueOptions, check_options
from ._jobs import Job, check_job_name
from ._values import check_hint, encode

remote_types: set[str] = set()
"""The names that `remote_job` has declared."""


class _RemoteJob(Job[[Any], NoReturn]):
    """It is not in the registry, so no worker of this program asks for its jobs."""

    def __init__(self, name: str, payload_type: Any, options: EnqueueOptions) -> None:
        def remote_job(payload: Any, /) -> NoReturn:
            raise TypeError(f"The handler of the job '{name}' is in another program; call its method enqueue")

        super().__init__(remote_job, name, options)
        self._payload_type = payload_type

    def _encode_argument(self, name: str, value: Any) -> Any:
        """A model's unset fields travel too, because the handler does not know their defaults."""
        if self._payload_type is not Any:
            encode(value, self._payload_type, marks_dates=False)  # Raises for a field that the type would drop.
        return encode(value, self._payload_type, marks_dates=False, is_exact=False)


@overload
def remote_job(name: str, payload_type: type[T], /, **options: Unpack[EnqueueOptions]) -> Job[[T], NoReturn]: ...


@overload
def remote_job(name: str, payload_type: object = ..., /, **options: Unpack[EnqueueOptions]) -> Job[[Any], NoReturn]: ...


def remote_job(name: str, payload_type: Any = Any, /, **options: Unpack[EnqueueOptions]) -> Job[[Any], NoReturn]:
    """Declares a job whose handler is elsewhere, as in TypeScript. This program's workers leave its jobs alone.

        mail = tribe.remote_job("mail", Mail, queue="mail", sequence="user:{payload.user}")

        mail.enqueue(Mail(user=7, text="Welcome"))

    The one argument is the whole payload, and raises TypeError if it does not fit `payload_type`. Keys and tags call
    it `payload`.
    """
    check_job_name(name)
    check_hint(payload_type)
    check_options(options, EnqueueOptions)
    remote_types.add(name)
    return _RemoteJob(name, payload_type, options)
