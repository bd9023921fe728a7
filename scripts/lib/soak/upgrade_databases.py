"""The finish moves Redis database 1 to disk while clients write there, and keeps database 2 as a cache."""
from collections.abc import Iterator
from pathlib import Path

from servers import TRIBE
from upgrade_finish import MOVING, Member, check_old_keys, founded_by, store_old_keys
from upgrade_writers import StrictWriter, check_writers, wait_for_writes, writing

# The two numbers of the database that stays a cache.
OLD_CACHE, NEW_CACHE = 2, 17


def databases_move(previous: Path, logs: Path) -> Iterator[str]:
    with founded_by(previous, 3, logs) as (cluster, nodes):
        first = nodes[0]
        for database in (MOVING, OLD_CACHE):
            store_old_keys(first, database)
        for node in nodes:
            node.restart_on(TRIBE)
            cluster.wait_until_settled()

        durable = [StrictWriter(node, MOVING) for node in nodes]
        writers = durable + [StrictWriter(node, NEW_CACHE) for node in nodes]
        with writing(writers):
            wait_for_writes(writers)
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


def check_durable_keys(node: Member) -> Iterator[str]:
    yield from check_old_keys(node, MOVING)
    yield from check_old_keys(node, OLD_CACHE, are_present=False)
