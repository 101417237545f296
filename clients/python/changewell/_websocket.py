"""The client side of RFC 6455, without extensions."""

import base64
import codecs
import hashlib
import os
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPResponse
from itertools import cycle
from typing import NoReturn

from ._channel import is_readable, shut_down
from ._threads import RLock

_CONTINUATION, _TEXT, _BINARY, _CLOSE, _PING, _PONG = 0x0, 0x1, 0x2, 0x8, 0x9, 0xA
_OPCODE_BITS, _RESERVED_BITS, _FINAL_BIT, _MASK_BIT = 0x0F, 0x70, 0x80, 0x80
_SHORT_MAX, _LENGTH_16 = 125, 126
_NORMAL, _DAMAGED, _NOT_TEXT, _NOT_UTF8 = 1000, 1002, 1003, 1007
_VALID_CODES = (range(1000, 1004), range(1007, 1015), range(3000, 5000))
_KEY_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"


def upgrade_headers() -> dict[str, str]:
    return {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
    }


def check_upgrade(response: HTTPResponse, request_headers: dict[str, str]) -> None:
    """Check a response with status 101 against its request (section 4.1)."""
    key = request_headers.get("Sec-WebSocket-Key", "") + _KEY_SUFFIX
    proof = base64.b64encode(hashlib.sha1(key.encode(), usedforsecurity=False).digest()).decode()
    options = [each.strip() for each in response.getheader("Connection", "").lower().split(",")]
    if (
        "upgrade" not in options
        or response.getheader("Upgrade", "").strip().lower() != "websocket"
        or response.getheader("Sec-WebSocket-Accept", "").strip() != proof
        or response.getheader("Sec-WebSocket-Extensions")
        or response.getheader("Sec-WebSocket-Protocol")
    ):
        raise ValueError("the response is not a WebSocket")


class WebSocket:
    """One thread can read while others send.

    OpenSSL allows only one call at a time for a connection. Each call therefore has a lock, and never
    blocks. With gevent, only such calls work in another thread.
    """

    def __init__(self, channel: socket.socket, received: bytes, deadline: float) -> None:
        """`received` has the bytes that were read together with the response."""
        channel.setblocking(False)
        self._channel = channel
        self._received = bytearray(received)
        self._deadline = deadline
        self._silence_seconds: float | None = None
        self._lock = RLock()
        self._pid = os.getpid()
        self._is_closed = False
        self._has_send_failed = False
        self._is_in_message = False  # True if more fragments follow the current frame.
        self._decoder = codecs.getincrementaldecoder("utf-8")()

    def limit_silence(self, seconds: float) -> None:
        """Renew the deadline after each chunk. Pings do not count: a proxy can send them for a dead node."""
        self._silence_seconds = seconds

    def chunks(self) -> Iterator[bytes]:
        """Yield the bytes of the messages without their borders, and answer control frames."""
        while True:
            opcode, length = self._read_head()
            if opcode == _CLOSE:
                self.close(_answer_to_close(self._read(length)))
                return
            if opcode > _CLOSE:
                payload = self._read(length)
                if opcode == _PING:
                    self._send(_PONG, payload)
                continue
            self._check_text(b"", length)  # An empty frame can end a message.
            while length > 0:
                # A large frame need not be complete.
                chunk = self._read(min(length, len(self._received) or 1))
                length -= len(chunk)
                self._check_text(chunk, length)
                yield chunk
                if self._silence_seconds is not None:
                    self._deadline = time.monotonic() + self._silence_seconds

    def send(self, text: bytes) -> bool:
        """Send a message of less than 64 KiB. After a failure, only reading works."""
        return self._send(_TEXT, text)

    def close(self, code: int = _NORMAL) -> None:
        """Send a Close frame, but wait for no answer, because the node can be dead.

        After this call, no thread uses the socket, so its owner can close it.
        """
        if self._is_open():
            with self._lock:
                self._send(_CLOSE, code.to_bytes(2, "big"))
                self._is_closed = True
                shut_down(self._channel)

    def _fail(self, code: int = _DAMAGED, fault: str = "damaged") -> NoReturn:
        self.close(code)
        raise ValueError(f"a frame of the WebSocket is {fault}")

    def _check_text(self, chunk: bytes, bytes_left: int) -> None:
        try:
            self._decoder.decode(chunk, final=bytes_left == 0 and not self._is_in_message)
        except UnicodeDecodeError:
            self._fail(_NOT_UTF8, "not UTF-8")

    def _read_head(self) -> tuple[int, int]:
        first, length = self._read(2)
        opcode, is_final = first & _OPCODE_BITS, bool(first & _FINAL_BIT)
        if opcode in (_CLOSE, _PING, _PONG):
            is_allowed = is_final and length <= _SHORT_MAX
        else:
            is_allowed = opcode == _CONTINUATION if self._is_in_message else opcode in (_TEXT, _BINARY)
            self._is_in_message = not is_final
        if first & _RESERVED_BITS or length & _MASK_BIT or not is_allowed:
            self._fail()
        if opcode == _BINARY:
            self._fail(_NOT_TEXT, "not text")
        if length > _SHORT_MAX:
            length = int.from_bytes(self._read(2 if length == _LENGTH_16 else 8), "big")
        if length >= 1 << 63:
            self._fail()
        return opcode, length

    def _read(self, count: int) -> bytes:
        while len(self._received) < count:
            self._received += self._receive()
        taken = bytes(self._received[:count])
        del self._received[:count]
        return taken

    def _receive(self) -> bytes:
        while True:
            # The read comes first, because the selector does not see the bytes that OpenSSL holds.
            with self._lock, suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
                if self._is_open() and (received := self._channel.recv(1 << 16)):
                    return received
                raise ConnectionResetError("the node closed the WebSocket")
            seconds = self._deadline - time.monotonic()
            if seconds <= 0 or not is_readable(self._channel, seconds):
                raise TimeoutError("timed out")

    def _send(self, opcode: int, payload: bytes) -> bool:
        """A full buffer is a failure, because it holds hundreds of reports that the node has not read."""
        rest = _frame_of(opcode, payload)
        with self._lock:
            if self._has_send_failed or not self._is_open():
                return False
            with suppress(OSError):
                while rest and (count := self._channel.send(rest)):
                    rest = rest[count:]
            self._has_send_failed = bool(rest)
        return not rest

    def _is_open(self) -> bool:
        """In a forked child, the connection belongs to the parent."""
        return not self._is_closed and self._pid == os.getpid()


def _answer_to_close(payload: bytes) -> int:
    try:
        payload[2:].decode()
    except UnicodeDecodeError:
        return _NOT_UTF8
    code = int.from_bytes(payload[:2], "big") if payload else _NORMAL
    return code if any(code in codes for codes in _VALID_CODES) else _DAMAGED


def _frame_of(opcode: int, payload: bytes) -> bytes:
    if len(payload) > _SHORT_MAX:
        head = bytes([_FINAL_BIT | opcode, _MASK_BIT | _LENGTH_16]) + len(payload).to_bytes(2, "big")
    else:
        head = bytes([_FINAL_BIT | opcode, _MASK_BIT | len(payload)])
    mask = os.urandom(4)
    return head + mask + bytes(each ^ key for each, key in zip(payload, cycle(mask)))
