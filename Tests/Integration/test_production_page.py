"""docs/production.md, the upgrade in docs/operations.md and the recovery in docs/restore.md, carried out as written,
for three servers in a network of their own."""
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from servers import REPOSITORY, TRIBE

PAGE = (REPOSITORY / "docs/production.md").read_text()
OPERATIONS = (REPOSITORY / "docs/operations.md").read_text()
OFFSITE = "$WORLD/package/tribe/offsite"
BACKUP = (REPOSITORY / "docs/backup.md").read_text().partition("\n## What a backup holds\n")[0]
RESTORE = (REPOSITORY / "docs/restore.md").read_text().partition("\n## A drill\n")[0]
UPLOADS = (BACKUP + RESTORE).replace("/usr/lib/tribe/offsite", OFFSITE)
WORLD = REPOSITORY / "Tests/Integration/support/production_world.sh"
REDIS = (REPOSITORY / "docs/redis-reference.md").read_text()
CLUSTER_MODE = REDIS.split("## Failover in cluster mode")[1].partition("\n## ")[0]
FENCE = re.compile(r"^```(\w+) ?(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)

# Prints its URL, then notes what is posted to it.
SLACK = """
import os, signal
from receiver import Receiver, Reply

notes = open(f"{os.environ['WORLD']}/slack", "ab", buffering=0)
with Receiver(lambda call: notes.write(call.body) and Reply()) as slack:
    print(slack.url, flush=True)
    signal.pause()
"""

# After the lines of redis-reference.md for redis-py, with the application's variables: a script runs, the node that
# it uses dies, then certbot renews the certificate.
CHECKS = """
import signal, ssl, subprocess
from waiting import wait_until

from redis import Redis
durable = Redis.from_url(os.environ["REDIS_URL"])
assert durable.set("durable", 1) and durable.client_info()["db"] == 0
assert Redis.from_url(os.environ["REDIS_CACHE_URL"]).client_info()["db"] == 16
queues = subprocess.check_output(["curl", "-sf", "-H", "Authorization: Bearer " + os.environ["QSTASH_TOKEN"],
                                  os.environ["QSTASH_URL"] + "/v2/schedules"])
assert queues.strip() == b"[]" and os.environ["QSTASH_CURRENT_SIGNING_KEY"] == os.environ["TRIBE_SIGNING_KEY"]
assert redis.eval("return redis.call('SET', KEYS[1], 'hello')", 1, "greeting")
node = redis.get_primaries()[0].host.removeprefix("tribe")[0]
os.kill(int(open(f"{os.environ['WORLD']}/n{node}.pid").read()), signal.SIGKILL)
assert redis.get("greeting") == b"hello" and redis.incr("visits") == 1

address = (next(one.host for one in nodes if node not in one.host), 8443)
before = ssl.get_server_certificate(address)
subprocess.run(["bash", "-c", f"renew {address[0]}"], check=True)
wait_until(lambda: ssl.get_server_certificate(address) != before, "the new certificate is used")
"""

# The application, with the variables that it got before the loss. It writes until the file `stop` appears.
# The two kinds of write run side by side, because a node holds a durable one for a while before it refuses it.
WRITER = """
keep_posting() {
    until [ -e "$WORLD/stop" ]; do
        for node in 1 2 3; do
            curl -s -m 30 -o /dev/null -w '%{http_code}\\n' -H "Authorization: Bearer $TRIBE_TOKEN" \\
                -H 'Content-Type: application/json' "https://tribe$node.example.com:8443$1" -d "$2" || true
        done
        sleep 0.3
    done
}
keep_posting /v1/jobs '{"type": "visit", "queue": "visits"}' >> "$WORLD/enqueues" &
keep_posting / '["INCR", "visits"]' >> "$WORLD/increments"
wait
"""

FILL = """
for order in 1 2 3; do tribe jobs enqueue ship "$order" --queue "orders$order"; done > $WORLD/jobs
tribe schedules set nightly '0 3 1 1 *' report
tribe token add mailer --roles jobs
token=$(tribe token add second-admin --roles read,write,jobs,admin,scripts)
sed -i "s/^TRIBE_TOKEN=.*/TRIBE_TOKEN=$token/" $WORLD/server?/etc/admin.env
tribe token revoke admin
"""

# With one of the three nodes running, once that listens.
TOO_EARLY = f"""
timeout 60 sh -c 'until grep -q 503 $WORLD/enqueues; do sleep 0.1; done'
{OFFSITE} restic dump latest /tribe.backup | tribe restore - 2>&1 | grep 'not_caught_up.*`nodes`'
"""

REDIS_CLI = 'redis-cli --no-auth-warning --cacert $WORLD/authority.pem -u "$REDIS_URL"'


def on(server: int, text: str) -> str:
    return f"on {server} {shlex.quote(text)}"


def steps() -> list[str]:
    """The page's blocks as commands on their servers. Then the third is lost and replaced, all are upgraded, and a
    fourth is added and replaced. The application comes last, because it kills a node."""
    commands = [f"read -r SLACK_URL < <({sys.executable} -c {shlex.quote(SLACK)} 2>&1); export SLACK_URL"]
    application = []
    for language, path, text in FENCE.findall(PAGE + CLUSTER_MODE):
        assert not path.startswith("/etc/tribe") and ("tribe init" not in text or len(text.splitlines()) == 4)
        if path:
            commands.append(f"cat > {path} <<'FILE'\n{text}FILE\n")
        elif "--join" in text:
            third = on(3, text.replace("n2", "n3").replace("tribe2", "tribe3"))
            fourth = on(4, text.replace("n2", "n4").replace("tribe2", "tribe4"))
            commands += [on(2, text), third]
        elif language == "json":
            edit = f"""s|"generation": 2|"generation": 3|; s|6380}}$|6380}}, {text.strip()}|"""
        elif language == "sh":
            commands.append(on(1, text))
        elif language == "python":
            program = shlex.quote(text + CHECKS)
            application.append(on(1, f"env $(cat /etc/tribe/app.env) {sys.executable} -c {program}"))
    replacement = [
        "for family in 4 6; do curl -sf$family https://tribe2.example.com:8443/readyz; done",
        # Only the cluster's own URLs get the token of admin.env.
        on(1, "tribe cache set typed 1 --url https://TRIBE2.example.com:8443/"),
        on(1, "tribe status --url https://tribe1.example.com:8443,https://tribe1.example.com:1 2>&1 | grep 401"),
        on(2, "tribe config check | grep '3 nodes'; tribe config show --origin | grep /etc/tribe/cluster.json"),
        on(2, "tribe doctor | grep tribe2.example.com:8443"),
        # With a number other than 0, the refused SELECT ends the command before it turns to the target.
        on(1, "tribe export redis://127.0.0.1:1 --from rediss://tribe1.example.com:6380/1 2>&1 | grep NOAUTH"),
        on(1, "tribe cache set kept 'before the loss'"), "kill -9 $(cat $WORLD/n3.pid); mv $WORLD/server3 $WORLD/lost",
        "rm $WORLD/n3.pid", third, on(3, "tribe status --wait all --timeout 2m; tribe cache get kept")]
    growth = [
        "nft add element inet filter nodes '{ 203.0.113.4 }'; nft add element inet filter nodes6 '{ 2001:db8::4 }'",
        on(1, f"sed -i {shlex.quote(edit)} /etc/tribe/cluster.json"), fourth,
        on(4, "tribe status --wait all --timeout 2m | grep 'n1, n4 against n2, n3, in nodes'"),
        "for n in 2 3; do cp $WORLD/server1/etc/cluster.json $WORLD/server$n/etc; done",
        "kill -9 $(cat $WORLD/n4.pid); mv $WORLD/server4 $WORLD/lost4; rm $WORLD/n4.pid",
        fourth.replace("tribe1", "tribe2"), on(4, "tribe status --wait all --timeout 2m; tribe cache get kept")]
    upgrade = FENCE.search(OPERATIONS.partition("## Restart and upgrade")[2])[3]
    return [*commands, *replacement, "cd $WORLD; touch tribe_0.1.1_amd64.deb; echo UPGRADE", on(1, upgrade),
            "echo GROWTH", *growth, *application]


def on_each(text: str, servers: tuple[int, ...] = (1, 2, 3)) -> list[str]:
    """With each server's own name and id."""
    return [on(server, re.sub(r"(-d tribe|--node n|tribe@n)\d", rf"\g<1>{server}", text)) for server in servers]


def recovery_steps() -> list[str]:
    """Three servers are set up and upload a backup. All are lost, and three new ones recover."""
    first, other = (text for _, _, text in FENCE.findall(PAGE) if "tribe init" in text)
    variables, upload, copy, enable, prepare, restore, timers = (text for _, _, text in FENCE.findall(UPLOADS))
    variables = re.sub(r"s3:[^']*", "$WORLD/repository", variables)
    application = "set -a; . $WORLD/app.env; set +a"
    return [
        f"cat > $WORLD/saved.env <<FILE\n{variables}FILE\n",
        "export SLACK_URL=http://127.0.0.1:1/ RESTIC_CACHE_DIR=$WORLD/cache",
        on(1, first), *on_each(other, (2, 3)), on(1, "tribe status --wait all --timeout 1m"),
        "cp $WORLD/server1/etc/{app,admin}.env $WORLD", on(1, FILL),
        f"({application}; {REDIS_CLI} set basket apples)", f"({application}; {WRITER}) & writer=$!",
        on(1, upload), *on_each(copy, (2, 3)), *on_each(enable),
        *on_each("tribe config show | grep 'alerts.backupEvery *2h'"), "echo @LOSS",
        "for pid in $(cat $WORLD/n?.pid); do kill -9 $pid; tail --pid $pid -s 0.1 -f /dev/null; done",
        "rm -r $WORLD/server? $WORLD/n?.pid; : > $WORLD/enqueues; : > $WORLD/increments",
        *on_each(prepare, (1,)), on(1, TOO_EARLY), *on_each(prepare, (2, 3)),
        "timeout 60 sh -c 'until grep -q 503 $WORLD/increments; do sleep 0.1; done'",
        "cat $WORLD/enqueues $WORLD/increments > $WORLD/before-restore",
        on(3, "tribe backup $WORLD/empty.backup 2>&1 | grep 'no backup was written.*restore'"),
        on(2, restore), *on_each(timers),
        "timeout 60 sh -c 'until grep -q 202 $WORLD/enqueues && grep -q 200 $WORLD/increments; do sleep 0.1; done'",
        "touch $WORLD/stop; wait $writer; echo @RECOVERED", on(3, "tribe schedules; tribe token list"),
        on(3, "tribe token list | grep second-admin"),
        "env $(cat $WORLD/admin.env) tribe token list 2>&1 | grep 401",
        f"{application}; {REDIS_CLI} get basket", "for job in $(cat $WORLD/jobs); do tribe jobs show $job --json; done"]


def carry_out(commands: list[str], tmp_path: Path) -> subprocess.CompletedProcess:
    script = "\n".join([f". {WORLD}", *commands])
    return subprocess.run(
        ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", "-ec", script],
        env=os.environ | {"WORLD": str(tmp_path), "PROGRAM": str(TRIBE), "DEPLOY": str(REPOSITORY / "scripts/deploy"),
                          "PYTHONPATH": str(REPOSITORY / "scripts/lib/harness")},
        check=False, capture_output=True, text=True, timeout=600)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root for namespaces")
def test_the_page_sets_up_a_cluster_that_works_alerts_backs_up_upgrades_and_survives_a_server(tmp_path: Path):
    result = carry_out(steps(), tmp_path)
    output = result.stdout + result.stderr
    assert result.returncode == 0, output
    set_up, upgrade, growth = re.split("UPGRADE|GROWTH", result.stdout)
    assert "all is well" in growth and "before the loss" in growth, output
    assert set_up.count("all is well") == 2 and upgrade.count("all is well") == 3, output
    assert "before the loss" in set_up
    assert (tmp_path / "sent").read_text() == "send_mail\n"
    assert "test" in (tmp_path / "slack").read_text().lower()
    [backup] = tmp_path.glob("backups/tribe/*.backup")
    assert b"cacheEntries" in subprocess.check_output([TRIBE, "backup", "--check", "--json", backup])


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root for namespaces")
def test_the_saved_variables_bring_a_cluster_back_after_the_loss_of_all_servers(tmp_path: Path):
    result = carry_out(recovery_steps(), tmp_path)
    output = result.stdout + result.stderr
    assert result.returncode == 0, output
    set_up, recovery, recovered = re.split("@LOSS|@RECOVERED", result.stdout)
    assert set_up.count("offsite: uploaded") == 1 and set_up.count("offsite: nothing to do") == 3, output
    assert not {"200", "202"} & set((tmp_path / "before-restore").read_text().split())
    assert "pushes and schedules are running" in recovery and recovery.count("offsite: nothing to do") == 3, output

    assert "nightly" in recovered and "mailer" in recovered and "\napples\n" in recovered, output
    jobs = [json.loads(line) for line in recovered.splitlines()[-3:]]
    assert [(job["payload"], job["state"]) for job in jobs] == [(1, "ready"), (2, "ready"), (3, "ready")]


def test_every_server_gets_the_files_of_credentials_and_tries_the_repository():
    """The first server's uploads would hide that the turns of another one fail."""
    set_up, recovery = UPLOADS.split("## After the loss of all servers")
    assert "SSH key" in set_up and "known_hosts" in set_up
    added, replaced = (PAGE.partition(f"\n## {title}\n")[2].partition("\n## ")[0]
                       for title in ("Add a server", "Replace a dead server"))
    for text in (set_up, recovery, added):
        assert "files of credentials" in text
        assert re.search(r"tribe-offsite.timer\n *systemctl start tribe-offsite\n", text)
    assert "(#add-a-server)" in replaced and "systemctl start tribe-offsite" in replaced


def test_removing_a_node_disables_every_timer_of_the_package():
    page = (REPOSITORY / "docs/nodes.md").read_text()
    units = re.search(r"`systemctl disable --now ([^`]*)`", page.partition("## Remove a node")[2])[1].split()
    assert set(units) == {"tribe@n4", *(timer.name for timer in REPOSITORY.glob("scripts/deploy/*.timer"))}
