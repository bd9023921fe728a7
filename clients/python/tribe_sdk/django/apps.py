"""What `INSTALLED_APPS` loads."""
from django.apps import AppConfig

from .._worker_hooks import start_preparations


class TribeConfig(AppConfig):
    name = "tribe_sdk.django"
    label = "tribe_sdk"
    verbose_name = "Tribe"

    def ready(self) -> None:
        """Any worker that sets Django up relays its outboxes."""
        from ._outbox import declare_outboxes

        start_preparations.append(declare_outboxes)
