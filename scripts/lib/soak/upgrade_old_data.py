"""An operator upgrades a node before the previous upgrade was finished, and then does what its status says."""
import json
import uuid
from collections.abc import Iterator
from pathlib import Path

from servers import TRIBE
from upgrade_finish import SETTINGS, Member, Shop, check_files, prepared
from upgrade_writers import PROGRESS, Writer, check_writers, wait_for_writes, writing

DATABASES = (0, 8)
ADVICE = "run `tribe upgrade finish`, and upgrade again"


def wait_for_progress(writers: list[Writer], shop: Shop) -> None:
    shop.wait_for_runs(PROGRESS)
    wait_for_writes(writers)


def leave_used_directory(node: Member) -> None:
    """The previous release takes this for the directory of an earlier one, and waits for `tribe upgrade finish`."""
    folder = node.folder / "data"
    folder.mkdir(mode=0o700)
    record = {"format": 1, "id": node.id, "uid": str(uuid.uuid4()), "boot": 1, "joined": 1, "fixed": {}}
    (folder / "node.json").write_text(json.dumps(record))


def old_data_is_sent_back(previous: Path, logs: Path) -> Iterator[str]:
    with prepared([previous] * 3, SETTINGS, logs) as (cluster, nodes):
        for node in nodes:
            leave_used_directory(node)
        cluster.start()
        visitor = nodes[0]
        if not visitor.is_unfinished():
            raise RuntimeError("the previous release has no upgrade to finish")

        shop = Shop(nodes)
        writers = [Writer(node, database) for node in nodes for database in DATABASES]
        with shop.running(), writing(writers):
            wait_for_progress(writers, shop)
            visitor.restart_on(TRIBE)
            yield from check_visit(visitor, writers, shop)

            visitor.restart_on(previous)
            visitor.wait_until_whole()
            wait_for_progress(writers, shop)
            if (finish := visitor.finish()).returncode or visitor.is_unfinished():
                raise RuntimeError(f"the previous release does not finish: {finish.stdout}{finish.stderr}")
            visitor.wait_until_whole()

            for node in nodes:
                node.restart_on(TRIBE)
                node.wait_until_whole()
                wait_for_progress(writers, shop)

        yield from shop.check_runs()
        yield from check_files(nodes)
        yield from check_writers(writers)


def check_visit(visitor: Member, writers: list[Writer], shop: Shop) -> Iterator[str]:
    """The node with old data stops the operator and serves nothing, while the others go on."""
    own = [writer for writer in writers if writer.node is visitor]
    before = [writer.acknowledged_count for writer in own]
    status = visitor.run("status", "--wait", "all", "--timeout", "5s")
    if status.returncode == 0 or ADVICE not in " ".join((status.stdout + status.stderr).split()):
        yield f"the status does not say to finish first, and exits with {status.returncode}: {status.stdout}"

    wait_for_progress([writer for writer in writers if writer not in own], shop)
    if [writer.acknowledged_count for writer in own] != before:
        yield f"{visitor.id} has acknowledged writes to its old data"
