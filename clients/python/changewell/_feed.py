import json
from collections.abc import Iterator
from datetime import datetime, timezone
from http.client import HTTPResponse
from typing import Any, NamedTuple

from ._client import from_document
from ._error import ChangewellError
from ._snapshot import Draft, Snapshot, Value

_LINE_BYTES_MAX = 256 << 20


class Progress(NamedTuple):
    """The state at a progress line of a feed."""

    snapshot: Snapshot
    at_end: bool
    is_edited: bool
    has_write: bool
    """The feed had a change, even one that does not affect the copy."""
    is_first: bool = False
    """The first state of a connection, which starts from the accepted snapshot."""
    is_reload: bool = False
    """The snapshot was loaded from revision 0."""


def read_feed(response: HTTPResponse, base: Snapshot) -> Iterator[Progress]:
    """Apply a stream of changes, and yield each complete state. The end of the stream is an error."""
    draft, has_write = Draft(base), False
    for line in _lines_of(response):
        if not line.endswith("}"):
            raise ValueError("a line of the feed is incomplete")
        # The data is the last member. Quotes in strings are escaped, so this text is not in a string.
        start, _, text = line[:-1].partition(',"data":')
        head = json.loads(start + "}")
        if "problem" in head:
            raise from_document(head["problem"])
        if "progress" not in head:
            _apply(draft, head, text or "null")
            has_write = True
            continue
        at_end, is_edited = head["progress"]["atEnd"], bool(draft.edited)
        if at_end or not is_edited:
            snapshot = draft.commit(int(head["progress"]["lastRevision"]), datetime.now(timezone.utc))
            yield Progress(snapshot, at_end, is_edited, has_write)
            has_write = False
    raise ChangewellError("UNREACHABLE", "The node closed the connection")


def _lines_of(response: HTTPResponse) -> Iterator[str]:
    # The method readline of a chunked response is several times slower.
    pending = bytearray()
    while chunk := response.read1(1 << 16):
        pending += chunk
        if b"\n" in chunk:
            lines, _, pending = pending.rpartition(b"\n")
            yield from lines.decode().split("\n")
        elif len(pending) > _LINE_BYTES_MAX:
            raise ValueError("a line of the feed is too long")


def _apply(draft: Draft, head: dict[str, Any], text: str) -> None:
    """Ignore events, and unknown types of changes."""
    kind = head["type"]
    if kind in ("collection-create", "collection-delete"):
        draft.reset(head["collection"], exists=kind == "collection-create")
    elif kind == "delete" and "key" in head:
        draft.set(head["collection"], head["key"], None)
    elif kind == "put" and "key" in head:
        value = Value(
            text=text,
            # An inherited value that a deletion uncovers keeps its own revision.
            revision=head.get("valueRevision", head["revision"]),
            timestamp=_time_of(head["timestamp"]),
            source=head.get("from"),
            ttl_seconds=head.get("ttlSeconds"),
            expires_at=_time_of(head["expiresAt"]) if "expiresAt" in head else None,
            lease=head.get("lease"),
        )
        draft.set(head["collection"], head["key"], value)


def _time_of(text: str) -> datetime:
    return datetime.fromisoformat(text.replace("Z", "+00:00"))  # Python 3.10 does not know Z.
