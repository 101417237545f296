import itertools
import math
import random
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, nullcontext, suppress
from dataclasses import replace
from http.client import HTTPException

from ._address import Address
from ._client import Client, inheritance_unsupported
from ._error import ChangewellError, is_denial, log, problem_of
from ._feed import Progress, read_feed
from ._reporter import Reporter
from ._snapshot import NO_TRIAL, Origin, Snapshot, has_copy
from ._state import State
from ._stream import SocketStream, Stream, stream_of
from ._target import Target
from ._trial import without_trial
from ._websocket import upgrade_headers

_RELOAD_CODES = ("HISTORY_GONE", "REVISION_LOST", "RIGHTS_CHANGED", "INHERITANCE_CHANGED")
_RETRY_SECONDS_MAX = 30
_DENIED_RETRY_SECONDS_MAX = 300  # A denial usually remains until an administrator acts.
_MOVE_SECONDS_MAX = 1  # Changes wait in the old stream for this time.
_LEARN_SECONDS_MAX = 5  # The stream waits for the request for the members.
_SOCKET_SECONDS_MAX = 5  # A proxy may ignore the request for a WebSocket. Reports wait for this time.
# A firewall can drop all packets to a learnt address, so it gets only the limit of a pause, or this time.
_LEARNT_CONNECT_SECONDS_MIN = 2
# On a learnt address, the replica tries to return to a configured URL. The interval doubles.
_RETURN_SECONDS_MIN, _RETURN_SECONDS_MAX = 5, 600


class Follower:
    """Reads the feed of a tenant, and reconnects after all errors."""

    def __init__(
        self,
        client: Client,
        target: Target,
        state: State,
        reporter: Reporter | None,
        announcement: str | None,
    ) -> None:
        self._client = client
        self._target = target
        self._state = state
        self._reporter = reporter
        self._announcement = announcement  # The value of Changewell-Trials.
        self._reload_code: str | None = None  # The error after which the copy must be replaced.
        self._failed_at: float | None = None  # The first error since the last working connection.
        self._has_connected = False
        self._has_warned_of_urls = False
        self._return_seconds = _RETURN_SECONDS_MIN
        self._return_tried_at = 0.0  # The time of the arrival, or of the last attempt to return.

    def run(self) -> None:
        is_renewal, nodes = False, self._client.nodes
        leaderless: tuple[Address, ChangewellError] | None = None  # The last one since the last pause.
        for attempts in itertools.count(1):
            if self._state.closed.is_set():
                return
            token, confirmed_at = self._client.token.peek(), self._state.snapshot.confirmed_at
            try:
                self._connect()
            except Exception as error:
                problem = problem_of(error)
            self._client.close_kept("follower")
            # A stream ends when its token expires. This is a failure only if the next token fails too.
            has_renewal_failed: bool = is_renewal and self._state.snapshot.confirmed_at == confirmed_at
            is_renewal = (
                not has_renewal_failed and problem.status == 401 and self._client.token.peek() != token
            )
            if is_renewal:
                continue
            if problem.code in _RELOAD_CODES:
                self._reload_code = problem.code
            if self._failed_at is None:
                self._failed_at = time.monotonic()
            self._state.disconnect(problem)
            if problem.code == "NO_LEADER":
                leaderless = nodes.current, problem
            nodes.skip()
            # The program may wait for the first connection, so the other URLs and a reload follow at once.
            if self._has_connected or attempts >= len(nodes.configured) + bool(self._reload_code):
                if leaderless and self._is_starting():
                    self._load_stale_copy(*leaderless)
                leaderless = None
                self._client.is_reconnecting = has_copy(self._state.snapshot)
                self._state.note_outage()
                self._pause(problem, token, time.monotonic() - self._failed_at)

    def _is_starting(self) -> bool:
        """The state stays `starting` if the program rejects the first copy."""
        return self._state.name == "starting" and not (self._has_connected or self._state.awaits_leader)

    def _load_stale_copy(self, node: Address, no_leader: ChangewellError) -> None:
        """Let a program start although no URL leads to a node with a leader."""
        nodes, next_node = self._client.nodes, self._client.nodes.current
        nodes.use(node)
        # The node can be too far behind to know the tenant, so its error says nothing about the cluster.
        with suppress(Exception):
            end, _ = self._load(self._find("?consistency=local"))
            self._state.awaits_leader = True
            self._state.advance(end._replace(trial=NO_TRIAL, is_first=True, is_reload=True), no_leader)
            nodes.arrive(end.snapshot._origin.cluster_id)
            self._learn_members()
        self._client.close_kept("follower")
        nodes.use(next_node)

    def _pause(self, problem: ChangewellError, token: str, outage_seconds: float) -> None:
        """Wait for a random time, so that replicas do not reconnect together."""
        limit = pause_limit(outage_seconds, problem)
        self._client.learnt_connect_seconds = max(_LEARNT_CONNECT_SECONDS_MIN, limit)
        seconds = random.SystemRandom().uniform(0, limit) + problem.retry_after_seconds
        while seconds > 0 and not self._state.closed.wait(min(seconds, 1)):
            if is_denial(problem) and self._client.token.peek() != token:
                return
            seconds -= 1

    def _connect(self) -> None:
        """Follow the tenant on the current node until an error occurs."""
        known = self._state.snapshot
        if has_copy(known) and not self._state.awaits_leader:
            self._resume(known)
        try:
            # A tenant that was deleted and created again has a new id.
            self._follow(self._find(""))
        except ChangewellError as problem:
            is_own_cluster = has_copy(known) and _same_cluster(problem.cluster_id, known)
            if problem.code == "TENANT_NOT_FOUND" and is_own_cluster:
                self._state.disconnect(problem, is_gone=True)
            raise

    def _find(self, query: str) -> Snapshot:
        """Return an empty snapshot of the own ring, or else of the tenant."""
        ring_id = self._target.find_ring(query, is_required=not has_copy(self._state.snapshot))
        return Snapshot(_origin=Origin(tenant_id=ring_id or self._target.find_tenant(query)))

    def _resume(self, known: Snapshot) -> None:
        """Follow the tenant of the copy. Return if the tenant must be looked up again."""
        # A ring that was created again replaces the parent. This check must work without a leader.
        ring_id = self._target.find_ring("?consistency=local", is_required=False)
        if ring_id not in (None, known._origin.tenant_id):
            return
        try:
            self._follow(Snapshot(_origin=known._origin) if self._reload_code else without_trial(known))
        except ChangewellError as problem:
            if problem.code not in ("TENANT_NOT_FOUND", "OTHER_CLUSTER"):
                raise

    def _follow(self, base: Snapshot) -> None:
        at, has_sockets = self._catch_up(base)
        self._return_seconds, self._return_tried_at = _RETURN_SECONDS_MIN, time.monotonic()
        with ExitStack() as stack:
            stream = self._arrive(stack, at, has_sockets)
            while True:
                for progress in read_feed(stream.lines(), at.snapshot, at.trial):
                    self._state.advance(progress)
                    if progress.members is not None:
                        self._client.nodes.learn(progress.snapshot._origin.cluster_id, progress.members)
                    if moved := self._move_if_due(stack, progress, isinstance(stream, SocketStream)):
                        stream, at = moved, progress
                        break

    def _arrive(self, stack: ExitStack, end: Progress, has_sockets: bool) -> Stream:
        """Make the replica current with the end of its catch-up, and open the stream on that connection."""
        head = end.snapshot
        if has_sockets:
            # The first report would otherwise open a second connection.
            with self._reporter.held() if self._reporter else nullcontext():
                self._state.advance(end)
                # Some proxies refuse an upgrade instead of ignoring it.
                with suppress(Exception):
                    return stack.enter_context(self._open_history(head, "able", True, _SOCKET_SECONDS_MAX))
        else:
            self._state.advance(end)
            self._learn_members()
        return stack.enter_context(self._open_history(head, "able", False))

    def _learn_members(self) -> None:
        """Nodes up to 0.4.0 do not send the members in their streams."""
        if self._client.nodes.only_configured:
            return
        with suppress(Exception):
            cluster = self._client.call("/cluster", seconds=_LEARN_SECONDS_MAX)
            addresses = [member["apiAddress"] for member in cluster["members"]]
            self._client.nodes.learn(cluster["clusterId"], addresses)

    def _move_if_due(self, stack: ExitStack, at: Progress, as_socket: bool) -> Stream | None:
        """Move if the node asks for it, or to return from a learnt address."""
        node = self._client.nodes.current
        if at.move:
            return self._move(stack, at.snapshot, at.move, as_socket)
        is_due = time.monotonic() >= self._return_tried_at + self._return_seconds
        if not (is_due and at.at_end and node.cluster_id):
            return None
        moved = self._move(stack, at.snapshot, "all", as_socket)
        self._return_seconds = min(2 * self._return_seconds, _RETURN_SECONDS_MAX)
        self._return_tried_at = time.monotonic()
        if moved is None and not self._has_warned_of_urls and not self._state.closed.is_set():
            self._has_warned_of_urls = True
            log.warning(
                "replica of %s uses the member at %s, because no configured URL works. "
                "If the nodes were replaced, update the URLs before the next start.",
                self._state.tenant,
                node.base,
            )
        return moved

    def _move(self, stack: ExitStack, head: Snapshot, move: str, as_socket: bool) -> Stream | None:
        """Replace the stream with one from another node. Return None if the replica must stay."""
        # Behind a load balancer, only a new connection can reach another node.
        self._client.close_kept("follower")
        node, attempt = self._client.nodes.other(), ExitStack()
        try:
            stream = attempt.enter_context(self._open_history(head, move, as_socket, _MOVE_SECONDS_MAX, node))
        except Exception:
            return None
        stack.close()
        stack.enter_context(attempt)
        self._client.nodes.use(node)
        if not self._state.left.is_set():
            self._client.abort_report()
        self._state.report_now.set()
        self._state.report_due.set()
        return stream

    @contextmanager
    def _open_history(
        self,
        head: Snapshot,
        move: str,
        as_socket: bool,
        seconds: float = math.inf,
        node: Address | None = None,
    ) -> Iterator[Stream]:
        path = f"/changes?tenant={head._origin.tenant_id}&since={head.revision}"
        headers = {"Changewell-Move": move} | (upgrade_headers() if as_socket else {})
        with self._open(path, head, headers, seconds, node) as stream:
            if self._reporter:
                self._reporter.use(stream, head._origin.tenant_id)
            yield stream

    def _load(self, base: Snapshot) -> tuple[Progress, bool]:
        """Read the feed of the tenant, which is complete even if old history was deleted.

        Return its end, and whether the node accepts WebSockets.
        """
        cluster_id, tenant_id = base._origin
        path = f"/tenants/{tenant_id}/changes?since={base.revision}"
        with self._open(path, base, {"Prefer": "until-end"}) as stream:
            base = self._state.adopt(
                replace(base, _origin=Origin(stream.cluster_id or cluster_id, tenant_id))
            )
            # Only the end of this feed is a consistent state.
            feed = read_feed(stream.lines(), base, self._state.snapshot._trial)
            end = next(progress for progress in feed if progress.at_end)
            if stream.response.getheader("Preference-Applied") == "until-end":
                # The next request can use the connection of a complete response.
                with suppress(OSError, HTTPException):
                    stream.response.read(1)
        return end, stream.response.getheader("Changewell-WebSocket") == "true"

    def _catch_up(self, base: Snapshot) -> tuple[Progress, bool]:
        """Like `_load`, for the first state of a connection."""
        end, has_sockets = self._load(base)
        cluster_id = end.snapshot._origin.cluster_id
        # A node that is behind must not replace a newer copy. Only a restore can lower the revision.
        known, revision = self._state.snapshot, end.snapshot.revision
        is_same_history = self._reload_code != "REVISION_LOST" and _same_cluster(cluster_id, known)
        if is_same_history and revision < known.revision:
            message = f"The node is at revision {revision}, but the copy is at revision {known.revision}"
            raise ChangewellError("REVISION_AHEAD", message)
        self._reload_code = None
        self._failed_at = None
        self._state.awaits_leader = False
        self._client.nodes.arrive(cluster_id)
        if self._has_connected:
            self._client.abort_report()
        self._has_connected = True
        return end._replace(is_first=True, is_reload=base.revision == 0), has_sockets

    @contextmanager
    def _open(
        self,
        path: str,
        base: Snapshot,
        headers: dict[str, str],
        seconds: float = math.inf,
        node: Address | None = None,
    ) -> Iterator[Stream]:
        """Start a stream, unless the node belongs to another cluster."""
        if self._state.inherit:
            path += "&inherit=true"
        if self._announcement is not None:
            headers["Changewell-Trials"] = self._announcement
        headers["Accept"] = "application/x-ndjson"
        try:
            with (
                self._client.send(path, headers, seconds=seconds, node=node) as exchange,
                closing(stream_of(exchange)) as stream,
            ):
                _check_cluster(stream.cluster_id, base)
                if self._state.inherit and not stream.can_inherit:
                    raise inheritance_unsupported()
                yield stream
        except ChangewellError as problem:
            _check_cluster(problem.cluster_id, base)
            raise


def pause_limit(outage_seconds: float, problem: ChangewellError) -> float:
    """Return a quarter of the outage so far, and at least a second.

    A replica then returns soon after a short outage, and rarely connects during a long one.
    """
    limit = _DENIED_RETRY_SECONDS_MAX if is_denial(problem) else _RETRY_SECONDS_MAX
    return min(max(1, outage_seconds / 4), limit)


def _same_cluster(cluster_id: str, snapshot: Snapshot) -> bool:
    """An unknown id is empty, and matches all clusters."""
    return cluster_id == "" or snapshot._origin.cluster_id in ("", cluster_id)


def _check_cluster(cluster_id: str, base: Snapshot) -> None:
    if not _same_cluster(cluster_id, base):
        raise ChangewellError("OTHER_CLUSTER", f"The node is not part of cluster {base._origin.cluster_id}")
