"""Opens a replica with the variables of the command `changewell`."""

import hashlib
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from ._address import parse_address
from ._credentials import Certificates, Token, basic_authorization
from ._error import ChangewellError, log
from ._replica import Replica

_DEFAULT_URL = "http://localhost:9000"


def _check_urls(urls: str) -> None:
    try:
        for url in _urls_of(urls):
            parse_address(url)
    except ValueError:
        # A password with a comma would be part of the invalid URL.
        raise ValueError("expected URLs with commas, such as https://cw-1.example:9000") from None


# An option replaces all variables of its group. The function of a group checks its settings.
_GROUPS: list[tuple[dict[str, str], Callable[..., object]]] = [
    ({"url": "CHANGEWELL_URL"}, _check_urls),
    (
        {"token": "CHANGEWELL_TOKEN", "token_file": "CHANGEWELL_TOKEN_FILE", "user": "CHANGEWELL_USER"},
        lambda token, file, user: (Token(token, file).read(), basic_authorization(user)),
    ),
    ({"ca_file": "CHANGEWELL_CALL_CA"}, lambda ca: Certificates(ca, None, None).context()),
    (
        {"cert_file": "CHANGEWELL_CALL_CERT", "key_file": "CHANGEWELL_CALL_KEY"},
        lambda cert, key: Certificates(None, cert, key).context(),
    ),
]


def connect(tenant: str, **options: Any) -> Replica:
    """Return an open replica that inherits, and that has a copy on disk.

    The options are those of `Replica`, including `url`. Their defaults come from CHANGEWELL_URL,
    CHANGEWELL_TOKEN, CHANGEWELL_TOKEN_FILE, CHANGEWELL_USER, CHANGEWELL_CALL_CA, CHANGEWELL_CALL_CERT,
    CHANGEWELL_CALL_KEY and CHANGEWELL_CACHE. With `folder=None`, the copy is only in memory.

    Raises:
        ValueError: A variable or an option is invalid.
        ChangewellError: As for `Replica.open`.
    """
    return _create(tenant, options).open()


async def aconnect(tenant: str, **options: Any) -> Replica:
    """Like `connect`, for asyncio."""
    return await _create(tenant, options).aopen()


def _create(tenant: str, options: dict[str, Any]) -> Replica:
    for variables, check in _GROUPS:
        given = {name: options.pop(name, None) or None for name in variables}
        options |= given if any(given.values()) else _read_group(variables, check)
    urls = _urls_of(options.pop("url") or _DEFAULT_URL)
    if "folder" not in options:
        options["folder"] = _folder_for(urls)
    options.setdefault("inherit", True)
    return Replica(urls, tenant, **options)


def _read_group(variables: dict[str, str], check: Callable[..., object]) -> dict[str, str | None]:
    settings = {name: os.environ.get(variable) or None for name, variable in variables.items()}
    names = " and ".join(variable for name, variable in variables.items() if settings[name])
    if "token" in settings and sum(map(bool, settings.values())) > 1:
        raise ValueError(f"{names}: set only one of them.")
    if "cert_file" in settings and sum(map(bool, settings.values())) == 1:
        raise ValueError(f"{' and '.join(variables.values())}: set both or neither.")
    for name, value in settings.items():
        if value and name.endswith("_file"):
            _check_readable(variables[name], value)
    try:
        if names:
            check(*settings.values())
    except (ChangewellError, OSError, ValueError) as error:
        raise ValueError(f"{names}: {error}") from None
    return settings


def _check_readable(variable: str, path: str) -> None:
    """The error lacks the path, which can be a secret that was meant for the file."""
    try:
        Path(path).read_bytes()
    except OSError as error:
        raise ValueError(f"Cannot read the file in {variable}: {error.strerror}. Correct the path.") from None


def _urls_of(url: str | Sequence[str]) -> list[str]:
    return [each.strip() for each in (url.split(",") if isinstance(url, str) else url)]


def _folder_for(urls: list[str]) -> Path | None:
    """Each cluster has its own folder, because clusters can have tenants with the same name."""
    bases = sorted(parse_address(url).base for url in urls)
    name = hashlib.sha256(",".join(bases).encode()).hexdigest()[:16]
    if cache := os.environ.get("CHANGEWELL_CACHE"):
        return Path(cache, name)
    for variable, path in (("XDG_CACHE_HOME", ""), ("HOME", ".cache"), ("USERPROFILE", ".cache")):
        if os.path.isabs(base := os.environ.get(variable, "")):
            return Path(base, path, "changewell", name)
    log.warning("HOME is not set, so there is no copy for a start during an outage. Set CHANGEWELL_CACHE.")
    return None
