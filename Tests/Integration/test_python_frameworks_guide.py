"""The code of docs/python-frameworks.md and docs/django-tasks.md, as typed. Only the ports differ."""
import re
import shlex
import subprocess

import pytest
from python_client import *
from python_frameworks import DJANGO_6_PYTHON, DJANGO_PYTHONS, Project, counted_routes
from servers import REPOSITORY
from waiting import wait_until

pytestmark = pytest.mark.full

GUIDE = "".join((REPOSITORY / "docs" / page).read_text() for page in ["python-frameworks.md", "django-tasks.md"])
CODE = dict(re.findall(r"```python\n# (.*?)\n(.*?)```", GUIDE, re.DOTALL))
"""By the comment in its first line, which says where it goes."""
_, NEW_PROJECT, START, VISIT = re.findall(r"```sh\n(.*?)```", GUIDE, re.DOTALL)


def save(folder, *names):
    for name in names:
        with (folder / name).open("a" if name.endswith("settings.py") else "w") as file:
            file.write(CODE[name])


def sign_up(site):
    subprocess.run(shlex.split(VISIT.replace("localhost:8000", site.url)), check=True, timeout=60)


def test_every_block_of_python_is_tried():
    assert GUIDE.count("```python") == len(CODE)
    assert set(CODE) == {
        "mysite/settings.py", "mysite/urls.py", "shop/jobs.py", "shop/tasks.py", "python manage.py shell", "api.py",
        "web.py", "accounts.py"}


@pytest.mark.parametrize("python", DJANGO_PYTHONS)
def test_a_new_django_project(dev, tmp_path, python):
    project = Project(tmp_path, dev.url, python)
    path = f"{project.python.removesuffix('/python')}:{project.environment['PATH']}"
    subprocess.run(["sh", "-ec", NEW_PROJECT], cwd=tmp_path, env=project.environment | {"PATH": path}, check=True)
    save(tmp_path, "mysite/settings.py", "mysite/urls.py", "shop/jobs.py")
    if python is DJANGO_6_PYTHON:
        save(tmp_path, "shop/tasks.py")
    earlier, _ = counted_routes(dev).get("/users/<name>", (0, 0))

    migrate, work, serve = [line.removeprefix("python ").removesuffix(" &").split() for line in START.splitlines()]
    project.run(*migrate)
    with project.start(*work) as worker, project.start(*serve, "{port}") as site:
        sign_up(site)
        wait_until(lambda: "Welcome, ada" in worker.output(), "the job has run", 60)
        wait_until(lambda: counted_routes(dev).get("/users/<name>") == (earlier + 1, 0), "the route is counted")
        if python is DJANGO_6_PYTHON:
            assert project.shell(CODE["python manage.py shell"]) == "1\n"


@pytest.mark.parametrize(("module", "server"), [
    ("api", ("uvicorn", "api:app", "--port", "{port}")),
    ("web", ("flask", "--app", "web", "run", "--port", "{port}")),
], ids=["fastapi", "flask"])
def test_the_other_frameworks(dev, tmp_path, module, server):
    project = Project(tmp_path, dev.url)
    save(tmp_path, f"{module}.py", "accounts.py")
    work = re.search(f"`python (-m tribe_sdk worker {module})`", GUIDE)[1].split()

    with project.start(*work) as worker, project.start("-m", *server) as site:
        sign_up(site)
        wait_until(lambda: "Welcome, ada" in worker.output(), "the job has run", 60)
        if module == "api":
            project.run("-c", """if True:
                import accounts
                accounts.metadata.create_all(accounts.engine)
                session = accounts.Session(accounts.engine)
                session.execute(accounts.text("CREATE TABLE users (name)"))
                accounts.sign_up(session, "grace")
                accounts.outbox.flush()""")
            wait_until(lambda: "Welcome, grace" in worker.output(), "the job has run", 60)


def test_the_package_imports_no_framework(tmp_path):
    modules = Project(tmp_path, "").run("-c", "import sys, tribe_sdk.asgi, tribe_sdk.testing; print(*sys.modules)")
    assert {"django", "fastapi", "flask", "sqlalchemy", "starlette"}.isdisjoint(modules.split())
