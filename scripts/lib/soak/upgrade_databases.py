"""The trials of a cluster that has skipped the previous release's finish, so that databases 1 to 7 are still caches."""
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import Cluster
from servers import TRIBE
from upgrade_finish import (
    MOVING,
    SETTINGS,
    Member,
    Shop,
    check_files,
    check_finished,
    check_old_keys,
    check_unfinished,
    comes_true,
    prepared,
    store_old_keys,
)
from upgrade_writers import (
    PROGRESS,
    StrictWriter,
    Writer,
    check_writers,
    wait_for_writes,
    writing,
)

# The two numbers of the database that stays a cache.
OLD_CACHE, NEW_CACHE = 2, 17
ALREADY_DURABLE = (0, 8)


@contextmanager
def unfinished(previous: Path, logs: Path) -> Iterator[tuple[Cluster, list[Member]]]:
    """Three nodes of the previous release, which take their directories for those of an earlier one."""
    with prepared([previous] * 3, SETTINGS, logs) as (cluster, nodes):
        for node in nodes:
            (node.folder / "data").mkdir(mode=0o700)
            (node.folder / "data/seven").write_text("1 0 0\n")
        cluster.start()
        if not comes_true(nodes[0].is_unfinished):
            raise RuntimeError("the previous release has no upgrade to finish")
        yield cluster, nodes


def databases_move(previous: Path, logs: Path) -> Iterator[str]:
    """The finish moves database 1 to disk while clients try to write there, and keeps database 2 as a cache."""
    with unfinished(previous, logs) as (cluster, nodes):
        first = nodes[0]
        for database in (MOVING, OLD_CACHE):
            store_old_keys(first, database)
        for node in nodes:
            node.restart_on(TRIBE)
            cluster.wait_until_settled()

        durable = [StrictWriter(node, MOVING) for node in nodes]
        writers = durable + [StrictWriter(node, NEW_CACHE) for node in nodes]
        with writing(writers):
            if (finish := first.finish("--cache", str(OLD_CACHE))).returncode:
                raise RuntimeError(f"the finish was refused: {finish.stderr}")
            cluster.wait_until_settled()
            wait_for_writes(writers)
        yield from check_writers(writers)
        yield from check_old_keys(first, NEW_CACHE)
        yield from check_durable_keys(first)

        for node in nodes:
            node.kill()
        cluster.start()
        yield from (f"after a crash: {fault}" for fault in (*check_writers(durable), *check_durable_keys(first)))
        yield from check_finished(nodes, previous)


def check_durable_keys(node: Member) -> Iterator[str]:
    yield from check_old_keys(node, MOVING)
    yield from check_old_keys(node, OLD_CACHE, are_present=False)


def skipped_finish_is_made_up(previous: Path, logs: Path) -> Iterator[str]:
    """An operator upgrades one node too early, goes back, finishes there, and then upgrades all nodes."""
    with unfinished(previous, logs) as (_, nodes):
        visitor = nodes[0]
        store_old_keys(visitor, MOVING)
        shop = Shop(nodes)
        writers = [Writer(node, database) for node in nodes for database in ALREADY_DURABLE]

        def restart(node: Member, program: Path) -> None:
            node.restart_on(program)
            node.wait_until_whole()
            shop.wait_for_runs(PROGRESS)
            wait_for_writes(writers)

        with shop.running(), writing(writers):
            restart(visitor, TRIBE)
            restart(visitor, previous)
            if (finish := visitor.finish()).returncode:
                raise RuntimeError(f"the previous release does not finish: {finish.stdout}{finish.stderr}")
            visitor.wait_until_whole()
            for node in nodes:
                restart(node, TRIBE)

        yield from shop.check_runs()
        yield from check_files(nodes)
        yield from check_writers(writers)
        yield from check_old_keys(visitor, MOVING)
        yield from check_unfinished(nodes)
