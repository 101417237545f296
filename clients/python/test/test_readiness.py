import asyncio
import os
import threading
import unittest
from collections.abc import Callable
from typing import Any
from unittest.mock import patch

from test_replica import URL, consumers, put, wait_for

from changewell import Consumer, Replica, aconnect, connect


def open_with(name: str, ready: Callable[[], object]) -> Replica:
    return connect("acme", url=URL, folder=None, consumer=Consumer(name, ready=ready))


def readiness_of(name: str) -> list[Any]:
    return [each.get("readiness") for each in consumers(name)]


def starting(reason: str) -> object:
    return {"state": "starting", "reason": reason}


READY = {"state": "ready"}


class ReadinessTest(unittest.TestCase):
    def test_passes_with_a_function_that_reads_the_replica_and_returns_nothing(self) -> None:
        threads = set()

        def check() -> None:
            threads.add(threading.get_ident())
            replica.snapshot.get("settings", "probed")

        with open_with("nothing", check) as replica:
            wait_for(lambda: readiness_of("nothing") == [READY])
            revision = put("probed", 1)
            wait_for(lambda: consumers("nothing")[0]["revision"] >= revision)
        self.assertEqual(len(threads), 1)

    def test_names_an_exception_without_a_message(self) -> None:
        def check() -> None:
            raise SystemExit

        with open_with("exit", check):
            wait_for(lambda: readiness_of("exit") == [starting("SystemExit")])

    def test_refuses_invalid_options(self) -> None:
        invalid: list[Any] = [{"ready": True}, {"ready_timeout": 0}, {"ready_timeout": "1m"}]
        for options in invalid:
            with self.assertRaisesRegex(ValueError, "The option ready"):
                Consumer(**options)

    def test_refuses_an_async_function_without_an_event_loop(self) -> None:
        async def check() -> None:
            pass

        with self.assertRaisesRegex(ValueError, "Use aconnect"):
            open_with("async", check)
        reason = "The function ready is async. Open the replica in its event loop and process."
        with open_with("lambda", lambda: check()):
            wait_for(lambda: readiness_of("lambda") == [starting(reason)])

    @patch("changewell._replica._FORK_QUIET_SECONDS", 0)
    def test_a_child_has_its_own_readiness(self) -> None:
        parent = os.getpid()
        with open_with("forked", lambda: os.getpid() == parent) as replica:
            wait_for(lambda: readiness_of("forked") == [READY])
            child_end, child_life = os.pipe()
            if (pid := os.fork()) == 0:
                try:
                    os.close(child_life)
                    os.read(child_end, 1)
                    replica.close()
                finally:
                    os._exit(0)
            try:
                wait_for(lambda: starting("The probe returned false") in readiness_of("forked"))
                found = {each["readiness"]["state"]: each["revision"] > 0 for each in consumers("forked")}
                self.assertEqual(found, {"ready": True, "starting": False})
            finally:
                os.close(child_life)
                os.close(child_end)
                os.waitpid(pid, 0)


class AsyncReadinessTest(unittest.IsolatedAsyncioTestCase):
    @patch("changewell._probe.CHECK_SECONDS_MAX", 0.1)
    async def test_runs_in_the_event_loop_and_cancels_a_check_that_hangs(self) -> None:
        loops = []

        async def check() -> None:
            loops.append(asyncio.get_running_loop())
            if len(loops) == 1:
                await asyncio.Event().wait()

        async with await aconnect("acme", url=URL, folder=None, consumer=Consumer("loop", ready=check)):
            await asyncio.to_thread(wait_for, lambda: readiness_of("loop") == [READY])
        self.assertEqual(set(loops), {asyncio.get_running_loop()})
