"""The format of the copy on disk: see docs/internals/replica-file.md."""

import json
import os
import struct
import zlib
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from io import BytesIO
from typing import Any, BinaryIO

from ._snapshot import Draft, Origin, Snapshot, Value, writes_between

MAGIC = b"CWCOPY1\n"
HEADER_BYTES = 16

_BLOCK_HEAD = struct.Struct(">II")  # length and checksum
_BLOCK_START = struct.Struct(">BQQ")  # flags, revision and time
_VALUE_START = struct.Struct(">QQI")  # revision, time and length
_NAME_START = struct.Struct(">H")
_BLOCK_BYTES = 64 << 10
_CONTINUED, _WHOLE = 1, 2
_TENANT, _PUT, _DELETE, _COLLECTION_CREATE, _COLLECTION_DELETE, _INHERITED_PUT = range(6)
_EXPIRY_MARK = "\0"  # Starts the key of a deletion that has the expiry of the next put.
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_MILLISECOND = timedelta(milliseconds=1)


def encode_step(copy_name: str, earlier: Snapshot, later: Snapshot) -> Iterator[bytes]:
    """Yield the blocks that lead from one snapshot to the next."""
    records = bytearray()
    for record in _records(copy_name, earlier, later):
        if len(records) >= _BLOCK_BYTES:
            yield _block(_CONTINUED, later, records)
            records.clear()
        records += record
    yield _block(0, later, records)


def _records(copy_name: str, earlier: Snapshot, later: Snapshot) -> Iterator[bytes]:
    if earlier._origin != later._origin:
        yield _record(_TENANT, *later._origin, copy_name)
    for name in earlier.collections.keys() ^ later.collections.keys():
        yield _record(_COLLECTION_CREATE if name in later.collections else _COLLECTION_DELETE, name)
    for collection, key, value in writes_between(earlier, later):
        if value is not None:
            yield _expiry_record(collection, value) + _put_record(collection, key, value)
        elif collection in later.collections:
            yield _record(_DELETE, collection, key)


def _expiry_record(collection: str, value: Value) -> bytes:
    if value.lease is not None:
        text = json.dumps({"lease": value.lease})
    elif value.expires_at is not None:
        text = json.dumps({"ttlSeconds": value.ttl_seconds, "expiresAt": _ms_of(value.expires_at)})
    else:
        return b""
    return _record(_DELETE, collection, _EXPIRY_MARK + text)


def _put_record(collection: str, key: str, value: Value) -> bytes:
    text = value.text.encode()
    content = _VALUE_START.pack(value.revision, _ms_of(value.timestamp), len(text)) + text
    if value.source is None:
        return _record(_PUT, collection, key) + content
    return _record(_INHERITED_PUT, collection, key) + content + _name(value.source)


def _record(kind: int, *names: str) -> bytes:
    return bytes([kind]) + b"".join(map(_name, names))


def _name(name: str) -> bytes:
    encoded = name.encode()
    return _NAME_START.pack(len(encoded)) + encoded


def _block(flags: int, snapshot: Snapshot, records: bytearray) -> bytes:
    content = _BLOCK_START.pack(flags, snapshot.revision, _ms_of(snapshot.confirmed_at or _EPOCH)) + records
    return _BLOCK_HEAD.pack(len(content), zlib.crc32(content)) + content


def decode_file(copy_name: str, file: bytes) -> Snapshot:
    """Return the state after the last intact step, or an empty snapshot."""
    draft, revision, confirmed_ms = Draft(Snapshot()), 0, 0
    try:
        for block in map(_Reader, _intact_blocks(file)):
            flags, revision, confirmed_ms = block.unpack(_BLOCK_START)
            if flags & _WHOLE:
                draft = Draft(Snapshot())
            _apply_records(copy_name, block, draft)
        return draft.commit(revision, _time_of(confirmed_ms))
    except (OverflowError, TypeError, ValueError, struct.error):
        return Snapshot()


def last_step(file: BinaryIO, start: int, revision: int) -> tuple[int, int]:
    """Return the end and the revision of the last complete step. Reads only the heads after a known step."""
    size, end = file.seek(0, os.SEEK_END), start
    while start + _BLOCK_HEAD.size + _BLOCK_START.size <= size:
        file.seek(start)
        length, _ = _BLOCK_HEAD.unpack(file.read(_BLOCK_HEAD.size))
        flags, block_revision, _ = _BLOCK_START.unpack(file.read(_BLOCK_START.size))
        start += _BLOCK_HEAD.size + length
        if length < _BLOCK_START.size or start > size:
            break
        if not flags & _CONTINUED:
            end, revision = start, block_revision
    return end, revision


class _Reader(BytesIO):
    def unpack(self, layout: struct.Struct) -> tuple[int, ...]:
        return layout.unpack(self.read(layout.size))

    def read_text(self, length: int) -> str:
        content = self.read(length)
        if len(content) < length:
            raise ValueError("incomplete record")
        return content.decode()

    def read_name(self) -> str:
        return self.read_text(*self.unpack(_NAME_START))


def _intact_blocks(file: bytes) -> Iterator[bytes]:
    """Yield the contents of the blocks of all complete steps."""
    reader, step = _Reader(file), []
    if not reader.read(HEADER_BYTES).startswith(MAGIC):
        return
    while reader.tell() + _BLOCK_HEAD.size < len(file):
        length, checksum = reader.unpack(_BLOCK_HEAD)
        content = reader.read(length)
        # After a power failure, the file can end with zeros. The checksum of nothing is zero too.
        if length < _BLOCK_START.size or len(content) < length or zlib.crc32(content) != checksum:
            return
        step.append(content)
        if not content[0] & _CONTINUED:
            yield from step
            step.clear()


def _apply_records(copy_name: str, block: _Reader, draft: Draft) -> None:
    expiry: dict[str, Any] = {}
    while start := block.read(1):
        kind, name = start[0], block.read_name()
        if kind in (_PUT, _INHERITED_PUT):
            draft.set(name, block.read_name(), _read_value(block, kind, expiry))
            expiry = {}
        elif kind == _DELETE:
            key = block.read_name()
            if key.startswith(_EXPIRY_MARK):
                expiry = dict(json.loads(key.removeprefix(_EXPIRY_MARK)))
            else:
                draft.set(name, key, None)
        elif kind in (_COLLECTION_CREATE, _COLLECTION_DELETE):
            draft.reset(name, exists=kind == _COLLECTION_CREATE)
        elif kind == _TENANT:
            draft.base = replace(draft.base, _origin=Origin(cluster_id=name, tenant_id=block.read_name()))
            if block.read_name() != copy_name:
                raise ValueError("the file belongs to another replica")
        else:
            raise ValueError("unknown record")


def _read_value(block: _Reader, kind: int, expiry: dict[str, Any]) -> Value:
    revision, timestamp_ms, length = block.unpack(_VALUE_START)
    return Value(
        text=block.read_text(length),
        revision=revision,
        timestamp=_time_of(timestamp_ms),
        source=block.read_name() if kind == _INHERITED_PUT else None,
        ttl_seconds=expiry.get("ttlSeconds"),
        expires_at=_time_of(expiry["expiresAt"]) if "expiresAt" in expiry else None,
        lease=expiry.get("lease"),
    )


def _ms_of(time: datetime) -> int:
    return (time - _EPOCH) // _MILLISECOND


def _time_of(ms: int) -> datetime:
    return _EPOCH + ms * _MILLISECOND
