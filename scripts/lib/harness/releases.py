"""What the recorder of Tests/Releases and its test agree on: the cluster's settings and the form of expectations."""
from collections.abc import Sequence

from cluster import ClusterMember
from resp_client import OK, Error, RESPConnection, Status
from servers import REPOSITORY

RELEASES = REPOSITORY / "Tests/Releases"
SETTINGS: dict[str, object] = {
    "cluster": "released", "jobPartitions": 16, "cache": {"memory": "64MiB"},
    "jobs": {"retention": {"age": "3650d"}}}
# The lone node of crashed.tar.xz took this many jobs, and as many elements of a list.
CRASHED_SETTINGS = SETTINGS | {"jobPartitions": 1}
CRASHED_WRITES = 200
# expected.json has the abbreviation in place of the payload.
LARGE_PAYLOAD = "x" * 200_000
LARGE_ABBREVIATION = "200,000 x"


def redis_output(node: ClusterMember, words: Sequence[str]) -> str:
    """What `redis-cli` prints into a pipe for these arguments, which begin with `-n DATABASE` or with the command."""
    with RESPConnection(node.resp_port) as redis:
        if words[0] == "-n":
            assert redis.call("SELECT", words[1]) == OK
            words = words[2:]
        return render_reply(redis.call(*words)).strip()


def render_reply(reply: object) -> str:
    if isinstance(reply, list):
        return "\n".join(map(render_reply, reply))
    if isinstance(reply, Status | Error):
        return reply.text.decode()
    if isinstance(reply, bytes):
        return reply.decode()
    return str(reply) if isinstance(reply, int) else ""
