"""tribe_sdk.sqlalchemy, on a real PostgreSQL."""
import asyncio
import threading
import uuid

import pytest
import tribe_sdk as tribe
from postgres import Postgres
from python_client import *
from python_client import reply
from python_frameworks import queued_notes
from servers import free_port
from sqlalchemy import NullPool, create_engine, event, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import (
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
from tribe_sdk.sqlalchemy import enqueue_on_commit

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


def test_a_cancellation_after_the_commit_loses_no_job(scripted, async_sessions, notes):
    has_first = threading.Event()
    may_answer = threading.Event()
    has_second = threading.Event()

    def answer(request):
        (has_first if request.json()["payload"]["text"] == "first" else has_second).set()
        may_answer.wait(30)
        return reply(202, {"id": "1"})

    async def cancel_commit():
        session = async_sessions()
        notes.add(session, "first")
        notes.add(session, "second")
        commit = asyncio.create_task(session.commit())
        assert await asyncio.to_thread(has_first.wait, 30)
        commit.cancel()
        with pytest.raises(asyncio.CancelledError):
            await commit
        may_answer.set()
        assert await asyncio.to_thread(has_second.wait, 30)

    scripted(answer)
    asyncio.run(cancel_commit())


def test_a_refused_job_is_logged_and_the_next_is_enqueued(dev, session, notes, caplog):
    enqueue_on_commit(session, tribe.Prepared("refused", None, {"priority": 99}))
    notes.add(session, "next")
    session.commit()
    assert notes.queued() == ["next"]
    assert "a job 'refused' may be lost" in caplog.text


def test_an_outage_does_not_fail_the_commit(session, notes, caplog):
    tribe.configure(url=f"http://127.0.0.1:{free_port()}")
    session.add(Seat(name="outage"))
    notes.add(session, "lost")
    session.commit()
    assert session.scalar(text("SELECT count(*) FROM seats WHERE name = 'outage'")) == 1
    assert "a job 'note' may be lost" in caplog.text


def test_only_a_job_that_can_be_enqueued_is_taken(session):
    with pytest.raises(TypeError, match="memory address"):
        enqueue_on_commit(session, tribe.Prepared("a", 1, {"unique": object()}))
    with pytest.raises(TypeError, match="takes a prepared job"):
        enqueue_on_commit(session, "019b4c2f8a100003")
