"""The hosts on which links are cut."""
import socket
import subprocess
import sys

from network import Network

LISTEN = "import socket; server = socket.create_server(('', 7000)); print(flush=True); server.accept()"


def test_hosts_are_reached_while_another_network_exists():
    with Network(1) as other, Network(1) as network:
        assert network.address(1) != other.address(1)
        with subprocess.Popen([*network.inside(1), sys.executable, "-c", LISTEN], stdout=subprocess.PIPE) as host:
            try:
                host.stdout.readline()
                socket.create_connection((network.address(1), 7000), timeout=10).close()
                assert host.wait(10) == 0
            finally:
                host.kill()
