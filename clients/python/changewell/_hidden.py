from collections.abc import Iterable

from ._error import log

_NOTES_MAX = 1000

Write = tuple[str, str, int]  # The collection, the key, and the revision of its value.


class HiddenKeys:
    """Values that have no effect, because another source of the program's settings wins."""

    def __init__(self) -> None:
        self._reasons: dict[Write, str] = {}

    def note(self, write: Write, reason: str) -> None:
        if reason not in self._reasons.values():
            log.warning("%s", reason)
        # Request threads call this too, so the dictionary is replaced and never changed.
        self._reasons = dict([*self._reasons.items(), (write, reason)][-_NOTES_MAX:])

    def reason_against(self, writes: Iterable[Write]) -> str | None:
        reasons = self._reasons
        return "; ".join(reasons[write] for write in writes if write in reasons) or None
