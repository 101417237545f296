"""Notices the end of the process and of its threads. The hooks exist only while a replica is open."""

import atexit
import sys
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from ._hosts import on_celery_child_end


class Hooks(NamedTuple):
    on_exit: Callable[[bool], None]  # The argument is true after a crash.
    on_thread_error: Callable[[threading.Thread | None, BaseException], None]


class _Process:
    def __init__(self) -> None:
        self.lock = threading.RLock()  # A signal handler can close a replica.
        self.hooks: list[Hooks] = []
        self.excepthook: _Excepthook | None = None
        self.finalizer: Any = None
        self.is_watching_forks = False


class _Excepthook:
    """Adds to the earlier hook, so that the program prints the same output."""

    def __init__(self) -> None:
        self.earlier = threading.excepthook

    def __call__(self, args: threading.ExceptHookArgs) -> None:
        error = args.exc_value
        if self is _process.excepthook and error is not None and is_failure(error):
            for hooks in _process.hooks:
                hooks.on_thread_error(args.thread, error)
        self.earlier(args)


_process = _Process()


def add(hooks: Hooks) -> None:
    with _process.lock:
        if not _process.hooks:
            atexit.register(_at_exit)
            threading.excepthook = _process.excepthook = _Excepthook()
            on_celery_child_end(_end)
            multiprocessing = sys.modules.get("multiprocessing")
            if multiprocessing is not None and multiprocessing.parent_process() is not None:
                _add_finalizer(_process)
        _process.hooks = [*_process.hooks, hooks]


def remove(hooks: Hooks) -> None:
    with _process.lock:
        _process.hooks = [each for each in _process.hooks if each is not hooks]
        if _process.hooks or _process.excepthook is None:
            return
        atexit.unregister(_at_exit)
        # Otherwise, a later hook of the program calls this one, which then only passes the error on.
        if threading.excepthook is _process.excepthook:
            threading.excepthook = _process.excepthook.earlier
        _process.excepthook = None
        if _process.finalizer is not None:
            _process.finalizer.cancel()


def reset_after_fork() -> None:
    _process.lock = threading.RLock()
    on_celery_child_end(_end)
    util = sys.modules.get("multiprocessing.util")
    if util is not None and not _process.is_watching_forks:
        # A new child of multiprocessing deletes its finalizers, and then calls this function.
        util.register_after_fork(_process, _add_finalizer)
        _process.is_watching_forks = True


def _add_finalizer(process: _Process) -> None:
    """A forked child of multiprocessing ends without atexit. Its exception is still on its way here."""
    from multiprocessing.util import Finalize

    process.finalizer = Finalize(None, lambda: _end(is_failure(sys.exc_info()[1])), exitpriority=-100)


def is_failure(error: BaseException | None) -> bool:
    return isinstance(error, Exception) or (isinstance(error, SystemExit) and bool(error.code))


def has_crashed() -> bool:
    """Return whether an uncaught exception has ended the main thread."""
    is_interactive = hasattr(sys, "ps1")
    has_ended = not threading.main_thread().is_alive()
    return has_ended and not is_interactive and is_failure(getattr(sys, "last_value", None))


def _at_exit() -> None:
    _end(has_crashed())


def _end(is_crash: bool) -> None:
    for hooks in _process.hooks:
        hooks.on_exit(is_crash)
