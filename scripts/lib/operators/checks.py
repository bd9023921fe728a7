"""What must hold for the nodes after a step. The clients check the data."""
import re
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass

from chaos.list_ledger import Outcome
from resp_client import CACHE

from operators.fleet import DATABASES, Fleet, Node
from operators.job_client import QUEUES, connect
from operators.key_clients import Journal, Session
from operators.steps import KINDS, REDUNDANT_MIN, Shape, Step


@dataclass(frozen=True)
class Primary:
    node: Node
    database: int
    loads: int


def unserved(fleet: Fleet, journal: Journal) -> Iterator[str]:
    """Call it as soon as status has passed. Every node must then serve everything at the first attempt."""
    for node in fleet.nodes:
        for database in (*DATABASES, CACHE):
            with closing(Session(database, journal)) as session:
                outcome, replies = session.send(node, [("SET", "probe", node.id)])
            if outcome is not Outcome.DONE:
                yield f"status passes, but {node.id} does not serve database {database}: {replies}"
        for queue in range(QUEUES):
            with connect(node) as connection:
                response = connection.request("GET", f"/v1/jobs?queue=q{queue}&limit=1")
            if response.status != 200:
                yield f"status passes, but {node.id} does not serve queue q{queue}: {response.body!r}"


def primaries(fleet: Fleet) -> list[Primary]:
    pages = {node: metrics(node) for node in fleet.nodes}
    return [Primary(node, database, figure(page, "loads_total", database))
            for node, page in pages.items() for database in DATABASES if figure(page, "keys", database)]


def spares_primaries(step: Step, before: Shape, victims: int) -> bool:
    """A primary may load if its log was without a majority (durable rule: log failures)."""
    keeps_majority = victims <= (1 if before.nodes >= REDUNDANT_MIN else 0)
    return keeps_majority and not KINDS[step.name].moves_primaries


def needless_loads(spared: list[Primary]) -> Iterator[str]:
    for primary in spared:
        if added := figure(metrics(primary.node), "loads_total", primary.database) - primary.loads:
            yield f"loads of database {primary.database} at its healthy primary {primary.node.id}: {added}"


def metrics(node: Node) -> str:
    with connect(node) as connection:
        return str(connection.request("GET", "/metrics").body.decode())


def figure(page: str, name: str, database: int) -> int:
    (value,) = re.findall(rf'^tribe_group_{name}{{.*database="{database}".*}} (\d+)$', page, re.MULTILINE)
    return int(value)
