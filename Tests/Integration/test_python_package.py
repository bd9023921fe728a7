"""The Python client's wheel, and its installation as the README describes it."""
import re
import shutil
import subprocess
import sys
import tomllib
import zipfile

import pytest
import tribe_sdk
from python_client import *
from python_client import PACKAGE, environment_for

PROJECT = tomllib.loads((PACKAGE / "pyproject.toml").read_text())["project"]
WHEEL = f"tribe_sdk-{PROJECT['version']}-py3-none-any.whl"
README = (PACKAGE / "README.md").read_text()


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False, **options)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_the_committed_wheel_has_the_source():
    """If this fails, run clients/python/build-wheel."""
    assert [path.name for path in (PACKAGE / "dist").iterdir()] == [WHEEL]
    with zipfile.ZipFile(PACKAGE / "dist" / WHEEL) as wheel:
        members = {name: wheel.read(name) for name in wheel.namelist()}
    packed = {name: content for name, content in members.items() if name.startswith("tribe_sdk/")}
    source = {
        str(path.relative_to(PACKAGE)): path.read_bytes()
        for path in (PACKAGE / "tribe_sdk").rglob("*") if path.is_file() and "__pycache__" not in path.parts}
    assert [name for name in packed | source if packed.get(name) != source.get(name)] == []

    metadata = members[f"tribe_sdk-{PROJECT['version']}.dist-info/METADATA"].decode()
    assert README in metadata
    assert re.findall("^Requires-Dist: ([^;\n]*)$", metadata, re.MULTILINE) == PROJECT["dependencies"]
    assert WHEEL in README
    assert tribe_sdk.__version__ == PROJECT["version"]


@pytest.mark.full
@pytest.mark.parametrize("source", ["node", "git"])
def test_it_installs_into_a_new_environment_and_the_example_runs(dev, tmp_path, source):
    requirement = f"{dev.url}/assets/{WHEEL}"
    if source == "git":
        repository = tmp_path / "repository"
        shutil.copytree(PACKAGE, repository / "clients/python", ignore=shutil.ignore_patterns("__pycache__"))
        for words in ("init", "add .", "-c user.name=Test -c user.email=test@example.com commit -m Test"):
            run("git", *words.split(), cwd=repository)
        requirement = f"git+file://{repository}#subdirectory=clients/python"

    python = tmp_path / "venv/bin/python"
    environment = environment_for(dev.url, PYTHONPATH="")
    run(sys.executable, "-m", "venv", tmp_path / "venv")
    run(python, "-m", "pip", "install", "--disable-pip-version-check", requirement, env=environment)
    (tmp_path / "shop.py").write_text(re.search("```python\n(.*?)```", README, re.DOTALL)[1])

    with subprocess.Popen(
        [python, "-m", "tribe_sdk", "worker", "shop"], cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True,
    ) as worker:
        try:
            assert run(python, "shop.py", cwd=tmp_path, env=environment) == "booked\n"
        finally:
            worker.terminate()
        assert sorted(re.findall(r"Dear (\w+): paid 39.80", worker.stdout.read())) == ["ada", "grace"]
    assert worker.returncode == 0
