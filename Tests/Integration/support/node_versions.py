"""The versions of Node.js that `scripts/install full` gets from conda-forge."""
import os

import pytest
from servers import REPOSITORY

# The client sends with `fetch` if this is set, and finds no proxy to use.
WITH_FETCH = {"NODE_USE_ENV_PROXY": "1", "NO_PROXY": "*"}
# A version, and the variables that choose a transport.
TRANSPORTS = [pytest.param(24, {}, id="24-http"), pytest.param(24, WITH_FETCH, id="24-fetch"),
              pytest.param(18, {}, id="18-fetch")]


def path_with_node(version: int) -> dict[str, str]:
    """The variable with which `node` is that version."""
    folder = REPOSITORY / f".build-node/{version}/bin"
    if not (folder / "node").exists():
        pytest.skip(f"Node.js {version} is missing: put micromamba on PATH, and run scripts/install full")
    return {"PATH": f"{folder}:{os.environ['PATH']}"}
