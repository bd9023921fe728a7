"""What the tests change in the settings of a new project."""
import json
import os

BACKEND = "tribe_sdk.django.backend.Backend"


def adapt(settings):
    settings["INSTALLED_APPS"] += ["django_shop", "tribe_sdk.django"]
    settings["MIDDLEWARE"].insert(0, "tribe_sdk.django.metrics")
    settings["ROOT_URLCONF"] = "django_shop.urls"
    settings["DEBUG"] = False
    settings["ALLOWED_HOSTS"] = ["*"]
    settings["TASKS"] = {
        "default": {"BACKEND": BACKEND, "QUEUES": ["default", "mail"]},
        "patient": {
            "BACKEND": BACKEND,
            "QUEUES": [],
            "OPTIONS": {"max_attempts": 3, "backoff": {"kind": "fixed", "base": "10ms"}},
        },
        "hasty": {"BACKEND": BACKEND, "OPTIONS": {"timeout": "1s"}},
        "eager": {"BACKEND": BACKEND, "QUEUES": [], "OPTIONS": {"wait_for_commit": False}},
    }
    settings["DATABASES"]["other"] = {"ENGINE": "django.db.backends.sqlite3", "NAME": "other.sqlite3"}
    settings["TRIBE_OUTBOXES"] = json.loads(os.environ.get("OUTBOXES", '["default", "other"]'))
    settings["USE_TZ"] = "NAIVE_TIMES" not in os.environ
    settings["TIME_ZONE"] = "UTC" if settings["USE_TZ"] else "Asia/Tokyo"
    if port := os.environ.get("POSTGRES_PORT"):
        database = {
            "ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": port, "USER": "shop",
            "NAME": "postgres", **json.loads(os.environ.get("DATABASE_OPTIONS", "{}")),
        }
        settings["DATABASES"]["default"] = database
        # It stands for a read replica.
        settings["DATABASES"]["replica"] = database | {"OPTIONS": {"options": "-c default_transaction_read_only=on"}}
    if port := os.environ.get("MARIADB_PORT"):
        import pymysql

        pymysql.install_as_MySQLdb()
        settings["DATABASES"]["default"] = {
            "ENGINE": "django.db.backends.mysql", "HOST": "127.0.0.1", "PORT": port, "USER": "root", "NAME": "shop",
            **json.loads(os.environ.get("DATABASE_OPTIONS", "{}")),
        }
