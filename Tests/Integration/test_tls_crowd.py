"""A crowd of new TLS connections waits in the loop's queue of handshakes."""
import os
import signal
import socket
import ssl
import struct
from contextlib import ExitStack, suppress

from certificates import Certificate
from servers import Tribe

CROWD = 300
REQUEST = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"


def test_every_client_of_a_crowd_is_served_although_some_leave_while_they_wait(tmp_path):
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with Tribe(loops=1, tls=Certificate(tmp_path, "ec")) as node, ExitStack() as stack:
        clients = []
        # All greetings then arrive in one turn.
        os.kill(node.process.pid, signal.SIGSTOP)
        try:
            for _ in range(CROWD):
                plain = socket.create_connection(("127.0.0.1", node.port))
                client = stack.enter_context(context.wrap_socket(plain, do_handshake_on_connect=False))
                client.setblocking(False)
                with suppress(ssl.SSLWantReadError):
                    client.do_handshake()
                client.settimeout(30)
                clients.append(client)
        finally:
            os.kill(node.process.pid, signal.SIGCONT)

        clients[0].do_handshake()
        for client in clients[1::2]:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
        for client in clients[::2]:
            client.do_handshake()
            client.sendall(REQUEST)
        assert {client.recv(12) for client in clients[::2]} == {b"HTTP/1.1 200"}
