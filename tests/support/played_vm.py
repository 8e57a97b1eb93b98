# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A pvrdma-vm in a sandbox with hosts, and vm-nvme as QEMU and the guest."""
import contextlib
import os
import re
import signal
import subprocess
from pathlib import Path

from commands import on, stopped, wait_for
from ctl import libexec
from vm_nvme import Child

IO = 'op=mix size=16384 depth=8'


class Vm(Child):
    def __init__(self, program, port, address, role, *options, host=None):
        """Without 'host', the port's name begins with its host's."""
        self.name = f'{port}-{host}' if host else port
        self.socket = self.name + '.sock'
        self.program, self.port, self.address = program, port, address
        host = host or port[:2]
        user = on(host, 'id', '-u').strip()     # 0 in a user namespace.
        with open(self.name + '.log', 'w', encoding='utf-8') as log:
            self.device = subprocess.Popen(
                ['on', host, program, '--user', user,
                 '--port', port, '--socket', self.socket, *options],
                stderr=log)
        wait_for('the device', lambda: ': ready at' in self.log())
        if role:
            self.boot(role)

    def boot(self, role):
        self.launch(os.environ['PVRDMA_PROGDIR'] + '/vm-nvme', role,
                    self.socket, self.address)

    def __enter__(self):
        return self

    def __exit__(self, exception, *_):
        self.kill_guest()
        self.device.terminate()
        status = self.device.wait()
        print(self.log())
        assert exception or status == ('keeps crashing' in self.log())
        assert not re.search('the device (exited|died of signal (?!9|15))',
                             self.log())

    def log(self):
        return Path(self.name + '.log').read_text(encoding='utf-8')

    def children(self, pid=None):
        """Returns the name of each child of 'pid', by default the keeper, by
        its pid."""
        pid = pid or self.device.pid
        names = {}
        for child in Path(f'/proc/{pid}/task/{pid}/children').read_text() \
                .split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                names[int(child)] = Path(f'/proc/{child}/comm').read_text()
        return names

    def child(self, name, parent=None):
        return next((pid for pid, its in self.children(parent).items()
                     if its == name + '\n'), None)

    def worker(self):
        pids = [pid for pid, name in self.children().items()
                if name not in ('pvrdma-watchdog\n', 'pvrdma-wake\n')]
        return pids[-1] if len(pids) == 2 else None

    def is_sanitized(self):
        """A sanitizer's own memory spoils the counts of pages."""
        return 'libasan' in Path(f'/proc/{self.worker()}/maps').read_text()

    def connect(self, target):
        self.run('connect to=' + target.address)

    def wait_for_io(self):
        first = self.run('status')
        wait_for('I/O', lambda: self.run('status') != first)

    def ask_to_reload(self):
        return subprocess.run(
            [libexec('pvrdma-reload-vms'), str(self.device.pid)],
            capture_output=True, text=True, check=False)

    @contextlib.contextmanager
    def reloading(self, refusal=None):
        start, old = len(self.log()), self.worker()
        assert not self.ask_to_reload().returncode
        yield
        wait_for('the reload', lambda: 'reloaded' in self.log()[start:])
        assert (refusal or ': reloaded') in self.log()[start:]
        assert (self.worker() == old) == bool(refusal)
        assert refusal or os.path.samefile(self.program,
                                           f'/proc/{self.worker()}/exe')

    def reload(self, refusal=None):
        with self.reloading(refusal):
            pass

    def worker_stopped(self):
        """A running keeper would continue the worker."""
        return stopped(self.device.pid, self.worker())

    def crash(self, signal_number=signal.SIGKILL):
        wait_for('a worker', self.worker)
        old = self.worker()
        os.kill(old, signal_number)
        wait_for('its end', lambda: not Path(f'/proc/{old}').exists())


@contextlib.contextmanager
def exact(guest, target):
    """I/O runs during the block, and must stay exact."""
    guest.connect(target)
    guest.run(f'start n=0 {IO}')
    yield
    guest.wait_for_io()
    guest.run('stop')
    assert guest.disk() == target.disk()

    # Both ends of rdma_cm still know the connection.
    guest.run('disconnect')
    wait_for('the DREQ', lambda: 'queues=0' in target.run('status'))
