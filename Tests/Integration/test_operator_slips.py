"""Commands as a newcomer types them either work, or say what is wrong."""
from datetime import datetime

import pytest
from cluster import tribe
from job_clusters import running


@pytest.fixture(scope="module")
def node():
    with running(1) as cluster:
        yield cluster["n1"]


def test_the_redis_port_is_called_no_http_port(node):
    done = tribe("status", "--url", f"http://127.0.0.1:{node.resp_port}")
    assert done.returncode == 2 and "not an HTTP port" in done.stderr


def test_a_url_from_the_dashboard_works(node):
    assert tribe("redis", "PING", TRIBE_URL=f"{node.url}/#/jobs").stdout == "PONG\n"


def test_durations_may_be_sums_and_ranges_may_have_any_unit(node):
    done = tribe("jobs", "enqueue", "later", "--delay", "1h30m", TRIBE_URL=node.url)
    job = node.get(f"/v1/jobs/{done.stdout.strip()}")
    delay = datetime.fromisoformat(job["runAt"]) - datetime.fromisoformat(job["enqueuedAt"])
    assert delay.total_seconds() == pytest.approx(5_400, abs=1)
    assert tribe("jobs", "enqueue", "later", "--delay", "1h30", TRIBE_URL=node.url).returncode == 2
    assert tribe("alerts", "history", "--range", "24h", TRIBE_URL=node.url).returncode == 0


def test_config_check_takes_its_file_in_one_of_two_ways(node):
    file = str(node.settings_file)
    assert [tribe("config", "check", *more, "--config", file).returncode for more in ([], [file])] == [0, 2]


def test_a_forgotten_type_gets_a_warning(node):
    done = tribe("jobs", "enqueue", '{"to":"a"}', TRIBE_URL=node.url)
    assert done.returncode == 0 and "taken as the job's type" in done.stderr


def test_the_list_of_jobs_tells_long_types_apart(node):
    types = {"send_invoice_email", "send_invoice_reminder"}
    for name in types:
        tribe("jobs", "enqueue", name, TRIBE_URL=node.url)
    assert types <= set(tribe("jobs", "list", TRIBE_URL=node.url).stdout.split())
