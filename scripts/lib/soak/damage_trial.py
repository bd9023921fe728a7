"""One trial of `scripts/soak damage`. It mends reported damage as docs/job-store.md and docs/backup.md say."""
import copy
import random
import re
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

from cluster import Cluster, ClusterMember, tribe
from damage_ledger import STEP_NAMES, Audit, Ledger
from harm import PAGES, Harm
from job_groups import groups
from waiting import wait_until

SETTINGS = {"jobPartitions": 2, "loops": 2, "cache": {"memory": "64MiB"}}
# The larger number gives each partition a ring.
ROUNDS = (10, 100)
# Leaders report the progress of their copies once a second.
REPORT_SECONDS = 1.2
HEALING_SECONDS = 15
# A status names the trouble if it has one of these. "Not ready" alone would leave the operator guessing.
DIAGNOSES = ("damaged", "is missing", "isn't the job file", "SQLite", "later release", "lost their majority",
             "lost its majority")
# These have checksums of their own, so damage to SQLite's pages does not excuse their loss.
CHECKSUMMED = {"payloads", "finished payloads", "steps", "durable keys"}
# The kinds of loss that a partly read table explains.
TABLES = {"steps": ["steps"], "rules": ["rules"], "schedules": ["schedules"], "queues": ["rules"], "jobs": ["jobs"],
          "bodies": ["payloads", "finished payloads"]}


def diagnosis(node: ClusterMember) -> str:
    return "; ".join(issue for issue in node.issues() if any(words in issue for words in DIAGNOSES))


def unnamed_losses(lost: Counter[str], message: str) -> Counter[str]:
    """The losses that the output of a salvage or restore does not account for."""
    named = {kind for table, kinds in TABLES.items() if f"the table {table}" in message for kind in kinds}
    if "database 8" in message:
        named.add("durable keys")
    if "the last changes" in message:
        named |= {"jobs", "steps", "job states"}

    job_kinds = {"jobs", "payloads", "finished payloads"} - named
    counted = sum(map(int, re.findall(r"(\d+) (?:lost|unreadable jobs|more such jobs)", message)))
    listed = len(set(re.findall(r"job [0-9a-f]{16}", message)))
    if sum(lost[kind] for kind in job_kinds) <= counted + listed:
        named |= job_kinds
    return Counter({kind: count for kind, count in lost.items() if count and kind not in named})


def is_excused(lost: Counter[str], blind_spot: str | None) -> bool:
    return blind_spot is not None and not (blind_spot == PAGES and any(lost[kind] for kind in CHECKSUMMED))


class Trial:
    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.cluster = Cluster(rng.choice([1, 1, 3]), SETTINGS)
        self.is_alone = len(self.cluster.nodes) == 1
        self.victim: ClusterMember = rng.choice(self.cluster.nodes)
        self.ledger = Ledger()
        self.backup: Path = self.victim.folder / "backup"
        self.backed_up = Ledger()
        # The damage that Tribe has named, and the output of the commands that mended it.
        self.reports: list[str] = []
        # The losses that Tribe has not named.
        self.lost: Counter[str] = Counter()

    def fill(self) -> None:
        node = self.cluster.start().nodes[0]
        self.ledger.configure(node)
        self.ledger.write(node, self.rng, 10)
        self.ledger.work(node, self.rng, STEP_NAMES[0])

        # A backup moves these first writes into the database files.
        assert tribe("backup", str(self.backup), "--url", node.url).returncode == 0
        self.backed_up = copy.deepcopy(self.ledger)

        self.ledger.write(node, self.rng, 2 * self.rng.choice(ROUNDS))
        self.ledger.work(node, self.rng, STEP_NAMES[1])
        if not self.is_alone:
            time.sleep(REPORT_SECONDS)
            wait_until(lambda: not any(each["behind"] for group in groups(node) for each in group["copies"]),
                       "copies", 30)

    def stop(self, is_clean: bool) -> None:
        if is_clean:
            assert self.victim.stop() == 0
        for node in self.cluster.running():
            node.kill()

    def judge(self, harm: Harm) -> tuple[str, str]:
        """Returns the outcome and its details. Most failures raise an error instead."""
        self.restart(harm)
        started = self.cluster.running()
        if started:
            self.examine(self.victim if self.victim in started else started[0], harm)
        else:
            self.reports.append(self.victim.output().strip())
            self.restore(self.backup, self.backed_up)
        assert self.cluster.running() == started, "a node has crashed"

        if self.lost:
            losses = ", ".join(f"{count} {kind}" for kind, count in self.lost.items())
            if is_excused(self.lost, harm.blind_spot):
                return "unnoticed", f"{harm.blind_spot}: {losses}"
            return "FAILED", f"lost {losses}"
        return "reported" if self.reports else "kept", ""

    def restart(self, harm: Harm) -> None:
        """The victim may refuse to start if it names the file."""
        for node in self.cluster.nodes:
            try:
                node.start()
            except RuntimeError:
                is_named = harm.file.name in node.output() or "dataDir" in node.output()
                if node is not self.victim or "crashed" in node.output() or not is_named:
                    raise

    def examine(self, node: ClusterMember, harm: Harm) -> None:
        with suppress(TimeoutError):
            wait_until(lambda: not node.issues() or self.is_alone and diagnosis(node), "healing", HEALING_SECONDS, 0.2)
        audit = Audit(node, self.ledger)
        self.lost |= audit.lost
        if audit.corrupt:
            assert self.is_alone, f"two sound copies do not save the jobs {audit.corrupt}"
            self.reports.append(f"{len(audit.corrupt)} jobs are corrupt")

        if not audit.refused:
            if harm.blind_spot == PAGES:
                self.check_by_backup(node, harm)
        elif not self.is_alone:
            raise AssertionError(f"two sound copies do not serve {audit.refused}: {node.issues()}")
        elif audit.refused == ["settings"]:
            self.reports.append("the registry")
            self.restore(self.backup, self.backed_up)
        else:
            self.salvage_or_restore()

    def salvage_or_restore(self) -> None:
        node = self.victim
        self.reports.append(wait_until(lambda: diagnosis(node), "status names the trouble", interval=0.2))
        salvage = tribe("jobs", "salvage", "--url", node.url)
        assert salvage.returncode >= 0, f"tribe jobs salvage has crashed: {salvage.stderr}"
        self.reports.append(f"salvage: {salvage.stdout}{salvage.stderr}")
        if salvage.returncode != 0:
            self.restore(self.backup, self.backed_up)
            return

        self.cluster.wait_until_settled(HEALING_SECONDS)
        self.lost |= self.losses_after(salvage.stdout, node, self.ledger)
        backup = tribe("backup", str(node.folder / "salvaged"), "--url", node.url)
        assert backup.returncode == 0, f"no backup after the salvage: {backup.stderr}"

    def check_by_backup(self, node: ClusterMember, harm: Harm) -> None:
        """A backup also reads the pages that no request has needed."""
        file = node.folder / "latest"
        backup = tribe("backup", str(file), "--url", node.url)
        assert backup.returncode >= 0, f"tribe backup has crashed: {backup.stderr}"
        if backup.returncode == 0 and not backup.stderr:
            return

        self.reports.append(f"backup: {backup.stderr}")
        if not self.is_alone:
            self.fetch_sound_copy(harm.file)
        elif backup.returncode == 0:
            self.restore(file, self.ledger)
        elif not file.with_suffix(".damaged").exists():
            self.salvage_or_restore()
        else:
            self.restore(file.with_suffix(".damaged"), self.ledger)

    def fetch_sound_copy(self, file: Path) -> None:
        assert self.victim.stop() == 0
        # The node may have set the file aside by itself.
        with suppress(FileNotFoundError):
            file.rename(f"{file}.damaged")
        self.victim.start()
        self.cluster.wait_until_settled()
        self.lost |= self.losses_after("", self.victim, self.ledger)

    def restore(self, file: Path, ledger: Ledger) -> None:
        """Restores into a new node. The backup from before the harm must come back whole."""
        cluster = Cluster(1, SETTINGS | {"jobs": {"awaitRestore": True}})
        try:
            node = cluster.start().nodes[0]
            result = tribe("restore", str(file), "--url", node.url)
            assert result.returncode in ((0,) if file == self.backup else (0, 1)), f"restore: {result}"
            self.reports.append(f"restore of {file.name}: {result.stderr or 'whole'}")
            if result.stdout.startswith("restored"):
                assert tribe("jobs", "resume", "--url", node.url).returncode == 0
                cluster.wait_until_settled(HEALING_SECONDS)
                lost = self.losses_after(result.stderr, node, ledger)
                assert not (lost and file == self.backup), f"a sound backup has lost {lost}"
                self.lost |= lost
            else:
                assert file.suffix == ".damaged", f"a backup that succeeded is refused: {result.stderr}"
                self.restore(self.backup, self.backed_up)
            assert cluster.running(), f"the restored node has crashed: {node.output()}"
        finally:
            cluster.end()

    @staticmethod
    def losses_after(message: str, node: ClusterMember, ledger: Ledger) -> Counter[str]:
        """Audits a mended node, which must serve everything. `message` is the output of the command that mended it."""
        for queue in re.findall(r"the queue (\S+) is paused", message):
            assert tribe("queues", "resume", queue, "--url", node.url).returncode == 0
        audit = Audit(node, ledger)
        assert not audit.refused, f"the mended node does not serve {audit.refused}: {node.issues()}"
        return unnamed_losses(audit.lost, message)
