"""What an outbox must do on every framework and database. Django's checks run in a process of their own.

Each check takes an application with these members:

    transaction()    a context manager that commits, or rolls back on an exception; inside another, a savepoint
    add(job)         `enqueue_on_commit`
    sql(text)        the rows of a statement, which commits by itself
    write(text)      a statement in the open transaction
    table            the `OutboxTable`
    ask(page, text)  one value, from the connection of an open page
    name             the kind of database; all but `sqlite` can skip locked rows
    quote            the character around a name in SQL
    url              that of the node
"""
import contextlib
import threading
import uuid
from datetime import UTC, datetime, timedelta

import tribe_sdk as tribe
from tribe_sdk._outbox.table import PAGE_ROWS
from tribe_sdk._settings import read_settings
from waiting import wait_until


class RolledBack(Exception):
    pass


class Queue:
    """One that is the check's own."""

    def __init__(self):
        self.name = uuid.uuid4().hex

    def job(self, payload, **options):
        return tribe.Prepared("note", payload, {"queue": self.name, **options})

    def jobs(self):
        return sorted(tribe.list_jobs(queue=self.name), key=lambda job: job["id"])

    def payloads(self):
        return [job["payload"] for job in self.jobs()]


@contextlib.contextmanager
def outage():
    urls = read_settings().urls
    tribe.configure(url=[])
    try:
        yield
    finally:
        tribe.configure(url=urls)


def leave_rows(app, *jobs):
    with outage(), app.transaction():
        for job in jobs:
            app.add(job)


def in_other_thread(work):
    """It has a connection of its own, and must not wait for this thread's."""
    results = []
    thread = threading.Thread(target=lambda: results.append(work()), daemon=True)
    thread.start()
    thread.join(30)
    assert results, "the other thread has failed or is blocked"
    return results[0]


def count_rows(app):
    return app.sql("SELECT count(*) FROM tribe_outbox")[0][0]


def check_only_commits_make_jobs(app, queue):
    text = "Zoë 😀 \x00 %s ' \\" + "x" * 70_000
    with app.transaction():
        app.add(queue.job(text))
        with app.transaction():
            app.add(queue.job("released"))
        with contextlib.suppress(RolledBack), app.transaction():
            with app.transaction():
                app.add(queue.job("released inside a savepoint that is rolled back"))
            raise RolledBack
        assert in_other_thread(app.table.flush).sent == 0
    with contextlib.suppress(RolledBack), app.transaction():
        app.add(queue.job("rolled back"))
        raise RolledBack

    app.table.flush()
    assert queue.payloads() == [text, "released"]
    assert count_rows(app) == 0


def check_a_page_holds_few_large_rows(app, queue):
    payloads = [f"{number}" + "é" * 100_000 * (number % 2) for number in range(20)]
    leave_rows(app, *map(queue.job, payloads))
    with app.table.open_page(0) as page:
        assert len(page.rows) == 7
    assert app.table.flush().sent == 20
    assert queue.payloads() == payloads


def check_a_parked_row_holds_up_only_its_sequence(app, queue):
    leave_rows(app, *(queue.job(f"{key}{number}", sequence=key) for number in range(3) for key in "ab"))
    app.sql(f"UPDATE tribe_outbox SET error = '422' WHERE seq = {app.sql('SELECT min(seq) FROM tribe_outbox')[0][0]}")
    app.table.flush()
    assert queue.payloads() == ["b0", "b1", "b2"]
    app.sql("UPDATE tribe_outbox SET error = NULL")
    app.table.flush()
    assert [job["payload"] for job in tribe.list_jobs(queue=queue.name, sequence="a")] == ["a0", "a1", "a2"]


def check_rows_outlast_an_outage_and_keep_their_order(app, queue):
    numbers = list(range(2 * PAGE_ROWS + 1))
    leave_rows(app, *map(queue.job, numbers))
    waiting, parked, oldest_at = app.table.read_backlog()
    assert (waiting, parked, queue.jobs()) == (len(numbers), 0, [])
    assert timedelta(seconds=-1) < datetime.now(UTC) - oldest_at < timedelta(minutes=1)

    assert app.table.flush().sent == len(numbers)
    assert queue.payloads() == numbers
    assert app.table.read_backlog() == (0, 0, None)


def check_the_key_absorbs_a_repeat(app, queue):
    """As after a relay that is killed between enqueue and delete. The repeat groups the rows in another way."""
    leave_rows(app, *(queue.job(number, delay="1h", expires_in="1h") for number in range(3)))
    columns = f"{app.quote}key{app.quote}, line, body, trace, created_at"
    app.sql(f"CREATE TABLE copied AS SELECT seq, {columns} FROM tribe_outbox")
    app.table.flush()
    first = queue.jobs()

    for (seq,) in app.sql("SELECT seq FROM copied"):
        app.sql(f"INSERT INTO tribe_outbox ({columns}) SELECT {columns} FROM copied WHERE seq = {seq}")
        assert app.table.flush().sent == 1
    app.sql("DROP TABLE copied")
    assert queue.jobs() == first and len(first) == 3


def check_the_newest_row_of_a_line_wins(app, queue):
    keys = [{"replace": "booking:7", "delay": "1h"}, {"debounce": {"key": "booking:7", "for": "1h"}}]
    leave_rows(app, *(queue.job(number, **keys[number % 2]) for number in range(5)), queue.job("other"))
    with app.table.open_page(0) as page:
        assert len(page.rows) == 2
        if app.name != "sqlite":
            # The first row of the line is locked, and none may overtake it.
            assert in_other_thread(app.table.flush).sent == 0
    assert app.table.flush().sent == 6
    assert queue.payloads() == [4, "other"]


def check_a_sending_relay_blocks_no_commit_and_no_other_relay(app, queue):
    leave_rows(app, queue.job("held"))

    def sell():
        with app.transaction():
            app.add(queue.job("later"))
        return app.table.flush()

    with app.table.open_page(0):
        in_other_thread(sell)
        assert "later" in queue.payloads()
    app.table.flush()
    assert sorted(queue.payloads()) == ["held", "later"]


def check_an_open_transaction_blocks_no_relay_and_is_sent_later(app, queue):
    if app.name == "sqlite":  # It has one writer at a time.
        return
    with outage(), app.transaction():
        app.add(queue.job("lower seq"))
        in_other_thread(lambda: leave_rows(app, *map(queue.job, range(5))))
        tribe.configure(url=app.url)
        assert in_other_thread(app.table.flush).sent == 5
        tribe.configure(url=[])
    app.table.flush()
    assert queue.payloads() == [*range(5), "lower seq"]


def check_a_refused_row_is_parked_until_a_newer_one_of_its_line_is_sent(app, queue):
    leave_rows(app, queue.job("before"), queue.job("refused", replace="7", priority=9), queue.job("after"))
    app.sql("""UPDATE tribe_outbox SET body = replace(body, '"priority":9', '"priority":99')""")
    swept = app.table.flush()
    assert (swept.sent, swept.problem, queue.payloads()) == (2, None, ["before", "after"])
    assert app.table.read_backlog() == (0, 1, None)
    assert "422" in app.sql("SELECT error FROM tribe_outbox")[0][0]
    assert app.table.flush().sent == 0

    leave_rows(app, queue.job("newer", replace="7"))
    app.table.flush()
    assert (queue.payloads()[-1], count_rows(app)) == ("newer", 0)


def check_a_deadline_does_not_begin_again(app, queue):
    began = datetime.now(UTC)
    leave_rows(app, queue.job("late", expires_in="1ms"), queue.job("in time", delay="1h", expires_in="10m"))
    ended = datetime.now(UTC)
    wait_until(lambda: datetime.now(UTC) > ended + timedelta(milliseconds=50), "the first job is too late")
    app.table.flush()

    late, in_time = (tribe.get_job(job["id"]) for job in queue.jobs())
    assert late["startBy"] == late["enqueuedAt"]
    run_at = datetime.fromisoformat(in_time["runAt"])
    assert began - timedelta(milliseconds=1) <= run_at - timedelta(hours=1) <= ended
    assert datetime.fromisoformat(in_time["startBy"]) == run_at + timedelta(minutes=10)


def check_a_backlog_without_statistics_is_read_by_its_indexes(app, queue):
    """PostgreSQL counts the rows that the relay's own transaction has read."""
    if app.name != "postgresql":
        return
    app.sql("INSERT INTO tribe_outbox (key, line, body, created_at) "
            "SELECT n, n / 1000, '{}', now() FROM generate_series(0, 2999) n")
    scanned = "SELECT seq_tup_read FROM pg_stat_xact_user_tables WHERE relname = 'tribe_outbox'"
    with app.table.open_page(0) as page:
        assert len(page.rows) == 3
        assert app.ask(page, scanned) < 30_000
    app.sql("DELETE FROM tribe_outbox")


def check_no_transaction_commits_without_its_job(app, queue):
    app.sql("CREATE TABLE sales (id integer)")
    app.sql("ALTER TABLE tribe_outbox RENAME TO hidden")
    errors = []
    try:
        with contextlib.suppress(Exception), app.transaction():
            app.write("INSERT INTO sales VALUES (1)")
            try:
                app.add(queue.job("no table"))
            except Exception as error:  # noqa: BLE001 (as a library does that only logs)
                errors.append(str(error))
        assert app.sql("SELECT count(*) FROM sales")[0][0] == 0
    finally:
        app.sql("ALTER TABLE hidden RENAME TO tribe_outbox")
        app.sql("DROP TABLE sales")
    assert "migrate" in errors[0]


CHECKS = [check for name, check in globals().copy().items() if name.startswith("check_")]
