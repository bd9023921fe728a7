from django.apps.registry import Apps
from django.db import migrations
from django.db.backends.base.schema import BaseDatabaseSchemaEditor

from ..._outbox.statements import TABLE, revocation_for


def revoke_rights(apps: Apps, schema_editor: BaseDatabaseSchemaEditor) -> None:
    connection = schema_editor.connection
    # A router may have kept the table out of this database.
    if connection.vendor == "postgresql" and TABLE in connection.introspection.table_names():
        schema_editor.execute(revocation_for(TABLE), None)


class Migration(migrations.Migration):
    dependencies = (("tribe_sdk", "0001_initial"),)

    operations = (migrations.RunPython(revoke_rights, migrations.RunPython.noop, hints={"model_name": "outboxrow"}),)
