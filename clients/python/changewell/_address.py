import base64
import posixpath
import re
from dataclasses import dataclass, field
from urllib.parse import quote, unquote_to_bytes

# All client libraries accept the same URLs. The rules of urlsplit differ between versions of Python.
_URL = re.compile(
    r"(?P<scheme>https?):/*(?:(?P<credentials>[^/?#]*)@)?"
    r"(?:\[(?P<ipv6>[\da-f.]*:[\da-f:.]+(?:%[\w.]+)?)]|(?P<name>[^]\s:/?#@[]+))"
    r"(?::(?P<port>\d+))?(?P<path>/[^?#]*)?(?:[?#].*)?",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class Address:
    """The parts of the URL of a node."""

    is_secure: bool
    host: str
    port: int
    prefix: str
    authorization: str | None = field(repr=False)
    cluster_id: str = ""
    """The cluster that has reported a learnt address. Empty for a configured URL."""

    @property
    def base(self) -> str:
        """The URL without credentials, a default port and a trailing slash."""
        scheme, default_port = ("https", 443) if self.is_secure else ("http", 80)
        host = f"[{self.host}]" if ":" in self.host else self.host
        port = "" if self.port == default_port else f":{self.port}"
        return f"{scheme}://{host}{port}{self.prefix}"


def parse_address(url: str) -> Address:
    parts = _URL.fullmatch(url.strip())
    if parts is None or int(parts["port"] or 0) > 65535:
        without_credentials = url.rpartition("@")[2]
        raise ValueError(f"Invalid URL: {without_credentials}. Example: https://cw-1.example:9000")
    authorization = None
    if parts["credentials"]:
        user, _, password = parts["credentials"].partition(":")
        authorization = "Basic " + base64.b64encode(unquote_to_bytes(f"{user}:{password}")).decode()
    is_secure = parts["scheme"].lower() == "https"
    return Address(
        is_secure=is_secure,
        host=parts["ipv6"] or parts["name"].lower().encode("idna").decode(),
        port=int(parts["port"] or (443 if is_secure else 80)),
        prefix=quote(posixpath.normpath(parts["path"] or "/").rstrip("/"), safe="/%:@!$&'()*+,;="),
        authorization=authorization,
    )
