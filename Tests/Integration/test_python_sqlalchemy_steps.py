"""A step that leaves writes of SQLAlchemy uncommitted makes its job dead, and no other step does."""
import asyncio
from collections.abc import Callable, Iterator

import pytest
import tribe_sdk as tribe
from python_client import *
from sqlalchemy import Engine, create_engine, insert, select, text
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column
from tribe_sdk import step, testing
from tribe_sdk.sqlalchemy import Outbox, enqueue_on_commit

Work = Callable[[Session], object]


class Model(DeclarativeBase):
    pass


class Seat(Model):
    __tablename__ = "seats"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(default="free")


@pytest.fixture
def engine(tmp_path) -> Iterator[Engine]:
    engine = create_engine(f"sqlite:///{tmp_path}/shop.db")
    Outbox(Model.metadata, engine)
    Model.metadata.create_all(engine)
    with engine.begin() as connection:
        connection.execute(insert(Seat).values(id=1))
    yield engine
    engine.dispose()


def book(bind: object, *works: Work) -> list[str]:
    """Runs a job whose session is open around its step."""
    @tribe.job
    def booking() -> None:
        with Session(bind) as session:
            session.info["seat"] = session.get(Seat, 1)
            step.run("save", lambda: [work(session) for work in works] and None)
            step.wait_for("night", "8h")

    return testing.run(booking.prepare())


def write_text(session: Session) -> None:
    session.execute(text("\n INSERT INTO seats VALUES (7, 'Ada')"))


def write_in_savepoint(session: Session) -> None:
    with session.begin_nested():
        write_text(session)


def undo_in_savepoint(session: Session) -> None:
    savepoint = session.begin_nested()
    session.execute(insert(Seat))
    savepoint.rollback()


WRITES: dict[str, Work] = {
    "text": write_text,
    "savepoint": write_in_savepoint,
    "before a savepoint": lambda session: [write_text(session), undo_in_savepoint(session)],
    "flushed": lambda session: [session.add(Seat()), session.flush()],
    "added": lambda session: session.add(Seat()),
    "changed": lambda session: setattr(session.info["seat"], "name", "Ada"),
    "deleted": lambda session: session.delete(session.info["seat"]),
    "job": lambda session: enqueue_on_commit(session, tribe.Prepared("mail", None)),
}


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_an_uncommitted_write_makes_the_job_dead(engine, write: Work) -> None:
    with pytest.raises(tribe.Discard, match="step 'save' has left writes of SQLAlchemy uncommitted"):
        book(engine, write)


@pytest.mark.parametrize("end", [Session.commit, Session.rollback])
def test_a_step_may_end_its_transaction_and_read_again(engine, end: Work) -> None:
    with testing.capture():
        works = [WRITES[name] for name in ("text", "added", "changed", "job")]
        assert book(engine, *works, end, lambda session: session.scalar(select(Seat.name))) == ["save", "night"]


@pytest.mark.parametrize("work", [undo_in_savepoint, lambda session: setattr(session.info["seat"], "name", "free")])
def test_what_changes_nothing_needs_no_commit(engine, work: Work) -> None:
    assert book(engine, work) == ["save", "night"]


def test_autocommit_needs_no_commit(engine) -> None:
    assert book(engine.execution_options(isolation_level="AUTOCOMMIT"), write_text) == ["save", "night"]


def test_the_transaction_that_a_test_puts_around_a_job_does_not_count(engine) -> None:
    with engine.connect() as connection, connection.begin():
        assert book(connection, write_text, Session.commit) == ["save", "night"]


@pytest.mark.parametrize("kind", ["attempt", "spawn"])
def test_the_check_covers_plain_connections_threads_and_every_kind_of_step(engine, kind: str) -> None:
    @tribe.job
    async def booking() -> None:
        with engine.connect() as connection:
            async def write() -> list[tribe.Prepared]:
                await asyncio.to_thread(connection.execute, insert(Seat))
                return []

            await (step.aattempt("save", 1, lambda: write()) if kind == "attempt" else step.aspawn("save", write))

    with pytest.raises(tribe.Discard, match="^The step 'save' has left writes"):
        testing.run(booking.prepare())
