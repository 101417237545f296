import json
import math
import secrets
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any, Literal, NamedTuple

from ._address import Address
from ._channel import drop, is_readable, shut_down
from ._credentials import Certificates, Token
from ._error import ChangewellError
from ._nodes import Nodes
from ._threads import RLock
from ._websocket import WebSocket, check_upgrade

CLUSTER_HEADER = "Changewell-Cluster-Id"

Thread = Literal["follower", "reporter"]

_CONNECT_SECONDS = 10
# In a rush, a handshake can wait long. With only one URL, another attempt would only add work.
_ONLY_HANDSHAKE_SECONDS = 90
_HEADERS_SECONDS = 20  # A node can wait 10 seconds for the requested revision.
_HEARTBEAT_SECONDS_DEFAULT = 15
_HEARTBEAT_GRACE_SECONDS = 10
_RETRY_AFTER_SECONDS_MAX = 300
_DOCUMENT_BYTES_MAX = 1 << 20


class Exchange(NamedTuple):
    """A response, the token of its request, and its WebSocket if the status is 101."""

    response: HTTPResponse
    token: str
    websocket: WebSocket | None


class Client:
    """Sends all requests to the same node, until the follower moves on. Follows no redirects."""

    def __init__(self, nodes: Nodes, token: Token, basic: str | None, certificates: Certificates) -> None:
        self.nodes = nodes
        self.learnt_connect_seconds: float = _CONNECT_SECONDS
        self.token = token
        self.connecting = RLock()
        self.is_reconnecting = False  # True after a pause of the follower, if the replica has a copy.
        self._basic = basic
        self._certificates = certificates
        self._sockets: set[socket.socket] = set()
        self._reporting: set[socket.socket] = set()  # Has the connection of an open report.
        self._websockets: set[WebSocket] = set()
        self._is_closed = False
        # Links the streams to the reports, so that nodes notice when the process ends.
        self._consumer_id = secrets.token_hex(16)
        self.first_consumer_id = self._consumer_id  # Survives a fork, so that a trial picks all workers.
        # Idle connections save TLS handshakes. With gevent, each one works only in its own thread.
        self._kept: dict[Thread, tuple[Address, HTTPConnection]] = {}

    def call(
        self, path: str, body: object = None, thread: Thread = "follower", seconds: float = math.inf
    ) -> Any:
        """Return a parsed response. A request with a body is a POST."""
        with self.send(path, {"Accept": "application/json"}, body, thread, seconds) as exchange:
            return json.loads(exchange.response.read(_DOCUMENT_BYTES_MAX))

    @contextmanager
    def send(
        self,
        path: str,
        headers: dict[str, str],
        body: object = None,
        thread: Thread = "follower",
        seconds: float = math.inf,
        node: Address | None = None,
    ) -> Iterator[Exchange]:
        """Yield a successful response, which fails if the node misses a heartbeat.

        `seconds` limits the time for connecting and for the headers.
        """
        node, token = node or self.nodes.current, self.token.read()
        deadline = time.monotonic() + seconds
        headers = {**headers, "Changewell-Consumer": self._consumer_id}
        if authorization := f"Bearer {token}" if token else self._basic or node.authorization:
            headers["Authorization"] = authorization
        with ExitStack() as closing, ExitStack() as stack:
            try:
                connection = self._reuse(thread, node, deadline)
                channel = connection.sock
                closing.callback(connection.close)
                closing.callback(self._sockets.discard, channel)
                if body is not None:
                    self._reporting.add(channel)
                    stack.callback(self._reporting.discard, channel)
                if self._is_closed:
                    raise ConnectionAbortedError("the replica was closed")
                channel.settimeout(_until(deadline, _HEADERS_SECONDS))
                if body is None:
                    connection.request("GET", node.prefix + path, headers=headers)
                else:
                    headers["Content-Type"] = "application/json"
                    connection.request("POST", node.prefix + path, json.dumps(body), headers)
                response = stack.enter_context(connection.getresponse())
            except (OSError, HTTPException) as error:
                message = f"The request to {node.host}:{node.port} failed: {error}{_hint_for(error, node)}"
                raise ChangewellError("UNREACHABLE", message) from None
            if response.status >= 300:
                raise _error_of(response)
            websocket = None
            if response.status == 101:
                check_upgrade(response, headers)
                # This returns the bytes that http.client has read after the headers, or waits for some.
                websocket = WebSocket(channel, response.fp.read1(), deadline)
                self._websockets.add(websocket)
                stack.callback(self._websockets.discard, websocket)
                stack.callback(websocket.close)
            elif body is None:
                channel.settimeout(silence_limit(_seconds_in(response, "Changewell-Heartbeat-Seconds")))
            yield Exchange(response, token, websocket)
            if response.isclosed() and not response.will_close:
                self._kept[thread] = (node, connection)
                closing.pop_all()

    def _reuse(self, thread: Thread, node: Address, deadline: float) -> HTTPConnection:
        """Return the connection of the last request if it is still usable, or else a new one."""
        if thread in self._kept:
            kept_node, connection = self._kept[thread]
            # An idle connection becomes readable when the other side closes it.
            if kept_node == node and not is_readable(connection.sock, 0):
                del self._kept[thread]
                return connection
        self.close_kept(thread)
        if not self.connecting.acquire(timeout=_until(deadline, _HEADERS_SECONDS)):
            raise TimeoutError("timed out")
        try:
            is_patient = node.is_secure and len(self.nodes.configured) == 1
            seconds: float = _ONLY_HANDSHAKE_SECONDS if is_patient else _CONNECT_SECONDS
            if node.cluster_id:
                seconds = min(self.learnt_connect_seconds, _CONNECT_SECONDS)
            return self._connect(node, _until(deadline, seconds))
        finally:
            self.connecting.release()

    def close_kept(self, thread: Thread) -> None:
        if thread in self._kept:
            _, connection = self._kept.pop(thread)
            self._sockets.discard(connection.sock)
            connection.close()

    def _connect(self, node: Address, seconds: float) -> HTTPConnection:
        with ExitStack() as stack:
            connection = HTTPConnection(node.host, node.port, timeout=seconds)
            if node.is_secure:
                context = self._certificates.context()
                # In a rush of replicas, the node then serves its other callers first.
                mark = "changewell-reconnect" if self.is_reconnecting else "changewell-start"
                context.set_alpn_protocols(["http/1.1", mark])
                connection = HTTPSConnection(node.host, node.port, timeout=seconds, context=context)
            stack.callback(connection.close)
            connection.connect()
            if node.cluster_id:
                _check_cluster(connection, node.cluster_id)
            self._sockets.add(connection.sock)
            stack.pop_all()
        return connection

    def close(self) -> None:
        """End the requests of all threads."""
        self._is_closed = True
        for websocket in self._websockets.copy():
            websocket.close()
        for channel in self._sockets.copy():
            shut_down(channel)

    def abort_report(self) -> None:
        """End an open report, which may be waiting for a node that is frozen."""
        for channel in self._reporting.copy():
            shut_down(channel)

    def become_own_consumer(self) -> None:
        """Until this call, nodes count the streams of a forked child as those of its parent."""
        self._consumer_id = secrets.token_hex(16)

    def reset_after_fork(self) -> None:
        """Drop the inherited connections. A shutdown would also end them for the parent."""
        self.connecting = RLock()
        self._kept = {}
        self._reporting = set()
        self._websockets = set()
        while self._sockets:
            drop(self._sockets.pop())


def _check_cluster(connection: HTTPConnection, cluster_id: str) -> None:
    """Every error response has the cluster id. The path does not exist, so it needs no credentials."""
    connection.request("HEAD", "/cluster-id")
    with connection.getresponse() as response:
        if response.getheader(CLUSTER_HEADER) != cluster_id:
            raise OSError(f"the address does not belong to cluster {cluster_id}, which has reported it")
        if response.will_close:
            raise OSError("the node closes its connections")


def _until(deadline: float, seconds_max: float) -> float:
    """Return the remaining seconds, but not 0, which would make a socket non-blocking."""
    return min(max(deadline - time.monotonic(), 0.001), seconds_max)


def silence_limit(heartbeat_seconds: float | None) -> float:
    """Return the seconds after which a silent stream counts as lost."""
    return (heartbeat_seconds or _HEARTBEAT_SECONDS_DEFAULT) + _HEARTBEAT_GRACE_SECONDS


def from_document(document: Any) -> ChangewellError:
    """Convert an error of a node (RFC 9457)."""
    if document["code"] == "INVALID_FIELD" and document.get("field") == "inherit":
        return inheritance_unsupported()
    return ChangewellError(document["code"], document["detail"], document["status"])


def inheritance_unsupported() -> ChangewellError:
    message = (
        "The node does not support inheritance. Upgrade all nodes, or remove the option inherit. "
        "A proxy must forward the response header Changewell-Inherit."
    )
    return ChangewellError("INHERITANCE_UNSUPPORTED", message, 400)


def _error_of(response: HTTPResponse) -> ChangewellError:
    text = response.read(_DOCUMENT_BYTES_MAX).decode(errors="replace")
    message = f"Unexpected response with status {response.status}: {text[:200]}"
    problem = ChangewellError("INVALID_RESPONSE", message, response.status)
    with suppress(KeyError, TypeError, ValueError):
        document = json.loads(text)
        # Proxies can send similar documents, but with another type.
        if str(document["type"]).endswith(f"errors#{document['code']}"):
            problem = from_document(document)
            problem.cluster_id = response.getheader(CLUSTER_HEADER, "")
    problem.retry_after_seconds = min(_seconds_in(response, "Retry-After"), _RETRY_AFTER_SECONDS_MAX)
    return problem


def _seconds_in(response: HTTPResponse, header: str) -> int:
    text = response.getheader(header, "")
    return int(text) if text.isdecimal() else 0


def _hint_for(error: Exception, node: Address) -> str:
    if isinstance(error, ssl.SSLCertVerificationError) and "mismatch" not in error.verify_message:
        return ". Set ca_file to the CA that has signed the certificate of the node, such as ca.pem."
    if isinstance(error, ssl.SSLError) and "WRONG_VERSION_NUMBER" in str(error):
        return ". Use http:// instead of https:// in the URL."
    if isinstance(error, ConnectionResetError | HTTPException) and not node.is_secure:
        return ". If the node uses TLS, use https:// instead of http:// in the URL."
    return ""
