from collections.abc import Callable
from dataclasses import asdict, dataclass

from ._error import log
from ._threads import Event, RLock, start_thread

_CALL_SECONDS_MAX = 1  # A confirmation waits for the counters.
_COUNTER_MAX = 2**53 - 1


@dataclass(frozen=True)
class RequestCounts:
    """The requests that this process has served, without probes and scrapes.

    The counters only rise. Reports round fractions down.
    """

    total: float
    failed: float = 0
    """Those with a status from 500."""
    refused: float = 0
    """Those with a status from 400 to 499."""
    slow: float = 0
    """Those that took over a second."""


class RequestReader:
    """Calls `Consumer.requests` in its own thread, because Python cannot interrupt a function that hangs."""

    def __init__(self, count: Callable[[], object]) -> None:
        self._count = count
        self._has_warned = False
        self.reset_after_fork()

    def reset_after_fork(self) -> None:
        self.counting = RLock()
        self._is_running = False

    def read(self, left: Event) -> dict[str, int] | None:
        """Return None if the counters are unknown. A goodbye does not wait for them."""
        if self._is_running:
            return None
        results: list[dict[str, int] | None] = []

        def call() -> None:
            with self.counting:
                results.append(self._call())
            self._is_running = False
            left.notifier.notify()

        def has_ended() -> bool:
            return not self._is_running or left.is_set()

        self._is_running = True
        try:
            start_thread(call)
        except RuntimeError:  # The process is ending, or has too many threads.
            self._is_running = False
        if not left.notifier.wait(has_ended, _CALL_SECONDS_MAX):
            self._warn("no result within 1 second")
        return results[0] if results else None

    def _call(self) -> dict[str, int] | None:
        try:
            counts = self._count()
            return None if counts is None else _as_json(counts)
        except BaseException as error:  # SystemExit would end this thread without a message.
            self._warn(error)
            return None

    def _warn(self, cause: object) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "The function requests has failed, so rollouts cannot judge this instance by its requests. "
                "Return RequestCounts from memory, or None. Only the first error is logged: %r",
                cause,
            )


def _as_json(counts: object) -> dict[str, int]:
    if not isinstance(counts, RequestCounts):
        raise TypeError(f"It returned {counts!r}.")
    counters = asdict(counts)
    for name, value in counters.items():
        if not (isinstance(value, int | float) and 0 <= value <= _COUNTER_MAX):
            raise ValueError(f"The counter {name} must be a number from 0 to 2^53-1, but it is {value!r}.")
    # A program reads its counters at different moments.
    return {name: int(min(value, counts.total)) for name, value in counters.items()}
