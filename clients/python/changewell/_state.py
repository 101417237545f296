import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Literal, NamedTuple

from ._consumer import ConsumerState, Rejection, rejection_of
from ._error import ChangewellError, is_denial, log
from ._feed import Progress
from ._loops import Loop, Owner
from ._problem_log import ProblemLog
from ._sealed import Decrypt
from ._snapshot import Snapshot, Trial, Value
from ._threads import Event, Notifier, RLock
from ._trial import TrialHistory, moved_to, with_fallbacks, with_trial, without_trial
from ._trial_lease import TrialLease

StateName = Literal["starting", "current", "stale", "gone", "closed"]


class Status(NamedTuple):
    """Describes a replica, for example for a health check."""

    state: StateName
    """`stale` means that there is no connection, or that the program rejects the newest state."""
    revision: int
    confirmed_at: datetime | None
    problem: ChangewellError | None
    """The reason why the copy is not current."""
    storage_problem: str | None
    """The reason why the copy on disk is out of date."""


class Report(NamedTuple):
    tenant_id: str
    body: dict[str, Any]


class Held(NamedTuple):
    """Describes the newest state while the program rejects it."""

    rejection: Rejection
    tenant_id: str
    is_reload: bool  # The revision of the accepted state may belong to another history.


@dataclass(kw_only=True)
class State:
    """The data that the threads of a replica share.

    Only the follower replaces `snapshot`, `held` and `_refusal`, except in `check_lease`.
    """

    tenant: str
    inherit: bool
    clear_on_forbidden: bool
    validate: Callable[[Snapshot], object] | None
    decrypt: Decrypt | None
    consumer: ConsumerState

    def __post_init__(self) -> None:
        self.name: StateName = "starting"
        self.snapshot = Snapshot()
        self.steps = 0  # Counts the snapshots with new data.
        self.problem: ChangewellError | None = None
        self.held: Held | None = None
        self._refusal: Rejection | None = None  # The node still sends a trial that `validate` has rejected.
        self._lease = TrialLease()
        self.last_report: Report | None = None
        self.have_all_urls_failed = False
        # The copy is from a node without a leader, so only a node with one can confirm it.
        self.awaits_leader = False
        self.problem_log = ProblemLog(self.tenant)
        self.create_locks()

    def create_locks(self) -> None:
        self.lock = RLock()
        self._leaving = RLock()  # Keeps the follower waiting while the replica leaves a trial.
        self._changed = Notifier()
        self.closed = Event()
        self.left = Event()  # The reporter sends `last_report` and ends.
        self.report_due = Event()
        self.report_now = Event()  # Ends the pause after a report.
        self.probe_due = Event()  # The program may have applied a change.
        self.save_due = Event()
        self._tasks: dict[asyncio.Event, asyncio.AbstractEventLoop] = {}

    def reset_after_fork(self) -> None:
        """Replace the locks, which threads of the parent may hold."""
        self.create_locks()
        self.consumer.reset_after_fork()
        self.held = self.last_report = None
        if self.name == "current":
            self.name = "stale"

    def adopt(self, snapshot: Snapshot) -> Snapshot:
        """Link a snapshot, and those that are built on it, to this replica."""
        return replace(snapshot, _decrypt=self.decrypt, _hidden=self.consumer.hidden)

    def accept_local(self, snapshot: Snapshot) -> None:
        reason = self._reason_against(snapshot)
        if reason is not None:
            raise _rejected(snapshot, reason)
        self._publish(snapshot, "current", None)

    def start_with(self, stored: Snapshot) -> str | None:
        """Use the copy from the disk, or return the reason why the program rejects it."""
        stored = self.adopt(stored)
        reason = self._reason_against(stored)
        if reason is None:
            self._publish(stored, "stale", None)
        return reason

    def advance(self, progress: Progress, no_leader: ChangewellError | None = None) -> None:
        """Handle a state that a node has confirmed, or a first copy from a node without a leader."""
        with self._leaving, self.lock:
            progress = self._lease.renew(progress)
        current, committed, offered = self.snapshot, progress.snapshot, progress.trial
        refusal = self._refusal
        if refusal is not None and refusal.trial == offered.id and refusal.revision <= committed.revision:
            offered = current._trial
        else:
            refusal = None
        is_new = progress.is_edited or progress.is_reload or (progress.is_trial_changed and refusal is None)
        if self.held is not None and not is_new and not progress.is_first:
            return
        accepted: Snapshot | None = moved_to(current, committed)
        reason = None
        if is_new:
            accepted, reason = self._first_valid(committed, with_fallbacks(offered, current._trial))
        if accepted is not None and reason is not None:
            log.warning("replica of %s rejects the trial %s: %s", self.tenant, offered.id, reason)
            refusal = refusal or rejection_of(committed.revision, reason, offered.id)
        is_urgent = self.held is not None or accepted is None or refusal is not self._refusal
        if accepted is not None:
            self._publish(accepted, "stale" if no_leader else "current", no_leader, refusal=refusal)
        elif reason is not None:
            self._hold(progress, reason, offered.id, refusal)
        if is_new:
            self.save_due.set()
        with self.lock:
            # A report before the loops have finished would only delay the confirmation.
            is_early = self.consumer.loops.applied() is not None and not is_urgent
        if progress.is_first:
            self.report_now.set()
        if progress.is_first or (progress.has_write and not is_early):
            self.report_due.set()

    def check_lease(self, *, is_unready: bool) -> None:
        """Return to the committed values if the program is unready and reaches no node."""
        lease = self._lease
        with self._leaving:
            with self.lock:
                tried = self.snapshot
                if lease.is_recovering() and lease.check_recovery(self.consumer.report(tried.revision)):
                    self.report_due.set()
                is_due = is_unready and tried._trial.id is not None and lease.expire()
            if not is_due or self._reason_against(without_trial(tried)) is not None:
                return
            log.warning("replica of %s leaves a trial: it is not ready and no node responds", self.tenant)
            with self.lock:
                lease.leave(tried, self.consumer.report(tried.revision))
                self.consumer.trials = TrialHistory()  # No report may confirm this trial any longer.
            self._publish(without_trial(tried), self.name, self.problem, refusal=self._refusal)

    def note_outage(self) -> None:
        with self._update():
            self.have_all_urls_failed = True

    @contextmanager
    def loop(self, owner: Owner) -> Iterator[Loop]:
        with self.lock:
            loop = self.consumer.loops.start(owner)
        try:
            yield loop
        finally:
            with self.lock:
                self.consumer.loops.leave(loop)
                if loop.applied is not None:
                    self.report_due.set()

    def finish_body(self, loop: Loop) -> None:
        with self.lock:
            has_next_step = self.consumer.has_step_after(loop.revision or 0)
            if self.consumer.loops.finish_body(loop, has_next_step=has_next_step):
                self.report_due.set()
                self.probe_due.set()

    def fail_loops(self, owner: Owner | None, error: BaseException) -> None:
        with self.lock:
            if self.consumer.loops.fail(owner, error) is not None:
                self.report_due.set()

    def has_leaving_loop(self) -> bool:
        with self.lock:
            return self.consumer.loops.is_leaving()

    def disconnect(self, problem: ChangewellError, *, is_gone: bool = False) -> None:
        """Forget a rejected state, because the next connection starts from the accepted one."""
        must_clear = is_gone or (self.clear_on_forbidden and is_denial(problem) and problem.status == 403)
        name = "gone" if is_gone else self._name_with_problem()
        with self._leaving:
            with self.lock:
                self._lease.lose_contact()
            if must_clear:
                self._publish(Snapshot(), name, problem)
                self.save_due.set()
            else:
                self._publish(self.snapshot, name, problem, refusal=self._refusal)

    def leave(self, *, has_failed: bool = False, is_crash: bool = False) -> None:
        """End the reports. A crash sends no goodbye, so that nodes see a lost process."""
        with self.lock:
            if self.left.is_set():
                return
            self.last_report = None if is_crash else self.report()
            if self.last_report is not None and has_failed:
                self.last_report.body["failed"] = True
            for event in (self.left, self.report_due, self.report_now, self.probe_due):
                event.set()

    def close(self, *, has_failed: bool, is_crash: bool = False) -> None:
        with self._update():
            self.leave(has_failed=has_failed, is_crash=is_crash)
            self.name = "closed"
        for event in (self.closed, self.save_due):
            event.set()

    def report(self) -> Report | None:
        """Return None while no node is connected."""
        with self.lock:
            body = self.consumer.report(self.snapshot.revision)
            body["inherit"] = self.inherit
            refusal = self._refusal
            if refusal and ("rejected" not in body or body["rejected"]["revision"] < refusal.revision):
                body["rejected"] = refusal.as_json()
            left = self._lease.rejected
            if left and body.get("rejected", left)["revision"] <= left["revision"]:
                body["rejected"] = left
            if self.held is None:
                return Report(self.snapshot._origin.tenant_id, body) if self.name == "current" else None
            if self.held.is_reload:
                body["revision"] = 0
                body.pop("trial", None)
            return Report(self.held.tenant_id, body | {"rejected": self.held.rejection.as_json()})

    def wait(self, condition: Callable[[], bool], timeout: float | None = None) -> None:
        """Wait until the condition is true, the replica closes, or the time ends."""
        self._changed.wait(lambda: condition() or self.name == "closed", timeout, in_program=True)

    async def wait_async(self, condition: Callable[[], bool]) -> None:
        """Like `wait`, but occupy no thread."""
        changed = asyncio.Event()
        self._tasks[changed] = asyncio.get_running_loop()
        try:
            while not condition() and self.name != "closed":
                await changed.wait()
                changed.clear()
        finally:
            self._tasks.pop(changed, None)

    def _first_valid(self, committed: Snapshot, trials: list[Trial]) -> tuple[Snapshot | None, str | None]:
        """Return the first state that passes, and the reason against the first trial."""
        first_reason = None
        for trial in trials:
            candidate = with_trial(committed, trial)
            reason = self._reason_against(candidate)
            if reason is None:
                return candidate, first_reason
            first_reason = first_reason or reason
        return None, first_reason

    def _reason_against(self, candidate: Snapshot) -> str | None:
        try:
            result = None if self.validate is None else self.validate(candidate)
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # SystemExit would end the follower without a message.
            return str(error) or type(error).__name__
        if asyncio.iscoroutine(result):
            result.close()
            return "validate runs in a thread, so it must not be async"
        return "validate has returned False" if result is False else None

    def _hold(self, progress: Progress, reason: str, trial_id: str | None, refusal: Rejection | None) -> None:
        candidate = progress.snapshot
        is_reload = progress.is_reload or (self.held is not None and self.held.is_reload)
        held = Held(
            rejection_of(candidate.revision, reason, trial_id), candidate._origin.tenant_id, is_reload
        )
        self._publish(self.snapshot, self._name_with_problem(), _rejected(candidate, reason), held, refusal)

    def _name_with_problem(self) -> StateName:
        return "stale" if self.name == "current" else self.name

    def _publish(
        self,
        snapshot: Snapshot,
        name: StateName,
        problem: ChangewellError | None,
        held: Held | None = None,
        refusal: Rejection | None = None,
    ) -> None:
        # The comparison can take milliseconds, and an event loop must not wait for the lock meanwhile.
        is_first = self.name == "starting"
        changes = [] if is_first else snapshot.changes(self.snapshot)
        changed = {change.collection for change in changes}
        # The end of a trial brings back old values, which no write is to blame for.
        writes = [
            (collection, key, value.revision)
            for collection, key, value in changes
            if value is not None and _is_newer(value, self.snapshot.collection(collection).get(key))
        ]
        with self._update():
            if self.name == "closed":
                return
            if is_first or any(map(self.consumer.uses, changed)):
                self.consumer.start_step(self.snapshot.revision, snapshot.revision, writes)
                self.probe_due.set()
            self.consumer.trials.note(snapshot.revision, snapshot._trial.id)
            self.snapshot, self.name, self.problem, self.held = snapshot, name, problem, held
            self._refusal = refusal
            if changed:
                self.steps += 1
        # Before the first data, `open` raises the problem.
        if name != "starting":
            self.problem_log.note(problem)

    @contextmanager
    def _update(self) -> Iterator[None]:
        with self.lock:
            yield
        self._changed.notify()
        for changed, loop in self._tasks.copy().items():
            with suppress(RuntimeError):  # The loop was closed.
                loop.call_soon_threadsafe(changed.set)


def _rejected(candidate: Snapshot, reason: str) -> ChangewellError:
    return ChangewellError("REJECTED", f"The program rejects revision {candidate.revision}: {reason}")


def _is_newer(value: Value, earlier: Value | None) -> bool:
    return earlier is None or value.revision > earlier.revision
