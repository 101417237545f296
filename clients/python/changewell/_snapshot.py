from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from types import MappingProxyType
from typing import Any, NamedTuple

from ._hidden import HiddenKeys
from ._sealed import Decrypt, open_sealed


class Value(NamedTuple):
    """The data of a key."""

    text: str
    """The JSON text, exactly as the server stores it."""
    revision: int
    timestamp: datetime
    source: str | None = None
    """The tenant that has the value. None without inheritance."""
    ttl_seconds: int | None = None
    expires_at: datetime | None = None
    lease: str | None = None

    @property
    def data(self) -> Any:
        """The parsed value. Each access returns a new object, which the caller may change."""
        return json.loads(self.text)

    @property
    def is_sealed(self) -> bool:
        return self.text.startswith('{"$sealed":')


class Change(NamedTuple):
    """A key that differs between two snapshots. The value of a deleted key is None."""

    collection: str
    key: str
    value: Value | None


class Origin(NamedTuple):
    """Identifies a tenant. In another cluster, the same id belongs to a different tenant."""

    cluster_id: str = ""
    tenant_id: str = ""


class Trial(NamedTuple):
    """The difference that running rollouts would make to the copy."""

    id: str | None
    changes: Sequence[tuple[dict[str, Any], str]]  # The head and the data of each line.


NO_TRIAL = Trial(None, ())
_EMPTY: Mapping[str, Any] = MappingProxyType({})


@dataclass(frozen=True, eq=False)
class Snapshot:
    """The data of a tenant at one revision. It never changes, so threads and tasks can share it."""

    revision: int = 0
    confirmed_at: datetime | None = None
    collections: Mapping[str, Mapping[str, Value]] = field(default_factory=lambda: _EMPTY, repr=False)
    _origin: Origin = field(default_factory=Origin, repr=False)
    _decrypt: Decrypt | None = field(default=None, repr=False)
    _hidden: HiddenKeys = field(default_factory=HiddenKeys, repr=False)
    _trial: Trial = field(default=NO_TRIAL, repr=False)
    _committed: Snapshot | None = field(default=None, repr=False)  # The same revision without the trial.

    def collection(self, name: str) -> Mapping[str, Value]:
        """Return the values of a collection. The result is empty if the collection does not exist."""
        return self.collections.get(name, _EMPTY)

    def get(self, collection: str, key: str, default: Any = None) -> Any:
        """Return the parsed value of a key, or the default if the key does not exist."""
        value = self.collection(collection).get(key)
        return default if value is None else value.data

    def unseal(self, collection: str, key: str, default: Any = None) -> Any:
        """Like `get`, but open a sealed value. Raises ChangewellError with the code UNSEAL_FAILED."""
        value = self.collection(collection).get(key)
        if value is None or not value.is_sealed:
            return self.get(collection, key, default)
        return open_sealed(value.data["$sealed"], collection, key, self._decrypt)

    def changes(self, earlier: Snapshot) -> list[Change]:
        """Return the keys whose text differs from an earlier snapshot, sorted by collection and key."""

        def differs(write: Change) -> bool:
            before = earlier.collection(write.collection).get(write.key)
            return before is None or write.value is None or before.text != write.value.text

        return sorted(filter(differs, writes_between(earlier, self)))


def has_copy(snapshot: Snapshot) -> bool:
    return snapshot._origin.tenant_id != ""


def writes_between(earlier: Snapshot, later: Snapshot) -> Iterator[Change]:
    """Yield the keys that were written. Snapshots share all other collections and values."""
    for name in {*earlier.collections, *later.collections}:
        before, after = earlier.collection(name), later.collection(name)
        if before is after:
            continue
        yield from (Change(name, key, value) for key, value in after.items() if before.get(key) is not value)
        yield from (Change(name, key, None) for key in before if key not in after)


class Draft:
    """Collects changes for the next snapshot. Copies a collection at its first change."""

    def __init__(self, base: Snapshot) -> None:
        self.base = base
        self.edited: dict[str, dict[str, Value] | None] = {}

    def reset(self, collection: str, *, exists: bool) -> None:
        self.edited[collection] = {} if exists else None

    def set(self, collection: str, key: str, value: Value | None) -> None:
        values = self.edited.get(collection)
        if values is None:
            values = {} if collection in self.edited else dict(self.base.collection(collection).items())
            self.edited[collection] = values
        if value is None:
            values.pop(key, None)
        else:
            values[key] = value

    def commit(self, revision: int, confirmed_at: datetime | None) -> Snapshot:
        """Return the next snapshot, on which the draft then continues."""
        collections = self.base.collections
        if self.edited:
            kept = {name: values for name, values in collections.items() if name not in self.edited}
            new = {
                name: MappingProxyType(values) for name, values in self.edited.items() if values is not None
            }
            collections = MappingProxyType(kept | new)
        self.base = replace(self.base, revision=revision, confirmed_at=confirmed_at, collections=collections)
        self.edited = {}
        return self.base
