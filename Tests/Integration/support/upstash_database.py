"""The Upstash routes of one database."""
from http_client import Connection, Response


def base_path(database: int) -> str:
    """Database 0 needs no number."""
    return f"/db/{database}" if database else ""


class DatabaseConnection(Connection):
    """Its requests go to the base URL of the node's `database`."""

    def __init__(self, node):
        super().__init__(node.port)
        self.base = base_path(node.database)

    def request(self, method: str, path: str, headers: dict[str, str] | None = None,
                body: bytes | None = None) -> Response:
        return super().request(method, self.base + path, headers, body)
