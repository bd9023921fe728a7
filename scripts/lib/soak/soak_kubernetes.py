"""The files for Kubernetes, under its real API server and controllers: no request is refused or lost.

harness/kubelet.py and harness/containers.py say what the stand-ins leave out.
"""
import argparse
import json
import re
import shutil
import sys
import tempfile
import time
from pathlib import Path

from container_clients import Application, application_token, ask, wait_until_well
from container_image import DEPLOY, built_image
from containers import Options, running_engine
from kubelet import Kubelet, running_kubelet
from kubernetes_api import running_kubernetes
from privileges import require_root

# A node without the hook waits for 30 s of `limits.drainTimeout`. With a shorter delay it would get by.
LATE_CONFIG_SECONDS = 45


class Fault(Exception):
    """Tribe or its files did something wrong."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--without-hook", action="store_true",
                        help="remove the preStop hook, to see that the test then fails")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    require_root("containers")
    with tempfile.TemporaryDirectory(prefix="tribe-kubernetes-") as temporary:
        folder = Path(temporary)
        say("building the image")
        with (built_image(folder, bases=folder) as image, running_engine(image, folder) as engine,
              running_kubernetes(folder / "kubernetes") as kubernetes):
            try:
                kubernetes.kubectl("default", "create", "namespace", "shop")
                with running_kubelet(kubernetes, engine, "shop") as kubelet:
                    result = prove_files(kubelet, folder / "files", has_hook=not arguments.without_hook)
            except (Fault, TimeoutError, RuntimeError) as error:
                print(engine.last_words(), file=sys.stderr)
                return str(error), False
    return result, True


def prove_files(kubelet: Kubelet, copy: Path, has_hook: bool) -> str:
    shutil.copytree(DEPLOY / "kubernetes", copy)
    (copy / "secrets.env").write_text(kubelet.engine.run_to_end(Options(["secrets"]))[1])
    if not has_hook:
        with (copy / "kustomization.yaml").open("a") as file:
            patch = [{"op": "remove", "path": "/spec/template/spec/containers/0/lifecycle"}]
            print("patches:", json.dumps([{"target": {"kind": "StatefulSet"}, "patch": json.dumps(patch)}]), file=file)
    # The API server now refuses every pod that violates this profile.
    kubelet.kubectl("label", "namespace", kubelet.namespace, "pod-security.kubernetes.io/enforce=restricted")

    say("three pods")
    kubelet.kubectl("apply", "-k", copy)
    wait_for_pods(kubelet, 3)
    application = Application(kubelet.service_addresses, application_token(kubelet.containers["tribe-0"]))
    for name in (f"tribe.{kubelet.namespace}", f"tribe.{kubelet.namespace}.svc", f"tribe.{kubelet.domain}"):
        answer = ask(kubelet.ready["tribe-0"], "GET", "/v1/jobs", token=application.token, host=name)
        expect(answer.status == 200, f"a request for {name} got {answer.status}")

    try:
        with application.writing():
            operate(kubelet, copy)
    finally:
        say(f"{len(application.jobs) + len(application.keys)} writes, {len(application.refusals)} refused")
    expect(not application.refusals, f"{len(application.refusals)} requests were refused: {application.refusals[:3]}")
    expect_nothing_lost(application)

    stop_removed_node(kubelet, copy)
    say("all pods stop together, and start again")
    stop_all(kubelet)
    kubelet.kubectl("apply", "-k", copy)
    wait_for_pods(kubelet, 3)
    expect_nothing_lost(application)

    for stop in kubelet.stops:
        say(f"{stop.pod} stopped in {stop.seconds:.0f} s: {stop.hook_output.splitlines()[-1:]}")
    unclean = [stop for stop in kubelet.stops if stop.code != 0 or stop.hook_code]
    expect(not unclean, f"pods did not stop cleanly: {unclean}")
    return f"{len(application.jobs) + len(application.keys):,} writes; none was refused or lost."


def operate(kubelet: Kubelet, copy: Path) -> None:
    """What an application must not notice."""
    say("a rolling restart")
    kubelet.kubectl("rollout", "restart", "statefulset/tribe")
    kubelet.wait_until(lambda: len(kubelet.stops) == 3, "each pod has stopped")
    wait_for_pods(kubelet, 3)

    say("five pods")
    resize(kubelet, copy, nodes=5, pods=5)
    wait_for_pods(kubelet, 5)

    say("three pods, with a late ConfigMap")
    kubelet.config_delay_seconds = LATE_CONFIG_SECONDS
    resize(kubelet, copy, nodes=3, pods=3)
    wait_for_pods(kubelet, 3)
    kubelet.config_delay_seconds = 0

    say("a backup")
    kubelet.kubectl("create", "job", "now", "--from", "cronjob/tribe-backup")
    kubelet.kubectl("wait", "job/now", "--for", "condition=complete", "--timeout", "1m")
    backups = kubelet.engine.disk(f"{kubelet.namespace}-tribe-backups").source
    expect(any(backups.glob("tribe/*.backup")), "the backup is not in its volume")


def stop_removed_node(kubelet: Kubelet, copy: Path) -> None:
    """The hook must not hold up a node that the roster no longer lists. The new pod reuses a volume."""
    say("four pods, of which one leaves the roster before it stops")
    resize(kubelet, copy, nodes=4, pods=4)
    wait_for_pods(kubelet, 4)
    resize(kubelet, copy, nodes=3, pods=4)
    kubelet.wait_until(lambda: "tribe-3" not in kubelet.ready, "the removed node is not ready")
    resize(kubelet, copy, nodes=3, pods=3)
    wait_for_pods(kubelet, 3)


def resize(kubelet: Kubelet, copy: Path, nodes: int, pods: int) -> None:
    """Edits the two files as the manual says, and applies them at once."""
    settings = json.loads((copy / "cluster.json").read_text())
    first = json.dumps(settings["nodes"][0])
    settings["nodes"] = [json.loads(first.replace("tribe-0", f"tribe-{number}")) for number in range(nodes)]
    settings["generation"] += 1
    (copy / "cluster.json").write_text(json.dumps(settings))

    kustomization = copy / "kustomization.yaml"
    kustomization.write_text(re.sub(r"count: \d+", f"count: {pods}", kustomization.read_text()))
    kubelet.kubectl("apply", "-k", copy)


def wait_for_pods(kubelet: Kubelet, count: int) -> None:
    """Until exactly these run and are ready, have the current settings, and find that all is well."""
    kubelet.wait_until(lambda: len(kubelet.ready) == len(kubelet.containers) == count, f"{count} pods are ready")
    settings = kubelet.call("GET", "configmaps/tribe")["data"]["cluster.json"]
    kubelet.wait_until(
        lambda: all(each.execute("cat", "/etc/tribe/cluster.json").stdout == settings
                    for each in list(kubelet.containers.values())), "all pods have the settings")
    wait_until_well(kubelet.containers["tribe-0"], count)


def stop_all(kubelet: Kubelet) -> None:
    """No node can be spared here, so a hook that only waited for that would use up its 13 minutes."""
    kubelet.kubectl("scale", "statefulset/tribe", "--replicas", "0")
    kubelet.wait_until(lambda: not kubelet.containers, "all pods have stopped", 90)


def expect_nothing_lost(application: Application) -> None:
    expect(bool(application.jobs and application.keys), "nothing was written")
    lost = application.lost()
    expect(not lost, f"{len(lost)} writes are lost: {lost[:3]}")


def expect(condition: bool, fault: str) -> None:
    if not condition:
        raise Fault(fault)


def say(text: str) -> None:
    print(time.strftime("%T"), text, file=sys.stderr, flush=True)
