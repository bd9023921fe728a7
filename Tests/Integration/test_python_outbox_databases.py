"""The outbox's statements, for Django and SQLAlchemy on PostgreSQL, MariaDB and SQLite."""
import contextlib
import functools
import json
import math
import os
import signal
import threading

import psycopg
import pytest
from mariadb_server import MariaDB
from outbox_contract import CHECKS, Queue, leave_rows
from postgres import Postgres
from python_client import *
from python_frameworks import django_shop
from sqlalchemy import MetaData, create_engine, event, text
from sqlalchemy.orm import Session
from tribe_sdk import sqlalchemy as on_commit
from tribe_sdk.sqlalchemy import Outbox
from typescript_outbox import TABLE
from waiting import wait_until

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
        self.add = functools.partial(on_commit.enqueue_on_commit, self.session)
        self.notify = functools.partial(on_commit.notify_on_commit, self.session)
        self.cancel = functools.partial(on_commit.cancel_on_commit, self.session)
        self.invalidate = functools.partial(on_commit.invalidate_on_commit, self.session)

    @contextlib.contextmanager
    def transaction(self):
        with self.session.begin_nested() if self.session.in_transaction() else self.session.begin():
            yield

    def write(self, statement):
        self.session.execute(text(statement))

    def sql(self, statement):
        with self.engine.begin() as connection:
            result = connection.exec_driver_sql(statement)
            return result.all() if result.returns_rows else []


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.__name__.removeprefix("check_"))
@pytest.mark.parametrize("large_until", [0, math.inf], ids=["small", "large"])
def test_sqlalchemy(dev, database, check, large_until):
    """A table with few rows has a query of its own."""
    with application(create_engine(database[1]), dev.url) as app:
        app.table._large_until = large_until
        check(app, Queue())


@pytest.fixture
def postgres_url(database):
    if database[0] != "postgresql":
        pytest.skip("only for PostgreSQL")
    return database[1]


@contextlib.contextmanager
def application(engine, url):
    metadata = MetaData()
    outbox = Outbox(metadata, engine)
    metadata.create_all(engine)
    try:
        yield Application(engine, outbox, url)
    finally:
        metadata.drop_all(engine)
        engine.dispose()


def test_a_pooled_connection_keeps_what_its_driver_was_told(dev, postgres_url, patient_tries):
    def make_strict(connection, record):
        connection.set_isolation_level(psycopg.IsolationLevel.SERIALIZABLE)

    for autocommit in (True, False):
        engine = create_engine(postgres_url, connect_args={"autocommit": autocommit}, pool_size=1, max_overflow=0)
        event.listen(engine, "connect", make_strict)
        with application(engine, dev.url) as app:
            with app.transaction():
                app.add(Queue().job(1))
            with app.table.open_page(0) as page:
                assert page.execute("SHOW transaction_isolation", [])[0][0] == "read committed"
            with engine.connect() as connection:
                driver = connection.connection.driver_connection
                assert (driver.autocommit, driver.isolation_level) == (autocommit, psycopg.IsolationLevel.SERIALIZABLE)


def test_the_public_roles_of_supabase_get_no_rights(dev, database, postgres_url, tmp_path):
    engine = create_engine(postgres_url)
    may_use = "SELECT has_table_privilege('anon', 'tribe_outbox', 'SELECT, INSERT, UPDATE, DELETE')"
    with engine.begin() as connection:
        connection.exec_driver_sql("CREATE ROLE anon; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO anon")
    with application(engine, dev.url) as app:
        assert app.sql(may_use) == [(False,)]
    app.sql(TABLE)
    assert app.sql(may_use) == [(False,)]
    app.sql("DROP TABLE tribe_outbox")

    django_shop(tmp_path, dev.url, **database[2]).shell(f"""
        from django.core.management import call_command
        from django.db import connection
        for migration, is_open in ("0001", True), ("0002", False):
            call_command("migrate", "tribe_sdk", migration, verbosity=0)
            assert connection.cursor().execute("{may_use}").fetchone() == (is_open,)
        call_command("migrate", "tribe_sdk", "zero", verbosity=0)
    """)


@pytest.mark.parametrize("create", ["create_engine", "ext.asyncio.create_async_engine"])
def test_a_relay_gives_up_a_silent_connection(dev, postgres_url, create, start_worker, tmp_path):
    """The server's process for the relay's connection is stopped. The pool has no room for a second connection."""
    queue = Queue()
    (tmp_path / "tasks.py").write_text(
        "import sqlalchemy.ext.asyncio, tribe_sdk.sqlalchemy\n"
        "from tribe_sdk._outbox import watch\nwatch.TICK_SECONDS = 0.2\n"
        f"engine = sqlalchemy.{create}('{postgres_url}', pool_size=1, max_overflow=0)\n"
        "tribe_sdk.sqlalchemy.Outbox(sqlalchemy.MetaData(), engine)\n@tribe_sdk.job\ndef other(): ...\n")
    with application(create_engine(postgres_url), dev.url) as app:
        app.engine.dispose()
        since = app.sql("SELECT now()::text")[0][0]
        start_worker(dev.url, "tasks", "--processes", "1")
        others = (f"SELECT pid FROM pg_stat_activity WHERE backend_start > '{since}' AND state = 'idle'"
                  " AND backend_type = 'client backend' AND query ~* 'rollback'")
        ((pid,),) = wait_until(lambda: app.sql(others), "the relay has connected", 60)
        os.kill(pid, signal.SIGSTOP)
        try:
            leave_rows(app, queue.job("left"))
            wait_until(lambda: queue.payloads() == ["left"], "a new connection has sent the row", 60)
        finally:
            os.kill(pid, signal.SIGCONT)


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
