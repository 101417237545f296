"""Handles JSON as text, so that numbers keep their digits."""

import json
import re
from typing import NoReturn

_STRING_OR_SPACE = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*")|\s+')


class JsonText(str):
    """A value for a local replica that is already JSON, such as `JsonText("1.10")`."""


def text_of(data: object) -> str:
    """Return JSON without white space, as a node stores it."""
    text = data if isinstance(data, JsonText) else json.dumps(data, ensure_ascii=False, allow_nan=False)
    _decoder.decode(text)
    return _STRING_OR_SPACE.sub(r"\1", text)


def members_of(document: str) -> dict[str, JsonText] | None:
    """Return the members of an object, or None for another value. Raises ValueError for invalid JSON."""
    text = text_of(JsonText(document))
    if not text.startswith("{"):
        return None
    members, end = {}, 0
    while text[end] != "}" and text != "{}":
        name, colon = _decoder.raw_decode(text, end + 1)
        _, end = _decoder.raw_decode(text, colon + 1)
        members[name] = JsonText(text[colon + 1 : end])
    return members


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not valid JSON")


_decoder = json.JSONDecoder(parse_constant=_refuse, parse_int=str)
