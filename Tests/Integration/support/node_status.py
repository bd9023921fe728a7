"""A node's reports of its health, in `tribe status`, in its metrics and in its log."""
from cluster import tribe
from expectations import metrics, total
from http_client import Connection
from waiting import wait_until


def status(node, *more: str, code: int = 0) -> str:
    result = tribe("status", "--url", node.url, *more)
    assert result.returncode == code, result.stdout + result.stderr
    return " ".join(result.stdout.split())


def condition(node, name: str) -> float:
    with Connection(node.port) as http:
        return total(metrics(http), "tribe_condition", f'name="{name}"')


def wait_for_complaint(node, words: str) -> dict:
    """The first line of the log whose reason has these words."""
    return wait_until(lambda: next((line for line in node.log() if words in line.get("reason", "")), None),
                      f"the log says '{words}'", 30)
