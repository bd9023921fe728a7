"""`tribe status` knows of settings and certificates on any node, and the audit list of who changed what."""
import subprocess
import time

import pytest
from certificates import Certificate
from cluster import tribe, write_secret
from job_clusters import status_says
from pushing import KEY, NEXT_KEY, pushing
from receiver import send
from waiting import wait_until


@pytest.fixture
def cluster():
    with pushing(3) as cluster:
        yield cluster


def warnings(node) -> str:
    return " ".join(node.get("/v1/cluster/status").get("warnings", []))


def is_alerted(node, condition: str) -> bool:
    """Setting the rule has it evaluated."""
    send(node, "PUT", "/api/admin/alerts/rules/needs-attention", {"for": "0s"})
    return condition in tribe("alerts", "--json", "--url", node.url).stdout


def test_rejected_settings_are_an_issue_until_they_are_mended(cluster):
    cluster.give_settings(cluster["n3"], alerts={"repaet": "1h"})
    assert "repaet" in status_says(cluster["n1"], "n3 has rejected its settings")
    wait_until(lambda: is_alerted(cluster["n1"], "settings_rejected"), "the alert", 40, 0.5)
    cluster.give_settings(cluster["n3"])
    assert "all is well" in tribe("status", "--wait", "all", "--url", cluster["n1"].url).stdout


def test_other_settings_and_keys_are_warnings(cluster):
    node, odd, _ = cluster.nodes
    cluster.give_settings(odd, alerts={"repeat": "2h"})
    write_secret(odd.folder / "push.keys", KEY)
    for noun in ("settings", "push keys"):
        wait_until(lambda noun=noun: f"different {noun}: n1, n3 against n2" in warnings(node), noun)
    status = tribe("status", "--wait", "all", "--url", node.url)
    assert status.returncode == 0 and "all is well" not in status.stdout
    cluster.give_settings(odd)
    write_secret(odd.folder / "push.keys", KEY, NEXT_KEY)
    wait_until(lambda: not warnings(node), "all are alike")


def test_a_certificate_warns_before_it_ends_and_is_an_issue_afterwards(cluster, tmp_path):
    node, files = cluster["n1"], Certificate(tmp_path)

    def use(days: int, lifetime: int = 90):
        signed = tmp_path / f"{days}.pem"
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 86_400 * count))
                      for count in (days - lifetime, days))
        (tmp_path / "index").write_text("")
        (tmp_path / "ca.cnf").write_text("[own]\ndatabase=index\nserial=serial\npolicy=any\n[any]\nCN=supplied\n")
        for words in [("req", "-new", "-key", files.key, "-subj", "/CN=localhost", "-out", "request"),
                      ("ca", "-batch", "-config", "ca.cnf", "-name", "own", "-selfsign", "-keyfile", files.key, "-in",
                       "request", "-outdir", ".", "-rand_serial", "-md", "sha256", "-notext", "-startdate", start,
                       "-enddate", end, "-out", signed)]:
            subprocess.run(["openssl", *words], check=True, cwd=tmp_path)
        cluster.give_settings(cluster["n3"], tls={"cert": str(signed), "key": str(files.key)})

    use(13)
    wait_until(lambda: "n3 has a certificate that ends in 12d" in warnings(node), "the warning")
    wait_until(lambda: is_alerted(node, "certificate_ending"), "the alert", 40, 0.5)
    use(-1)
    assert "the certificate expired at" in status_says(node, "n3 has rejected its settings")
    assert "n3 has a certificate that ends in 12d" in warnings(node)
    cluster["n3"].stop()
    cluster["n3"].start()
    status_says(node, "n3 has an expired certificate")
    use(15)
    wait_until(lambda: "certificate" not in str(node.get("/v1/cluster/status")), "it is renewed")
    use(1, lifetime=7)
    wait_until(lambda: "n3 has a certificate that ends" in warnings(node), "a sixth of a short life is left")
    use(2, lifetime=7)
    wait_until(lambda: "certificate" not in str(node.get("/v1/cluster/status")), "more than a sixth is left")


def test_the_audit_list_has_queues_schedules_drains_and_rosters_but_no_secrets_or_repeats(cluster):
    node, long = cluster["n1"], "é" * 256
    for words in [("queues", "push", "mail", "http://127.0.0.1:9/hunter2"), ("queues", "pause", long, "--create"),
                  *[("schedules", "set", "s", "@yearly", "report", '"hunter2"')] * 2, ("schedules", "delete", "s"),
                  ("drain", "n3"), ("undrain", "n3")]:
        assert tribe(*words, "--url", node.url).returncode == 0, words
    cluster.give_settings(node, generation=2, replicas=3)
    assert tribe("reload", "--url", node.url).returncode == 0
    items = cluster["n2"].get("/v1/audit")["items"]
    assert [(item["key"], item["action"]) for item in reversed(items)] == [
        ("queues/mail", "changed"), ("queues/" + long[:252], "changed"), ("queues/default/schedules/s", "changed"),
        ("queues/default/schedules/s", "deleted"), *[("nodes/n3", "changed")] * 2, ("roster", "changed")]
    assert items[-1]["value"]["push"]["origin"] == "http://127.0.0.1:9" and "hunter2" not in str(items)
    node.stop()
    assert node.start().get("/v1/audit")["items"] == items
