"""Where the nodes are, and how to log in."""
import dataclasses
import os
import re
from collections.abc import Sequence
from urllib.parse import quote, urlsplit

from ._background import flush
from ._process import reset_state


@dataclasses.dataclass(frozen=True)
class Address:
    """The parts of a node's URL. `path` is empty, or the prefix under which a proxy serves the node."""

    is_tls: bool
    host: str
    port: int
    authority: str
    path: str

    @classmethod
    def parse(cls, url: str) -> "Address":
        """Raises ValueError, with a message that holds no password."""
        if "@" in url:
            raise ValueError("a node's URL cannot have a user or password; set TRIBE_TOKEN")
        try:
            parts = urlsplit(url if "://" in url else f"http://{url}")
            authority = parts.netloc.encode("idna").decode()
            port = parts.port
        except ValueError as error:
            raise ValueError(f"{url!r} is not a URL: {error}") from None
        if parts.scheme not in ("http", "https") or not parts.hostname or re.search(r"[\x00-\x20\x7f?#]", url):
            raise ValueError(f"{url!r} is not a URL such as http://10.0.0.1:8080")

        is_tls = parts.scheme == "https"
        default_port = 443 if is_tls else 80
        return cls(is_tls, parts.hostname, port or default_port, authority, quote(parts.path.rstrip("/"), safe="/%"))

    def __str__(self) -> str:
        return f"{'https' if self.is_tls else 'http'}://{self.authority}{self.path}"


@dataclasses.dataclass(frozen=True)
class Settings:
    url: str
    token: str = dataclasses.field(repr=False)
    ca_file: str
    browser_url: str

    @property
    def urls(self) -> list[str]:
        return split_urls(self.url)


def split_urls(text: str) -> list[str]:
    return [url.strip() for url in text.split(",") if url.strip()]


_configured: dict[str, str] = {}


def configure(
    *, url: str | Sequence[str] | None = None, token: str | None = None, ca_file: str | os.PathLike[str] | None = None,
    browser_url: str | Sequence[str] | None = None,
) -> None:
    """Takes the place of TRIBE_URL, TRIBE_TOKEN, TRIBE_CA_FILE and TRIBE_BROWSER_URL, and of any earlier call.

        tribe.configure(url=["https://n1:8080", "https://n2:8080"], token=secrets.tribe_token)

    `url` and `browser_url` are lists of addresses, or text with commas between them. What is left out is read from its
    variable at the next request. A worker also uses what its modules configure when they are imported.
    """
    given: dict[str, str] = {}
    if url is not None:
        given["TRIBE_URL"] = url if isinstance(url, str) else ",".join(url)
        for each in split_urls(given["TRIBE_URL"]):
            Address.parse(each)
    if token is not None:
        given["TRIBE_TOKEN"] = token
    if ca_file is not None:
        given["TRIBE_CA_FILE"] = os.fspath(ca_file)
    if browser_url is not None:
        given["TRIBE_BROWSER_URL"] = browser_url if isinstance(browser_url, str) else ",".join(browser_url)

    flush()
    _configured.clear()
    _configured.update(given)
    reset_state()


def read_settings() -> Settings:
    def read(name: str) -> str:
        return _configured.get(name, os.environ.get(name, "")).strip()

    return Settings(read("TRIBE_URL"), read("TRIBE_TOKEN"), read("TRIBE_CA_FILE"), read("TRIBE_BROWSER_URL"))
