import json
from collections.abc import Iterator
from datetime import datetime, timezone
from itertools import islice
from typing import Any, NamedTuple

from ._client import from_document
from ._error import ChangewellError
from ._snapshot import NO_TRIAL, Draft, Snapshot, Trial, Value


class Progress(NamedTuple):
    """The state at a progress line of a feed."""

    snapshot: Snapshot
    """The committed data."""
    trial: Trial
    at_end: bool
    is_edited: bool
    is_trial_changed: bool
    has_write: bool
    """The feed or the trial had a change, even one that does not affect the copy."""
    move: str | None = None
    """Set if the node asks the reader to continue on another node, which needs this text."""
    members: list[str] | None = None
    """The addresses of the members, at the start of a stream and whenever they change."""
    is_first: bool = False
    """The first state of a connection, which starts from the accepted snapshot."""
    is_reload: bool = False
    """The snapshot was loaded from revision 0."""


def read_feed(texts: Iterator[str], base: Snapshot, earlier_trial: Trial) -> Iterator[Progress]:
    """Apply a stream of changes, and yield each complete state. The end of the stream is an error.

    Each stream starts without a trial. `earlier_trial` only shows whether the first state changes it.
    """
    draft, has_write, trial = Draft(base), False, NO_TRIAL
    lines = map(_parse, texts)
    for head, text in lines:
        if "trial" in head:
            trial = Trial(head["trial"]["id"], tuple(islice(lines, head["trial"]["changes"])))
            if not all("type" in change for change, _ in trial.changes):
                raise ValueError("a trial is incomplete")
            continue
        if "progress" not in head:
            apply_change(draft, head, text)
            has_write = True
            continue
        at_end, is_edited = head["progress"]["atEnd"], bool(draft.edited)
        is_trial_changed = trial != earlier_trial
        if at_end or not (is_edited or is_trial_changed):
            snapshot = draft.commit(int(head["progress"]["lastRevision"]), datetime.now(timezone.utc))
            move, members = head["progress"].get("move"), head["progress"].get("members")
            has_write = has_write or is_trial_changed
            yield Progress(snapshot, trial, at_end, is_edited, is_trial_changed, has_write, move, members)
            has_write, earlier_trial = False, trial
    raise ChangewellError("UNREACHABLE", "The node closed the connection")


def _parse(line: str) -> tuple[dict[str, Any], str]:
    """Return the members of a line without its data, and the text of the data."""
    if not line.endswith("}"):
        raise ValueError("a line of the feed is incomplete")
    # The data is the last member. Quotes in strings are escaped, so this text is not in a string.
    start, _, text = line[:-1].partition(',"data":')
    head = json.loads(start + "}")
    if "problem" in head:
        raise from_document(head["problem"])
    return head, text or "null"


def apply_change(draft: Draft, head: dict[str, Any], text: str) -> None:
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
