import random
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from ._address import Address, parse_address

_LEARNT_MAX = 32
# These names lead to the host of the caller.
_OWN_HOST = re.compile(r"(.+\.)?localhost\.?|127\.[\d.]+|0\.0\.0\.0|[0:]+:1?|::ffff:(127\.|7f..:).+")


class Nodes:
    """Chooses the node for all requests. Other threads than the follower only read `current`."""

    def __init__(self, urls: Sequence[str], *, only_configured: bool) -> None:
        if not urls:
            raise ValueError("The option url must contain at least one URL.")
        # A random order spreads the replicas over the cluster. The first one was used last.
        self.configured = _shuffled([parse_address(url) for url in urls])
        self.current = self.configured[0]
        self.only_configured = only_configured
        self._learnt: list[Address] = []  # The first one is the next to try.
        self._cluster_id = ""  # The cluster of the copy.
        self._tries_left = 0  # The attempts on configured URLs before the next learnt address.

    def skip(self) -> None:
        """Continue with the next node.

        Each configured URL gets an attempt before each learnt address, because those are often
        unreachable behind a load balancer.
        """
        if self._tries_left == 0 and self._learnt:
            self.current = self._learnt[0]
            self._learnt = self._learnt[1:] + self._learnt[:1]
            self._tries_left = len(self.configured)
        else:
            self._tries_left = max(0, self._tries_left - 1)
            self.configured = self.configured[1:] + self.configured[:1]
            self.current = self.configured[0]

    def other(self) -> Address:
        """Return another configured node at random, or the only one."""
        return _shuffled([node for node in self.configured if node != self.current] or self.configured)[0]

    def use(self, node: Address) -> None:
        """Continue with a configured node."""
        at = self.configured.index(node)
        self.configured = self.configured[at:] + self.configured[:at]
        self.current = node

    def arrive(self, cluster_id: str) -> None:
        """Note that a node has sent the copy, and forget the addresses of another cluster."""
        if cluster_id != self._cluster_id:
            self._cluster_id, self._learnt = cluster_id, []
        self._tries_left = len(self.configured)

    def learn(self, cluster_id: str, members: Sequence[str]) -> None:
        """Replace the learnt addresses. They get the scheme and the credentials of the current node."""
        if self.only_configured or not cluster_id or cluster_id != self._cluster_id:
            return
        reporter, learnt = self.current, []
        for member in members:
            with suppress(ValueError):
                node = parse_address(f"{'https' if reporter.is_secure else 'http'}://{member}")
                # The loopback address of a remote node would lead to another program on this host.
                is_misleading = _OWN_HOST.fullmatch(node.host) and not _OWN_HOST.fullmatch(reporter.host)
                if not is_misleading and all(each.base != node.base for each in self.configured):
                    learnt.append(replace(node, authorization=reporter.authorization, cluster_id=cluster_id))
        self._learnt = _shuffled(learnt)[:_LEARNT_MAX]


def _shuffled(nodes: list[Address]) -> list[Address]:
    """The order is random even if the program seeds `random`."""
    return random.SystemRandom().sample(nodes, len(nodes))
