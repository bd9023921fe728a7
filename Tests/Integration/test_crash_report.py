"""A node that crashes says so on standard error, and dies of the signal."""
import fcntl
import os
import re
import resource
import signal
import subprocess

import procfs
import pytest
from cluster import Cluster
from privileges import require_root
from servers import TRIBE, Tribe
from waiting import wait_until

pytestmark = pytest.mark.release


@pytest.fixture
def doomed():
    node = Tribe(loops=2).start()
    resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (0, 0))
    yield node
    node.kill()
    node.discard()


@pytest.mark.parametrize("name", ["SIGILL", "SIGTRAP", "SIGSEGV", "SIGBUS", "SIGABRT"])
def test_a_fatal_signal_leaves_the_version_and_a_stack_that_has_names(doomed, name):
    doomed.process.send_signal(signal.Signals[name])
    assert doomed.process.wait(30) == -signal.Signals[name]
    version = subprocess.check_output([TRIBE, "--version"], text=True).strip()
    report = doomed.error_file.read_text()
    assert f"tribe {version} crashed with {name}: please report this" in report
    offsets = re.findall(r"^    at tribe (0x[0-9a-f]+)$", report, re.MULTILINE)
    assert offsets and "runTribe" in subprocess.check_output(["addr2line", "-f", "-e", TRIBE, *offsets], text=True)


def test_a_node_dies_although_nobody_reads_its_standard_error():
    reader, writer = os.pipe()
    os.write(writer, b"x" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    command = [TRIBE, "dev", "--http", "127.0.0.1:0", "--resp", "127.0.0.1:0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=writer) as node:
        try:
            resource.prlimit(node.pid, resource.RLIMIT_CORE, (0, 0))
            assert node.stdout.readline()
            node.send_signal(signal.SIGABRT)
            wait_until(lambda: node.poll() is not None, "the node has died", 30)
        finally:
            node.kill()
            os.close(reader)
            os.close(writer)
    assert node.returncode == -signal.SIGABRT


def test_a_node_that_is_process_1_exits_after_an_abort():
    require_root("a namespace of processes")
    cluster = Cluster(1)
    (node,) = cluster.nodes
    node.prefix = ("unshare", "--pid", "--fork", "--kill-child")
    try:
        (first,) = procfs.children(node.start().process.pid)
        os.kill(first, signal.SIGABRT)
        assert node.process.wait(30) == 128 + signal.SIGABRT
        assert "crashed with SIGABRT" in node.output()
    finally:
        cluster.end()
