import asyncio
import inspect
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress

from ._readiness import CHECK_SECONDS_MAX, Readiness
from ._state import State
from ._threads import RLock, start_thread

_FIRST_GAP_SECONDS = 0.1  # The function may use the variable that gets the result of `connect`.
_READY_GAP_SECONDS = 2
_FAILING_GAP_SECONDS = 1
_CLOCK_SECONDS = 0.5


class Probe:
    """Calls `Consumer.ready`. All calls of a process use one thread, which can keep a connection."""

    def __init__(self, check: Callable[[], object], state: State) -> None:
        self._check = check
        self._state = state
        self._event_loop: asyncio.AbstractEventLoop | None = None
        self.checking = RLock()

    def adopt_event_loop(self) -> None:
        """Run an asynchronous function in the event loop of the caller, if there is one."""
        with suppress(RuntimeError):
            self._event_loop = asyncio.get_running_loop()
        if self._event_loop is None and inspect.iscoroutinefunction(self._check):
            raise ValueError("The function ready is async, but no event loop runs. Use aconnect or aopen.")

    def reset_after_fork(self) -> None:
        self._event_loop = None
        self.checking = RLock()

    def start(self) -> None:
        with self._updating() as readiness:
            readiness.start_timeout()
        start_thread(self._run)
        start_thread(self._watch_time)

    def _run(self) -> None:
        state = self._state
        state.left.wait(_FIRST_GAP_SECONDS)
        while not state.left.is_set():
            with self._updating() as readiness:
                readiness.start_check(self._applied())
            with self.checking:
                failure = self._failure()
            with self._updating():
                readiness.end_check(failure)
            self._pause(readiness)

    def _pause(self, readiness: Readiness) -> None:
        """Wait for the next regular check, or until the program has applied a change."""
        state = self._state
        end = time.monotonic() + (_READY_GAP_SECONDS if readiness.state == "ready" else _FAILING_GAP_SECONDS)
        while time.monotonic() < end:
            with state.lock:
                state.probe_due.clear()
                if state.left.is_set() or readiness.has_change(self._applied()):
                    return
            state.probe_due.wait(end - time.monotonic())

    def _watch_time(self) -> None:
        """Python cannot interrupt the thread of a function that hangs."""
        while not self._state.left.wait(_CLOCK_SECONDS):
            with self._updating() as readiness:
                readiness.check_time()
            self._state.check_lease(is_unready=readiness.state == "unready")

    def _applied(self) -> int:
        return self._state.consumer.applied(self._state.snapshot.revision)

    @contextmanager
    def _updating(self) -> Iterator[Readiness]:
        """Report a new state or a confirmation after the block."""
        with self._state.lock:
            readiness = self._state.consumer.readiness
            assert readiness is not None
            before = readiness.state, readiness.limit()
            yield readiness
            if (readiness.state, readiness.limit()) != before:
                self._state.report_due.set()

    def _failure(self) -> str | None:
        try:
            result = self._check()
            if inspect.isawaitable(result):
                result = self._result_of(result)
            return None if result is None or result else "The probe returned false"
        except BaseException as error:  # SystemExit would end this thread without a message.
            with suppress(Exception):
                return str(error) or type(error).__name__
            return type(error).__name__

    def _result_of(self, pending: Awaitable[object]) -> object:
        event_loop = self._event_loop
        if event_loop is None or not event_loop.is_running():
            if inspect.iscoroutine(pending):
                pending.close()
            raise RuntimeError("The function ready is async. Open the replica in its event loop and process.")
        limited = asyncio.wait_for(pending, CHECK_SECONDS_MAX)
        return asyncio.run_coroutine_threadsafe(limited, event_loop).result()
