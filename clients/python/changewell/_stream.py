"""The lines of a feed, from the body of a response or from a WebSocket. See docs/internals/websocket.md."""

import json
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

from ._client import CLUSTER_HEADER, Exchange, silence_limit
from ._threads import Event, RLock
from ._websocket import WebSocket

_LINE_BYTES_MAX = 256 << 20
_REPORT_BYTES_MAX = 32 << 10  # A node closes the connection after a larger message.
_GOODBYE_POLL_SECONDS = 0.02


class BodyStream:
    """A stream in the body of a response."""

    def __init__(self, exchange: Exchange) -> None:
        self.response = exchange.response
        self.cluster_id = self.response.getheader(CLUSTER_HEADER, "")
        self.can_inherit = self.response.getheader("Changewell-Inherit") == "true"

    def lines(self) -> Iterator[str]:
        # The method readline of a chunked response is several times slower.
        return _lines_of(iter(lambda: self.response.read1(1 << 16), b""))

    def close(self) -> None:
        """The client closes the response, or keeps its connection."""


class SocketStream:
    """A stream on a WebSocket, which also takes reports."""

    def __init__(self, exchange: Exchange, websocket: WebSocket) -> None:
        self.response = exchange.response
        self.token = exchange.token
        self.on_answer: Callable[[Any], None] = lambda answer: None
        self._socket = websocket
        self._incoming = _lines_of(self._socket.chunks())
        self._unread: deque[str] = deque()
        self._reading = RLock()
        self._goodbye_ended = Event()  # The answer has arrived, or never will.
        self._is_goodbye_accepted = False
        opened = json.loads(next(self._incoming, ""))["opened"]
        self.cluster_id: str = opened.get("clusterId") or ""
        self.can_inherit = True
        self._socket.limit_silence(silence_limit(opened.get("heartbeatSeconds")))

    def lines(self) -> Iterator[str]:
        """Yield all lines except the answers to reports."""
        while True:
            with self._reading:
                while not self._unread:
                    if not self._read_line():
                        return
            yield self._unread.popleft()

    def report(self, body: dict[str, Any]) -> bool:
        """Return False if the report needs a request. Only a goodbye waits for its answer."""
        text = json.dumps(body).encode()
        if len(text) > _REPORT_BYTES_MAX or not self._socket.send(text):
            return False
        return "stopped" not in body or self._wait_for_goodbye()

    def close(self) -> None:
        self._socket.close()
        self._goodbye_ended.set()

    def _wait_for_goodbye(self) -> bool:
        while not self._goodbye_ended.wait(_GOODBYE_POLL_SECONDS):
            # The follower does not read while it runs `validate`, which can even be the caller of `close`.
            if self._reading.acquire(blocking=False):
                with suppress(Exception):
                    while not self._goodbye_ended.is_set() and self._read_line():
                        pass
                self._reading.release()
                break
        return self._is_goodbye_accepted

    def _read_line(self) -> bool:
        """Return False at the end of the stream."""
        line = next(self._incoming, None)
        if line is None:
            return False
        if not line.lstrip().startswith('{"report":'):
            self._unread.append(line)
            return True
        answer = json.loads(line)["report"]
        self.on_answer(answer)
        if answer.get("stopped"):
            self._is_goodbye_accepted = "problem" not in answer
            self._goodbye_ended.set()
        return True


Stream = BodyStream | SocketStream


def stream_of(exchange: Exchange) -> Stream:
    """A proxy that drops the request for an upgrade causes an ordinary response."""
    return SocketStream(exchange, exchange.websocket) if exchange.websocket else BodyStream(exchange)


def _lines_of(chunks: Iterator[bytes]) -> Iterator[str]:
    pending = bytearray()
    for chunk in chunks:
        pending += chunk
        if b"\n" in chunk:
            lines, _, pending = pending.rpartition(b"\n")
            yield from lines.decode().split("\n")
        elif len(pending) > _LINE_BYTES_MAX:
            raise ValueError("a line of the feed is too long")
