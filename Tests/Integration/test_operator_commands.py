"""Advice, listings and small commands, as a tired operator reads them."""
import os

import pytest
import tokens
from cluster import tribe
from job_clusters import planned


@pytest.mark.skipif(os.geteuid() != 0, reason="gives a file away")
@pytest.mark.parametrize("owner, mode", [(0, "600"), (65_534, "440")])
def test_the_advised_mode_lets_the_node_read_a_file_of_another_user(tmp_path, owner, mode):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("app")], 0o644)
    os.chown(file, owner, 0)
    with planned(1, tokensFile=str(file)) as cluster:
        words = ("config", "check", str(cluster["n1"].settings_file), "--node", "n1")
        assert f"chmod {mode} {file}" in tribe(*words).stderr
        file.chmod(int(mode, 8))
        assert tribe(*words).returncode == 0
