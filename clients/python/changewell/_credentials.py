import base64
import os
import re
import ssl
from contextlib import suppress
from pathlib import Path

from ._error import ChangewellError

StrPath = str | os.PathLike[str]

_TOKEN = re.compile(r"[!-~]+")


def absolute(path: StrPath | None) -> Path | None:
    """Fix a path, because a server can change its working directory later."""
    return None if path is None else Path(path).absolute()


def basic_authorization(user: str | None) -> str | None:
    if not user:
        return None
    if ":" not in user:
        raise ValueError("The user must have the form name:password.")
    return "Basic " + base64.b64encode(user.encode()).decode()


class Token:
    """A fixed token, or the last valid content of a file."""

    def __init__(self, token: str | None, file: StrPath | None) -> None:
        if token is not None and file is not None:
            raise ValueError("Set only one of the options token and token_file.")
        self._last = (token or "").strip()
        self._file = absolute(file)
        if self._last and not _TOKEN.fullmatch(self._last):
            raise ValueError("The token must be one word of ASCII text.")

    def read(self) -> str:
        if self._file is None:
            return self._last
        reason = "the file must contain only the token, as one line of ASCII text"
        try:
            token = self._file.read_text("utf-8", "replace").removeprefix("\ufeff").strip()
            if _TOKEN.fullmatch(token):
                self._last = token
        except OSError as error:
            reason = str(error.strerror)
        if not self._last:
            raise ChangewellError("UNREACHABLE", f"The token in {self._file} cannot be read: {reason}")
        return self._last

    def peek(self) -> str:
        """Like `read`, but without errors."""
        with suppress(ChangewellError):
            self.read()
        return self._last


class Certificates:
    """The TLS settings. Reads the PEM files again when one of them changes."""

    def __init__(self, ca: StrPath | None, cert: StrPath | None, key: StrPath | None) -> None:
        if (cert is None) != (key is None):
            raise ValueError("Set both options cert_file and key_file, or neither.")
        self._files = (absolute(ca), absolute(cert), absolute(key))
        self._cached: tuple[list[bytes], ssl.SSLContext] | None = None

    def context(self) -> ssl.SSLContext:
        try:
            contents = [file.read_bytes() for file in self._files if file is not None]
            # A context from before the patches of gevent no longer works.
            if (
                self._cached is None
                or self._cached[0] != contents
                or type(self._cached[1]) is not ssl.SSLContext
            ):
                self._cached = (contents, self._load())
        except OSError as error:
            raise OSError(f"cannot read ca_file, cert_file or key_file as PEM: {error}") from error
        return self._cached[1]

    def _load(self) -> ssl.SSLContext:
        ca, cert, key = self._files
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if ca is None:
            context.load_default_certs()
        else:
            context.load_verify_locations(ca)
        if cert is not None:
            # Without a password, OpenSSL would ask on the terminal for that of an encrypted key.
            context.load_cert_chain(cert, key, password="")
        return context
