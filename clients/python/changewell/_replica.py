from __future__ import annotations

import asyncio
import os
import socket
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakSet

from . import _hooks
from ._client import Client
from ._consumer import Consumer, ConsumerState
from ._credentials import Certificates, StrPath, Token, basic_authorization
from ._error import ChangewellError, is_denial, log
from ._file import CopyFile
from ._follower import Follower
from ._hosts import is_pool_worker, is_repeating_main, is_starting_subprocess, is_uwsgi_master, uwsgi_problem
from ._loops import Loop
from ._nodes import Nodes
from ._probe import Probe
from ._problem_log import OUTAGE_SECONDS
from ._reporter import Reporter
from ._requests import RequestReader
from ._snapshot import Snapshot
from ._state import State, Status
from ._target import Target
from ._threads import Event, on_greenlet_error, start_thread

_DEFAULT_CONSUMER = Consumer()
# Without this wait, a bad value on disk could end each start of a program before the undo arrives.
_WAIT_FOR_CURRENT_SECONDS = 2
_STOP_REPORT_SECONDS = 0.5
_FAIL_REPORT_SECONDS = 3  # A writer may be waiting for this report.
# A new child may still close all descriptors, start another program, or end with os._exit.
_FORK_QUIET_SECONDS = 1


class Replica:
    """A local copy of a tenant that follows all changes, also in a forked process.

    Start it with `open`, `with` or `async with`. Threads and tasks can share it. Times are in seconds.

    Args:
        url: One or several nodes of a cluster. The replica uses a random one until it fails.
            If none of them works, it uses the addresses of the members, which it learns from the cluster.
        tenant: A name or an id. The replica continues to follow a tenant that is renamed.
        inherit: Adds the values that ancestors share. The nearest tenant wins.
        rings: Rings with rising percentages, such as "canary=5,early=25". The instance of the
            consumer, or else the host name, picks a ring or the tenant. Implies `inherit`.
        folder: Holds the copy on disk. Several processes and tenants can share it.
        wait_for_current: The time that `open` waits for a node if there is a copy on disk.
            Default: 2 seconds, or until each URL has failed once.
        timeout: The time that `open` waits for the first copy.
        clear_on_forbidden: Deletes the copy when a node denies access with status 403.
        validate: Checks each new state before the program or the disk sees it. If it raises an
            exception or returns False, the replica keeps its last state and reports a rejection.
            Everyone who can read the tenant sees the message. It runs in a thread of the replica.
            If it rejects the trial of a rollout, the replica stays current without that trial.
        decrypt: Returns the plain text of a JSON Web Encryption, and fails if that was changed.
        consumer: Describes the reports from which writers see that a change has arrived. None
            turns them off. It also declares a job, and functions for the readiness and the requests.
        token: A bearer token.
        token_file: Replaces `token`, and is read before each request.
        user: Replaces `token` with "name:password".
        ca_file: The trusted CAs as PEM. Default: the CAs of the system.
        cert_file: A client certificate as PEM.
        key_file: The private key of the client certificate.
        only_configured_urls: Ignores the addresses of the members.

    Raises:
        ValueError: An option is invalid.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        tenant: str,
        *,
        inherit: bool = False,
        rings: str | None = None,
        folder: StrPath | None = None,
        wait_for_current: float | None = None,
        timeout: float = 30,
        clear_on_forbidden: bool = False,
        validate: Callable[[Snapshot], object] | None = None,
        decrypt: Callable[[str], bytes] | None = None,
        consumer: Consumer | None = _DEFAULT_CONSUMER,
        token: str | None = None,
        token_file: StrPath | None = None,
        user: str | None = None,
        ca_file: StrPath | None = None,
        cert_file: StrPath | None = None,
        key_file: StrPath | None = None,
        only_configured_urls: bool = False,
    ) -> None:
        urls = [url] if isinstance(url, str) else url
        identity = consumer or _DEFAULT_CONSUMER
        if user and (token or token_file):
            raise ValueError("Set only one of the options token, token_file and user.")
        certificates = Certificates(ca_file, cert_file, key_file)
        nodes = Nodes(urls, only_configured=only_configured_urls)
        self._client = Client(nodes, Token(token, token_file), basic_authorization(user), certificates)
        self._target = Target(self._client, tenant, rings, identity.instance or socket.gethostname())
        self._state = State(
            tenant=tenant,
            inherit=inherit or rings is not None,
            clear_on_forbidden=clear_on_forbidden,
            validate=validate,
            decrypt=decrypt,
            consumer=ConsumerState(identity),
        )
        self._file = CopyFile(Path(folder).absolute(), self.ring or tenant, self._state) if folder else None
        self._wait_for_current = wait_for_current
        self._timeout = timeout
        self._is_consumer = bool(consumer) and not (is_repeating_main() and is_pool_worker())
        self._is_job = identity.job
        self._probe = None if identity.ready is None else Probe(identity.ready, self._state)
        self._requests = None if identity.requests is None else RequestReader(identity.requests)
        self._reporter_ended: Event | None = None
        self._is_used = Event()  # After a fork, the first use ends the quiet time.
        self._is_started = self._has_opened = False
        self._hooks = _hooks.Hooks(self._end_with_process, self._state.fail_loops)
        self._pid = os.getpid()
        _replicas.add(self)

    def open(self) -> Replica:
        """Wait until there is data, and return this replica. A copy on disk suffices.

        Raises:
            ChangewellError: There is no usable copy on disk, and a node refuses the request,
                `validate` rejects the first copy, or the time ends.
        """
        if self._state.name != "starting" or self._is_started:
            raise RuntimeError("A replica opens only once. Create a new one.")
        if self._probe is not None:
            self._probe.adopt_event_loop()
        self._is_started = True
        try:
            self._wait_for_data()
        except BaseException:
            self._close(has_failed=self._state.held is not None)
            raise
        self._has_opened = True
        with self._state.lock:
            if self._is_consumer and not self._state.left.is_set():
                _hooks.add(self._hooks)
        if self._file is not None:
            # A short program can end before a thread has written the file.
            self._file.save()
            start_thread(self._file.keep_saving)
        self._start_probe()
        return self

    async def aopen(self) -> Replica:
        """Like `open`, for asyncio. A cancellation closes the replica."""
        if self._probe is not None:
            self._probe.adopt_event_loop()
        try:
            return await asyncio.to_thread(self.open)
        except asyncio.CancelledError:
            start_thread(self.close)
            raise

    def _wait_for_data(self) -> None:
        state = self._state
        if (host_problem := uwsgi_problem()) is not None:
            log.warning("%s", host_problem)
        file_problem = None if self._file is None else self._file.load()
        first_name = state.name
        is_reporting = self._is_consumer and not is_uwsgi_master()
        self._connect(has_trials=is_reporting, is_reporting=is_reporting)

        def is_refused() -> bool:
            return state.problem is not None and (state.held is not None or is_denial(state.problem))

        def is_settled() -> bool:
            is_outage = first_name != "starting" and seconds is None and state.have_all_urls_failed
            return state.name != first_name or is_refused() or is_outage

        seconds = self._wait_for_current
        limit = min(self._timeout, _WAIT_FOR_CURRENT_SECONDS if seconds is None else seconds)
        state.wait(is_settled, self._timeout if first_name == "starting" else limit)
        if state.name != "starting" and (problem := state.problem) is not None:
            # A short program would otherwise use the old copy without a warning.
            state.problem_log.note(problem, is_outage_certain=True)
        elif state.name == "stale":
            stored = state.snapshot
            start_thread(lambda: self._log_silence(stored))
        with state.lock:
            self._check_not_closed()
            if state.name != "starting":
                return
            problem = state.problem or ChangewellError("UNREACHABLE", "no node has responded")
            if is_refused():
                raise problem
        message = f"The replica of tenant {state.tenant!r} did not open in time: {problem}"
        raise ChangewellError(problem.code, f"{message}. {file_problem}" if file_problem else message)

    def _log_silence(self, stored: Snapshot) -> None:
        """A request to a silent node fails only after a long time."""
        state = self._state
        state.closed.wait(OUTAGE_SECONDS)
        with state.lock:
            if state.name == "stale" and state.snapshot is stored:
                problem = state.problem or ChangewellError("UNREACHABLE", "No node has responded.")
                state.problem_log.note(problem, is_outage_certain=True)

    def _connect(self, *, has_trials: bool, is_reporting: bool) -> None:
        """A process must not report if its usual end looks like a crash, because that aborts rollouts."""
        announcement = self._state.consumer.announcement(self._client.first_consumer_id)
        reporter = Reporter(self._client, self._state, self._requests) if is_reporting else None
        trials = announcement if has_trials and not self._is_job else None
        start_thread(Follower(self._client, self._target, self._state, reporter, trials).run)
        if reporter is not None:
            self._reporter_ended = start_thread(reporter.run)

    def _start_probe(self) -> None:
        if self._probe is not None and self._reporter_ended is not None:
            self._probe.start()

    @property
    def snapshot(self) -> Snapshot:
        """The newest accepted data. Reading it never blocks."""
        self._use()
        if not self._has_opened:
            raise ChangewellError("CLOSED", "The replica has no data yet. Call open() first.")
        return self._state.snapshot

    @property
    def ring(self) -> str | None:
        """The full name of the ring that the option `rings` has picked."""
        return self._target.ring

    @property
    def status(self) -> Status:
        self._use()
        state = self._state
        storage_problem = None if self._file is None else self._file.problem
        with state.lock:
            snapshot = state.snapshot
            return Status(
                state.name, snapshot.revision, snapshot.confirmed_at, state.problem, storage_problem
            )

    def watch(self) -> Iterator[Snapshot]:
        """Yield the current snapshot, and then the newest one whenever a value has changed.

        A slow loop skips snapshots, and delays nothing else. The loop ends when the replica closes.

        The replica confirms a snapshot when the body of the loop has finished it. If an exception of the
        body ends the thread, the replica reports a rejection until the body of a new loop succeeds.
        """
        seen, owner = -1, threading.current_thread()
        on_greenlet_error(partial(self._state.fail_loops, owner))
        with self._state.loop(owner) as loop:
            while self._has_step_after(seen):
                seen, snapshot = self._newest_step(loop)
                yield snapshot
                self._state.finish_body(loop)
                self._state.wait(partial(self._has_step_after, seen))

    async def awatch(self) -> AsyncIterator[Snapshot]:
        """Like `watch`, for asyncio. An exception that ends the task causes the rejection."""
        seen = -1
        task = asyncio.current_task()
        if task is not None:
            task.remove_done_callback(self._check_task)
            task.add_done_callback(self._check_task)
        with self._state.loop(task or threading.current_thread()) as loop:
            while self._has_step_after(seen):
                seen, snapshot = self._newest_step(loop)
                yield snapshot
                self._state.finish_body(loop)
                await self._state.wait_async(partial(self._has_step_after, seen))

    def _check_task(self, task: asyncio.Task[Any]) -> None:
        with self._state.lock:
            is_in_body = self._state.consumer.loops.is_in_body(task)
        error = task.exception() if is_in_body and not task.cancelled() else None
        if error is not None:
            # After the call of `exception`, asyncio no longer logs an error that nothing awaits.
            log.warning("a task that watches %s has failed", self._state.tenant, exc_info=error)
            self._state.fail_loops(task, error)

    def _has_step_after(self, seen: int) -> bool:
        return self._state.steps > seen

    def _newest_step(self, loop: Loop) -> tuple[int, Snapshot]:
        with self._state.lock:
            loop.revision = self.snapshot.revision
            return self._state.steps, self.snapshot

    def reached(self, revision: int, timeout: float | None = None) -> Snapshot:
        """Wait until the copy has all changes up to a revision, for example that of a write.

        Raises:
            TimeoutError: The time has ended.
            ChangewellError: The replica was closed.
        """
        self._state.wait(lambda: self.snapshot.revision >= revision, timeout)
        snapshot = self.snapshot
        if snapshot.revision < revision:
            self._check_not_closed()
            raise TimeoutError(f"The copy has not reached revision {revision}.")
        return snapshot

    async def areached(self, revision: int) -> Snapshot:
        """Like `reached`, for asyncio. Limit the time with `asyncio.wait_for`."""
        await self._state.wait_async(lambda: self.snapshot.revision >= revision)
        return self.reached(revision, 0)

    def confirm(self, revision: int) -> None:
        """Report that the program has applied a revision, and withdraw a `reject` up to this revision."""
        with self._state.lock:
            self._state.consumer.confirm(revision)
        self._state.probe_due.set()
        self._state.report_due.set()

    def reject(self, revision: int, reason: str) -> None:
        """Report that the program cannot use a revision. Unlike `validate`, this does not affect the copy.

        The rejection lasts until a value changes, or for a manual consumer until `confirm`.
        """
        with self._state.lock:
            self._state.consumer.reject(revision, reason)
        self._state.report_due.set()

    def fail(self, revision: int, reason: str) -> None:
        """Like `close`, for a program that ends because of an error. It stays listed as failed."""
        with self._state.lock:
            self._state.consumer.reject(revision, reason)
            self._state.close(has_failed=True)
        self._close(has_failed=True)

    def close(self) -> None:
        """Stop following changes, save the copy, and leave the list of consumers. Reads still work."""
        self._close(has_failed=False)

    async def aclose(self) -> None:
        """Like `close`, for asyncio."""
        await asyncio.to_thread(self.close)

    def _close(self, *, has_failed: bool) -> None:
        if self._pid != os.getpid():
            return  # After a fork without handlers, the connections belong to the parent.
        # Programs register `close` with atexit, which also runs after a crash.
        self._state.close(has_failed=has_failed, is_crash=not has_failed and _hooks.has_crashed())
        _hooks.remove(self._hooks)
        self._wait_for_last_report(_FAIL_REPORT_SECONDS if has_failed else _STOP_REPORT_SECONDS)
        self._client.close()
        if self._file is not None and self._has_opened:
            self._file.save()

    def _end_with_process(self, is_crash: bool) -> None:
        """Say goodbye. The replica stays open, because other threads and exit handlers can still use it."""
        if self._pid != os.getpid():
            return
        # The goodbye of a job means a success, but an exit handler cannot see the code of `sys.exit`.
        is_silent = is_crash or self._is_job
        self._state.leave(is_crash=is_silent)
        if self._file is not None:
            self._file.save()
        if not is_silent:
            self._wait_for_last_report(_STOP_REPORT_SECONDS)

    def _wait_for_last_report(self, seconds: float) -> None:
        if self._reporter_ended is not None:
            self._reporter_ended.wait(seconds)

    def _check_not_closed(self) -> None:
        if self._state.name == "closed":
            raise ChangewellError("CLOSED", "The replica was closed")

    def __enter__(self) -> Replica:
        return self if self._has_opened else self.open()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if _hooks.is_failure(error):
            # The message of an unexpected error could contain a secret.
            self.fail(self.snapshot.revision, f"the program has ended with {type(error).__name__}")
        else:
            self.close()

    async def __aenter__(self) -> Replica:
        return self if self._has_opened else await self.aopen()

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await asyncio.to_thread(self.__exit__, kind, error, traceback)

    def _restart_after_fork(self) -> None:
        """Start the threads again, because a child has only the thread that has forked."""
        self._reporter_ended, self._is_used = None, Event()
        for part in (self._state, self._client, self._file, self._probe, self._requests):
            if part is not None:
                part.reset_after_fork()
        self._pid = os.getpid()
        if self._has_opened and self._state.name != "closed":
            start_thread(self._resume_in_child)

    def _resume_in_child(self) -> None:
        self._is_used.wait(_FORK_QUIET_SECONDS)
        if not self._state.left.is_set():
            if not is_pool_worker():
                self._client.become_own_consumer()
            self._connect(
                has_trials=self._is_consumer, is_reporting=self._is_consumer and not is_pool_worker()
            )
            self._start_probe()
            if self._file is not None:
                self._file.keep_saving()

    def _use(self) -> None:
        """Fail instead of serving frozen values if a server has forked without telling Python."""
        if self._pid != os.getpid() and not is_starting_subprocess():
            raise RuntimeError(
                "This process was forked without the fork handlers of Python, so the replica has no threads. "
                "Create the replica in each worker. In uWSGI, set lazy-apps."
            )
        if not self._is_used.is_set():
            self._is_used.set()


_replicas: WeakSet[Replica] = WeakSet()
_forking = threading.local()


def _before_fork() -> None:
    """Wait for new connections and checks. A child would inherit their locks, such as those in OpenSSL."""
    _forking.locks = ExitStack()
    for replica in [] if is_starting_subprocess() else list(_replicas):
        checks = [] if replica._probe is None else [replica._probe.checking]
        counts = [] if replica._requests is None else [replica._requests.counting]
        for lock in [*checks, *counts, replica._client.connecting]:
            if lock.acquire(timeout=1):
                _forking.locks.callback(lock.release)


def _after_fork_in_child() -> None:
    if not is_starting_subprocess():
        _hooks.reset_after_fork()
        for replica in list(_replicas):
            replica._restart_after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_before_fork,
        after_in_parent=lambda: _forking.locks.close(),
        after_in_child=_after_fork_in_child,
    )
