"""For the tests of the Python client's framework modules: programs in a folder, and what a node has been told."""
import subprocess
import sys
import textwrap

import pytest
import tribe_sdk as tribe
from python_client import environment_for
from servers import REPOSITORY, Server

DJANGO_6_PYTHON = REPOSITORY / ".build-django6/bin/python"
needs_django_6 = pytest.mark.skipif(
    not DJANGO_6_PYTHON.exists(), reason="Django 6 needs Python 3.12: `scripts/install full` gets it with micromamba")
DJANGO_PYTHONS = [pytest.param(sys.executable, id="5.2"), pytest.param(DJANGO_6_PYTHON, id="6", marks=needs_django_6)]


class Project:
    """A folder with Python code. Django's settings are global, so its tests run in processes of their own."""

    def __init__(self, folder, url, python=sys.executable, **variables):
        self.folder = folder
        self.python = str(python)
        self.environment = environment_for(url, PYTHONUNBUFFERED="1", **variables)
        self.environment.pop("DJANGO_SETTINGS_MODULE", None)

    def run(self, *arguments, code=0, **variables):
        """Runs Python, and returns all that it has printed."""
        result = subprocess.run(
            [self.python, *arguments], cwd=self.folder, env=self.environment | variables, text=True, check=False,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=180)
        assert result.returncode == code, result.stdout[-5000:]
        return result.stdout

    def shell(self, source, **variables):
        (self.folder / "typed.py").write_text(textwrap.dedent(source))
        return self.run("manage.py", "shell", "--verbosity=0", "--command=import typed", **variables)

    def start(self, *arguments, **variables):
        """For `with`. An argument with `{port}` makes it a server, which is waited for."""
        return Program(self, arguments, variables)


class Program(Server):
    name = "python"
    start_seconds = 60

    def __init__(self, project, arguments, variables):
        super().__init__()
        self.project = project
        self.arguments = arguments
        self.variables = variables
        self.url = f"http://127.0.0.1:{self.port}"

    def command(self):
        arguments = [each.format(port=self.port) for each in self.arguments]
        return ["env", "-C", str(self.project.folder), self.project.python, *arguments]

    def environment(self):
        return self.project.environment | self.variables

    def is_ready(self):
        return "{port}" not in str(self.arguments) or super().is_ready()

    def __exit__(self, *_):
        print(self.output()[-5000:])
        try:
            super().__exit__()
        finally:
            self.kill()


def django_shop(folder, url, python=sys.executable, **variables):
    """A new Django project with the app in django_shop/."""
    project = Project(folder, url, python, **variables)
    project.run("-m", "django", "startproject", "mysite", ".")
    with (folder / "mysite/settings.py").open("a") as settings:
        settings.write("from django_shop.settings import adapt\nadapt(globals())\n")
    return project


def counted_routes(node):
    """Each route's requests and failed requests, as the dashboard has them."""
    tribe.flush()
    routes = node.get("/v1/metrics/application")["routes"]
    return {route["name"]: (route["lastHour"]["count"], route["lastHour"]["errors"]) for route in routes}


def reported_errors(node):
    tribe.flush()
    return {(group["class"], group["route"]): group["count"] for group in node.get("/v1/metrics/errors")["items"]}


def queued_notes(queue):
    """The argument `text` of each job in a queue, oldest first."""
    return [job["payload"]["text"] for job in sorted(tribe.list_jobs(queue=queue), key=lambda job: job["id"])]
