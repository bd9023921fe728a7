"""The table of the outbox. It is a model for the sake of `migrate`; applications need not use it."""
from typing import ClassVar

from django.db import models

from .._outbox.rows import DIGEST_LENGTH
from .._outbox.statements import LINE_INDEX, TABLE
from .._text import NAME_BYTES_MAX


class OutboxRow(models.Model):
    seq = models.BigAutoField(primary_key=True)
    key = models.CharField(max_length=NAME_BYTES_MAX)
    line = models.CharField(max_length=DIGEST_LENGTH, null=True)
    body = models.TextField()
    trace = models.TextField(null=True)
    created_at = models.DateTimeField()
    error = models.TextField(null=True)

    class Meta:
        app_label = "tribe_sdk"
        db_table = TABLE
        default_permissions = ()
        indexes: ClassVar = [models.Index(fields=["line", "seq"], name=LINE_INDEX)]
