import math
import os
import socket
import threading
import unittest
from unittest.mock import patch

from test_replica import URL, consumers, put, wait_for

from changewell import Consumer, Replica, Snapshot
from changewell._websocket import WebSocket

CLOSE = b"\x88\x00"


class FrameTest(unittest.TestCase):
    def setUp(self) -> None:
        self.channel, self.node = socket.socketpair()
        self.node.settimeout(60)
        self.addCleanup(self.channel.close)
        self.addCleanup(self.node.close)

    def test_reads_frames_that_start_in_the_buffer_of_the_response(self) -> None:
        frames = b"\x01\x7e\x00\x02ab" + b"\x89\x00" + b"\x80\x7f" + (2).to_bytes(8, "big") + b"cd" + CLOSE
        for split in range(len(frames)):
            self.setUp()
            self.node.sendall(frames[split:])
            self.assertEqual(b"".join(WebSocket(self.channel, frames[:split], math.inf).chunks()), b"abcd")
            self.assertEqual(self.node.recv(100)[:2], b"\x8a\x80", "a pong")

    def test_still_reads_after_the_node_has_stopped_reading(self) -> None:
        websocket = WebSocket(self.channel, b"", math.inf)
        while websocket.send(bytes(30_000)):
            pass
        self.node.sendall(b"\x81\x02ab" + CLOSE)
        self.assertEqual(b"".join(websocket.chunks()), b"ab")

    def test_closes_although_the_node_has_stopped_reading(self) -> None:
        websocket = WebSocket(self.channel, b"", math.inf)
        with self.assertRaises(BlockingIOError):
            while True:
                self.channel.send(bytes(1000))
        websocket.close()
        self.assertRaises(ConnectionResetError, list, websocket.chunks())

    def test_a_child_neither_writes_to_the_connection_of_its_parent_nor_ends_it(self) -> None:
        websocket = WebSocket(self.channel, b"", math.inf)
        if (pid := os.fork()) == 0:
            try:
                websocket.send(b"child")
                websocket.close()
            finally:
                os._exit(0)
        os.waitpid(pid, 0)
        self.assertTrue(websocket.send(b""))
        self.assertEqual(self.node.recv(100)[:2], b"\x81\x80")


class GoodbyeTest(unittest.TestCase):
    @patch("changewell._replica._STOP_REPORT_SECONDS", 60)
    def test_gets_its_answer_while_validate_blocks(self) -> None:
        entered, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def validate(snapshot: Snapshot) -> None:
            if snapshot.get("settings", "blocks"):
                entered.set()
                released.wait()

        replica = Replica(URL, "acme", validate=validate, consumer=Consumer("blocked")).open()
        wait_for(lambda: consumers("blocked"))
        put("blocks", True)
        entered.wait(60)
        with patch.object(replica._client, "call") as request:
            replica.close()
        request.assert_not_called()
        self.assertTrue(replica._reporter_ended and replica._reporter_ended.is_set())
        self.assertEqual(consumers("blocked"), [])
