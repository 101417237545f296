import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ._client import Client
from ._error import problem_of
from ._requests import RequestReader
from ._state import Report, State
from ._stream import SocketStream, Stream

_GAP_SECONDS = 0.25
_OLDER_NODE_SECONDS = 60  # Behind a load balancer, a node can be upgraded while the stream stays open.
_RETRY_SECONDS_MAX = 30
_SHORTEST_INTERVAL_SECONDS = 5
_UNSUPPORTED_SECONDS = 600  # A node without the route may be upgraded later.


class Reporter:
    """Sends the reports of a consumer, one at a time. Its errors do not affect the replica."""

    def __init__(self, client: Client, state: State, requests: RequestReader | None) -> None:
        self._client = client
        self._state = state
        self._requests = requests
        self._omit_until = 0.0  # Until then, reports have no counters, which a node of 0.5.0 has refused.
        self._is_older_socket = False  # Its node refuses counters, and an upgrade ends the stream.
        self._interval_seconds = 30.0
        self._pause_seconds = _GAP_SECONDS
        self._is_supported = True
        self._is_held = False
        self._is_rescheduled = False
        self._outlet: tuple[SocketStream, str] | None = None  # A WebSocket, and the id of its tenant.

    def run(self) -> None:
        state = self._state
        while not state.left.is_set():
            self._wait_until_due()
            state.report_due.clear()
            if state.report_now.is_set() and not state.left.is_set():
                state.report_now.clear()
                self._client.close_kept("reporter")
                self._pause_seconds, self._omit_until = _GAP_SECONDS, 0
            is_temporary = state.has_leaving_loop()
            report = state.report()
            if report is None or self._is_held or state.left.is_set():
                continue
            if not self._send(self._with_counters(report)) or is_temporary:
                state.report_due.set()
            state.report_now.wait(self._pause_seconds if self._is_supported else _UNSUPPORTED_SECONDS)
        if state.last_report is not None and self._is_supported:
            self._send_last(state.last_report)
        self._client.close_kept("reporter")

    @contextmanager
    def held(self) -> Iterator[None]:
        """Delay the reports until the end of the block. A goodbye has no time for that."""
        self._is_held = True
        try:
            yield
        finally:
            self._is_held = False
            self._state.report_due.set()

    def use(self, stream: Stream, tenant_id: str) -> None:
        """Send later reports on a stream while it is an open WebSocket, and otherwise as requests."""
        self._is_older_socket = False
        if isinstance(stream, SocketStream):
            # A slow validator can keep the follower from reading the first answer.
            self._interval_seconds = _SHORTEST_INTERVAL_SECONDS
            stream.on_answer = self._on_socket_answer
            self._outlet = stream, tenant_id
        else:
            self._outlet = None

    def _with_counters(self, report: Report) -> Report:
        if self._requests is None or self._is_older_socket or time.monotonic() < self._omit_until:
            return report
        counts = self._requests.read(self._state.left)
        return report if counts is None else Report(report.tenant_id, report.body | {"requests": counts})

    def _on_socket_answer(self, answer: Any) -> None:
        self._reschedule(answer)
        if answer.get("problem", {}).get("code") == "INVALID_FIELD" and not self._is_older_socket:
            # The answer does not name its report, so a new one replaces all refused ones.
            self._is_older_socket = True
            self._state.report_due.set()

    def _wait_until_due(self) -> None:
        due = self._state.report_due
        while not due.is_set():
            self._is_rescheduled = False
            # Reports that arrive together, at a full second, cost a node less.
            seconds = self._interval_seconds - time.time() % 1
            if not due.notifier.wait(lambda: due.is_set() or self._is_rescheduled, seconds):
                return

    def _reschedule(self, answer: Any) -> None:
        """Restart the timer of the periodic report with the interval of the node."""
        if answer["reportSeconds"] > 0:
            self._interval_seconds = min(answer["reportSeconds"], 3600)
        self._is_rescheduled = True
        self._state.report_due.notifier.notify()

    def _send_last(self, report: Report) -> None:
        report.body["stopped"] = True
        if not self._send(report) and "failed" in report.body:
            # A node of 0.2.0 refuses this field. It lists the consumer as rejecting instead.
            del report.body["failed"]
            self._send(report)

    def _send_on_socket(self, report: Report) -> bool:
        if (outlet := self._outlet) is None:
            return False
        stream, tenant_id = outlet
        # With a new token, the consumer stays listed when the token of its stream is revoked.
        is_same_caller = stream.token == self._client.token.peek()
        return tenant_id == report.tenant_id and is_same_caller and stream.report(report.body)

    def _send(self, report: Report) -> bool:
        # Nodes of 0.5.0 refuse this field, and only a request shows which report they refuse.
        rejected = dict(report.body.get("rejected", {}))
        is_cut_off = rejected.pop("cutOff", False)
        try:
            if is_cut_off or not self._send_on_socket(report):
                path = f"/tenants/{report.tenant_id}/consumers"
                self._reschedule(self._client.call(path, report.body, "reporter"))
        except Exception as error:
            problem = problem_of(error)
            if problem.status == 400 and "requests" in report.body:
                self._omit_until = time.monotonic() + _OLDER_NODE_SECONDS
                del report.body["requests"]
                return self._send(report)
            if problem.status == 400 and is_cut_off:
                return self._send(Report(report.tenant_id, report.body | {"rejected": rejected}))
            # Nodes up to 0.4.0 refuse these fields. The next report can reach a newer node.
            older = {name: value for name, value in report.body.items() if name not in ("readiness", "job")}
            if problem.status == 400 and older != report.body:
                return self._send(Report(report.tenant_id, older))
            self._is_supported = problem.code != "ROUTE_NOT_FOUND" and problem.status != 405
            backoff = min(2 * self._pause_seconds, self._interval_seconds, _RETRY_SECONDS_MAX)
            self._pause_seconds = max(1, backoff, problem.retry_after_seconds)
            return False
        self._is_supported = True
        self._pause_seconds = _GAP_SECONDS
        return True
