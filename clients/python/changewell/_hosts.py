"""Knows how subprocess, multiprocessing, Celery and uWSGI start and end processes. Imports none of them."""

import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

_CELERY_RECYCLE_STATUS = 155
_CELERY_SIGTERM_STATUS = -241


def is_starting_subprocess() -> bool:
    """Return whether the current fork leads to another program. With `preexec_fn` or gevent, handlers run."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code.co_name != "_execute_child":
        frame = frame.f_back
    return frame is not None and frame.f_globals.get("__name__") in ("subprocess", "gevent.subprocess")


def is_uwsgi_master() -> bool:
    """The master runs no requests, and no exit handlers."""
    uwsgi = _uwsgi()
    return uwsgi is not None and uwsgi.masterpid() == os.getpid()


def is_pool_worker() -> bool:
    """Return whether `multiprocessing.Pool` has started this process. The end of a pool usually kills it."""
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing is None:
        return False
    process = multiprocessing.current_process()
    return type(process).__module__.startswith("multiprocessing.") and "PoolWorker-" in process.name


def is_repeating_main() -> bool:
    """Return whether a spawned process is running the main module of its parent."""
    multiprocessing = sys.modules.get("multiprocessing")
    return multiprocessing is not None and hasattr(multiprocessing.current_process(), "_inheriting")


def on_celery_child_end(end: Callable[[bool], None]) -> None:
    """A child of Celery ends with `os._exit`. The argument of `end` is true after a crash."""

    def receive(exitcode: object = None, **_: object) -> None:
        end(exitcode not in (0, _CELERY_RECYCLE_STATUS, _CELERY_SIGTERM_STATUS))

    signals = sys.modules.get("celery.signals")
    if signals is not None:
        signals.worker_process_shutdown.connect(receive, weak=False, dispatch_uid=__name__)


def uwsgi_problem() -> str | None:
    """Return the reason why the workers of uWSGI cannot follow changes."""
    uwsgi = _uwsgi()
    if uwsgi is None:
        return None
    if not uwsgi.has_threads:
        return "uWSGI runs no threads, so the replica gets no changes. Set enable-threads."
    if uwsgi.worker_id() == 0 and uwsgi.mule_id() == 0 and "py-call-uwsgi-fork-hooks" not in uwsgi.opt:
        return "uWSGI forks without telling Python, so its workers cannot use this replica. Set lazy-apps."
    return None


def _uwsgi() -> Any:
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "masterpid") else None
