# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""QEMU's part in a migration, as pvrdma-vm sees it on two of its sockets."""
import contextlib
import fcntl
import mmap
import os
import socket
import struct

from commands import scaled

GET_FEATURES, SET_FEATURES, SET_LOG_BASE, GET_VRING_BASE = 1, 2, 6, 11
SET_VRING_CALL, SET_VRING_ENABLE, RESET_DEVICE = 13, 18, 34
SET_STATE_FD, CHECK_STATE = 42, 43
NEED_REPLY = 1 | 8
LOG_ALL = 1 << 26
LOG_SIZE = 256 << 10            # For 8 GiB.


def connect(path):
    sock = socket.socket(socket.AF_UNIX)
    sock.settimeout(scaled(90))
    sock.connect(path)
    return sock


def make_log(size, seals=fcntl.F_SEAL_SHRINK):
    fd = os.memfd_create('log', os.MFD_ALLOW_SEALING)
    os.ftruncate(fd, size)
    fcntl.fcntl(fd, fcntl.F_ADD_SEALS, seals)
    return fd


class Carrier:
    """The methods that can be refused return something false then."""

    def __init__(self, path):
        self.qtest = connect(path + '.pci')
        self.vhost = connect(path + '.vhu')
        self.table = bytearray(48)      # Of MSI-X.
        self.pending = 0                # Its pending bits.
        self.address = 0                # In port 0xcf8.
        self.call(SET_VRING_CALL, struct.pack('Q', 0x101))

    def close(self):
        self.vhost.close()
        self.qtest.close()

    def call(self, request, payload=b'', *fds):
        """Returns whether the answer is zero."""
        self.send(request, payload, *fds)
        return self.receive(request)

    def send(self, request, payload, *fds):
        socket.send_fds(self.vhost, [struct.pack(
            'III', request, NEED_REPLY, len(payload)) + payload], fds)

    def receive(self, request):
        answer = self.vhost.recv(20)
        assert struct.unpack_from('I', answer) == (request,), answer
        return not any(answer[12:])

    def execute(self, word, *arguments):
        if word == 'write':
            self.table[:] = bytes.fromhex(arguments[2][2:])
        elif word == 'outl' and arguments[0] == '0xcf8':
            self.address = int(arguments[1], 16)
        return {'inl': f'OK {self.address:#x}',
                'read': 'OK 0x' + self.table.hex(),
                'readl': f'OK {self.pending:#x}'}.get(
                    word, 'FAIL ' + word if '-' in word else 'OK')

    def answer_qtest(self):
        """Waits for commands, and runs all that have come."""
        text = self.qtest.recv(1 << 20).decode()
        self.qtest.sendall(''.join(self.execute(*line.split()) + '\n'
                                   for line in text.splitlines()).encode())

    def start(self):
        self.end_log()
        self.enable()

    def enable(self):
        self.call(SET_VRING_ENABLE, struct.pack('II', 0, 1))
        self.call(GET_FEATURES)

    def stop(self, answers=True):
        """A plain "migrate" 'answers' no qtest command any more."""
        self.call(GET_VRING_BASE, bytes(8))
        if answers:
            self.answer_qtest()

    def begin_log(self):
        """Returns the log."""
        fd = make_log(LOG_SIZE)
        log = mmap.mmap(fd, LOG_SIZE)
        self.call(SET_LOG_BASE, struct.pack('QQ', LOG_SIZE, 0), fd)
        os.close(fd)
        return self.call(SET_FEATURES, struct.pack('Q', LOG_ALL)) and log

    def maps_log(self, size, offset, **seals):
        """Does the device map this part of a file of one page?"""
        with open(make_log(4096, **seals), 'rb') as log:
            self.call(SET_LOG_BASE, struct.pack('QQ', size, offset),
                      log.fileno())
            try:
                return fcntl.fcntl(log, fcntl.F_ADD_SEALS, fcntl.F_SEAL_WRITE)
            except OSError:     # A mapping forbids that seal.
                return True

    def end_log(self):
        self.call(SET_FEATURES, bytes(8))

    def open_pipe(self, is_load):
        ends = os.pipe()
        self.call(SET_STATE_FD, struct.pack('II', is_load, 0),
                  ends[not is_load])
        os.close(ends[not is_load])
        return open(ends[is_load], 'wb' if is_load else 'rb')

    def save(self):
        """Returns the image."""
        with self.open_pipe(False) as pipe:
            image = pipe.read()
        return self.call(CHECK_STATE) and image

    def load(self, image):
        with self.open_pipe(True) as pipe:
            pipe.write(image)
        loaded = self.call(CHECK_STATE)
        if loaded:
            self.answer_qtest()
        return loaded


class Mover:
    """Moves a guest between the devices on two sockets.  tell(line) gives it
    a command of vm-monitor.h."""

    def __init__(self, tell, here, there):
        self.tell = tell
        self.paths = [here, there]
        self.source = Carrier(here)
        self.source.start()
        self.destination = None

    @contextlib.contextmanager
    def second_qemu(self):
        """At the end, the QEMU that does not have the guest exits."""
        self.tell('plug ' + self.paths[1])
        self.destination = Carrier(self.paths[1])
        yield self.destination
        self.tell('unplug')
        self.destination.close()

    @contextlib.contextmanager
    def paused(self):
        self.tell('pause')
        self.source.stop()
        yield
        self.source.start()
        self.tell('cont')

    def swap(self):
        self.tell('swap')
        self.source, self.destination = self.destination, self.source
        self.paths.reverse()

    @contextlib.contextmanager
    def moving(self):
        """The block runs between the save and the load, with the image."""
        with self.second_qemu():
            assert self.source.begin_log()
            with self.paused():
                image = self.source.save()
                assert image
                yield image
                assert self.destination.load(image)
                self.swap()

    def move(self):
        with self.moving():
            pass

    def snapshot(self):
        """Returns an image of the VM, which runs on."""
        with self.paused():
            image = self.source.save()
        assert image
        return image

    @contextlib.contextmanager
    def restoring(self, image=None, elsewhere=False, saves=False):
        """The block runs between two QEMUs.  The second loads 'image', or else
        what the first has saved.  With an 'image' the first is killed, unless
        it 'saves' all the same.  The guest's RAM stays as it is."""
        with self.paused():
            if saves or not image:
                saved = self.source.save()
                assert saved
                image = image or saved
            self.tell('swap')
            self.tell('unplug')
            self.source.close()
            yield
            if elsewhere:
                self.paths.reverse()
            self.tell('plug ' + self.paths[0])
            self.tell('swap')
            self.source = Carrier(self.paths[0])
            assert self.source.load(image)

    def restore(self, image=None, elsewhere=False):
        with self.restoring(image, elsewhere):
            pass
