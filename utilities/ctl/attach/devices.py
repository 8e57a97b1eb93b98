# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Starts pvrdma-vm before a VM's QEMU, and stops it afterwards.

A VM manager reports the end of a VM that failed to start, too.  That VM may
name the port of one that runs, so a file records whom a device was started
for, and only that VM stops the device."""
import argparse
import contextlib
import json
import os
import select
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Optional, Union

from . import PORT_NAME, SOCKET_DIR, Error, complain, printable, reason, run
from . import owner

TIMEOUT_S = 30
STOP_TIMEOUT_S = 30
DATABASE_TIMEOUT_S = 120        # Counts from the start of the agent.

# A crashed host loses its ports 30 s after the claim at the latest.  The rest
# is for a database that has lost a server with that host.
CLAIM_TIMEOUT_S = 90

# The longest time from the announcement of a state to the start for it.
INCOMING_S = 120

# A device that lacks its port reports an ERRNO, as sd_notify(3) has it.  Any
# other device that is not ready is taken to be slow, and gets SLOW_FACTOR
# times the limit.
SLOW_FACTOR = 4
SILENCE = 'it has logged nothing; check whether the host is overloaded'

# Not SOCKET_DIR, which the devices may write.
CLAIMS_DIR = Path('/run/pvrdma-vm-unit')
CLAIM_VERSION = 1

Claim = dict[str, Any]


class Unit:
    """The device as the unit pvrdma-vm@PORT."""

    def __init__(self, port: str) -> None:
        self.name = f'pvrdma-vm@{port}.service'
        self.claim_file = CLAIMS_DIR / port
        self.remedy = f'systemctl stop {self.name}'

    def holds(self, question: str) -> bool:
        return not run('systemctl', question, self.name).returncode

    def is_running(self) -> bool:
        return self.holds('is-active')

    def lacks_port(self) -> bool:
        return run('systemctl', 'show', '--value', '--property=StatusErrno',
                   self.name).stdout.strip() not in ('', '0')

    def start(self, timeout_s: float) -> Claim:
        since = f'--since=@{time.time():.6f}'

        def read_log() -> str:
            run('journalctl', '--sync')
            return run('journalctl', '--quiet', '--output=cat', since,
                       f'_SYSTEMD_UNIT={self.name}').stdout

        # Each further "systemctl start" joins the job of the first.
        for problem in waits(timeout_s, self.lacks_port):
            with contextlib.suppress(subprocess.TimeoutExpired):
                result = run('systemctl', 'start', self.name,
                             timeout_s=timeout_s)
                if not result.returncode:
                    return {}
                problem, fallback = 'does not start', reason(result)
                break
        else:
            fallback = f'{SILENCE}, and see "journalctl -u {self.name}"'
        self.stop({})
        raise Error(f'{problem}: {last_words(read_log()) or fallback}')

    def stop(self, _claim: Claim) -> None:
        """Leaves a unit that the operator has enabled.  The unit is ordered
        before libvirt's, whose own stop may be waiting for this one."""
        if not self.holds('is-enabled'):
            run('systemctl', 'stop', '--job-mode=ignore-dependencies',
                self.name)
            run('systemctl', 'reset-failed', self.name)


class Notices:
    """What a device has sent to 'sock', its NOTIFY_SOCKET."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.latest: dict[bytes, bytes] = {}

    def is_ready(self) -> bool:
        return self.latest.get(b'READY') == b'1'

    def lacks_port(self) -> bool:
        return self.latest.get(b'ERRNO', b'0') != b'0'

    def wait(self, pidfd: int, timeout_s: float) -> bool:
        """Waits until the device is ready or has ended.  Returns True if it
        has ended."""
        deadline = time.monotonic() + timeout_s
        while (not self.is_ready()
               and (left_s := deadline - time.monotonic()) > 0):
            events = select.select([self.sock, pidfd], [], [], left_s)[0]
            if pidfd in events:
                return True
            if events:
                name, _, value = self.sock.recv(64).partition(b'=')
                self.latest[name] = value
        return False


class Process:
    """The device as a plain process: for a user's own libvirtd, and on a host
    without systemd.  Its log is beside its socket."""

    def __init__(self, bindir: Path, port: str, path: Path) -> None:
        self.command = [str(bindir / 'pvrdma-vm'), f'--port={port}',
                        f'--socket={path}']
        self.path = path
        self.log = path.with_suffix('.log')
        self.claim_file = path.with_suffix('.claim')
        self.remedy = f'end the pvrdma-vm that listens on {path}'

    def is_running(self) -> bool:
        """A stream socket that listens refuses a datagram socket for its type,
        and its server sees no client."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
            try:
                probe.connect(str(self.path))
            except (FileNotFoundError, ConnectionRefusedError):
                return False
            except OSError:
                pass
        return True

    def read_log(self) -> str:
        return self.log.read_text(errors='replace')

    def start(self, timeout_s: float) -> Claim:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as ready, \
                open(self.log, 'wb') as log:
            ready.bind('')              # Linux chooses an abstract name.
            device = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd='/', start_new_session=True,
                env={**os.environ,
                     'NOTIFY_SOCKET': '@' + ready.getsockname()[1:].decode()})
            claim = {'pid': device.pid, 'born': birth(device.pid)}
            ended = os.pidfd_open(device.pid)
            notices = Notices(ready)
            for problem in waits(timeout_s, notices.lacks_port):
                has_ended = notices.wait(ended, timeout_s)
                if has_ended or notices.is_ready():
                    problem = 'does not start'
                    break
            os.close(ended)
        if notices.is_ready():
            return claim
        self.stop(claim)
        device.wait()
        fallback = f'exit status {device.returncode}' if has_ended else SILENCE
        raise Error(f'{problem}: {last_words(self.read_log()) or fallback}')

    def stop(self, claim: Claim) -> None:
        with contextlib.suppress(ProcessLookupError, FileNotFoundError), \
                contextlib.ExitStack() as stack:
            if 'pid' not in claim:
                return                  # The operator has started it.
            pidfd = os.pidfd_open(claim['pid'])
            stack.callback(os.close, pidfd)
            if birth(claim['pid']) == claim['born']:
                for number in signal.SIGTERM, signal.SIGKILL:
                    signal.pidfd_send_signal(pidfd, number)
                    if select.select([pidfd], [], [], STOP_TIMEOUT_S)[0]:
                        break


def waits(timeout_s: float, lacks_port: Callable[[], bool]) -> Iterator[str]:
    """Yields once for each wait of 'timeout_s' that a starting device gets.
    The value is the problem to report if no wait follows."""
    for n in range(1, SLOW_FACTOR + 1):
        yield f'is not ready after {n * timeout_s:g} s'
        if lacks_port():
            return


def birth(pid: int) -> str:
    """Returns the start time, which tells processes of one pid apart."""
    return Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()[19]


def last_words(log: str) -> str:
    """A unit that systemd restarts says the same each time."""
    return '; '.join(list(dict.fromkeys(log.strip().splitlines()))[-5:])


def ask_agent(*words: str) -> Optional[dict[str, Any]]:
    """Returns None if the agent does not answer, does not know the command,
    or may not be asked by this user."""
    try:
        return dict(json.loads(run(
            'ovs-appctl', f'--timeout={TIMEOUT_S}', '--target=ovs-pvrdmad',
            '--', *words).stdout))
    except (OSError, ValueError):
        return None


def claim_port(port: str, timeout_s: float) -> None:
    """Returns when a VM may boot on the device of 'port', or raises Error.
    Without a first answer the port comes with the guest's driver."""
    deadline = time.monotonic() + timeout_s
    reply = ask_agent('pvrdma/claim', port)
    while reply and reply['answer'] != 'ready':
        if reply['answer'] == 'refused':
            raise Error(f'port {port} is refused: {reply["reason"]}')
        if time.monotonic() >= deadline:
            raise Error(f'port {port} has not come to this host within '
                        f'{timeout_s:g} s: {reply["reason"]}')
        time.sleep(0.25)
        reply = ask_agent('pvrdma/claim', port) or {
            'answer': 'waiting', 'reason': 'the agent has stopped answering '
            'for it; see the log of ovs-pvrdmad'}


def await_database(timeout_s: float, restores: bool = False) -> None:
    """A saved VM is refused while the agent lacks the cluster's database.  Any
    other VM can start without, so the end of the wait is no error.  After a
    boot each VM waits, and the limit holds for all of them together."""
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        health = ask_agent('pvrdma/health') or {}
        if 'starting_ms' in health:
            if health['starting_ms'] >= 1000 * timeout_s:
                return
        elif not (restores and health.get('database_away')):
            return
        time.sleep(0.5)


class Device:
    def __init__(self, bindir: Path, port: str, path: Path, vm: str) -> None:
        """'path' is the device's socket; 'vm' is any name of the VM."""
        self.port = port
        self.vm = vm
        self.path = path
        self.service: Union[Unit, Process] = (
            Unit(port) if path == SOCKET_DIR / f'{port}.sock'
            and os.path.isdir('/run/systemd/system')
            else Process(bindir, port, path))
        self.file = self.service.claim_file
        self.incoming = self.file.with_name(self.file.name + '@incoming')

    def announce_state(self) -> None:
        """Notes that the VM's next QEMU loads a state."""
        self.file.parent.mkdir(0o755, parents=True, exist_ok=True)
        self.incoming.touch()

    def take_announcement(self) -> bool:
        """Returns True once after announce_state().  An announcement expires,
        since the manager does not report a start that it has given up."""
        try:
            age_s = time.time() - self.incoming.stat().st_mtime
            self.incoming.unlink()
        except FileNotFoundError:
            return False
        return age_s < INCOMING_S

    def claim(self) -> Claim:
        with contextlib.suppress(FileNotFoundError, ValueError):
            return dict(json.loads(self.file.read_text()))
        return {}

    def start(self, timeout_s: float, user: Optional[int]) -> None:
        """Returns when the device has its port and listens for QEMU, which
        runs as 'user' or as root."""
        self.file.parent.mkdir(0o755, parents=True, exist_ok=True)
        try:
            claim = (self.claim() if self.service.is_running()
                     else self.service.start(timeout_s))
        except Error as error:
            raise Error(f'the device of port {self.port} {error}') from None
        if claim.get('vm', self.vm) != self.vm:
            raise Error(f'the device of port {self.port} serves another VM, '
                        f'"{claim["vm"]}"; give each VM a port of its own.  '
                        f'If that VM is down: {self.service.remedy}')
        owner.admit(self.path, user)
        self.file.write_text(json.dumps(
            {**claim, 'version': CLAIM_VERSION, 'vm': self.vm}))

    def stop(self) -> None:
        claim = self.claim()
        if claim.get('vm') == self.vm:
            self.service.stop(claim)
            self.file.unlink()


def main(bindir: Path, words: list[str]) -> int:
    """The program pvrdma-vm-unit."""
    parser = argparse.ArgumentParser(
        prog='pvrdma-vm-unit', description="Starts or stops a VM's devices.")
    parser.add_argument('--vm', default='', help='any name of the VM')
    parser.add_argument('--timeout', type=float, default=TIMEOUT_S,
                        metavar='SECS', help='the longest wait for a port')
    parser.add_argument('--database-timeout', type=float, metavar='SECS',
                        default=DATABASE_TIMEOUT_S, help='how long after the '
                        "agent's start to wait for the cluster's database")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument('--restore', action='store_true', help='the VM is a '
                      'saved one, so wait for that database at any time')
    kind.add_argument('--boot', action='store_true', help='the VM boots, so '
                      'claim the ports for this host')
    parser.add_argument('--claim-timeout', type=float, metavar='SECS',
                        default=CLAIM_TIMEOUT_S, help='the longest wait of '
                        '--boot for a port that another host has')
    parser.add_argument('--user', help="the user of the VM's QEMU (root)")
    parser.add_argument('action', choices=('start', 'stop', 'admit'))
    parser.add_argument('ports', nargs='+', metavar='PORT')
    options = parser.parse_args(words)
    for port in options.ports:
        if not PORT_NAME.fullmatch(port):
            parser.error(f'"{printable(port)}" cannot name a unit; give '
                         'the port a name of letters, digits, "_", "." and '
                         '"-"')
    try:
        user = owner.find_user(options.user) if options.user else None
        if options.action == 'admit':
            for port in options.ports:
                owner.admit(SOCKET_DIR / f'{port}.sock',
                            owner.of_libvirt() if user is None else user)
            return 0
        with contextlib.ExitStack() as started:
            for port in options.ports:
                device = Device(bindir, port, SOCKET_DIR / f'{port}.sock',
                                options.vm)
                if options.action == 'start':
                    device.start(options.timeout, user)
                started.callback(device.stop)
            if options.action == 'start':
                await_database(options.database_timeout, options.restore)
                for port in options.ports if options.boot else ():
                    claim_port(port, options.claim_timeout)
                started.pop_all()
    except (Error, OSError) as error:
        complain(parser.prog, str(error))
        return 1
    return 0
