import base64
import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._error import ChangewellError

Decrypt = Callable[[str], bytes]


def open_sealed(jwe: Any, collection: str, key: str, decrypt: Decrypt | None) -> Any:
    """Return the plain value. The errors contain nothing of it, because programs report them."""

    def refusal(reason: str) -> ChangewellError:
        return ChangewellError("UNSEAL_FAILED", f"Cannot open the key {key!r}: {reason}")

    if decrypt is None:
        raise refusal("it is sealed. Set the option decrypt.")
    # The decryption proves that the header is unchanged.
    if _place_of(jwe) != (collection, key):
        raise refusal("its value was not sealed for this collection and key.")
    try:
        plain = decrypt(json.dumps(jwe))
    except Exception as error:
        raise refusal("its value is sealed for other recipients, or was changed.") from error
    with suppress(ValueError):
        return json.loads(plain)
    raise refusal("its plain text is not JSON.")


def _place_of(jwe: Any) -> tuple[object, object] | None:
    try:
        header = json.loads(base64.urlsafe_b64decode(jwe["protected"] + "=="))
        return header["collection"], header["key"]
    except (KeyError, TypeError, ValueError):
        return None
