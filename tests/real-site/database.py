# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""PostgreSQL on the array's disk, and a client outside of the guest."""
import contextlib
import itertools
import subprocess
import threading
import time

from guest_disk import MOUNT
from machines import output, wait_for
from runner import want

PAUSE_S = 0.1                   # Between commits.


class Database:
    def __init__(self, guest):
        self.guest = guest
        self.psql = ['psql', '-XqAt', '-v', 'ON_ERROR_STOP=1', '-U',
                     'postgres', '-h', guest.address]
        self.numbers = itertools.count()
        self.acknowledged = {}  # The time of each commit, by its number.

    def create(self):
        self.guest.run(
            'mkfs.ext4 -qFL db -b 4096 -E nodiscard /dev/nvme?n1; '
            f'mkdir -p {MOUNT}; '
            f'echo LABEL=db {MOUNT} ext4 _netdev 0 0 >/etc/fstab; '
            f'systemctl daemon-reload; systemctl start {MOUNT}; '
            f'cp -aT /var/lib/new-database {MOUNT}/data; sync')
        self.start()
        output(*self.psql, '-c', 'CREATE TABLE commits (n int)')

    def want_mounted(self):
        """Waits for the end of the boot, and mounts nothing."""
        self.guest.run('systemctl is-system-running --wait; '
                       f'findmnt -no SOURCE {MOUNT} | grep /dev/nvme')

    def start(self):
        self.guest.run('systemctl start database')
        self.want_mounted()

    def stop(self):
        self.guest.run(f'systemctl stop database {MOUNT}')

    def write(self, client):
        """Ends with the client's connection."""
        with contextlib.suppress(BrokenPipeError):
            for n in self.numbers:
                client.stdin.write(
                    b'INSERT INTO commits VALUES (%d) RETURNING n;\n' % n)
                if client.stdout.readline() != b'%d\n' % n:
                    return
                self.acknowledged[n] = time.monotonic()
                time.sleep(PAUSE_S)

    @contextlib.contextmanager
    def writing(self):
        """One connection commits rows for the time of the block."""
        with open(self.guest.path('psql'), 'ab') as log, subprocess.Popen(
                self.psql, bufsize=0, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=log) as client:
            thread = threading.Thread(target=self.write, args=[client])
            thread.start()
            try:
                self.wait_commits()
                yield
            finally:
                client.kill()
                thread.join()

    def wait_commits(self):
        goal = len(self.acknowledged) + 20
        wait_for('commits', lambda: len(self.acknowledged) >= goal)

    def longest_gap(self, since):
        times = [since] + [t for t in self.acknowledged.values() if t > since]
        return max(b - a for a, b in zip(times, times[1:]))

    def check(self):
        """Returns a line for the report."""
        rows = output(*self.psql, '-c', 'SELECT n FROM commits').split()
        lost = sorted(set(self.acknowledged) - set(map(int, rows)))
        want(not lost, f'acknowledged commits are lost: {lost}')
        return f'all {len(self.acknowledged)} acknowledged commits are there'
