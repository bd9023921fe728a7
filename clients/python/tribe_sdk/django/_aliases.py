"""Which of Django's databases have an outbox of this application.

That cannot be guessed: a replica has the table too, and so has the database of another application.
"""
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections


def are_outboxes_listed() -> bool:
    return getattr(settings, "TRIBE_OUTBOXES", None) is not None


def outbox_aliases() -> list[str]:
    """The default database comes first, if it is among them."""
    if not are_outboxes_listed():
        return [DEFAULT_DB_ALIAS]
    aliases = getattr(settings, "TRIBE_OUTBOXES")  # noqa: B009
    if not isinstance(aliases, list | tuple):
        raise ImproperlyConfigured(f"TRIBE_OUTBOXES is a list of aliases, such as ['default'], not {aliases!r}")
    for alias in aliases:
        if not isinstance(alias, str) or alias not in connections.settings:
            raise ImproperlyConfigured(f"TRIBE_OUTBOXES has {alias!r}, which is not in DATABASES")
        if is_replica(alias):
            raise ImproperlyConfigured(f"TRIBE_OUTBOXES has '{alias}', which is a replica: it has a test MIRROR")
    return sorted(aliases, key=lambda alias: alias != DEFAULT_DB_ALIAS)


def is_replica(alias: str) -> bool:
    return bool(connections.settings[alias]["TEST"]["MIRROR"])


def check_has_outbox(alias: str) -> None:
    if alias not in outbox_aliases():
        raise ImproperlyConfigured(
            f"The database '{alias}' is not in the setting TRIBE_OUTBOXES, so no worker would send its rows. If it is "
            f"this application's own and no replica, set TRIBE_OUTBOXES = {[*outbox_aliases(), alias]}")


def choose_alias(open_aliases: list[str]) -> str | None:
    """The database whose open transaction a job is to follow. It may have no outbox."""
    for alias in outbox_aliases():
        if alias in open_aliases:
            return alias
    if open_aliases and not are_outboxes_listed():
        raise ImproperlyConfigured(
            f"A job is enqueued in a transaction of the database '{open_aliases[0]}', and the setting TRIBE_OUTBOXES "
            f"does not say whether that has an outbox. If it has, set TRIBE_OUTBOXES = "
            f"{[DEFAULT_DB_ALIAS, open_aliases[0]]}. With ['default'], such jobs are enqueued after the commit")
    return next(iter(open_aliases), None)
