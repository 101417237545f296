"""The rules for trials: see docs/internals/trial-protocol.md."""

from dataclasses import replace

from ._feed import apply_change
from ._snapshot import NO_TRIAL, Draft, Snapshot, Trial

_MARKS_MAX = 64


def with_trial(committed: Snapshot, trial: Trial) -> Snapshot:
    """Return the state that the program sees."""
    if trial.id is None:
        return committed
    draft = Draft(committed)
    for head, text in trial.changes:
        # The committed data can be newer than the trial, and a deletion must not create a collection.
        if head["type"] != "delete" or head["collection"] in committed.collections:
            apply_change(draft, head, text)
    tried = draft.commit(committed.revision, committed.confirmed_at)
    return replace(tried, _trial=trial, _committed=committed)


def without_trial(snapshot: Snapshot) -> Snapshot:
    return snapshot._committed or snapshot


def moved_to(current: Snapshot, committed: Snapshot) -> Snapshot:
    """Keep the trial, for a later snapshot that has the same committed data. Copy no collection."""
    if current._committed is None:
        return committed
    return replace(committed, collections=current.collections, _trial=current._trial, _committed=committed)


def with_fallbacks(trial: Trial, in_use: Trial) -> list[Trial]:
    """Return the trials to validate, in this order."""
    if trial.id is None:
        return [trial]
    return [trial, NO_TRIAL] if in_use.id in (None, trial.id) else [trial, in_use, NO_TRIAL]


class TrialHistory:
    """The last changes of the trial in use, because a report can be about an earlier revision."""

    def __init__(self) -> None:
        self._marks: list[tuple[int, str | None]] = []

    def note(self, revision: int, trial_id: str | None) -> None:
        # After a restore, later revisions belong to another history.
        while self._marks and self._marks[-1][0] > revision:
            self._marks.pop()
        if self.at(revision) != trial_id:
            self._marks = [*self._marks, (revision, trial_id)][-_MARKS_MAX:]

    def at(self, revision: int) -> str | None:
        """Return the id of the trial in the state of a revision. It is None before the oldest mark."""
        for start, trial_id in reversed(self._marks):
            if start <= revision:
                return trial_id
        return None
