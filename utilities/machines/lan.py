# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An Ethernet hub between guests, for programs that exchange QP numbers by
TCP: an RDMA-only vmxnet3 carries no such traffic.

Each QEMU connects a "stream" netdev, which sends a frame behind its length in
four bytes, big endian.
"""
import contextlib
import queue
import socket
import threading
from pathlib import Path

MAX_QUEUED = 256                # Frames for a guest that does not read.


class Lan:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.queues: list[queue.Queue[bytes]] = []
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(path))
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            link = self.listener.accept()[0]
            frames: queue.Queue[bytes] = queue.Queue(MAX_QUEUED)
            self.queues.append(frames)
            for job in self.receive, self.send:
                threading.Thread(target=job, args=(link, frames),
                                 daemon=True).start()

    def receive(self, link: socket.socket, own: queue.Queue[bytes]) -> None:
        with contextlib.suppress(OSError), link.makefile('rb') as stream:
            while header := stream.read(4):
                size = int.from_bytes(header, 'big')
                frame = stream.read(size)
                if len(header) + len(frame) < 4 + size:
                    break
                for frames in list(self.queues):
                    if frames is not own:
                        with contextlib.suppress(queue.Full):
                            frames.put_nowait(header + frame)

    def send(self, link: socket.socket, frames: queue.Queue[bytes]) -> None:
        with contextlib.suppress(OSError), link:
            while True:
                link.sendall(frames.get())
        self.queues.remove(frames)
