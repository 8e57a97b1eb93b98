# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

"""Checks that waits for asynchronous and rdma_cm events restart after a
handler with SA_RESTART, and fail with EINTR after one without."""

import ctypes
import errno
import os
import signal
import threading
import time

ctypes.CDLL("librdmacm.so.1", ctypes.RTLD_GLOBAL)
lib = ctypes.CDLL(None, use_errno=True)


def pointer(function, *args):
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*args))


def send_signals(waiter, handled, last_sent, returned):
    for _ in range(20):
        signal.pthread_kill(waiter, signal.SIGUSR1)
        os.read(handled, 1)
        time.sleep(0.002)
    last_sent.set()
    while not returned.wait(0.01):
        signal.pthread_kill(waiter, signal.SIGUSR2)


def check(wait, source):
    handled, wakeup = os.pipe()
    os.set_blocking(wakeup, False)
    signal.set_wakeup_fd(wakeup)
    last_sent, returned = threading.Event(), threading.Event()
    sender = threading.Thread(
        target=send_signals, daemon=True,
        args=(threading.get_ident(), handled, last_sent, returned))
    sender.start()
    assert wait(source, ctypes.create_string_buffer(64)) == -1
    assert ctypes.get_errno() == errno.EINTR and last_sent.is_set()
    returned.set()
    sender.join()


for number in signal.SIGUSR1, signal.SIGUSR2:
    signal.signal(number, lambda *_: None)
signal.siginterrupt(signal.SIGUSR1, False)
device = ctypes.c_void_p.from_address(
    pointer(lib.ibv_get_device_list, None).value)
check(lib.ibv_get_async_event, pointer(lib.ibv_open_device, device))
check(lib.rdma_get_cm_event, pointer(lib.rdma_create_event_channel))
