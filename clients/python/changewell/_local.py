from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from datetime import datetime, timezone
from pathlib import Path

from ._credentials import StrPath
from ._json_text import JsonText, members_of, text_of
from ._replica import Replica
from ._snapshot import Draft, Snapshot, Value
from ._threads import RLock

Values = Mapping[str, Mapping[str, object]]


def local(
    values: Values | StrPath,
    *,
    collection: str | None = None,
    validate: Callable[[Snapshot], object] | None = None,
    decrypt: Callable[[str], bytes] | None = None,
) -> Local:
    """Create a replica for a test or a laptop. It has no network, no threads and no copy on disk.

    Args:
        values: `{collection: {key: value}}`, or the path of a JSON file with this structure.
        collection: The name of the collection, for a file that `changewell export` has written.
        validate: As for `Replica`.
        decrypt: As for `Replica`.

    Raises:
        ValueError: The file or the values are invalid.
        ChangewellError: `validate` rejects the values. The code is REJECTED.
    """
    if isinstance(values, str | os.PathLike):
        values = _read(values, collection)
    elif collection is not None:
        raise ValueError("The option collection is only for a file. Pass {collection: {key: value}}.")
    replica = _Unconnected("http://local.invalid", "local", validate=validate, decrypt=decrypt, consumer=None)
    return Local(replica, values)


class Local:
    """Changes the values of a local replica. Each change is a new revision.

    If `validate` rejects a change, the call raises ChangewellError, and the replica keeps its values.
    """

    def __init__(self, replica: Replica, values: Values) -> None:
        self.replica = replica
        """The open replica, for the code under test."""
        self._state = replica._state
        self._lock = RLock()
        draft = Draft(self._state.adopt(Snapshot()))
        for collection, keys in values.items():
            if not isinstance(keys, Mapping):
                raise ValueError(f"The collection {collection!r} must be a dictionary of keys and values.")
            draft.reset(collection, exists=True)
            for key, data in keys.items():
                draft.set(collection, key, self._value_of(data))
        self._commit(draft)
        replica._has_opened = True

    def set(self, collection: str, key: str, value: object) -> None:
        """Write a value that `json.dumps` accepts, or a `JsonText`. Creates a missing collection."""
        if not collection or not key:
            raise ValueError("A name must not be empty.")
        with self._lock:
            draft = Draft(self._state.snapshot)
            draft.set(collection, key, self._value_of(value))
            self._commit(draft)

    def delete(self, collection: str, key: str) -> None:
        with self._lock:
            draft = Draft(self._state.snapshot)
            if collection in draft.base.collections:
                draft.set(collection, key, None)
            self._commit(draft)

    def _value_of(self, data: object) -> Value:
        return Value(text_of(data), self._state.snapshot.revision + 1, datetime.now(timezone.utc))

    def _commit(self, draft: Draft) -> None:
        self.replica._check_not_closed()
        self._state.accept_local(draft.commit(draft.base.revision + 1, datetime.now(timezone.utc)))


class _Unconnected(Replica):
    def _restart_after_fork(self) -> None:
        self._state.create_locks()
        self._pid = os.getpid()

    def _use(self) -> None:
        pass


def _read(path: StrPath, collection: str | None) -> Values:
    def keys_of(text: str, fault: str) -> dict[str, JsonText]:
        members = members_of(text)
        if members is None:
            raise ValueError(fault)
        return members

    try:
        members = keys_of(Path(path).read_text("utf-8-sig"), "it must contain one JSON object")
        if collection is not None:
            return {collection: members}
        hint = "is not a collection. For the file of one collection, set the option collection."
        return {name: keys_of(text, f"{name!r} {hint}") for name, text in members.items()}
    except (OSError, RecursionError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise ValueError(f"Cannot read the values in {os.fspath(path)}: {reason}") from None
