import time

from ._error import ChangewellError, is_denial, log

OUTAGE_SECONDS = 5  # The restart of a node is not worth a warning.


class ProblemLog:
    """Logs when a replica stops being current, and when it is current again."""

    def __init__(self, tenant: str) -> None:
        self._tenant = tenant
        self._started_at: float | None = None
        self._logged: set[str] = set()

    def note(self, problem: ChangewellError | None, *, is_outage_certain: bool = False) -> None:
        """Take the result of each attempt. The nodes of one outage can fail in different ways."""
        if problem is None:
            if self._logged:
                log.warning("replica of %s is current again", self._tenant)
            self._started_at, self._logged = None, set()
            return
        self._started_at = self._started_at or time.monotonic()
        is_outage = problem.code != "REJECTED" and not is_denial(problem)
        if is_outage and not is_outage_certain and time.monotonic() < self._started_at + OUTAGE_SECONDS:
            return
        kind = "outage" if is_outage else problem.code
        if kind not in self._logged:
            self._logged.add(kind)
            log.warning("replica of %s is not current: %s", self._tenant, problem)
