"""What an outbox must do on every framework and database. Django's checks run in a process of their own.

Each check takes an application with these members:

    transaction()    a context manager that commits, or rolls back on an exception; inside another, a savepoint
    add(job)         `enqueue_on_commit`
    notify, cancel, invalidate    the other calls on commit, without a session
    sql(text)        the rows of a statement, which commits by itself
    write(text)      a statement in the open transaction
    table            the `OutboxTable`
    name             the kind of database; all but `sqlite` can skip locked rows
    quote            the character around a name in SQL
    url              that of the node
"""
import contextlib
import itertools
import threading
import unittest
import uuid
from datetime import UTC, datetime, timedelta

import tribe_sdk as tribe
from tribe_sdk._connection import insist
from tribe_sdk._io import BLOCKING, finish
from tribe_sdk._outbox.statements import PAGE_ROWS, Page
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

    def states(self):
        return {job["payload"]: job["state"] for job in self.jobs()}

    def notifications(self):
        """The data of each job's notifications, by its payload."""
        def steps_of(job):
            return finish(insist(BLOCKING, "GET", f"/v1/jobs/{job['id']}/steps"))["steps"]

        return {job["payload"]: [step.get("result") for step in steps_of(job)] for job in self.jobs()}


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
        assert len(page.rows) == (3 if app.name == "mysql" else 7)  # There, an "é" takes six characters.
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


@contextlib.contextmanager
def repeating_rows(app):
    """Afterwards, sends each of the present rows again, as after a relay that was killed before it deleted them."""
    columns = f"{app.quote}key{app.quote}, line, body, trace, created_at"
    app.sql(f"CREATE TABLE copied AS SELECT seq, {columns} FROM tribe_outbox")
    try:
        yield
        for (seq,) in app.sql("SELECT seq FROM copied"):
            app.sql(f"INSERT INTO tribe_outbox ({columns}) SELECT {columns} FROM copied WHERE seq = {seq}")
            assert app.table.flush().sent == 1
    finally:
        app.sql("DROP TABLE copied")


def check_the_key_absorbs_a_repeat(app, queue):
    """The repeat groups the rows in another way."""
    leave_rows(app, *(queue.job(number, delay="1h", expires_in="1h") for number in range(3)))
    with repeating_rows(app):
        app.table.flush()
        first = queue.jobs()
    assert queue.jobs() == first and len(first) == 3


def check_the_newest_row_of_a_line_wins(app, queue):
    keys = [{"replace": "booking:7", "delay": "1h"}, {"debounce": {"key": "booking:7", "for": "1h"}}]
    leave_rows(app, *(queue.job(number, **keys[number % 2]) for number in range(5)), queue.job("other"))
    with app.table.open_page(0) as page:
        assert len(page.rows) == 6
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


def check_a_page_reads_few_rows_whatever_the_statistics(app, queue):
    """PostgreSQL counts the rows that the relay's own transaction has read. It may keep a plan from the sixth run."""
    if app.name != "postgresql":
        return
    read = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'tribe_outbox'"
    insertion = ("INSERT INTO tribe_outbox (key, line, body, created_at)"
                 " SELECT n, {}, '', now() FROM generate_series(1, {}) n").format
    emptied = [insertion("'s1'", 50), "ANALYZE tribe_outbox", "DELETE FROM tribe_outbox", "ANALYZE tribe_outbox"]
    histories = [[], emptied, [*emptied, insertion("NULL", 1), "ANALYZE tribe_outbox", "DELETE FROM tribe_outbox"]]
    for history, line in itertools.product(histories, ("'s1'", "md5(n::text)")):
        for statement in history:
            app.sql(statement)
        for _ in range(12):
            with app.table.open_page(0) as page:
                Page(page.dialect, page.execute, 0).delete(list(range(PAGE_ROWS)))
        app.sql(insertion(line, 10_000))
        with app.table.open_page(2**62) as page:
            before = page.execute(read, [])[0][0]
            page = Page(page.dialect, page.execute, 0)
            page.delete([row.seq for row in page.rows])
            assert page.execute(read, [])[0][0] - before < 10 * len(page.rows) == 10 * PAGE_ROWS, (history, line)
        app.sql("TRUNCATE tribe_outbox")


def check_mysql_reads_few_rows_of_a_backlog_that_shrinks(app, queue):
    if app.name != "mysql":
        return

    def count_reads(page):
        return sum(int(count) for _, count in page.execute("SHOW SESSION STATUS LIKE %s", ["Handler_read%"]))

    app.sql(f"INSERT INTO tribe_outbox ({app.quote}key{app.quote}, line, body, created_at)"
            " SELECT seq, md5(seq), repeat('x', 120), now() FROM seq_1_to_6000")
    while count_rows(app):
        with app.table.open_page(2**62) as page:
            before = count_reads(page)
            page = Page(page.dialect, page.execute, 0)
            assert count_reads(page) - before < 10 * PAGE_ROWS
        app.sql("DELETE FROM tribe_outbox ORDER BY seq LIMIT 300")


def check_a_line_is_followed_across_pages_and_past_a_locked_row(app, queue):
    numbers = list(range(2 * PAGE_ROWS + 1))
    leave_rows(app, *(queue.job(number, sequence="k") for number in numbers))
    if app.name != "sqlite":
        third = app.sql("SELECT min(seq) FROM tribe_outbox")[0][0] + 2
        with app.transaction():
            app.write(f"SELECT seq FROM tribe_outbox WHERE seq = {third} FOR UPDATE")
            assert in_other_thread(app.table.flush).sent == 2
    app.table.flush()
    assert queue.payloads() == numbers


def check_a_parked_row_of_an_earlier_page_is_superseded_too(app, queue):
    leave_rows(app, queue.job("refused", replace="7"))
    app.sql("UPDATE tribe_outbox SET error = '422'")
    leave_rows(app, *map(queue.job, range(PAGE_ROWS)), queue.job("newer", replace="7"))
    assert (app.table.flush().sent, count_rows(app)) == (PAGE_ROWS + 1, 0)


def check_a_narrow_character_set_changes_no_job(app, queue):
    if app.name != "mysql":
        return
    payload = {"z": "Zoë 😀", "a": [1.0, 2**70]}
    app.sql("ALTER TABLE tribe_outbox CONVERT TO CHARACTER SET latin1")
    with outage(), app.transaction():
        app.add(queue.job(payload, tags=["😀"], replace="😀", idempotency_key=f"😀{queue.name}"))
        app.notify("😀", "paid", "😀", queue=queue.name)
        with unittest.TestCase().assertRaisesRegex(ValueError, "its payload has 1200002 bytes"):
            app.add(queue.job("é" * 200_000))
    with app.table.open_page(0) as page:
        page.park(page.rows[0].seq, "😀")
    app.sql("UPDATE tribe_outbox SET error = NULL")
    assert app.table.flush().sent == 2
    (job,) = queue.jobs()
    assert repr(job["payload"]) == repr(payload)
    assert finish(insist(BLOCKING, "GET", f"/v1/jobs/{job['id']}/steps"))["steps"][0]["result"] == "😀"


def check_a_call_reaches_the_earlier_jobs_if_and_only_if_it_commits(app, queue):
    queue.job("stored", tags=["t"]).enqueue()
    leave_rows(app, queue.job("waiting", tags=["t"]), queue.job("other", tags=["u"]))
    with outage():
        with contextlib.suppress(RolledBack), app.transaction():
            app.cancel("u", queue=queue.name)
            app.notify("u", "paid", queue=queue.name)
            raise RolledBack
        with app.transaction():
            app.notify("t", "paid", 1.5, queue=queue.name)
            app.cancel("t", queue=queue.name)
            app.cancel("no job has it", queue=queue.name)
            app.add(queue.job("newer", tags=["t"]))

    assert (app.table.flush().sent, count_rows(app)) == (6, 0)
    assert queue.states() == {"stored": "cancelled", "waiting": "cancelled", "other": "ready", "newer": "ready"}
    assert queue.notifications() == {"stored": [1.5], "waiting": [1.5], "other": [], "newer": []}


def check_a_repeated_call_touches_no_newer_job(app, queue):
    with outage(), app.transaction():
        app.notify("t", "paid", queue=queue.name)
        app.cancel("t", queue=queue.name)
    with repeating_rows(app):
        app.table.flush()
        queue.job("newer", tags=["t"]).enqueue()
    assert (queue.states(), queue.notifications()) == ({"newer": "ready"}, {"newer": []})


def check_a_parked_or_locked_row_holds_up_only_the_rows_of_its_tag(app, queue):
    """The call is two pages away from the job before it, and from the job after it."""
    fillers = [Queue().job(number, tags=["t"]) for number in range(2 * PAGE_ROWS)]
    leave_rows(app, queue.job("held", tags=["t"]))
    ((held,),) = app.sql("SELECT seq FROM tribe_outbox")
    with outage(), app.transaction():
        for job in fillers:
            app.add(job)
        app.cancel("t", queue=queue.name)
        for job in (*fillers, queue.job("newer", tags=["u", "t"]), queue.job("free", tags=["u"])):
            app.add(job)

    app.sql(f"UPDATE tribe_outbox SET error = '422' WHERE seq = {held}")
    app.table.flush()
    assert (queue.payloads(), count_rows(app)) == (["free"], 3)
    app.sql("UPDATE tribe_outbox SET error = NULL")
    if app.name != "sqlite":
        with app.transaction():
            app.write(f"SELECT seq FROM tribe_outbox WHERE seq = {held} FOR UPDATE")
            assert in_other_thread(app.table.flush).sent == 0
    app.table.flush()
    assert queue.states() == {"free": "ready", "held": "cancelled", "newer": "ready"}


def check_a_transaction_that_commits_between_two_pages_keeps_its_order(app, queue):
    """Its call is behind the sweep's cursor, and its job is ahead of it, and below the highest `seq` that was seen."""
    if app.name == "sqlite":
        return
    has_read_page, has_committed = threading.Event(), threading.Event()

    def pause_after_first_page():
        has_read_page.set()
        assert has_committed.wait(30)

    other = Queue()
    queue.job("older", tags=["t"]).enqueue()
    relay = threading.Thread(target=app.table.flush, args=[pause_after_first_page], daemon=True)
    with outage(), app.transaction():
        app.cancel("t", queue=queue.name)
        in_other_thread(lambda: leave_rows(app, *map(other.job, range(PAGE_ROWS))))
        app.add(queue.job("newer", tags=["t"]))
        in_other_thread(lambda: leave_rows(app, other.job("highest")))
        tribe.configure(url=app.url)
        relay.start()
        assert has_read_page.wait(30)
        tribe.configure(url=[])
    has_committed.set()
    relay.join(30)
    assert (queue.states(), count_rows(app)) == ({"older": "cancelled", "newer": "ready"}, 0)


def check_an_invalidation_follows_its_transaction(app, queue):
    keys = [f"{queue.name} é/{name}" for name in ("key", "tagged", "rolled back")]
    for key in keys:
        tribe.set(key, 1, tags=[key])
    with outage():
        with app.transaction():
            app.invalidate(key=keys[0])
            app.invalidate(tag=keys[1])
            app.invalidate(key="not cached")
        with contextlib.suppress(RolledBack), app.transaction():
            app.invalidate(key=keys[2])
            raise RolledBack
    assert (tribe.get_many(keys), app.table.flush().sent, tribe.get_many(keys)) == ([1, 1, 1], 3, [None, None, 1])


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
