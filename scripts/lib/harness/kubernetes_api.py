"""Kubernetes' own API server and controllers, with etcd, on the loopback. `scripts/install kubernetes` gets them."""
import http.client
import json
import os
import secrets
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from container_image import output_of
from servers import free_port
from waiting import wait_until

# An object of the API, as its JSON.
Resource = dict[str, Any]


class Kubernetes:
    """See `running_kubernetes`. The programs keep their files and logs in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.port = free_port()
        self.token = secrets.token_hex()
        # Nothing of the user's own set-up may lead kubectl to a real cluster.
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(folder / "config")}

        folder.mkdir()
        output_of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", folder / "key", "-out",
                  folder / "cert", "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1")
        self.tls = ssl.create_default_context(cafile=folder / "cert")
        (folder / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        server = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": "cert"}
        (folder / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "users": [{"name": "test", "user": {"token": self.token}}],
            "clusters": [{"name": "test", "cluster": server}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))

    def kubectl(self, namespace: str, *words: str | Path) -> str:
        return output_of("kubectl", "--namespace", namespace, *words, environment=self.environment)

    def call(self, method: str, path: str, body: Resource | None = None) -> Resource:
        """A request below /api/v1, without the cost of starting kubectl. Raises OSError if it is refused."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls, timeout=60)
        try:
            connection.request(method, f"/api/v1/{path}", None if body is None else json.dumps(body),
                               {"Authorization": f"Bearer {self.token}", "Content-Type": kind})
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        if answer.status >= 300:
            raise OSError(f"{method} {path}: {answer.status} {text}")
        resource: Resource = json.loads(text)
        return resource

    def is_up(self) -> bool:
        try:
            return bool(self.call("GET", "namespaces/default"))
        except OSError:
            return False

    @contextmanager
    def running(self, line: str) -> Iterator[None]:
        words = line.split()
        with (self.folder / f"{words[0]}.log").open("w") as log:
            process = subprocess.Popen(words, cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=subprocess.STDOUT)
        try:
            yield
        finally:
            process.kill()
            process.wait()


@contextmanager
def running_kubernetes(folder: Path) -> Iterator[Kubernetes]:
    kubernetes = Kubernetes(folder)
    etcd = f"http://127.0.0.1:{free_port()}"
    with ExitStack() as programs:
        programs.enter_context(kubernetes.running(f"""
            etcd --unsafe-no-fsync --listen-client-urls {etcd} --advertise-client-urls {etcd}
            --listen-peer-urls http://127.0.0.1:{free_port()}"""))
        # The two admission plugins wait for controllers that do not run here.
        programs.enter_context(kubernetes.running(f"""
            kube-apiserver --etcd-servers {etcd} --bind-address 127.0.0.1 --secure-port {kubernetes.port}
            --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.98.0.0/24
            --tls-cert-file cert --tls-private-key-file key --token-auth-file tokens
            --service-account-key-file key --service-account-signing-key-file key --service-account-issuer test
            --disable-admission-plugins ServiceAccount,StorageObjectInUseProtection"""))
        wait_until(kubernetes.is_up, "the API server is up", 120, 0.3)
        programs.enter_context(kubernetes.running("""
            kube-controller-manager --kubeconfig config --leader-elect=false --secure-port 0
            --controllers statefulset,disruption,job"""))
        yield kubernetes
