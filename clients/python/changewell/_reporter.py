import math
import time
from collections.abc import Iterator
from contextlib import contextmanager

from ._client import Client, Thread
from ._error import problem_of
from ._state import Report, State
from ._threads import RLock

_GAP_SECONDS = 0.25
_FIRST_SECONDS_MAX = 3  # The stream waits for the first report.
_RETRY_SECONDS_MAX = 30
_UNSUPPORTED_SECONDS = 600  # A node without the route may be upgraded later.


class Reporter:
    """Sends the reports of a consumer, one at a time. Its errors do not affect the replica."""

    def __init__(self, client: Client, state: State) -> None:
        self._client = client
        self._state = state
        self._interval_seconds = 30.0
        self._pause_seconds = _GAP_SECONDS
        self._is_supported = True
        self._turn = RLock()
        self._first: tuple[Report, bool] | None = None  # The report of the follower, and its success.

    def run(self) -> None:
        state = self._state
        while not state.left.is_set():
            # Reports that arrive together, at a full second, cost a node less.
            state.report_due.wait(self._interval_seconds - time.time() % 1)
            with self._turn:
                first, self._first = self._first, None
                state.report_due.clear()
                if state.report_now.is_set() and not state.left.is_set():
                    state.report_now.clear()
                    self._client.close_kept("reporter")
                    if first is None:
                        self._pause_seconds = _GAP_SECONDS
                is_temporary = state.has_leaving_loop()
                report = state.report()
                if report is None or state.left.is_set():
                    continue
                has_arrived = self._send(report) if first is None else first == (report, True)
            if not has_arrived or is_temporary:
                state.report_due.set()
            state.report_now.wait(self._pause_seconds if self._is_supported else _UNSUPPORTED_SECONDS)
        if state.last_report is not None and self._is_supported:
            with self._turn:
                self._send_last(state.last_report)
        self._client.close_kept("reporter")

    @contextmanager
    def reporting_first(self) -> Iterator[None]:
        """Report after the block, in the thread of the follower. A return then needs only one handshake."""
        # The other thread can be connecting, which `abort_report` does not end.
        if not self._turn.acquire(timeout=_GAP_SECONDS):
            yield
            return
        try:
            yield
            report = self._state.report()
            if report is not None and not self._state.left.is_set():
                self._pause_seconds = _GAP_SECONDS
                self._first = (report, self._send(report, "follower", _FIRST_SECONDS_MAX))
        finally:
            self._turn.release()

    def _send_last(self, report: Report) -> None:
        report.body["stopped"] = True
        if not self._send(report) and "failed" in report.body:
            # A node of 0.2.0 refuses this field. It lists the consumer as rejecting instead.
            del report.body["failed"]
            self._send(report)

    def _send(self, report: Report, thread: Thread = "reporter", seconds: float = math.inf) -> bool:
        try:
            answer = self._client.call(f"/tenants/{report.tenant_id}/consumers", report.body, thread, seconds)
            if answer["reportSeconds"] > 0:
                self._interval_seconds = min(answer["reportSeconds"], 3600)
        except Exception as error:
            problem = problem_of(error)
            # Nodes up to 0.4.0 refuse these fields. The next report can reach a newer node.
            older = {name: value for name, value in report.body.items() if name not in ("readiness", "job")}
            if problem.status == 400 and older != report.body:
                return self._send(Report(report.tenant_id, older), thread, seconds)
            self._is_supported = problem.code != "ROUTE_NOT_FOUND" and problem.status != 405
            backoff = min(2 * self._pause_seconds, self._interval_seconds, _RETRY_SECONDS_MAX)
            self._pause_seconds = max(1, backoff, problem.retry_after_seconds)
            return False
        self._is_supported = True
        self._pause_seconds = _GAP_SECONDS
        return True
