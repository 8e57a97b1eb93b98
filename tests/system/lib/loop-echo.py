# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An echo server on asyncio, until SIGTERM: ADDRESS CONNECTIONS."""
import asyncio
import ctypes
import signal
import sys
from pathlib import Path


class Pointer(ctypes.c_void_p):
    """ctypes would turn a result of the base class into an int."""


VERBS = ctypes.CDLL('./loop-echo.so')
VERBS.end_listen.restype = VERBS.end_open.restype = Pointer
MESSAGE = ctypes.create_string_buffer(1 << 17)


def echo(end):
    size = VERBS.end_receive(end, MESSAGE)
    if size >= 0:
        VERBS.end_send(end, MESSAGE, size)


async def serve(address, n_connections):
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    listener = VERBS.end_listen(address.encode())
    Path('listening').touch()
    for _ in range(int(n_connections)):
        end = await asyncio.to_thread(VERBS.end_open, None, listener)
        loop.add_reader(VERBS.end_get_fd(end), echo, end)
    loop.add_signal_handler(signal.SIGTERM, ended.set)
    await ended.wait()


asyncio.run(serve(*sys.argv[1:]))
