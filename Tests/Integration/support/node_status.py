"""What a node says of its health, in `tribe status` and in its metrics."""
from cluster import tribe
from expectations import metrics, total
from http_client import Connection


def status(node, *more: str, code: int = 0) -> str:
    result = tribe("status", "--url", node.url, *more)
    assert result.returncode == code, result.stdout + result.stderr
    return " ".join(result.stdout.split())


def condition(node, name: str) -> float:
    with Connection(node.port) as http:
        return total(metrics(http), "tribe_condition", f'name="{name}"')
