import os
import subprocess
import threading
import time
import unittest
from unittest.mock import patch

from test_replica import URL

from changewell import connect, local


class ForkTest(unittest.TestCase):
    def test_starts_no_thread_in_a_subprocess(self) -> None:
        def check() -> None:
            assert threading.active_count() == 1
            assert replica.snapshot.revision > 0

        with connect("acme", url=URL, folder=None) as replica:
            self.assertEqual(subprocess.run(["true"], preexec_fn=check).returncode, 0)

    @patch("changewell._replica._FORK_QUIET_SECONDS", 3600)
    def test_opens_no_connection_in_a_child_before_the_first_read(self) -> None:
        with connect("acme", url=URL, folder=None) as replica:
            if (pid := os.fork()) == 0:
                try:
                    threads = [each.name for each in threading.enumerate() if "changewell" in each.name]
                    end = time.monotonic() + 60
                    while replica.status.state != "current" and time.monotonic() < end:
                        time.sleep(0.01)
                    os._exit(len(threads) != 1 or replica.status.state != "current")
                finally:
                    os._exit(2)
            self.assertEqual(os.waitpid(pid, 0)[1], 0)

    def test_a_local_replica_stays_current_without_threads(self) -> None:
        values = local({"web": {"workers": 4}})
        if (pid := os.fork()) == 0:
            try:
                values.set("web", "workers", 8)
                os._exit(values.replica.status.state != "current" or threading.active_count() != 1)
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(pid, 0)[1], 0)
