"""What `INSTALLED_APPS` loads."""
from django.apps import AppConfig
from django.db.models.signals import post_migrate, pre_migrate

from .. import _transaction_hooks
from .._worker_hooks import start_preparations
from ._aliases import outbox_aliases
from ._transactions import DjangoTransactions


class TribeConfig(AppConfig):
    name = "tribe_sdk.django"
    label = "tribe_sdk"
    verbose_name = "Tribe"

    def ready(self) -> None:
        """Any worker that sets Django up relays its outboxes."""
        from ._outbox import declare_outboxes, note_migration

        outbox_aliases()  # A wrong setting fails the start, and not a request.
        _transaction_hooks.current = DjangoTransactions()
        start_preparations.append(declare_outboxes)
        for signal in (pre_migrate, post_migrate):
            signal.connect(note_migration, sender=self)
