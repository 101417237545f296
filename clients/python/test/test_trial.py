import json
import unittest
from collections.abc import Iterator

from changewell import Consumer, Snapshot
from changewell._consumer import ConsumerState
from changewell._feed import read_feed
from changewell._snapshot import NO_TRIAL, Trial
from changewell._trial import TrialHistory, with_trial

DELETION = {"revision": 1, "type": "delete", "collection": "env", "key": "a"}


def stream(*lines: object) -> Iterator[str]:
    return map(json.dumps, lines)


def progress(revision: int, *, at_end: bool) -> object:
    return {"progress": {"lastRevision": revision, "atEnd": at_end}}


class TrialTest(unittest.TestCase):
    def test_a_new_stream_keeps_the_trial_until_its_first_end(self) -> None:
        lines = stream(progress(2, at_end=False), progress(3, at_end=True))
        first = next(read_feed(lines, Snapshot(), Trial("1.1", ())))
        self.assertEqual((first.snapshot.revision, first.trial, first.is_trial_changed), (3, NO_TRIAL, True))

    def test_refuses_a_trial_with_missing_lines(self) -> None:
        lines = stream({"trial": {"id": "1.1", "changes": 2}}, DELETION, progress(3, at_end=True))
        with self.assertRaisesRegex(ValueError, "incomplete"):
            next(read_feed(lines, Snapshot(), NO_TRIAL))

    def test_a_deletion_creates_no_collection(self) -> None:
        self.assertEqual(with_trial(Snapshot(), Trial("1.1", [(DELETION, "null")])).collections, {})

    def test_history_forgets_old_trials_and_those_after_a_restored_revision(self) -> None:
        history = TrialHistory()
        for revision in range(10, 10_000, 10):
            history.note(revision, str(revision))
        self.assertEqual([history.at(each) for each in (15, 9985, 9990)], [None, "9980", "9990"])
        history.note(9975, None)
        self.assertEqual([history.at(each) for each in (9974, 9975, 9990)], ["9970", None, None])

    def test_announces_any_name_in_ascii(self) -> None:
        announcement = ConsumerState(Consumer("café & co", "a\udcff")).announcement("1")
        self.assertEqual(announcement, "id=1&name=caf%C3%A9+%26+co&instance=a%3F")
