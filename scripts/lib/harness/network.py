"""Hosts in network namespaces on one bridge, between which links can be cut. Needs root, iproute2 and nftables."""
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import slow_link
from privileges import require_root

SLOW_LINK_PORT = 7_001


def run(*words: str, check: bool = True) -> subprocess.CompletedProcess:
    return subprocess.run(words, check=check, capture_output=True, text=True)


class Network:
    """`count` hosts, numbered from 1, in namespaces of their own. This process reaches them over the bridge."""

    def __init__(self, count: int):
        self.count = count
        self.subnet = self.prefix = self.bridge = ""
        self.slow_links: list[subprocess.Popen] = []

    def address(self, host: int) -> str:
        return f"{self.subnet}.{host}"

    def name(self, host: int) -> str:
        return f"{self.prefix}h{host}"

    def inside(self, host: int) -> tuple[str, ...]:
        """What to put before a command that is to run on a host."""
        return ("ip", "netns", "exec", self.name(host))

    def __enter__(self):
        require_root("network namespaces")
        self._claim_subnet()
        try:
            run("ip", "addr", "add", f"{self.address(254)}/24", "dev", self.bridge)
            run("ip", "link", "set", self.bridge, "up")
            for host in range(1, self.count + 1):
                self._add(host)
        except BaseException:
            self.__exit__()
            raise
        return self

    def _claim_subnet(self) -> None:
        """Makes the bridge of a subnet that has no route yet. A run that was killed leaves its bridge behind, which
        would take this network's packets. The bridge's name is the lock against runs at the same time."""
        routes = run("ip", "route").stdout
        for number in range(1, 255):
            self.subnet, self.prefix = f"10.213.{number}", f"tribenet{number}"
            self.bridge = f"{self.prefix}b"
            if f"{self.subnet}.0/24" in routes:
                continue
            made = run("ip", "link", "add", self.bridge, "type", "bridge", check=False)
            if "File exists" not in made.stderr:
                return made.check_returncode()
        raise RuntimeError("all of 10.213.0.0/16 is in use: delete the bridges named tribenet*")

    def _add(self, host: int):
        name, outside = self.name(host), f"{self.prefix}v{host}"
        run("ip", "netns", "add", name)
        run("ip", "link", "add", outside, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", outside, "master", self.bridge, "up")
        run(*self.inside(host), "ip", "addr", "add", f"{self.address(host)}/24", "dev", "eth0")
        run(*self.inside(host), "ip", "link", "set", "eth0", "up")
        run(*self.inside(host), "ip", "link", "set", "lo", "up")

    def cut(self, host: int, other: int):
        """Both drop what comes from the other, without a word."""
        self._drop(host, other, "")

    def lose(self, host: int, other: int, percent: int):
        """Both drop so much of what comes from the other, at random."""
        self._drop(host, other, f"numgen random mod 100 < {percent} ")

    def _drop(self, host: int, other: int, condition: str):
        for here, there in ((host, other), (other, host)):
            self.drop(here, there, condition)

    def drop(self, here: int, there: int, condition: str = "") -> None:
        """Cuts one direction: `here` drops the packets from `there`, until `admit`."""
        source = f"ip saddr {self.address(there)}"
        rules = f"""
            table inet cut{there} {{
                chain input {{ type filter hook input priority 0; {source} {condition}drop; }}
            }}
        """
        self._add_rules(here, rules)

    def _add_rules(self, host: int, rules: str):
        with tempfile.NamedTemporaryFile("w", suffix=".nft") as file:
            Path(file.name).write_text(rules)
            run(*self.inside(host), "nft", "-f", file.name)

    def delay(self, milliseconds: int):
        """From now on connections between hosts are that long, each way. For all that this process does there is none.
        By processes, as many kernels have no netem."""
        for host in range(1, self.count + 1):
            link = subprocess.Popen(
                [*self.inside(host), sys.executable, slow_link.__file__, str(SLOW_LINK_PORT), str(milliseconds)],
                stdout=subprocess.PIPE, text=True)
            self.slow_links.append(link)
            if link.stdout.readline() != "ready\n":
                raise RuntimeError("a slow link has not started")
            others = ", ".join(self.address(other) for other in range(1, self.count + 1) if other != host)
            matches = f"meta mark != {slow_link.MARK} ip daddr {{ {others} }} ip protocol tcp"
            self._add_rules(host, f"""
                table ip slow {{
                    chain output {{
                        type nat hook output priority -100;
                        {matches} redirect to :{SLOW_LINK_PORT}
                    }}
                }}
            """)

    @contextmanager
    def narrowed(self, host: int, megabits: int) -> Iterator[None]:
        """Limits the host's link in each direction. A token bucket limits only what is sent, so each end gets one."""
        bucket = ("tbf", "rate", f"{megabits}mbit", "burst", "128k", "latency", "50ms")
        with ExitStack() as stack:
            for prefix, device in ((self.inside(host), "eth0"), ((), f"{self.prefix}v{host}")):
                run(*prefix, "tc", "qdisc", "add", "dev", device, "root", *bucket)
                stack.callback(run, *prefix, "tc", "qdisc", "del", "dev", device, "root")
            yield

    def traffic(self, host: int) -> tuple[int, int]:
        """The bytes that have reached the host so far, and those that have left it, with all headers."""
        counters = Path(f"/sys/class/net/{self.prefix}v{host}/statistics")
        return int((counters / "tx_bytes").read_text()), int((counters / "rx_bytes").read_text())

    def heal(self, host: int, other: int):
        for here, there in ((host, other), (other, host)):
            self.admit(here, there)

    def admit(self, here: int, there: int) -> None:
        run(*self.inside(here), "nft", "delete", "table", "inet", f"cut{there}")

    def __exit__(self, *_):
        for link in self.slow_links:
            link.terminate()
            link.wait()
        for host in range(1, self.count + 1):
            # Before the namespace, which lives on for as long as anything else refers to it.
            run("ip", "link", "del", f"{self.prefix}v{host}", check=False)
            run("ip", "netns", "del", self.name(host), check=False)
        run("ip", "link", "del", self.bridge, check=False)
