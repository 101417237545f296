"""Operations on a socket that work in every thread, also with TLS and gevent."""

import _socket
import selectors
import socket
from contextlib import suppress
from typing import Any


def is_readable(channel: socket.socket, seconds: float) -> bool:
    """Wait for bytes, or for the end of the connection."""
    # The default selector has a descriptor, which a forked child would inherit.
    with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
        selector.register(channel, selectors.EVENT_READ)
        return bool(selector.select(seconds))


def shut_down(channel: socket.socket) -> None:
    """End the connection for all threads and processes."""
    with suppress(OSError, TypeError):
        _socket.socket.shutdown(_plain(channel), socket.SHUT_RDWR)


def drop(channel: socket.socket) -> None:
    """Close the descriptor of this process, and send nothing."""
    with suppress(OSError, TypeError):
        _socket.socket.close(_plain(channel))


def _plain(channel: socket.socket) -> Any:
    """Return the socket for the methods of the base class, which raise TypeError if gevent has closed it.

    The methods of SSLSocket and of gevent change state that belongs to another thread.
    """
    return getattr(channel, "_sock", channel)
