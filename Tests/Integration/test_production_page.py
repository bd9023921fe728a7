"""docs/production.md, carried out as it is written, for three servers in a network of their own."""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from servers import REPOSITORY, TRIBE

PAGE = (REPOSITORY / "docs/production.md").read_text()
WORLD = REPOSITORY / "Tests/Integration/production_world.sh"
FENCE = re.compile(r"^```(\w+) ?(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)

# After the page's own lines for redis-py: the node that it uses dies, then certbot renews the certificate.
CHECKS = """
import signal, ssl, subprocess
from waiting import wait_until

assert redis.set("greeting", "hello")
node = redis.get_primaries()[0].host.removeprefix("tribe")[0]
os.kill(int(open(f"{os.environ['WORLD']}/n{node}.pid").read()), signal.SIGKILL)
assert redis.get("greeting") == b"hello" and redis.incr("visits") == 1

address = (next(one.host for one in nodes if node not in one.host), 8443)
before = ssl.get_server_certificate(address)
subprocess.run(["bash", "-c", "renew"], check=True)
wait_until(lambda: ssl.get_server_certificate(address) != before, "the new certificate is used")
"""



def has_namespaces() -> bool:
    """Whether this machine allows networks of one's own, with a firewall."""
    firewall = ["unshare", "--mount", "--net", "nft", "list", "ruleset"]
    return subprocess.run(firewall, check=False, capture_output=True).returncode == 0


def steps() -> list[str]:
    """The page's blocks as commands: files are written where they belong, and each node is started as the first is."""
    commands = []
    for language, path, text in FENCE.findall(PAGE):
        if path:
            commands.append(f"cat > {path} <<'FILE'\n{text}FILE\n")
        elif language == "sh" and "enable --now tribe@n1" in text:
            commands += [text.replace("n1", node) for node in ("n1", "n2", "n3")]
        elif language == "sh":
            commands.append(text)
        elif language == "python":
            commands.append(f"{sys.executable} - <<'PYTHON'\n{text}{CHECKS}PYTHON\n")
    return commands


@pytest.mark.skipif(not has_namespaces(), reason="needs namespaces")
def test_the_page_sets_up_a_cluster_that_survives_a_node_and_renews_its_certificate(tmp_path: Path):
    script = "\n".join([f". {WORLD}", *steps()])
    result = subprocess.run(
        ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-ec", script],
        env=os.environ | {"WORLD": str(tmp_path), "PROGRAM": str(TRIBE), "PYTHONPATH": str(REPOSITORY / "scripts/lib")},
        check=False, capture_output=True, text=True, timeout=150)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "all is well" in result.stdout
