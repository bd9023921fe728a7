"""The own tests of the client for web applications, against servers that answer as each test says."""
import subprocess

import pytest
from servers import REPOSITORY

pytestmark = pytest.mark.full


def test_the_clients_own_tests_pass():
    tests = sorted((REPOSITORY / "clients/typescript/test").glob("*.test.js"))
    result = subprocess.run(["node", "--test", *tests], capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stdout
