"""The own tests of the client for web applications, against servers that answer as each test says."""
import os
import subprocess

import pytest
from node_versions import TRANSPORTS, path_with_node
from servers import REPOSITORY

pytestmark = pytest.mark.full


@pytest.mark.parametrize("version, variables", [pytest.param(None, {}, id="system"), *TRANSPORTS])
def test_the_clients_own_tests_pass(version: int | None, variables: dict[str, str]) -> None:
    tests = sorted((REPOSITORY / "clients/typescript/test").glob("*.test.js"))
    environment = os.environ | variables | (path_with_node(version) if version else {})
    result = subprocess.run(["node", "--test", *tests], env=environment, capture_output=True, text=True, timeout=300,
                            check=False)
    assert result.returncode == 0, result.stdout
