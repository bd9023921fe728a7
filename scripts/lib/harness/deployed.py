"""The node and the requests that benchmarks measure: as in production, not as in `tribe dev`."""
import tokens
from certificates import Certificate
from cluster_node import ClusterNode

TOKEN = tokens.text("bench")
# Node.js' `fetch` adds these to every request. A server without tokens ignores the last one.
FETCH_HEADERS = {
    "connection": "keep-alive", "accept": "*/*", "accept-language": "*", "sec-fetch-mode": "cors",
    "user-agent": "node", "accept-encoding": "gzip, deflate", "authorization": f"Bearer {TOKEN}"}


class Deployed(ClusterNode):
    """One node under `tribe start`. With `has_tokens` every client has to show TOKEN."""

    def __init__(self, cores: str | None = None, loops: int = 1, memory: str = "256MiB",
                 settings: dict[str, str] | None = None, tls: Certificate | None = None,
                 has_tokens: bool = False) -> None:
        super().__init__({"loops": loops, "cache": {"memory": memory}}, settings=settings)
        self.cores = cores
        if tls is not None:
            self.members["tls"] = {"cert": str(tls.certificate), "key": str(tls.key)}
        if has_tokens:
            entry = tokens.entry("bench", [*tokens.ALL_ROLES, "scripts"])
            self.members["tokensFile"] = str(tokens.write(self.folder / "tokens.json", [entry]))
        self.write(self.members)
