"""The Python client of 0.10.0, taken from the git history, to compare today's with."""
import importlib
import io
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from types import ModuleType

import pytest
from servers import REPOSITORY

__all__ = ["released"]

COMMIT = "d4cb7a5"
NAME = "tribe_sdk_0_10_0"


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ModuleType]:
    """The package under another name, which works because its modules import each other relatively."""
    folder = tmp_path_factory.mktemp("released")
    command = ["git", "archive", "--format=zip", f"--prefix={NAME}/", f"{COMMIT}:clients/python/tribe_sdk"]
    archive = subprocess.run(command, cwd=REPOSITORY, stdout=subprocess.PIPE, check=True).stdout
    zipfile.ZipFile(io.BytesIO(archive)).extractall(folder)

    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        yield importlib.import_module(NAME)
    for name in [each for each in sys.modules if each.startswith(NAME)]:
        del sys.modules[name]
