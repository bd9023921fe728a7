"""tribe_sdk.sqlalchemy, on a real PostgreSQL."""
import asyncio
import textwrap
import threading
import uuid

import pytest
import tribe_sdk as tribe
from outbox_contract import outage
from postgres import Postgres
from python_client import *
from python_client import SILENCE, reply
from python_frameworks import queued_notes
from sqlalchemy import MetaData, NullPool, create_engine, event, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import (
    AsyncSession,
    async_scoped_session,
    async_sessionmaker,
    create_async_engine,
)
from sqlalchemy.orm import (
    DeclarativeBase,
    Mapped,
    Session,
    mapped_column,
    scoped_session,
    sessionmaker,
)
from tribe_sdk import step, testing
from tribe_sdk.sqlalchemy import Outbox, enqueue_on_commit
from waiting import wait_until

pytestmark = pytest.mark.full


class Model(DeclarativeBase):
    pass


class Seat(Model):
    __tablename__ = "seats"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]


@pytest.fixture(scope="module")
def database_url():
    with Postgres() as server:
        server.query("CREATE TABLE seats (id serial PRIMARY KEY, name text UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        yield f"postgresql+psycopg://shop@127.0.0.1:{server.port}/postgres"


@pytest.fixture(autouse=True)
def outbox(database_url, patient_tries):
    engine = create_engine(database_url, poolclass=NullPool)
    outbox = Outbox(Model.metadata, engine)
    outbox.table.drop(engine, checkfirst=True)
    outbox.table.create(engine)
    return outbox


@pytest.fixture
def session(database_url):
    with Session(create_engine(database_url, poolclass=NullPool)) as session:
        yield session


@pytest.fixture
def async_sessions(database_url):
    return async_sessionmaker(create_async_engine(database_url, poolclass=NullPool))


class Notes:
    """Jobs in a queue of the test's own."""

    def __init__(self):
        self.queue = uuid.uuid4().hex

    def add(self, session, text):
        enqueue_on_commit(session, tribe.Prepared("note", {"text": text}, {"queue": self.queue}))

    def queued(self):
        return queued_notes(self.queue)


@pytest.fixture
def notes():
    return Notes()


def test_only_committed_transactions_and_savepoints_enqueue(dev, session, notes):
    notes.add(session, "outer")
    with session.begin_nested():
        notes.add(session, "released")
    savepoint = session.begin_nested()
    with session.begin_nested():
        notes.add(session, "released inside a savepoint that is rolled back")
    savepoint.rollback()
    session.begin_nested()
    notes.add(session, "still open")
    assert notes.queued() == []

    session.commit()
    session.commit()
    assert notes.queued() == ["outer", "released", "still open"]


@pytest.mark.parametrize("ending", ["rollback", "close", "invalidate"])
def test_a_transaction_that_ends_otherwise_enqueues_nothing(dev, session, notes, ending):
    with session.begin_nested():
        notes.add(session, "released")
    notes.add(session, "outer")
    getattr(session, ending)()

    notes.add(session, "next")
    session.commit()
    assert notes.queued() == ["next"]


def test_a_commit_that_the_database_refuses_enqueues_nothing(dev, session, notes):
    session.add_all([Seat(name="twice"), Seat(name="twice")])
    session.flush()
    notes.add(session, "refused")
    with pytest.raises(IntegrityError):
        session.commit()
    session.rollback()
    session.commit()
    assert notes.queued() == []


def test_listeners_and_scoped_sessions_can_enqueue(dev, session, notes):
    scoped = scoped_session(sessionmaker(session.bind))
    for name in ("after_flush", "after_commit"):
        event.listen(scoped(), name, lambda session, *_, name=name: notes.add(session, name))
    scoped.add(Seat(name="scoped"))
    notes.add(scoped, "scoped")
    scoped.commit()
    assert notes.queued() == ["scoped", "after_flush", "after_commit"]


def test_an_async_session_does_the_same(dev, async_sessions, notes):
    async def book():
        async with async_sessions.begin() as session:
            session.add(Seat(name="async"))
            notes.add(session, "outer")
            savepoint = await session.begin_nested()
            notes.add(session, "rolled back")
            await savepoint.rollback()
            async with session.begin_nested():
                notes.add(session, "released")
            assert notes.queued() == []

        scoped = async_scoped_session(async_sessions, asyncio.current_task)
        notes.add(scoped, "rolled back")
        await scoped.rollback()
        notes.add(scoped, "scoped")
        await scoped.commit()

    asyncio.run(book())
    assert notes.queued() == ["outer", "released", "scoped"]


def test_an_async_step_has_to_commit(async_sessions):
    @tribe.job
    async def book(commits: bool):
        async with async_sessions() as session:
            async def save() -> None:
                await session.execute(text("INSERT INTO seats (name) VALUES ('step')"))
                if commits:
                    await session.commit()

            await step.arun("save", save)

    with pytest.raises(tribe.Discard, match="uncommitted"):
        testing.run(book.prepare(False))
    assert testing.run(book.prepare(True)) == ["save"]


def test_an_async_session_writes_its_rows_whichever_way_it_commits(dev, async_sessions, notes):
    async def book():
        async with async_sessions() as session:
            event.listen(session.sync_session, "after_flush", lambda *_: notes.add(session, "after_flush"), once=True)
            root = await session.begin()
            notes.add(session, "outer")
            await session.begin_nested()
            notes.add(session, "in a savepoint that is still open")
            session.add(Seat(name="flushed by the commit"))
            await root.commit()

    with outage():
        asyncio.run(book())
    relayed = Outbox(Model.metadata, async_sessions.kw["bind"])
    assert asyncio.run(relayed.aflush()) == 3
    assert notes.queued() == ["outer", "in a savepoint that is still open", "after_flush"]


def test_a_cancellation_after_the_commit_loses_no_job(scripted, async_sessions, outbox, notes):
    has_request = threading.Event()

    def answer(request):
        was_set = has_request.is_set()
        has_request.set()
        return reply(202, {"id": "1"}) if was_set else SILENCE

    async def cancel_commit():
        session = async_sessions()
        notes.add(session, "first")
        commit = asyncio.create_task(session.commit())
        assert await asyncio.to_thread(has_request.wait, 30)
        commit.cancel()
        with pytest.raises(asyncio.CancelledError):
            await commit

    scripted(answer)
    asyncio.run(cancel_commit())
    assert wait_until(outbox.flush, "the cancelled try has let go of its row") == 1


def test_a_session_in_a_connections_transaction_waits_for_that(dev, session, outbox, notes):
    for ending in ("rollback", "commit"):
        with session.bind.connect() as connection:
            connection.begin()
            with Session(connection, join_transaction_mode="create_savepoint") as joined:
                notes.add(joined, ending)
                joined.commit()
            assert outbox.flush() == 0
            getattr(connection, ending)()
    assert (outbox.flush(), notes.queued()) == (1, ["commit"])


@pytest.mark.parametrize("mode", ["conditional_savepoint", "create_savepoint"])
@pytest.mark.parametrize("ending", ["close", "rollback", "commit", None])
def test_an_async_sessions_job_shares_the_fate_of_its_data_when_the_connection_commits(
        dev, session, database_url, outbox, notes, mode, ending):
    async def sell():
        async with create_async_engine(database_url, poolclass=NullPool).connect() as connection:
            for outer_ending in ("rollback", "commit"):
                await connection.begin()
                joined = AsyncSession(connection, join_transaction_mode=mode)
                joined.add(Seat(name=notes.queue))
                await joined.flush()
                notes.add(joined, outer_ending)
                if ending:
                    await getattr(joined, ending)()
                await getattr(connection, outer_ending)()

    asyncio.run(sell())
    outbox.flush()
    is_sold = session.query(Seat).filter_by(name=notes.queue).count()
    assert notes.queued() == ["commit"] * is_sold
    assert is_sold == (ending != "rollback" and (ending, mode) != ("close", "create_savepoint"))


def test_a_session_on_the_pools_last_connection_sends_its_jobs(dev, database_url, notes):
    engine = create_engine(database_url, pool_size=1, max_overflow=0, pool_timeout=1)
    with engine.connect() as connection, Session(connection) as session:
        notes.add(session, "sent")
        session.commit()
        assert (notes.queued(), connection.in_transaction()) == (["sent"], False)
    engine.dispose()


def test_a_tenants_row_goes_to_the_table_that_is_relayed(dev, outbox, notes):
    tenant = outbox._relayed.engine.execution_options(schema_translate_map={None: "tenant"})
    with outage(), Session(tenant) as session, session.begin():
        notes.add(session, "left")
    assert (outbox.flush(), notes.queued()) == (1, ["left"])


def test_a_row_follows_a_session_that_a_test_has_moved_to_another_database(outbox, tmp_path, caplog):
    engine = create_engine(f"sqlite:///{tmp_path}/test.db")
    outbox.table.create(engine)
    with Session(engine) as session:
        enqueue_on_commit(session, tribe.Prepared("note", None), using=outbox)
        session.commit()
        assert session.scalar(text("SELECT count(*) FROM tribe_outbox")) == 1
    assert outbox._relayed.read_backlog().waiting == 0
    assert "no Outbox is declared for sqlite" in caplog.text


def test_a_captured_job_comes_with_the_commit_and_has_no_row(session, outbox, notes):
    with testing.capture() as captured:
        notes.add(session, "kept")
        savepoint = session.begin_nested()
        notes.add(session, "rolled back")
        savepoint.rollback()
        assert captured == []
        session.commit()
    assert ([job.payload["text"] for job in captured], outbox.flush()) == (["kept"], 0)


def test_a_session_with_several_databases_is_told_which_one(session, outbox, notes, tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/other.db")
    other = Outbox(MetaData(), engine)
    other.table.create(engine)
    job = tribe.Prepared("note", None)
    with Session(session.bind, binds={Seat: engine}) as several, Session(engine) as single:
        enqueue_on_commit(several, job, using=other)
        several.commit()
        enqueue_on_commit(single, job)
        single.commit()
    assert [each._relayed.read_backlog().waiting for each in (outbox, other)] == [0, 2]


def test_a_worker_relays_an_async_engine_outside_its_pool(dev, session, database_url, notes, start_worker, tmp_path):
    (tmp_path / "shop.py").write_text(textwrap.dedent(f"""
        import sqlalchemy.ext.asyncio, tribe_sdk.sqlalchemy
        engine = sqlalchemy.ext.asyncio.create_async_engine({database_url!r})
        tribe_sdk.sqlalchemy.Outbox(sqlalchemy.MetaData(), engine)
        @tribe_sdk.job(name="count", keep_result=True)
        def count(): return engine.pool.checkedin() + engine.pool.checkedout()
    """))
    with outage():
        notes.add(session, "left")
        session.commit()
    worker = start_worker(dev.url, "shop")
    wait_until(notes.queued, "the job is sent", 60)
    assert tribe.get_job(tribe.Prepared("count", {}).enqueue(), wait=30)["result"] == 0
    assert worker.stop() == 0
    assert "Traceback" not in worker.log() and "WARNING" not in worker.log()


def test_only_a_job_that_can_be_enqueued_is_taken(session, monkeypatch):
    with pytest.raises(TypeError, match="memory address"):
        enqueue_on_commit(session, tribe.Prepared("a", 1, {"unique": object()}))
    with pytest.raises(TypeError, match="takes a prepared job"):
        enqueue_on_commit(session, "019b4c2f8a100003")
    monkeypatch.setattr("tribe_sdk.sqlalchemy._declared", {})
    with pytest.raises(RuntimeError, match=r"Outbox\(metadata, engine\)"):
        enqueue_on_commit(session, tribe.Prepared("a", 1))
