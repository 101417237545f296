import math
import time

from ._reason import reportable

CHECK_SECONDS_MAX = 5
_FAILURES_MAX = 3


class Readiness:
    """Derives the readiness from the results of checks. See docs/internals/readiness.md.

    All methods require the lock of the state.
    """

    def __init__(self, timeout: float, step: int = 0) -> None:
        self.state = "starting"
        self._reason: str | None = None
        self._timeout = timeout
        self._failures = 0
        self._step = step  # The revision of the last snapshot that concerns the program.
        self._started = 0  # The applied revision at the start of the last check.
        self._passed = 0
        self._is_after_change = False
        self._is_overdue = False
        self._overdue_at = self._unready_at = math.inf

    def as_json(self) -> dict[str, str]:
        return {"state": self.state} | ({"reason": reportable(self._reason)} if self._reason else {})

    def limit(self) -> float:
        """Return the highest revision that a report can confirm."""
        return math.inf if self._passed >= self._step else self._passed

    def add_step(self, revision: int, applied: int) -> None:
        """Take the revision of a step, and the one that the program has applied before it."""
        # The revisions since the previous step have changed nothing, so they need no check.
        self._started, self._passed = (
            applied if checked >= self._step else min(checked, applied)
            for checked in (self._started, self._passed)
        )
        self._step = revision

    def has_change(self, applied: int) -> bool:
        """Return whether the program has applied a change since the start of the last check."""
        return self._started < min(self._step, applied)

    def start_timeout(self) -> None:
        self._unready_at = time.monotonic() + self._timeout

    def start_check(self, applied: int) -> None:
        self._is_after_change = self.has_change(applied)
        self._started = applied
        self._is_overdue = False
        self._overdue_at = time.monotonic() + CHECK_SECONDS_MAX

    def end_check(self, failure: str | None) -> None:
        self.check_time()
        self._overdue_at = math.inf
        if self._is_overdue:
            return
        if failure is not None:
            self._fail(failure)
            return
        self.state, self._reason = "ready", None
        self._failures = 0
        self._passed = self._started

    def check_time(self) -> None:
        now = time.monotonic()
        if now >= self._overdue_at:
            self._is_overdue = True
            self._overdue_at = now + CHECK_SECONDS_MAX
            self._fail(f"No result within {CHECK_SECONDS_MAX} seconds")
        if self.state == "starting" and now >= self._unready_at:
            self.state = "unready"
            self._reason = self._reason or f"No result within {self._timeout:g} seconds"

    def _fail(self, reason: str) -> None:
        self._failures += 1
        if self.state == "ready" and self._is_after_change:
            self.state = "starting"
            self.start_timeout()
        elif self.state == "ready" and self._failures >= _FAILURES_MAX:
            self.state = "unready"
        if self.state != "ready":
            self._reason = reason
