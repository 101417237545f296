"""Native threads and their locks, also in a program that gevent patches before or after this import.

Greenlets would survive a fork, share their connections with the parent, and stop while the program computes.
"""

import _thread
import math
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

RLock = _thread.RLock  # gevent does not replace this class.

_GEVENT_POLL_SECONDS = 0.02


class Notifier:
    """Wakes the threads that wait for a condition. Needs no lock, so a signal handler can use it."""

    def __init__(self) -> None:
        self._waiters: set[_thread.LockType] = set()

    def notify(self) -> None:
        for waiter in self._waiters.copy():
            with suppress(RuntimeError):  # It is already awake.
                waiter.release()

    def wait(self, condition: Callable[[], bool], timeout: float | None, *, in_program: bool = False) -> bool:
        """Return the last result of the condition. With `in_program`, other greenlets run meanwhile."""
        end = math.inf if timeout is None else time.monotonic() + timeout
        waiter = _native("allocate_lock")()
        self._waiters.add(waiter)
        try:
            while not condition():
                seconds = min(end - time.monotonic(), _thread.TIMEOUT_MAX)
                if seconds <= 0:
                    return False
                if in_program and _is_patched():
                    sys.modules["gevent"].sleep(min(seconds, _GEVENT_POLL_SECONDS))
                else:
                    waiter.acquire(timeout=seconds)
            return True
        finally:
            self._waiters.discard(waiter)


class Event:
    """Like `threading.Event`."""

    def __init__(self) -> None:
        self._is_set = False
        self.notifier = Notifier()

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        self.notifier.notify()

    def clear(self) -> None:
        self._is_set = False

    def wait(self, timeout: float, *, in_program: bool = False) -> bool:
        return self.notifier.wait(self.is_set, timeout, in_program=in_program)


def start_thread(run: Callable[[], None]) -> Event:
    """Run a function in a daemon thread. The event shows that it has ended."""
    ended = Event()

    def run_to_end() -> None:
        try:
            run()
        finally:
            ended.set()
            _close_hub()

    # gunicorn imports gevent in its master, but patches `threading` only in the workers.
    if "gevent" in sys.modules:
        # Import locks break if two threads import at once, or if the patch comes during an import.
        gevent = sys.modules["gevent"]
        _ = _is_patched() and gevent.get_hub(), gevent.config.resolver, gevent.config.threadpool
        _native("start_new_thread")(run_to_end, ())
    else:
        threading.Thread(target=run_to_end, name=f"changewell {run.__qualname__}", daemon=True).start()
    return ended


def on_greenlet_error(callback: Callable[[BaseException], None]) -> None:
    """Report an exception that ends the current greenlet, which `threading.excepthook` does not get."""
    current = sys.modules["gevent"].getcurrent() if "gevent" in sys.modules else None
    if current is not None and hasattr(current, "link_exception"):
        current.link_exception(lambda greenlet: callback(greenlet.exception))


def _native(name: str) -> Any:
    if _is_patched():
        return sys.modules["gevent.monkey"].get_original("_thread", name)
    return getattr(_thread, name)


def _is_patched() -> bool:
    return bool(getattr(sys.modules.get("gevent.monkey"), "saved", None))


def _close_hub() -> None:
    """A patched socket gives its thread an event loop, whose descriptors would stay open."""
    if _is_patched():
        sys.modules["gevent"].get_hub().destroy(destroy_loop=True)
