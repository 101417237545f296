import hashlib
import os
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from io import FileIO
from pathlib import Path

from ._error import is_denial, log
from ._format import HEADER_BYTES, MAGIC, decode_file, encode_step, last_step
from ._snapshot import Snapshot, has_copy
from ._state import State
from ._threads import RLock
from ._trial import without_trial

_CHECK_SECONDS = 2
_SAVE_SECONDS = 60
_ABANDONED_SECONDS = 3 * _SAVE_SECONDS
_UNFINISHED_SECONDS = 3600
_COMPACT_BYTES_MIN = 1 << 20


class CopyFile:
    """The copy on disk.

    A process appends only to a file that it has created, and replaces other files with a rename.
    Files have no buffers, because a forked process would write their content a second time.
    """

    def __init__(self, folder: Path, tenant: str, state: State) -> None:
        self.problem: str | None = None
        self._state = state
        self._copy_name = f"{tenant}\ninherit" if state.inherit else tenant
        self._path = folder / f"replica-{hashlib.sha256(self._copy_name.encode()).hexdigest()[:16]}"
        self._lock = RLock()
        self._saved = Snapshot()
        self._header: bytes | None = None  # Identifies the file that this process has created.
        self._size = self._first_size = 0
        self._changed_at = 0  # The revision of the last saved change. A file with a lower one is out of date.
        self._scanned = (b"", HEADER_BYTES, 0)  # The header of another file, and its last known step.

    def reset_after_fork(self) -> None:
        self._lock = RLock()
        self._header = None

    def load(self) -> str | None:
        """Give the stored copy to the state, or return the reason why an existing file is not used."""
        try:
            self._saved = decode_file(self._copy_name, self._path.read_bytes())
        except FileNotFoundError:
            return None
        except OSError as error:
            return f"The stored copy cannot be read: {error}"
        if not has_copy(self._saved):
            return f"The file {self._path} has no intact copy of this tenant."
        self._changed_at = self._saved.revision
        reason = self._state.start_with(self._saved)
        return reason and f"The program rejects the stored copy: {reason}"

    def keep_saving(self) -> None:
        state = self._state
        saved_at = checked_at = time.monotonic()
        due_revision = 0  # The owner of the file has had time to save this change.
        while True:
            is_due = state.closed.wait(_SAVE_SECONDS) if self.problem else state.save_due.wait(_CHECK_SECONDS)
            if state.closed.is_set():
                return
            now = time.monotonic()
            if is_due or now >= saved_at + _SAVE_SECONDS:
                state.save_due.clear()
                self._attempt(self._write if self.problem is None else self._write_and_check)
                saved_at = now
            if self.problem is None and now >= checked_at + _CHECK_SECONDS:
                self._attempt(partial(self._take_over, min(due_revision, self._changed_at)))
                checked_at, due_revision = now, self._changed_at

    def save(self) -> None:
        """Make sure that the file has the newest change."""
        self._attempt(self._write_and_check)

    def _write_and_check(self, snapshot: Snapshot) -> None:
        self._write(snapshot)
        self._take_over(self._changed_at, snapshot)

    def _attempt(self, action: Callable[[Snapshot], None]) -> None:
        with self._lock:
            before = self.problem
            try:
                action(without_trial(self._state.snapshot))
                self.problem = None
            except Exception as error:
                # The end of the file may be damaged, so the next attempt creates a new file.
                self._header = None
                self.problem = f"The copy in {self._path.parent} is out of date: {error}"
            if (before is None) != (self.problem is None):
                log.warning("%s", self.problem or f"The copy in {self._path.parent} is saved again")

    def _write(self, snapshot: Snapshot) -> None:
        saved = self._saved
        if snapshot is saved or (self._header is None and self._is_recent_enough(snapshot)):
            return
        # The revisions of another history say nothing about the file.
        is_other_history = snapshot._origin != saved._origin or snapshot.revision < saved.revision
        is_large = self._size > max(_COMPACT_BYTES_MIN, 2 * self._first_size)
        if not has_copy(snapshot):
            self._header = None
            self._path.unlink(missing_ok=True)
        elif self._header is None or is_other_history or is_large:
            self._replace(snapshot)
        else:
            self._append(snapshot)
        self._note_saved(snapshot)

    def _note_saved(self, snapshot: Snapshot) -> None:
        if snapshot.collections is not self._saved.collections or snapshot.revision < self._changed_at:
            self._changed_at = snapshot.revision
        self._saved = snapshot

    def _take_over(self, revision: int, snapshot: Snapshot) -> None:
        if has_copy(snapshot) and self._is_outdated(revision):
            self._replace(snapshot)
            self._note_saved(snapshot)

    def _is_outdated(self, revision: int) -> bool:
        """Return whether the file belongs to a process that is behind, or that has ended."""
        try:
            with FileIO(self._path) as file:
                header = file.read(HEADER_BYTES)
                if header == self._header:
                    return False
                start = self._scanned[1:] if header == self._scanned[0] else (HEADER_BYTES, 0)
                self._scanned = (header, *last_step(file, *start))
            # Without a connection, nothing touches the file, and this process has nothing newer.
            is_abandoned = self._state.name == "current" and _is_older(self._path, _ABANDONED_SECONDS)
            return self._scanned[2] < revision or is_abandoned
        except FileNotFoundError:
            # Another process may have deleted the copy because access is denied.
            problem = self._state.problem
            return problem is None or not is_denial(problem)
        except PermissionError:
            return True

    def _is_recent_enough(self, snapshot: Snapshot) -> bool:
        saved = self._saved
        if snapshot.confirmed_at is None or saved.confirmed_at is None:
            return False
        is_same_data = snapshot.collections is saved.collections and snapshot._origin == saved._origin
        return is_same_data and (snapshot.confirmed_at - saved.confirmed_at).total_seconds() < _SAVE_SECONDS

    def _append(self, snapshot: Snapshot) -> None:
        """Append a step to the own file. It needs no sync, because a node still has the changes."""
        with suppress(FileNotFoundError, PermissionError), FileIO(self._path, "r+") as file:
            if file.read(HEADER_BYTES) == self._header:
                file.seek(0, os.SEEK_END)
                self._size = _write_all(file, encode_step(self._copy_name, self._saved, snapshot))

    def _replace(self, snapshot: Snapshot) -> None:
        folder = self._path.parent
        folder.mkdir(parents=True, exist_ok=True)
        for unfinished in folder.glob(f"replica.{'[0-9a-f]' * 8}.new"):
            with suppress(OSError):
                if _is_older(unfinished, _UNFINISHED_SECONDS):
                    unfinished.unlink()
        path = folder / f"replica.{os.urandom(4).hex()}.new"
        self._header = MAGIC + os.urandom(8)
        try:
            with FileIO(path, "x", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
                _write_all(file, [self._header])
                self._size = _write_all(file, encode_step(self._copy_name, Snapshot(), snapshot))
                os.fsync(file)
            self._first_size = self._size
            path.replace(self._path)
        finally:
            path.unlink(missing_ok=True)


def _write_all(file: FileIO, blocks: Iterable[bytes]) -> int:
    """Return the new size of the file."""
    for block in blocks:
        while block:
            block = block[file.write(block) :]
    return file.tell()


def _is_older(path: Path, seconds: int) -> bool:
    return path.stat().st_mtime < time.time() - seconds
