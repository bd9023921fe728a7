"""The outbox's statements, for Django and SQLAlchemy on PostgreSQL, MariaDB and SQLite."""
import contextlib
import json
import threading

import pytest
from mariadb_server import MariaDB
from outbox_contract import CHECKS, Queue
from postgres import Postgres
from python_client import *
from python_frameworks import django_shop
from sqlalchemy import MetaData, create_engine, text
from sqlalchemy.orm import Session
from tribe_sdk.sqlalchemy import Outbox, enqueue_on_commit

pytestmark = pytest.mark.full


@pytest.fixture(scope="module", params=["postgresql", "mysql", "sqlite"])
def database(request, tmp_path_factory):
    """Its name, its URL for SQLAlchemy, and its variables for django_shop."""
    if request.param == "sqlite":
        yield "sqlite", f"sqlite:///{tmp_path_factory.mktemp('sqlite')}/shop.db", {"NAIVE_TIMES": "1"}
    elif request.param == "mysql":
        # This level is MariaDB's own default, and locks the gaps between rows.
        options = json.dumps({"OPTIONS": {"isolation_level": "repeatable read"}})
        with MariaDB() as server:
            url = f"mysql+pymysql://root@127.0.0.1:{server.port}/shop"
            yield "mysql", url, {"MARIADB_PORT": str(server.port), "DATABASE_OPTIONS": options}
    else:
        with Postgres() as server:
            url = f"postgresql+psycopg://shop@127.0.0.1:{server.port}/postgres"
            yield "postgresql", url, {"POSTGRES_PORT": str(server.port)}


class Application(threading.local):
    def __init__(self, engine, outbox, url):
        self.engine = engine
        self.session = Session(engine)
        self.table = outbox._relayed
        self.name = engine.name
        self.quote = engine.dialect.identifier_preparer.initial_quote
        self.url = url

    @contextlib.contextmanager
    def transaction(self):
        with self.session.begin_nested() if self.session.in_transaction() else self.session.begin():
            yield

    def add(self, job):
        enqueue_on_commit(self.session, job)

    def write(self, statement):
        self.session.execute(text(statement))

    def ask(self, page, statement):
        return page._connection.scalar(text(statement))

    def sql(self, statement):
        with self.engine.begin() as connection:
            result = connection.exec_driver_sql(statement)
            return result.all() if result.returns_rows else []


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.__name__.removeprefix("check_"))
def test_sqlalchemy(dev, database, check):
    engine = create_engine(database[1])
    metadata = MetaData()
    outbox = Outbox(metadata, engine)
    metadata.create_all(engine)
    try:
        check(Application(engine, outbox, dev.url), Queue())
    finally:
        metadata.drop_all(engine)
        engine.dispose()


def test_django(dev, database, tmp_path):
    name, _, variables = database
    shop = django_shop(tmp_path, dev.url, **variables)
    output = shop.shell("""
        from django.core.management import call_command
        call_command("migrate", "tribe_sdk", verbosity=0)
        import django_shop.outbox_checks
        call_command("migrate", "tribe_sdk", "zero", verbosity=0)
    """)
    assert f"{len(CHECKS)} checks have passed on {name}" in output
