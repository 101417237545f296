import math
import time
from typing import Any

from ._feed import Progress
from ._snapshot import NO_TRIAL, Snapshot

_LOST_SECONDS = 10
_SILENT_SECONDS = 25  # A stream that has ended in silence was lost since its first missing heartbeat.
_RECOVERY_SECONDS = 30
_REASON = "The instance was not ready and reached no node. It has recovered without the trial."


class TrialLease:
    """Ends a trial that fails while no node can withdraw it. See docs/internals/trial-protocol.md.

    All methods require the lock of the state.
    """

    def __init__(self) -> None:
        self.rejected: dict[str, Any] | None = None  # Set if the trial has proved to be the cause.
        self._contact_at: float | None = None  # None after the loss of the stream.
        self._expires_at = math.inf
        self._left: str | None = None  # The id of the trial that the program does not get.
        self._revision = 0
        self._left_at = 0.0
        self._is_released = False  # The program is also unready without this trial.

    def renew(self, progress: Progress) -> Progress:
        """Take each state from a node, and return it with the trial that the program may get."""
        self._contact_at, self._expires_at = time.monotonic(), math.inf
        if self._left is None:
            return progress
        is_same = self._left == progress.trial.id and self._revision <= progress.snapshot.revision
        if is_same and not self._is_released:
            return progress._replace(trial=NO_TRIAL, is_trial_changed=False)
        self._left, self.rejected, self._is_released = None, None, False
        return progress._replace(is_trial_changed=True, has_write=True)

    def lose_contact(self) -> None:
        if self._contact_at is not None:
            self._expires_at = min(time.monotonic() + _LOST_SECONDS, self._contact_at + _SILENT_SECONDS)
            self._contact_at = None

    def expire(self) -> bool:
        """Return True at most once in each outage."""
        if time.monotonic() < self._expires_at:
            return False
        self._expires_at = math.inf
        return True

    def leave(self, tried: Snapshot, report: dict[str, Any]) -> None:
        self._left, self._revision, self._left_at = tried._trial.id, tried.revision, time.monotonic()
        # The next step ends a rejection by the program itself, which no node may have received.
        if report.get("rejected", {}).get("trial") == self._left:
            self.rejected = report["rejected"] | {"revision": self._revision}

    def is_recovering(self) -> bool:
        return self._left is not None and self.rejected is None and not self._is_released

    def check_recovery(self, report: dict[str, Any]) -> bool:
        """Return whether the program works without the trial."""
        state, revision = report["readiness"]["state"], self._revision
        if state == "ready" and report["revision"] >= revision:
            self.rejected = {"revision": revision, "reason": _REASON, "trial": self._left, "cutOff": True}
        self._is_released = state == "unready" and time.monotonic() >= self._left_at + _RECOVERY_SECONDS
        return self.rejected is not None
