"""A stand-in for Kubernetes' scheduler, kubelet, Service and DNS, which runs the pods of one namespace on an `Engine`.

It knows only the fields that our files use. It does not run startup and liveness probes or look at affinity, and a
node that exits by itself is an error instead of being restarted.
"""
import base64
import re
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from shutil import chown

from container_clients import ask
from containers import Container, Engine, Mount, Options
from kubernetes_api import Kubernetes, Resource
from waiting import Result, wait_until

TURN_SECONDS = 0.5
# What a real kubelet leaves a container after a hook that has used up the grace period.
GRACE_SECONDS_MIN = 2


@dataclass(frozen=True)
class Stop:
    """How a pod ended. A code is None without a hook, or if the container had to be killed."""

    pod: str
    hook_code: int | None
    hook_output: str
    code: int | None
    seconds: float


class Kubelet:
    """See `running_kubelet`."""

    def __init__(self, kubernetes: Kubernetes, engine: Engine, namespace: str) -> None:
        self.kubernetes = kubernetes
        self.engine = engine
        self.namespace = namespace
        self.domain = f"{namespace}.svc.cluster.local"
        # How long a changed ConfigMap takes to reach running pods. Real kubelets take up to two minutes.
        self.config_delay_seconds = 0.0
        # By name, the running pods of the StatefulSet, and the addresses of those behind the Service.
        self.containers: dict[str, Container] = {}
        self.ready: dict[str, str] = {}
        self.stops: list[Stop] = []
        # The API server's pods by uid, and the files of its ConfigMaps by name.
        self.listed: dict[str, Resource] = {}
        self.config_maps: dict[str, dict[str, str]] = {}
        self.errors: list[str] = []
        self.threads: list[threading.Thread] = []
        self.is_over = threading.Event()

    def kubectl(self, *words: str | Path) -> str:
        return self.kubernetes.kubectl(self.namespace, *words)

    def call(self, method: str, path: str, body: Resource | None = None) -> Resource:
        return self.kubernetes.call(method, f"namespaces/{self.namespace}/{path}", body)

    def service_addresses(self) -> list[str]:
        return list(self.ready.values())

    def wait_until(self, condition: Callable[[], Result], what: str, seconds: float = 180) -> Result:
        """Fails at once if one of the kubelet's threads has."""
        def check() -> Result:
            if self.errors:
                raise RuntimeError(self.errors[0])
            return condition()

        return wait_until(check, what, seconds, 0.3)

    def start_thread(self, work: Callable[[], None]) -> None:
        def run() -> None:
            try:
                work()
            except Exception:  # noqa: BLE001 (`wait_until` raises it in the test's own thread)
                self.errors.append(traceback.format_exc())

        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def watch(self) -> None:
        while not self.is_over.wait(TURN_SECONDS):
            known = self.listed
            self.listed = {pod["metadata"]["uid"]: pod for pod in self.call("GET", "pods")["items"]}
            maps = self.call("GET", "configmaps")["items"]
            self.config_maps = {each["metadata"]["name"]: each["data"] for each in maps}
            for uid in self.listed.keys() - known.keys():
                self.start_thread(Pod(self, self.listed[uid]).live)
            self.engine.names.addresses[f"tribe.{self.domain}"] = min(self.service_addresses(), default=None)

    def secret(self, name: str) -> dict[str, str]:
        data = self.call("GET", f"secrets/{name}")["data"]
        return {key: base64.b64decode(text).decode() for key, text in data.items()}


class Pod:
    """The life of a pod with one container."""

    def __init__(self, kubelet: Kubelet, resource: Resource) -> None:
        self.kubelet = kubelet
        self.metadata: Resource = resource["metadata"]
        self.name: str = self.metadata["name"]
        self.spec: Resource = resource["spec"]
        self.container_spec: Resource = self.spec["containers"][0]
        self.group: int = self.spec["securityContext"]["fsGroup"]
        self.settings_folder = kubelet.engine.folder / f"settings-{self.metadata['uid']}"
        self.settings_volume: Resource | None = None
        # What the pod's files show, which may be older than what the API server has.
        self.config_maps = kubelet.config_maps

    def live(self) -> None:
        binding = {"metadata": {"name": self.name}, "target": {"name": "machine"}}
        self.kubelet.call("POST", f"pods/{self.name}/binding", binding)
        container = self.kubelet.engine.run(self.options())
        if self.spec["restartPolicy"] == "Never":
            code = container.process.wait()
            container.remove()
            self.report({"phase": "Succeeded" if code == 0 else "Failed"})
            return

        self.kubelet.containers[self.name] = container
        self.serve(container)
        if not self.kubelet.is_over.is_set():
            self.stop(container)

    def options(self) -> Options:
        environment = self.environment()
        memory = self.container_spec["resources"].get("limits", {}).get("memory", "1Gi")
        return Options(
            arguments=[expanded(word, environment) for word in self.container_spec.get("args", [])],
            entry_point=self.container_spec.get("command", []),
            environment=environment,
            mounts=[self.mount(each) for each in self.container_spec["volumeMounts"]],
            group=self.group,
            memory_bytes=int(memory.removesuffix("Gi")) << 30,
            search_domains=[self.kubelet.domain, "svc.cluster.local"])

    def environment(self) -> dict[str, str]:
        environment: dict[str, str] = {}
        for source in self.container_spec.get("envFrom", []):
            environment |= self.kubelet.secret(source["secretRef"]["name"])
        for variable in self.container_spec["env"]:
            match variable.get("valueFrom"):
                case {"fieldRef": {"fieldPath": path}}:
                    value = self.metadata[path.removeprefix("metadata.")]
                case {"secretKeyRef": source}:
                    value = self.kubelet.secret(source["name"])[source["key"]]
                case _:
                    value = expanded(variable["value"], environment)
            environment[variable["name"]] = value
        return environment

    def mount(self, mount: Resource) -> Mount:
        volume = next(each for each in self.spec["volumes"] if each["name"] == mount["name"])
        if claim := volume.get("persistentVolumeClaim"):
            name = f"{self.kubelet.namespace}-{claim['claimName']}"
            return self.kubelet.engine.disk(name, mount["mountPath"], self.group)
        self.settings_volume = volume
        self.write_settings()
        return Mount(self.settings_folder, mount["mountPath"], is_read_only=True)

    def write_settings(self) -> None:
        """As a kubelet does it: no file changes, but a link is swapped to a new folder. Nodes must notice that."""
        assert self.settings_volume is not None
        volume = self.settings_volume["configMap"]
        files = self.config_maps[volume["name"]]

        folder = self.settings_folder
        fresh = folder / f"..{time.time_ns()}"
        fresh.mkdir(parents=True)
        for name, text in files.items():
            (fresh / name).write_text(text)
            (fresh / name).chmod(volume["defaultMode"])
            chown(fresh / name, group=self.group)
        (folder / "..new").symlink_to(fresh.name)
        (folder / "..new").rename(folder / "..data")
        for entry in fresh.iterdir():
            if not (folder / entry.name).is_symlink():
                (folder / entry.name).symlink_to(f"..data/{entry.name}")

    def serve(self, container: Container) -> None:
        """Probes the pod and updates its settings until it is deleted."""
        kubelet = self.kubelet
        probe = self.container_spec["readinessProbe"]
        service = kubelet.call("GET", f"services/{self.spec['subdomain']}")
        is_always_named = service["spec"].get("publishNotReadyAddresses", False)
        failures = probe["failureThreshold"]
        was_ready = None
        probe_due = 0.0
        changed_at = None
        while not self.is_deleted() and not kubelet.is_over.wait(TURN_SECONDS):
            now = time.monotonic()
            if container.process.poll() is not None:
                raise RuntimeError(f"{self.name} ended with {container.process.returncode}:\n{container.log}")

            if self.config_maps != kubelet.config_maps:
                changed_at = changed_at or now
                if now >= changed_at + kubelet.config_delay_seconds:
                    self.config_maps = kubelet.config_maps
                    self.write_settings()
                    changed_at = None

            if now >= probe_due:
                probe_due = now + probe["periodSeconds"]
                answer = ask(container.address, "GET", probe["httpGet"]["path"], host=container.address,
                             seconds=probe["timeoutSeconds"])
                failures = 0 if answer.status == 200 else failures + 1
            is_ready = failures < probe["failureThreshold"]
            if is_ready != was_ready:
                self.publish(container, is_ready, is_ready or is_always_named)
                was_ready = is_ready

    def is_deleted(self) -> bool:
        return "deletionTimestamp" in self.kubelet.listed[self.metadata["uid"]]["metadata"]

    def publish(self, container: Container, is_ready: bool, is_named: bool) -> None:
        if is_ready:
            self.kubelet.ready[self.name] = container.address
        else:
            self.kubelet.ready.pop(self.name, None)
        self.set_address(container.address if is_named else None)
        since = time.strftime("%FT%TZ", time.gmtime())
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}
        self.report({"phase": "Running", "conditions": [condition]})

    def stop(self, container: Container) -> None:
        """Leaves the Service, runs the hook, and sends SIGTERM whether or not the hook has succeeded."""
        kubelet = self.kubelet
        kubelet.ready.pop(self.name, None)
        began = time.monotonic()
        grace = self.spec["terminationGracePeriodSeconds"]
        hook_code = None
        hook_output = ""
        if lifecycle := self.container_spec.get("lifecycle"):
            hook = container.execute(*lifecycle["preStop"]["exec"]["command"], seconds=grace)
            hook_code = hook.returncode
            hook_output = hook.stderr + hook.stdout
        code = container.remove(max(GRACE_SECONDS_MIN, began + grace - time.monotonic()))

        kubelet.stops.append(Stop(self.name, hook_code, hook_output, code, time.monotonic() - began))
        self.set_address(None)
        del kubelet.containers[self.name]
        kubelet.call("DELETE", f"pods/{self.name}", {"gracePeriodSeconds": 0})

    def set_address(self, address: str | None) -> None:
        self.kubelet.engine.names.addresses[f"{self.name}.{self.spec['subdomain']}.{self.kubelet.domain}"] = address

    def report(self, status: Resource) -> None:
        self.kubelet.call("PATCH", f"pods/{self.name}/status", {"status": status})


def expanded(text: str, environment: dict[str, str]) -> str:
    """Replaces each $(NAME)."""
    return re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], text)


@contextmanager
def running_kubelet(kubernetes: Kubernetes, engine: Engine, namespace: str) -> Iterator[Kubelet]:
    """At the end, kills the containers that are left."""
    kubelet = Kubelet(kubernetes, engine, namespace)
    kubelet.start_thread(kubelet.watch)
    try:
        yield kubelet
    finally:
        kubelet.is_over.set()
        # The first thread starts the others, and those may be waiting for their containers.
        kubelet.threads[0].join()
        for container in list(engine.running.values()):
            container.process.kill()
        for thread in kubelet.threads:
            thread.join()
        for container in list(engine.running.values()):
            container.remove(grace_seconds=0)
