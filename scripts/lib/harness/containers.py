"""Containers without an engine. Needs root, iproute2 and util-linux.

Real engines need control groups, which many build machines cannot give them. So a container here is the image's files,
user and entry point, in namespaces of its own, with a read-only root and no route out of the test's network. Its limit
on memory is shown to the program, but not enforced.
"""
import os
import shlex
import signal
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import procfs
from container_image import Image, output_of
from name_server import NameServer
from network import Network

DATA = "/var/lib/tribe"
HOSTS = 8
BRIDGE_HOST = 254


@dataclass(frozen=True)
class Mount:
    source: Path
    target: str
    is_read_only: bool = False


@dataclass(frozen=True)
class Options:
    """What follows `docker run`. The image decides what is left empty."""

    arguments: Sequence[str] = ()
    entry_point: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    mounts: Sequence[Mount] = ()
    # As in 10001:10001.
    user: str | None = None
    # A further group of the user, as Kubernetes' fsGroup is.
    group: int | None = None
    memory_bytes: int = 1 << 30
    search_domains: Sequence[str] = ()
    is_ipv6_only: bool = False


class Container:
    """One container on one host of the engine's network. `Engine.run` starts it."""

    def __init__(self, engine: "Engine", host: int, folder: Path, options: Options) -> None:
        self.engine = engine
        self.host = host
        self.folder = folder
        self.options = options
        self.address = engine.ipv6_address(host) if options.is_ipv6_only else engine.network.address(host)

        (folder / "root").mkdir(parents=True)
        resolver = [f"nameserver {engine.network.address(BRIDGE_HOST)}"]
        if options.search_domains:
            resolver += [f"search {' '.join(options.search_domains)}", "options ndots:5"]
        (folder / "resolv.conf").write_text("\n".join(resolver) + "\n")

        address = f"{self.address}/64 nodad" if options.is_ipv6_only else f"{self.address}/24"
        self._ip("address flush dev eth0")
        self._ip("link set eth0 up")
        self._ip(f"address add {address} dev eth0")
        with (folder / "log").open("w") as log:
            self.process = subprocess.Popen(
                [*engine.network.inside(host), "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec",
                 self._start_script()], stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    @property
    def log(self) -> str:
        return (self.folder / "log").read_text()

    @property
    def init(self) -> int | None:
        """The id on this machine of the container's process 1, while that runs."""
        with suppress(FileNotFoundError, ProcessLookupError):
            if self.process.poll() is None:
                return next(iter(procfs.children(self.process.pid)), None)
        return None

    def execute(self, *words: str, seconds: float = 60) -> subprocess.CompletedProcess[str]:
        """As `docker exec`. It fails while the container is still being set up."""
        init = self.init
        # Before the container has changed its root, the command would run on the files of this machine.
        if init is None or not self._has_own_root(init):
            return subprocess.CompletedProcess(words, 1, "", "the container is not running")
        enter = ["nsenter", "--target", str(init), "--mount", "--net", "--pid", "--root"]
        return subprocess.run([*enter, *self._as_user(), *words], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=seconds, check=False)

    def remove(self, grace_seconds: float = 10) -> int | None:
        """As `docker stop` and `docker rm`. The exit code, or None if it had to be killed."""
        code = None
        if grace_seconds > 0:
            self._signal(signal.SIGTERM)
            with suppress(subprocess.TimeoutExpired):
                code = self.process.wait(grace_seconds)
        if code is None:
            # Process 1 takes all the others with it, and `unshare` exits once they are gone.
            if not self._signal(signal.SIGKILL):
                self.process.kill()
            self.process.wait()

        if self.engine.running.get(self.host) is self:
            # Packets to the address of a container that is gone get no answer at all.
            self._ip("link set eth0 down")
            del self.engine.running[self.host]
        return code

    def _signal(self, number: signal.Signals) -> bool:
        init = self.init
        if init is not None:
            with suppress(ProcessLookupError):
                os.kill(init, number)
        return init is not None

    def _ip(self, words: str) -> None:
        output_of("ip", "-netns", self.engine.network.name(self.host), *words.split())

    def _has_own_root(self, init: int) -> bool:
        with suppress(FileNotFoundError, ProcessLookupError):
            return Path(f"/proc/{init}/root").samefile(self.engine.image.root)
        return False

    def _as_user(self) -> list[str]:
        """What to put before a command in the container to give it the environment, the folder and the user."""
        image = self.engine.image
        user, group = (self.options.user or image.user).split(":")
        variables = [f"{name}={value}" for name, value in self.options.environment.items()]
        return ["env", "-i", "-C", image.working_directory, *image.environment, *variables,
                "setpriv", "--reuid", user, "--regid", group, "--groups", str(self.options.group or group),
                "--no-new-privs", "--pdeathsig", "keep"]

    def _start_script(self) -> str:
        """Runs as process 1 of the new namespaces, so its mounts end with the container."""
        image = self.engine.image
        options = self.options
        # As in Docker, another entry point also drops the image's arguments.
        arguments = options.arguments or ([] if options.entry_point else image.arguments)
        command = [*self._as_user(), *(options.entry_point or image.entry_point), *arguments]
        binds = [
            shlex.join(words)
            for mount in sorted(options.mounts, key=lambda mount: mount.target)
            for words in (["mkdir", "-p", f".{mount.target}"],
                          ["mount", "--bind", "-o", "ro" if mount.is_read_only else "rw", str(mount.source),
                           f".{mount.target}"])]
        return f"""
            cd {shlex.quote(str(self.folder))}
            mount --bind {shlex.quote(str(image.root))} root
            cd root
            mount -t proc proc proc
            mount -t tmpfs sys sys
            mkdir -p sys/fs/cgroup dev/shm
            echo {options.memory_bytes} > sys/fs/cgroup/memory.max
            mount -t tmpfs -o size=64m shm dev/shm
            for name in null urandom; do
                touch dev/$name
                mount --bind /dev/$name dev/$name
            done
            touch etc/resolv.conf
            mount --bind ../resolv.conf etc/resolv.conf
            {"; ".join(binds)}
            mount -o remount,bind,ro .
            exec chroot . {shlex.join(command)}"""


class Engine:
    """Runs containers of one image, and keeps their volumes and logs in `folder`. See `running_engine`."""

    def __init__(self, image: Image, folder: Path, network: Network, names: NameServer) -> None:
        self.image = image
        self.folder = folder
        self.network = network
        self.names = names
        self.running: dict[int, Container] = {}
        self.started: list[Container] = []
        self.lock = threading.Lock()

    def ipv6_address(self, host: int) -> str:
        return f"fd00:{self.network.subnet.replace('.', ':')}::{host}"

    def run(self, options: Options, host: int | None = None) -> Container:
        """Without `host`, the addresses take turns, so a container's successor gets another one."""
        with self.lock:
            number = len(self.started)
            turns = [(number + step) % HOSTS + 1 for step in range(HOSTS)]
            host = host or next(each for each in turns if each not in self.running)
            container = Container(self, host, self.folder / f"container-{number}", options)
            self.running[host] = container
            self.started.append(container)
        return container

    def run_to_end(self, options: Options) -> tuple[int, str]:
        """As `docker run --rm`: the exit code and the output."""
        container = self.run(options)
        code = container.process.wait(60)
        container.remove()
        return code, container.log

    def docker_volume(self, name: str, target: str = DATA) -> Mount:
        """A new one begins as a copy of the image's folder, with its owner and mode."""
        path = self.folder / f"volume-{name}"
        if not path.exists():
            output_of("cp", "-aT", f"{self.image.root}{target}", path)
        return Mount(path, target)

    def disk(self, name: str, target: str = DATA, group: int | None = None) -> Mount:
        """A new file system, which belongs to root. Kubernetes opens all of it to the fsGroup at each start."""
        path = self.folder / f"disk-{name}"
        (path / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
        if group is not None:
            output_of("chgrp", "-R", str(group), path)
            output_of("chmod", "-R", "g+rwX", path)
            output_of("find", path, "-type", "d", "-exec", "chmod", "g+s", "{}", "+")
        return Mount(path, target)

    def last_words(self) -> str:
        """The end of the logs of the latest containers, to explain a failure."""
        return "\n".join(f"--- {' '.join(each.options.arguments)} at {each.address}\n{each.log[-1_500:]}"
                         for each in self.started[-5:])


@contextmanager
def running_engine(image: Image, folder: Path) -> Iterator[Engine]:
    """At the end, kills the containers that are left and removes their network."""
    # One more host stays unused and up, so the bridge never loses its carrier.
    with Network(HOSTS + 1) as network, closing(NameServer(network.address(BRIDGE_HOST))) as names:
        engine = Engine(image, folder, network, names)
        # Docker turns IPv6 off for new links, and the tests may themselves run in it.
        Path(f"/proc/sys/net/ipv6/conf/{network.bridge}/disable_ipv6").write_text("0")
        output_of("ip", "address", "add", f"{engine.ipv6_address(BRIDGE_HOST)}/64", "dev", network.bridge, "nodad")
        try:
            yield engine
        finally:
            for container in list(engine.running.values()):
                container.remove(grace_seconds=0)
