"""A shop with SQLAlchemy on SQLite, for the outbox's rules that are the same on every database."""
import contextlib

import pytest
from outbox_contract import Queue, outage
from sqlalchemy import MetaData, create_engine
from sqlalchemy.orm import Session
from tribe_sdk.sqlalchemy import Outbox, enqueue_on_commit

__all__ = ["queue", "shop"]


class Shop:
    def __init__(self, folder):
        self.engine = create_engine(f"sqlite:///{folder}/shop.db")
        self.outbox = Outbox(MetaData(), self.engine)
        self.outbox.table.create(self.engine, checkfirst=True)
        self.table = self.outbox._relayed

    @contextlib.contextmanager
    def transaction(self):
        with Session(self.engine) as session, session.begin():
            yield session

    def sell(self, *jobs):
        with self.transaction() as session:
            for job in jobs:
                enqueue_on_commit(session, job)

    def leave(self, *jobs):
        with outage():
            self.sell(*jobs)

    def change(self, **values):
        with self.engine.begin() as connection:
            connection.execute(self.outbox.table.update().values(**values))

    def counts(self):
        return self.table.read_backlog()[:2]


@pytest.fixture
def shop(tmp_path, fresh_client):
    shop = Shop(tmp_path)
    yield shop
    shop.engine.dispose()


@pytest.fixture
def queue():
    return Queue()
