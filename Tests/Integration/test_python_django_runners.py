"""How `tribe_worker` starts its runners, and the state in which their jobs begin."""
import textwrap

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import wait_for_end
from python_frameworks import Project
from waiting import wait_until

pytestmark = pytest.mark.full

SETTINGS = """
    INSTALLED_APPS = ["tribe_sdk.django", "shop"]
    SECRET_KEY = "test"
    DEBUG = True
    FORCE_SCRIPT_NAME = "/shop"
"""
# Only manage.py knows the settings, as with django-configurations.
MANAGE = """
    import os
    import site_settings
    from django.conf import settings
    from django.core.management import execute_from_command_line

    os.chdir("/")
    settings.configure(**{name: value for name, value in vars(site_settings).items() if name.isupper()})
    execute_from_command_line()
"""
APPS = """
    from django.apps import AppConfig
    from django.core import checks

    class Shop(AppConfig):
        name = "shop"

        def ready(self):
            checks.register(lambda **_: print("checked") or [])
"""
JOBS = """
    import contextvars
    import decimal
    import logging

    import tribe_sdk as tribe
    from django.core.cache import caches
    from django.urls import get_script_prefix
    from django.utils import timezone, translation

    decimal.getcontext().rounding = decimal.ROUND_UP
    translation.activate("de")
    timezone.activate("Asia/Tokyo")
    labels = contextvars.ContextVar("labels")
    labels.set(["imported"])
    backends = []

    @tribe.job(keep_result=True)
    def look_and_change():
        state = [get_script_prefix(), decimal.getcontext().rounding, translation.get_language(),
                 timezone.get_current_timezone_name(), list(labels.get())]
        decimal.getcontext().rounding = decimal.ROUND_DOWN
        translation.activate("fr")
        timezone.activate("Europe/Paris")
        labels.get().append("changed")
        return state

    @tribe.job(keep_result=True)
    async def look_and_change_async():
        return look_and_change()

    @tribe.job(keep_result=True)
    def count_cache_backends():
        backends.append(caches["default"])
        return len(set(backends))

    @tribe.job
    def warn():
        logging.getLogger("django.request").warning("said by Django")
        logging.getLogger("shop").warning("said by the shop")
"""
STATE = ["/shop/", "ROUND_UP", "de", "Asia/Tokyo", ["imported"]]


@pytest.fixture
def shop(tmp_path, dev):
    (tmp_path / "shop").mkdir()
    files = {"site_settings.py": SETTINGS, "manage.py": MANAGE, "shop/__init__.py": "", "shop/apps.py": APPS,
             "shop/jobs.py": JOBS}
    for name, source in files.items():
        (tmp_path / name).write_text(textwrap.dedent(source))
    return Project(tmp_path, dev.url)


@pytest.fixture
def queue(key):
    return key.replace(":", "-")


def result_of(type, queue):
    job = wait_for_end(tribe.enqueue(type, queue=queue, max_attempts=1))
    assert job["state"] == "completed", job
    return job.get("result")


@pytest.mark.parametrize("concurrency", ["1", "4"])
def test_runners_start_through_manage_py_and_each_job_begins_as_the_import_has_ended(shop, queue, concurrency):
    flags = ["--processes=1", "--concurrency", concurrency, "--queue", queue]
    with shop.start("manage.py", "tribe_worker", *flags) as worker:
        for type in ["look_and_change", "look_and_change_async"] * 4:
            assert result_of(type, queue) == STATE
        assert [result_of("count_cache_backends", queue) for _ in range(3)] == [1, 1, 1]
        result_of("warn", queue)
        assert worker.stop() == 0
        assert [worker.output().count(text) for text in ("checked", "said by Django", "said by the shop")] == [1, 1, 1]


@pytest.mark.parametrize("call", ["call_command(*words)", "execute_from_command_line(['manage.py', *words])"])
def test_a_script_that_starts_the_worker_is_not_run_again(shop, queue, call):
    (shop.folder / "start.py").write_text(textwrap.dedent(f"""
        import django
        from django.core.management import call_command, execute_from_command_line

        print("migrating")
        django.setup()
        words = ["tribe_worker", "--processes=1", "--queue={queue}"]
        {call}
    """))
    with shop.start("start.py", DJANGO_SETTINGS_MODULE="site_settings") as worker:
        assert result_of("look_and_change", queue) == STATE
        assert worker.output().count("migrating") == 1


def write_manage_py(shop, preparation):
    lines = ["import os, socket, sys", "from django.core.management import execute_from_command_line",
             "print('preparing')", preparation, "execute_from_command_line()"]
    (shop.folder / "manage.py").write_text("\n".join(lines))


@pytest.mark.parametrize("preparation", [
    "os.chdir('shop')",
    "if 'PYTHON_TRIBE_RUNNER' not in os.environ: server = socket.create_server(('127.0.0.1', int(os.environ['PORT'])))",
])
def test_each_runner_repeats_manage_py_from_its_first_directory(shop, queue, preparation):
    write_manage_py(shop, preparation)
    worker = shop.start("manage.py", "tribe_worker", "--queue", queue, DJANGO_SETTINGS_MODULE="site_settings")
    worker.variables["PORT"] = str(worker.port)
    with worker:
        assert result_of("look_and_change", queue) == STATE
        wait_until(lambda: worker.output().count("preparing") == 3, "both runners have begun", 60)
        assert worker.stop() == 0


def test_runners_start_through_manage_py_if_the_settings_module_needs_it(shop, queue):
    write_manage_py(shop, "sys.modules['made_settings'] = __import__('site_settings')")
    with shop.start("manage.py", "tribe_worker", "--queue", queue, DJANGO_SETTINGS_MODULE="made_settings") as worker:
        assert result_of("look_and_change", queue) == STATE
        assert "Traceback" not in worker.output()
