from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = (
        migrations.CreateModel(
            name="OutboxRow",
            fields=[
                ("seq", models.BigAutoField(primary_key=True, serialize=False)),
                ("key", models.CharField(max_length=512)),
                ("line", models.CharField(max_length=32, null=True)),
                ("body", models.TextField()),
                ("trace", models.TextField(null=True)),
                ("created_at", models.DateTimeField()),
                ("error", models.TextField(null=True)),
            ],
            options={
                "db_table": "tribe_outbox",
                "default_permissions": (),
                "indexes": [models.Index(fields=["line", "seq"], name="tribe_outbox_line")],
            },
        ),
    )
