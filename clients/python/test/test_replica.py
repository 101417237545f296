"""Behaviour that only Python has. library.test.ts starts the node, with the collection acme/settings."""

import asyncio
import json
import os
import socket
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any
from urllib.request import Request, urlopen

from pydantic import AliasPath, Field

from changewell import ChangewellError, Consumer, Replica, Snapshot
from changewell.pydantic import ChangewellSettings

URL = os.environ["TEST_NODE_URL"]


def call(method: str, path: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = Request(f"{URL}/tenants/acme{path}", data, {"Content-Type": "application/json"}, method=method)
    with urlopen(request) as response:
        return json.load(response)


def put(key: str, data: object) -> int:
    return int(call("PUT", f"/collections/settings/keys/{key}", {"data": data})["revision"])


def consumers(name: str) -> list[Any]:
    return [each for each in call("GET", "/consumers")["consumers"] if each["name"] == name]


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("The condition is still false.")
        time.sleep(0.02)


class AsyncioTest(unittest.IsolatedAsyncioTestCase):
    async def test_rejects_a_snapshot_whose_exception_ends_the_task(self) -> None:
        started = asyncio.Event()

        async def follow() -> None:
            async for snapshot in replica.awatch():
                started.set()
                if snapshot.get("settings", "task") == "bad":
                    raise ValueError("cannot apply")

        async with Replica(URL, "acme", consumer=Consumer("task")) as replica:
            with self.assertLogs("changewell"):
                task = asyncio.create_task(follow())
                await started.wait()
                revision = await asyncio.to_thread(put, "task", "bad")
                await asyncio.wait([task])
            await asyncio.to_thread(wait_for, lambda: any("rejected" in each for each in consumers("task")))
        reason = "A listener failed: ValueError: cannot apply"
        self.assertEqual(consumers("task")[0]["rejected"], {"revision": revision, "reason": reason})

    async def test_wakes_many_tasks_and_ends_them_at_close(self) -> None:
        async def last_value() -> object:
            return [snapshot.get("settings", "n") async for snapshot in replica.awatch()][-1]

        async with Replica(URL, "acme") as replica:
            # With a thread for each waiting task, the writes below would get none.
            watchers = [asyncio.create_task(last_value()) for _ in range(100)]
            never = asyncio.create_task(replica.areached(10**9))
            for n in range(5):
                await replica.areached(await asyncio.to_thread(put, "n", n))
        self.assertEqual(await asyncio.gather(*watchers), [4] * 100)
        with self.assertRaisesRegex(ChangewellError, "closed"):
            await never

    async def test_runs_the_loop_while_it_opens_and_disconnects_when_cancelled(self) -> None:
        loop = asyncio.get_running_loop()
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.setblocking(False)
            replica = Replica(f"http://127.0.0.1:{silent.getsockname()[1]}", "acme", timeout=3600)
            opening = asyncio.create_task(replica.aopen())
            with (await loop.sock_accept(silent))[0] as connection:
                opening.cancel()
                while await loop.sock_recv(connection, 1000):
                    pass
        self.assertEqual(replica.status.state, "closed")


class ReplicaTest(unittest.TestCase):
    def test_a_child_follows_without_ending_the_connection_of_its_parent(self) -> None:
        with Replica(URL, "acme", consumer=None) as replica, self.assertNoLogs("changewell"):
            revision = replica.reached(put("n", "before"), 60).revision
            pid = os.fork()
            if pid == 0:
                try:
                    value = replica.reached(revision + 1, 60).get("settings", "n")
                    replica.close()
                    os._exit(value != "after")
                finally:
                    os._exit(2)
            put("n", "after")
            self.assertEqual(os.waitpid(pid, 0)[1], 0)
            replica.reached(put("n", "last"), 60)

    def test_confirms_a_snapshot_after_a_break(self) -> None:
        with Replica(URL, "acme", consumer=Consumer("break")) as replica:
            revision = 0
            for _ in replica.watch():
                if revision > 0:
                    break
                revision = put("break", 1)
            wait_for(lambda: any(each["revision"] >= revision for each in consumers("break")))

    def test_close_restores_the_hook_for_threads(self) -> None:
        earlier = threading.excepthook
        with Replica(URL, "acme"), Replica(URL, "acme"):
            self.assertIsNot(threading.excepthook, earlier)
        self.assertIs(threading.excepthook, earlier)

    def test_a_child_says_goodbye_only_for_itself(self) -> None:
        starts = {
            "fork": "(pid := os.fork()) or sys.exit(work()); os.waitpid(pid, 0)",
            "multiprocessing": "(child := context.Process(target=work)).start(); child.join()",
            "lost": "(child := context.Process(target=lambda: work() or 1 / 0)).start(); child.join()",
        }
        for name, start in starts.items():
            program = f"""
import multiprocessing, os, sys
from changewell import Consumer, Replica
context = multiprocessing.get_context("fork")
replica = Replica({URL!r}, "acme", consumer=Consumer({name!r}, "parent")).open()
def work(): os.read(0, 1)
{start}
print(flush=True)
os.read(0, 1)
"""
            pipe = subprocess.PIPE
            with subprocess.Popen([sys.executable, "-c", program], stdin=pipe, stdout=pipe) as parent:
                assert parent.stdin is not None and parent.stdout is not None
                wait_for(lambda: len(consumers(name)) == 2)  # noqa: B023
                os.write(parent.stdin.fileno(), b".")
                parent.stdout.readline()
                # Later versions handle the exception before they run the finalizers.
                lost = int(name == "lost" and sys.version_info < (3, 12, 4))
                wait_for(lambda: len(consumers(name)) == 1 + lost)  # noqa: B023
                self.assertIn("parent", [each["instance"] for each in consumers(name)])
            wait_for(lambda: len(consumers(name)) == lost)  # noqa: B023

    def test_a_job_reports_no_success_for_an_unknown_exit_code(self) -> None:
        for name, is_job in {"ending-service": False, "ending-job": True}.items():
            program = f"""
import os, sys
from changewell import Consumer, Replica
Replica({URL!r}, "acme", consumer=Consumer({name!r}, job={is_job})).open()
os.read(0, 1)
sys.exit(1)
"""
            with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE):
                wait_for(lambda: consumers(name))  # noqa: B023
        wait_for(lambda: not consumers("ending-service"))
        self.assertEqual([each["job"] for each in consumers("ending-job")], [True])

    def test_close_ends_all_threads(self) -> None:
        with Replica(URL, "acme") as replica:
            replica.reached(put("n", 1), 60)
            threads = [thread for thread in threading.enumerate() if thread.name.startswith("changewell")]
        for thread in threads:
            thread.join(60)
        self.assertEqual({thread.is_alive() for thread in threads}, {False})

    def test_is_listed_as_failed_after_an_error_in_its_block(self) -> None:
        with self.assertRaises(KeyError), Replica(URL, "acme", consumer=Consumer("crash")):
            raise KeyError("secret")
        (crash,) = (each for each in call("GET", "/consumers")["consumers"] if each["name"] == "crash")
        self.assertEqual(crash["state"], "failed")
        self.assertEqual(crash["rejected"]["reason"], "the program has ended with KeyError")

    def test_rejects_if_the_validator_exits_returns_false_or_is_async(self) -> None:
        async def never_runs(snapshot: Snapshot) -> None:
            pass

        validators: dict[str, Any] = {
            "no": lambda _: sys.exit("no"),
            "False": lambda _: False,
            "async": never_runs,
        }
        for reason, validate in validators.items():
            with self.assertRaisesRegex(ChangewellError, f"rejects revision .* {reason}$"):
                Replica(URL, "acme", validate=validate).open()

    def test_pydantic_reads_aliases_and_prefers_the_environment(self) -> None:
        class Settings(ChangewellSettings):
            timeout_ms: int = Field(alias="timeoutMs")
            db_port: int = Field(validation_alias=AliasPath("db", "port"))
            pool_size: int
            test_node_url: str

        values = {"timeoutMs": 1, "db": {"port": 2}, "POOL_SIZE": "3", "test_node_url": "", "other": 4}
        for key, data in values.items():
            put(key, data)
        with Replica(URL, "acme") as replica:
            settings = Settings.from_snapshot(replica.snapshot, "settings")
        self.assertEqual(list(settings.model_dump().values()), [1, 2, 3, URL])
        with self.assertRaisesRegex(ChangewellError, "'typo' does not exist"):
            Settings.from_snapshot(replica.snapshot, "typo")
