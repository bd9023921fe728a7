"""What `INSTALLED_APPS` loads."""
from django.apps import AppConfig


class TribeConfig(AppConfig):
    name = "tribe_sdk.django"
    label = "tribe_sdk"
    verbose_name = "Tribe"
