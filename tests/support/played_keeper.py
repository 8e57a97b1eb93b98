# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A keeper that says to a worker what a release's keeper has said."""
import contextlib
import os
import queue
import socket
import subprocess
import threading

from commands import scaled
from sample_qemu import SOCKETS

SLOT = b'\1\0\0\0'
RAM_SHARED = b'\2'


class Keeper:
    """Runs 'program' as a worker.  'transcript' is the text of a keeper.txt,
    which gives its arguments, and the bytes of each message."""

    def __init__(self, program, transcript):
        arguments, *lines = [line.split() for line in transcript.splitlines()
                             if not line.startswith('#')]
        self.messages = {name: bytes.fromhex(kind + slot)
                         for _, kind, slot, name in lines}
        self.names = {data: name for name, data in self.messages.items()}
        self.path = arguments[arguments.index('--socket') + 1]
        self.slots = {}         # Descriptors, by the bytes of their SLOT.
        self.listeners = {name: self.listen(name, self.path + suffix)
                          for name, suffix in SOCKETS.items()}
        self.heard = queue.Queue()
        self.on_left = self.serve

        self.inspector, far_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        self.keep('inspector', far_end.detach())
        self.sock, self.worker_end = socket.socketpair(
            type=socket.SOCK_SEQPACKET)
        fd = self.worker_end.fileno()
        self.worker = subprocess.Popen(
            [program, *(word.replace('FD', str(fd))
                        .replace('UID', str(os.getuid()))
                        for word in arguments)], pass_fds=[fd])
        self.threads = [threading.Thread(target=target, daemon=True)
                        for target in (self.hear, self.inspect)]
        for thread in self.threads:
            thread.start()

    def __enter__(self):
        return self

    def __exit__(self, exception, *_):
        self.worker.terminate()
        try:
            status = self.worker.wait(scaled(30))
        finally:
            self.worker.kill()
        self.worker_end.close()
        self.inspector.shutdown(socket.SHUT_RDWR)
        for thread in self.threads:
            thread.join()
        for fd in self.slots.values():
            os.close(fd)
        for sock in self.sock, self.inspector, *self.listeners.values():
            sock.close()
        assert exception or not status, status

    def listen(self, name, path):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(path)
        listener.listen()
        listener.setblocking(False)
        self.keep(name + '-listener', os.dup(listener.fileno()))
        return listener

    def keep(self, name, fd):
        """Takes ownership of 'fd'."""
        self.slots[self.messages[name]] = fd

    def hear(self):
        with contextlib.suppress(ConnectionError):      # The worker has ended.
            self.hear_all()

    def hear_all(self):
        while (received := socket.recv_fds(self.sock, 64, 1))[0]:
            data, fds = received[:2]
            if len(data) == 8 and data.startswith(SLOT):
                if data in self.slots:
                    os.close(self.slots.pop(data))
                self.slots.update((data, fd) for fd in fds)
                continue
            name = self.names.get(data, data.hex())
            if name == 'LEFT':
                self.on_left()
            self.heard.put(name)

    def inspect(self):
        """Plays pvrdma-inspect."""
        while (received := socket.recv_fds(self.inspector, 1, 2))[0]:
            for fd in received[1]:
                os.close(fd)
            self.inspector.send(RAM_SHARED * (len(received[1]) == 2))

    def say(self, name):
        self.sock.send(self.messages[name])

    def expect(self, *names):
        for name in names:
            heard = self.heard.get(timeout=scaled(60))
            assert heard == name, (heard, name)

    def serve(self, how='SERVE'):
        for data, fd in list(self.slots.items()):
            socket.send_fds(self.sock, [data], [fd])
        self.say(how)

    def reload(self):
        self.say('LEAVE')
        self.expect('LEFT', 'SERVING')

    def journal(self):
        fd = self.slots[self.messages['journal']]
        return os.pread(fd, os.fstat(fd).st_size, 0)

    def inherit(self, qemu, journal):
        """Fills the slots as a worker would that has served 'qemu'."""
        for name, listener in self.listeners.items():
            connection = listener.accept()[0]
            connection.setblocking(False)
            self.keep(name, connection.detach())
        fd = os.memfd_create('journal')
        os.write(fd, journal)
        self.keep('journal', fd)
        self.keep('uar', os.memfd_create('uar', os.MFD_ALLOW_SEALING))
        self.keep('ram', os.dup(qemu.ram_fd))
        for number, fd in enumerate(qemu.vectors):
            self.keep('vector%d' % number, os.dup(fd))
