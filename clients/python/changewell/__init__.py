"""A copy of a Changewell tenant in memory and on disk. To write, use the HTTP API."""

from ._connect import aconnect, connect
from ._consumer import Consumer
from ._error import ChangewellError
from ._json_text import JsonText
from ._local import Local, local
from ._replica import Replica
from ._requests import RequestCounts
from ._snapshot import Change, Snapshot, Value
from ._state import Status

__all__ = [
    "Change",
    "ChangewellError",
    "Consumer",
    "JsonText",
    "Local",
    "Replica",
    "RequestCounts",
    "Snapshot",
    "Status",
    "Value",
    "aconnect",
    "connect",
    "local",
]
