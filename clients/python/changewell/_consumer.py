import inspect
import os
import re
import secrets
import socket
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode

from ._hidden import HiddenKeys, Write
from ._loops import Loops
from ._readiness import Readiness
from ._reason import reportable
from ._requests import RequestCounts
from ._trial import TrialHistory

_LABEL = re.compile(r"[^\x00-\x1f\x7f-\x9f]{1,128}")


@dataclass(frozen=True)
class Consumer:
    """Identifies a replica in the list of the consumers of its tenant."""

    name: str | None = None
    """The name of the service. Default: the file name of the program."""
    instance: str | None = None
    """Distinguishes the processes of a service. Default: host name, process id and a random number."""
    collections: Sequence[str] | None = None
    """Up to 32 collections that the program uses. Writers to others do not wait for it. Default: all."""
    manual: bool = False
    """If true, a snapshot counts as applied only after `Replica.confirm`, and not after `watch`."""
    job: bool = False
    """True for a program that does its work and ends. It gets no trials, and no write waits for it."""
    ready: Callable[[], object] | None = None
    """Checks whether the program works. The replica confirms a change only after it has passed.

    It runs every two seconds in a thread of the replica, or in the event loop if it is async. It fails
    if it returns False, raises an exception or takes five seconds. Everyone who can read the tenant
    sees the message of the exception.
    """
    ready_timeout: float = 120
    """The seconds in which `ready` must pass after the start or a change."""
    requests: Callable[[], RequestCounts | None] | None = None
    """Returns the requests that this process has served, or None if they are unknown at the moment.

    A rollout then compares the instances with a change with the others. Each report calls it in a thread
    of the replica, about every five seconds. After an exception or one second, the report has no counters.
    """

    def __post_init__(self) -> None:
        if any(text is not None and not _LABEL.fullmatch(text) for text in (self.name, self.instance)):
            raise ValueError("The name and the instance of a consumer need 1 to 128 printable characters.")
        names = self.collections or []
        if isinstance(names, str) or len(names) > 32 or not all(names):
            raise ValueError("The collections of a consumer must be a list of at most 32 names, or None.")
        if self.ready is not None and not callable(self.ready):
            raise ValueError(f"The option ready must be a function, but it is {self.ready!r}.")
        count = self.requests
        if count is not None and (not callable(count) or inspect.iscoroutinefunction(count)):
            raise ValueError(f"The option requests must be a function without async, but it is {count!r}.")
        if not (isinstance(self.ready_timeout, int | float) and self.ready_timeout > 0):
            raise ValueError(f"The option ready_timeout must be over 0, but it is {self.ready_timeout!r}.")


class Rejection(NamedTuple):
    revision: int
    reason: str
    trial: str | None

    def as_json(self) -> dict[str, Any]:
        return {name: value for name, value in self._asdict().items() if value is not None}


def rejection_of(revision: int, reason: object, trial: str | None = None) -> Rejection:
    return Rejection(revision, reportable(str(reason)) or "no reason given", trial)


class ConsumerState:
    """Tracks which revision the program has applied, and which it has rejected."""

    def __init__(self, options: Consumer) -> None:
        self._options = options
        program = Path(sys.argv[0])
        default_name = program.parent.name if program.stem == "__main__" else program.stem
        self._name = options.name or default_name[:128] or "python"
        self._instance = options.instance or self._new_instance()
        self._step = 0  # The revision of the last snapshot that concerns the program.
        self._confirmed = 0
        self._rejected: Rejection | None = None
        self._writes: list[Write] = []  # The new values of the last step.
        self.hidden = HiddenKeys()
        self.loops = Loops()
        self.trials = TrialHistory()
        self.readiness = self._new_readiness()

    def reset_after_fork(self) -> None:
        self._instance = self._new_instance()
        self.loops.reset_after_fork()
        self.readiness = self._new_readiness()

    def _new_readiness(self) -> Readiness | None:
        return None if self._options.ready is None else Readiness(self._options.ready_timeout, self._step)

    def _new_instance(self) -> str:
        # Two containers can have the same host name and the same process id.
        host = self._options.instance or socket.gethostname()
        return f"{host[:98]}:{os.getpid()}:{secrets.randbelow(10**8):08}"

    def announcement(self, consumer_id: str) -> str:
        """Return the value of the header that asks for trials."""
        # The file name of the program need not be valid UTF-8.
        return urlencode(
            {"id": consumer_id, "name": self._name, "instance": self._instance}, errors="replace"
        )

    def uses(self, collection: str) -> bool:
        return not self._options.collections or collection in self._options.collections

    def has_step_after(self, revision: int) -> bool:
        return self._step > revision

    def start_step(self, before: int, revision: int, writes: list[Write]) -> None:
        """Take the revisions of the copy before and after the step."""
        if self.readiness is not None:
            self.readiness.add_step(revision, self.applied(before) if before < revision else 0)
        applied = before if before < revision else 0
        if self._rejected is not None:
            applied = max(0, min(applied, self._rejected.revision - 1))
        # A loop can still be busy after this step has ended a failure.
        if self.loops.failure is not None:
            applied = min(applied, self.loops.failure.applied)
        if not self._options.manual:
            self.loops.hold(applied)
        # A trial can end or return at the same revision. The earlier confirmation was about other values.
        if revision == before:
            self._confirmed = max(0, min(self._confirmed, revision - 1))
        # After a restore, earlier revisions belong to another history.
        if revision < self._step:
            self._confirmed = 0
            self.loops.failure = None
        if revision < self._step or not self._options.manual:
            self._rejected = None
        self._step, self._writes = revision, writes

    def confirm(self, revision: int) -> None:
        self._confirmed = max(self._confirmed, revision)
        if self._rejected is not None and revision >= self._rejected.revision:
            self._rejected = None
        if self.loops.failure is not None and revision >= self.loops.failure.revision:
            self.loops.failure = None

    def reject(self, revision: int, reason: str) -> None:
        self._confirmed = max(0, min(self._confirmed, revision - 1))
        self._rejected = rejection_of(revision, reason)

    def applied(self, revision: int) -> int:
        """Return what the program has applied of the copy, whose revision also advances without a step."""
        if self._options.manual and self._confirmed < self._step:
            revision = self._confirmed
        if (applied := self.loops.applied()) is not None:
            revision = min(revision, max(applied, self._confirmed))
        if self.loops.failure is not None and not self._options.manual:
            revision = min(revision, self.loops.failure.applied)
        if (rejected := self._rejection()) is not None:
            revision = max(0, min(revision, rejected.revision - 1))
        return revision

    def report(self, revision: int) -> dict[str, Any]:
        """Return a report for the revision of the copy."""
        revision = self.applied(revision)
        report: dict[str, Any] = {"name": self._name, "instance": self._instance, "revision": revision}
        if self._options.collections:
            report["collections"] = list(self._options.collections)
        if self._options.job:
            report["job"] = True
        if self.readiness is not None:
            report["revision"] = min(revision, self.readiness.limit())
            report["readiness"] = self.readiness.as_json()
        if (rejected := self._rejection()) is not None:
            report["rejected"] = rejected._replace(trial=self.trials.at(rejected.revision)).as_json()
        if (trial := self.trials.at(report["revision"])) is not None:
            report["trial"] = trial
        return report

    def _rejection(self) -> Rejection | None:
        if self._rejected is not None:
            return self._rejected
        if (failure := self.loops.failure) is not None and not self._options.manual:
            return rejection_of(failure.revision, failure.reason)
        reason = self.hidden.reason_against(self._writes)
        return rejection_of(self._step, reason) if reason else None
