import hashlib
import re
from urllib.parse import quote

from ._client import Client
from ._error import ChangewellError, is_denial, log

_POSITIONS = 10_000  # A percentage has at most two decimals.
_RING = re.compile(r" *([^/= ](?:[^/=]*[^/= ])?) *= *(\d{1,3}(?:\.\d{1,2})?) *", re.ASCII)


class Target:
    """The tenant that a replica reads, or one of its rings."""

    def __init__(self, client: Client, tenant: str, rings: str | None, host: str) -> None:
        if not isinstance(tenant, str) or not tenant:
            raise ValueError(f"The option tenant must be a name, but it is {tenant!r}.")
        ends = {} if rings is None else _parse_rings(tenant, rings)
        # All libraries agree: see clients/contract/rings.json.
        position = int.from_bytes(hashlib.sha256(host.encode()).digest()[:4], "big") % _POSITIONS
        self.tenant = tenant
        self.ring = next((name for name, end in ends.items() if position < end), None)
        self._client = client
        self._unchecked = [name for name in ends if name != self.ring]
        if ends:
            log.info("picked a ring: %s reads %s", host, self.ring or tenant)

    def find_tenant(self, query: str) -> str:
        return str(self._client.call(_path_of(self.tenant) + query)["id"])

    def find_ring(self, query: str, *, is_required: bool) -> str | None:
        """Return the id of the own ring, or None if the replica must read the parent."""
        self._check_other_rings(query)
        try:
            return None if self.ring is None else self._look_up(self.ring, query)
        except ChangewellError as problem:
            if problem.code != "RING_NOT_FOUND" or is_required:
                raise
        log.warning("ring %s is gone, reading its parent", self.ring)
        return None

    def _check_other_rings(self, query: str) -> None:
        """A mistake in the list must show on all hosts, but must not stop those in other rings."""
        for name in self._unchecked:
            try:
                self._look_up(name, query)
            except ChangewellError as problem:
                if problem.code == "RING_NOT_FOUND":
                    log.warning("%s", problem)
                elif not is_denial(problem):
                    raise
        self._unchecked = []

    def _look_up(self, name: str, query: str) -> str:
        try:
            tenant = self._client.call(_path_of(name) + query)
            if tenant.get("ring"):
                return str(tenant["id"])
            fact, fix = f"The tenant {name} is not a ring", "create the tenant again with --ring."
        except ChangewellError as problem:
            if problem.code != "TENANT_NOT_FOUND":
                raise
            fact, fix = f"The ring {name} does not exist", f"run: changewell tenants create {name} --ring"
        raise ChangewellError("RING_NOT_FOUND", f"{fact}. Correct the list of rings, or {fix}", 404)


def _path_of(tenant: str) -> str:
    return "/tenants/" + quote(tenant, safe="")


def _parse_rings(parent: str, text: str) -> dict[str, int]:
    """Return the full name of each ring, with the position at which it ends."""
    if parent.isdecimal():
        raise ValueError("Rings need the name of their parent tenant, not its id.")
    ends: dict[str, int] = {}
    for item in text.split(","):
        parts = _RING.fullmatch(item)
        if parts is None:
            raise ValueError(
                f"{item!r} is not a ring with a percentage. "
                "Write a list such as canary=5,early=25, without the name of the parent."
            )
        name, end = f"{parent}/{parts[1]}", round(float(parts[2]) * _POSITIONS / 100)
        if end > _POSITIONS:
            raise ValueError(f"The ring {name} has more than 100 percent.")
        if name in ends:
            raise ValueError(f"The ring {name} is listed twice.")
        if end <= max(ends.values(), default=-1):
            raise ValueError(f"The ring {name} needs a higher percentage, which includes the earlier rings.")
        ends[name] = end
    return ends
