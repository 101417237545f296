"""Connects the contract suite to this library: see clients/contract/README.md."""

import json
import os
import re
import socket
import sys
import threading
import time
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any
from unittest.mock import patch

from changewell import (
    ChangewellError,
    Consumer,
    JsonText,
    Replica,
    RequestCounts,
    Snapshot,
    Value,
    connect,
    local,
)

Call = dict[str, Any]

environment_lock = threading.Lock()


class FakeProbe:
    """A probe whose answers the suite sets."""

    def __init__(self) -> None:
        self.calls = 0
        self._answers: list[str] = []
        self._changed = threading.Condition()

    def answer(self, answers: list[str]) -> int:
        with self._changed:
            self._answers = answers
            self._changed.notify_all()
            return self.calls

    def check(self) -> bool:
        with self._changed:
            self.calls += 1
            answer = self._answers.pop(0) if len(self._answers) > 1 else self._answers[0]
            if answer == "hang":
                self._changed.wait()
        if answer == "throw":
            raise RuntimeError("cannot reach the database")
        if answer == "garble":
            raise RuntimeError("cannot parse \ud83d")
        if answer == "slow":
            time.sleep(1)
        return answer != "false"


class FakeRequests:
    """Counters that the suite sets."""

    answer = "unknown"

    def count(self) -> RequestCounts | None:
        answer = self.answer
        if answer == "unknown":
            return None
        if answer == "throw":
            raise RuntimeError("cannot read the counters")
        if answer == "hang":
            threading.Event().wait()
        n = float(answer)
        return RequestCounts(10 * n, n, 2 * n, 3 * n)


class Handle:
    """A replica with its recorded steps. Each public method is a call of the protocol."""

    def __init__(self) -> None:
        self._validated: list[int] = []
        self._steps: list[object] = []
        self._resumed = threading.Event()
        self._probe = FakeProbe()
        self._requests = FakeRequests()

    def open(self, call: Call) -> object:
        consumer = call.get("consumer", {})
        if "answers" in call:
            self._probe.answer(call["answers"])
            consumer["ready"] = self._probe.check
        if "requests" in call:
            self.count(call)
            consumer["requests"] = self._requests.count
        if "readyTimeoutMs" in call:
            consumer["ready_timeout"] = call["readyTimeoutMs"] / 1000
        self._reject_text = call.get("rejectText")
        self._replica = Replica(
            call["urls"],
            call["tenant"],
            inherit=call.get("inherit", False),
            rings=call.get("rings"),
            folder=call.get("folder"),
            wait_for_current=call["waitForCurrentMs"] / 1000 if "waitForCurrentMs" in call else None,
            timeout=call["timeoutMs"] / 1000,
            clear_on_forbidden=call.get("onForbidden") == "clear",
            validate=self._validate if self._reject_text else None,
            consumer=None if consumer is False else Consumer(**consumer),
            token_file=call.get("tokenFile"),
            ca_file=call.get("ca"),
            cert_file=call.get("cert"),
            key_file=call.get("key"),
        )
        return self._follow(self._replica.open())

    def connect(self, call: Call) -> object:
        with environment_lock, patch.dict(os.environ, call["environment"]):
            return self._follow(connect(call["tenant"], timeout=call["timeoutMs"] / 1000))

    def local(self, call: Call) -> object:
        self._reject_text = call.get("rejectText")
        values = {
            collection: {key: JsonText(text) for key, text in texts.items()}
            for collection, texts in call.get("values", {}).items()
        }
        validate = self._validate if self._reject_text else None
        self._local = local(call.get("file", values), collection=call.get("collection"), validate=validate)
        return self._follow(self._local.replica)

    def localSet(self, call: Call) -> None:
        self._local.set(call["collection"], call["key"], JsonText(call["text"]))

    def localDelete(self, call: Call) -> None:
        self._local.delete(call["collection"], call["key"])

    def _follow(self, replica: Replica) -> object:
        self._replica, self._seen = replica, replica.snapshot
        threading.Thread(target=self._record, daemon=True).start()
        return self.status({})

    def _validate(self, candidate: Snapshot) -> None:
        self._validated.append(candidate.revision)
        for collection, key, value in candidate.changes(Snapshot()):
            if value is not None and value.text == self._reject_text:
                raise ValueError(f"{collection}/{key} is invalid")

    def _record(self) -> None:
        for snapshot in self._replica.watch():
            changes = [
                {"collection": collection, "key": key}
                | ({"type": "put", "text": value.text} if value else {"type": "delete"})
                for collection, key, value in snapshot.changes(self._seen)
            ]
            if changes:
                self._steps.append({"revision": snapshot.revision, "changes": changes})
            self._seen = snapshot

    def _wait_for_recorder(self) -> None:
        while self._replica.snapshot.changes(self._seen):
            time.sleep(0.001)

    def status(self, call: Call) -> object:
        status = self._replica.status
        return {
            "state": status.state,
            "revision": status.revision,
            "confirmedAt": status.confirmed_at and status.confirmed_at.isoformat(),
            "problem": status.problem and describe(status.problem),
            "storageProblem": status.storage_problem,
        }

    def ring(self, call: Call) -> object:
        return self._replica.ring

    def validated(self, call: Call) -> object:
        return self._validated

    def dump(self, call: Call) -> object:
        snapshot = self._replica.snapshot
        collections = {
            name: {key: entry_of(value) for key, value in values.items()}
            for name, values in snapshot.collections.items()
        }
        return {"revision": snapshot.revision, "collections": collections}

    def get(self, call: Call) -> object:
        data = self._replica.snapshot.get(call["collection"], call["key"], ...)
        return None if data is ... else {"value": data}

    def index(self, call: Call) -> object:
        values = self._replica.snapshot.collection(call["collection"])
        objects = {key: value.data for key, value in values.items() if value.text.startswith("{")}
        return [key for key, data in objects.items() if data.get(call["member"]) == call["value"]]

    def steps(self, call: Call) -> object:
        self._wait_for_recorder()
        return [self._steps.pop(0) for _ in range(len(self._steps))]

    def listen(self, call: Call) -> None:
        fault, started = call["fault"], threading.Event()

        def run() -> None:
            for snapshot in self._replica.watch():
                started.set()
                is_bad = any(each and each.text == '"bad"' for _, _, each in snapshot.changes(Snapshot()))
                if fault == "throw":
                    raise RuntimeError("This listener always fails")
                if fault == "throwOnBad" and is_bad:
                    threading.Thread(target=run_after, args=(snapshot,), daemon=True).start()
                    raise RuntimeError("cannot apply bad")
                if fault == "hangOnBad" and is_bad:
                    self._resumed.wait()
                if fault in ("block", "slow"):
                    time.sleep(5)

        def run_after(failed: Snapshot) -> None:
            """An exception ends the loop, so the program starts a new one after the next change."""
            while not self._replica.snapshot.changes(failed):
                time.sleep(0.01)
            run()

        threading.Thread(target=run, daemon=True).start()
        started.wait()

    def resume(self, call: Call) -> None:
        self._resumed.set()

    def answer(self, call: Call) -> object:
        return self._probe.answer(call["answers"])

    def count(self, call: Call) -> None:
        self._requests.answer = call["requests"]

    def probes(self, call: Call) -> object:
        return self._probe.calls

    def mutate(self, call: Call) -> object:
        before = json.dumps(self.get(call))
        collections: Any = self._replica.snapshot.collections
        collections[call["collection"]][call["key"]].data.clear()
        with suppress(TypeError):
            del collections[call["collection"]][call["key"]]
        with suppress(TypeError):
            del collections[call["collection"]]
        return "rejected" if json.dumps(self.get(call)) == before else "changed"

    def interrupt(self, call: Call) -> None:
        pass

    def reached(self, call: Call) -> object:
        self._replica.reached(call["revision"], call["timeoutMs"] / 1000)
        self._wait_for_recorder()
        return self.status(call)

    def confirm(self, call: Call) -> None:
        self._replica.confirm(call["revision"])

    def reject(self, call: Call) -> None:
        self._replica.reject(call["revision"], call["reason"])

    def fail(self, call: Call) -> None:
        self._replica.fail(call["revision"], call["reason"])

    def close(self, call: Call) -> None:
        self._replica.close()


def entry_of(value: Value) -> object:
    entry = {
        "text": value.text,
        "revision": value.revision,
        "timestamp": ms_of(value.timestamp),
        "from": value.source,
        "expiresAt": ms_of(value.expires_at),
        "lease": value.lease,
    }
    return {name: member for name, member in entry.items() if member is not None}


def ms_of(moment: datetime | None) -> int | None:
    return None if moment is None else round(moment.timestamp() * 1000)


def describe(error: Exception) -> object:
    code = error.code if isinstance(error, ChangewellError) else type(error).__name__
    return {"code": code, "message": str(error)}


def answer(handle: Handle, call: Call, output: threading.Lock) -> None:
    try:
        outcome = {"result": getattr(handle, call["call"])(call)}
    except Exception as error:
        outcome = {"error": describe(error)}
    with output:
        print(json.dumps({"id": call["id"], **outcome}), flush=True)


def use_hosts(path: Path) -> None:
    addresses = {name: address for address, name in map(str.split, path.read_text().splitlines())}
    resolve = socket.getaddrinfo

    def resolve_known(host: Any, *args: Any, **options: Any) -> Any:
        if host not in addresses and not re.fullmatch(r"[\d.]+|.*:.*", host):
            raise socket.gaierror(f"unknown host name {host}")
        return resolve(addresses.get(host, host), *args, **options)

    socket.getaddrinfo = resolve_known


def main() -> None:
    for argument in sys.argv[1:]:
        use_hosts(Path(argument.removeprefix("--hosts=")))
    handles: dict[str, Handle] = {}
    output = threading.Lock()
    for call in map(json.loads, sys.stdin.buffer):
        if call["call"] == "exit":
            break
        if call["call"] == "crash":
            output.acquire()
            raise RuntimeError("The adapter crashes")
        handle = handles.setdefault(call["replica"], Handle())
        threading.Thread(target=answer, args=(handle, call, output), daemon=True).start()
    # Python aborts if a thread is writing to standard output at the exit.
    output.acquire()


if __name__ == "__main__":
    main()
