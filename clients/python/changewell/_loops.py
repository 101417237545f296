import asyncio
import threading
import time
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

LEFT_SECONDS = 1
"""An iterator cannot tell `break` from an exception. It waits this long for its thread or task to fail."""

Owner = threading.Thread | asyncio.Task[Any]


class Failure(NamedTuple):
    """An exception that has ended a loop. The program follows no changes until it starts a new one."""

    applied: int
    revision: int
    reason: str


@dataclass(eq=False)
class Loop:
    """An iteration of `watch` or `awatch`."""

    owner: Owner
    heir_of: Failure | None  # The failure at the start of the loop, which its first success ends.
    revision: int | None = None  # The snapshot in the body.
    applied: int | None = None  # The revision before the first unfinished step.
    left_at: float | None = None  # As in `time.monotonic()`.


class Loops:
    """Tracks the steps that loops have not finished. All methods require the lock of the state."""

    def __init__(self) -> None:
        self.failure: Failure | None = None
        self._loops: list[Loop] = []

    def start(self, owner: Owner) -> Loop:
        loop = Loop(owner, self.failure)
        self._loops = [*self._current(), loop]
        return loop

    def hold(self, applied: int) -> None:
        for loop in self._current():
            if loop.applied is None and loop.left_at is None:
                loop.applied = applied

    def finish_body(self, loop: Loop, *, has_next_step: bool) -> bool:
        """Return whether the report may have changed."""
        is_news = loop.applied is not None or loop.heir_of is not None
        loop.applied = loop.revision if has_next_step and loop.applied is not None else None
        if self.failure is loop.heir_of:
            self.failure = None
        loop.revision = loop.heir_of = None
        return is_news

    def leave(self, loop: Loop) -> None:
        loop.left_at = time.monotonic()

    def fail(self, owner: Owner | None, error: BaseException) -> Failure | None:
        """Blame the snapshot in the body of a loop for the exception that has ended its owner."""
        for loop in self._current():
            if loop.owner is owner and loop.revision is not None:
                earlier = (loop.applied, self.failure.applied if self.failure else None)
                applied = max(0, min([loop.revision - 1, *(each for each in earlier if each is not None)]))
                self.failure = Failure(applied, loop.revision, f"A listener failed: {_describe(error)}")
                self._loops = [each for each in self._loops if each.owner is not owner]
                return self.failure
        return None

    def applied(self) -> int | None:
        """Return the revision before the first unfinished step."""
        return min((loop.applied for loop in self._current() if loop.applied is not None), default=None)

    def is_in_body(self, owner: Owner) -> bool:
        return any(loop.owner is owner and loop.revision is not None for loop in self._current())

    def is_leaving(self) -> bool:
        return any(loop.left_at is not None and loop.applied is not None for loop in self._current())

    def reset_after_fork(self) -> None:
        """A child has only the thread that has forked."""
        self._loops = [loop for loop in self._loops if loop.owner is threading.current_thread()]
        self.failure = None

    def _current(self) -> list[Loop]:
        oldest = time.monotonic() - LEFT_SECONDS
        self._loops = [loop for loop in self._loops if loop.left_at is None or loop.left_at > oldest]
        return self._loops


def _describe(error: BaseException) -> str:
    with suppress(Exception):
        return f"{type(error).__name__}: {error}"
    return type(error).__name__
