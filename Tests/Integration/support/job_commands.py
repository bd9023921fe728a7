"""The `tribe` commands for jobs and workers, which find their node in TRIBE_URL."""
import os
import subprocess

from servers import TRIBE


def tribe(node, *words: str, text: str | None = None) -> subprocess.CompletedProcess:
    environment = os.environ | {"TRIBE_URL": f"http://127.0.0.1:{node.port}"}
    return subprocess.run([TRIBE, *words], env=environment, input=text, capture_output=True, text=True, timeout=30,
                          check=False)


def start_worker(node, *words: str) -> subprocess.Popen:
    environment = os.environ | {"TRIBE_URL": f"http://127.0.0.1:{node.port}"}
    return subprocess.Popen(
        [TRIBE, "worker", *words], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.PIPE, text=True)
