import unittest

from changewell import ChangewellError
from changewell._follower import pause_limit


class PauseTest(unittest.TestCase):
    def test_pauses_grow_with_the_outage(self) -> None:
        limits = [pause_limit(seconds, ChangewellError("UNREACHABLE", "")) for seconds in (0, 10, 60, 3600)]
        self.assertEqual(limits, [1, 2.5, 15, 30])
