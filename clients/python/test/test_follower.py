import unittest
from unittest.mock import Mock

from changewell import ChangewellError
from changewell._follower import Follower


class PauseTest(unittest.TestCase):
    def test_makes_one_attempt_just_before_the_consumer_is_silent(self) -> None:
        for _ in range(100):
            waits: list[float] = []
            follower = Follower(Mock(), Mock(), Mock(closed=Mock(wait=waits.append)))
            while sum(waits) < 6:
                follower._pause(ChangewellError("UNREACHABLE", ""), "")
            self.assertLessEqual(sum(waits), 7)
