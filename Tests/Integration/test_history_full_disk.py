"""The history of metrics on a disk that is full."""
import subprocess

from cluster import Cluster
from support_files import SUPPORT
from waiting import wait_until


def test_the_log_names_the_full_disk(tmp_path):
    library = tmp_path / "failing_disk.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "failing_disk.c"], check=True)
    cluster = Cluster(1, settings={"jobPartitions": 1})
    node = cluster["n1"]
    node.prefix = ("env", f"LD_PRELOAD={library}", f"DISK_FAULTS={tmp_path}")
    try:
        cluster.start()
        wait_until(lambda: node.get("/v1/metrics/timeline?range=1h")["lines"], "there is something to save", 60)
        (tmp_path / "full").touch()
        # A stopping node saves the current minute.
        node.stop()
        assert node.has_logged("the history of metrics could not be saved: the disk is full"), node.output()
        assert "cannot rollback" not in node.output()
    finally:
        cluster.end()
