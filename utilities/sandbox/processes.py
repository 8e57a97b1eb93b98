# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Processes of a sandbox: started, watched, and all ended at its end.

Daemons are children of the sandbox's process and die with it.  Whatever
COMMAND leaves behind becomes a child of it too (it is their subreaper), so
that at the end everything can be taken down by pid, and nothing else.
"""
import ctypes
import os
import signal
import socket
import subprocess
import sys
import time

from tool import Unavailable, find_program

START_TIMEOUT_S = 60
STOP_TIMEOUT_S = 10
PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
CLONE_NEWNET = 0x40000000
CLONE_NEWUTS = 0x04000000
CRASHES = {signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL,
           signal.SIGFPE}
LIBC = ctypes.CDLL(None, use_errno=True)


class Error(Exception):
    """Something that the user should read; ends the program."""


def become_subreaper():
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def die_with_parent():
    """Runs in the child: a daemon does not outlive a killed sandbox."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


def default_signals():
    """Runs in the child: COMMAND gets the signals as anybody else."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def check(result):
    if result:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


def entering(namespace):
    """Returns what a child has to run to be in the network namespace that
    the file 'namespace' is, or in ours if that is None."""
    def enter():
        die_with_parent()
        if namespace:
            fd = os.open(namespace, os.O_RDONLY | os.O_CLOEXEC)
            check(LIBC.setns(fd, CLONE_NEWNET))
            os.close(fd)
    return enter


def in_new_host(name):
    """Returns what a child has to run to have a network, and a host name, of
    its own."""
    def enter():
        die_with_parent()
        check(LIBC.unshare(CLONE_NEWNET | CLONE_NEWUTS))
        socket.sethostname(name)
    return enter


def exit_status(status):
    if os.WIFSIGNALED(status):
        return 128 + os.WTERMSIG(status)
    return os.WEXITSTATUS(status)


def connects(path, kind):
    with socket.socket(socket.AF_UNIX, kind) as probe:
        try:
            probe.connect(path)
        except OSError:
            return False
    return True


def children():
    """Pids of our children, adopted ones and zombies too."""
    found = []
    for name in os.listdir('/proc'):
        if name.isdigit():
            try:
                with open('/proc/%s/stat' % name, 'rb') as stat:
                    fields = stat.read().rpartition(b')')[2].split()
            except OSError:
                continue
            if int(fields[1]) == os.getpid():
                found.append(int(name))
    return found


def in_networks(inodes):
    """Pids in these network namespaces, but for our own."""
    found = []
    for name in os.listdir('/proc'):
        if name.isdigit() and int(name) != os.getpid():
            try:
                if os.stat('/proc/%s/ns/net' % name).st_ino in inodes:
                    found.append(int(name))
            except OSError:
                continue
    return found


def hold_networks(networks):
    """Keeps those that are still there: the kernel would give their numbers,
    once they are gone, to the next sandbox's.  Returns a descriptor of each,
    by its inode's number."""
    held = {}
    for inode, path in networks.items():
        try:
            fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except OSError:
            continue
        if os.fstat(fd).st_ino == inode:
            held[inode] = fd
        else:
            os.close(fd)
    return held


def end_in_networks(inodes):
    """Ends what still runs in these network namespaces: also what was started
    there from outside and is no child of ours."""
    started = time.monotonic()
    number = signal.SIGTERM
    while inodes and time.monotonic() - started < STOP_TIMEOUT_S:
        pids = in_networks(inodes)
        if not pids:
            return
        for pid in pids:
            try:
                os.kill(pid, number)
            except OSError:
                continue
        late = time.monotonic() - started > STOP_TIMEOUT_S / 4
        number = signal.SIGKILL if late else 0
        time.sleep(0.02)


def stock(name):
    """Path of one of Open vSwitch's own programs."""
    try:
        return find_program(name, 'openvswitch-common')
    except Unavailable as error:
        raise Error(error) from None


def run_tool(command, env=None, namespace=None):
    """Runs a tool to its end; returns what it prints."""
    done = subprocess.run(command, env=env, check=False,
                          stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=START_TIMEOUT_S,
                          preexec_fn=entering(namespace))
    if done.returncode:
        raise Error('%s failed: %s' % (' '.join(command[:2]),
                                       done.stderr.strip()))
    return done.stdout.strip()


class Daemons:
    """The daemons of a sandbox, by pid."""

    # Who goes first: an agent withdraws nothing from a switch that is gone.
    ORDER = ('ovs-pvrdmad', 'ovs-vswitchd', 'ovsdb-server')

    def __init__(self):
        self.names = {}                 # Pid -> name, while it runs.
        self.failed = False             # Did one crash?

    def start(self, name, command, env, errors, setup):
        with open(errors, 'ab') as err:
            daemon = subprocess.Popen(
                command, env=env, stdin=subprocess.DEVNULL, stdout=err,
                stderr=err, start_new_session=True, preexec_fn=setup)
        self.names[daemon.pid] = name
        daemon.returncode = 0           # We reap it ourselves.
        return daemon.pid

    def wait_until(self, condition, what):
        deadline = time.monotonic() + START_TIMEOUT_S
        while not condition():
            for pid, name in list(self.names.items()):
                done, status = os.waitpid(pid, os.WNOHANG)
                if done:
                    del self.names[pid]
                    raise Error('%s ended with %d at once'
                                % (name, exit_status(status)))
            if time.monotonic() > deadline:
                raise Error('%s: not there after %d s'
                            % (what, START_TIMEOUT_S))
            time.sleep(0.01)

    def run_command(self, command, env):
        """Runs COMMAND to its end and returns its status."""
        try:
            child = subprocess.Popen(command, env=env,
                                     preexec_fn=default_signals)
        except OSError as error:
            print('pvrdma-sandbox: %s: %s' % (command[0], error.strerror),
                  file=sys.stderr)
            return 127 if isinstance(error, FileNotFoundError) else 126
        while True:
            pid, status = os.waitpid(-1, 0)
            if pid == child.pid:
                child.returncode = exit_status(status)
                return child.returncode
            self.note_death(pid, status)

    def note_death(self, pid, status):
        name = self.names.pop(pid, None)
        # Status 0: somebody told it to exit, and it did.
        if name and status and (not os.WIFSIGNALED(status)
                                or os.WTERMSIG(status) in CRASHES):
            print('pvrdma-sandbox: %s died (status %d)'
                  % (name, exit_status(status)), file=sys.stderr)
            self.failed = True

    def stop(self):
        """Ends what COMMAND left, then the daemons, each by its pid."""
        self.end_children(lambda pid: pid not in self.names)
        for name in self.ORDER:
            self.end_children(
                lambda pid, name=name:
                self.names.get(pid, '').split('/')[-1] == name)
        self.end_children(lambda pid: True)

    def end_children(self, wanted):
        started = time.monotonic()
        asked = set()
        while time.monotonic() - started < STOP_TIMEOUT_S:
            pids = [pid for pid in children() if wanted(pid)]
            if not pids:
                return
            late = time.monotonic() - started > STOP_TIMEOUT_S / 2
            for pid in pids:
                done, status = os.waitpid(pid, os.WNOHANG)
                if done:
                    self.note_end(pid, status)
                    continue
                # A daemon takes a second SIGTERM for impatience, and dies.
                if late:
                    os.kill(pid, signal.SIGKILL)
                elif pid not in asked:
                    asked.add(pid)
                    os.kill(pid, signal.SIGTERM)
            time.sleep(0.01)

    def note_end(self, pid, status):
        name = self.names.pop(pid, None)
        if name and os.WIFSIGNALED(status) \
                and os.WTERMSIG(status) in CRASHES:
            print('pvrdma-sandbox: %s died at its end (status %d)'
                  % (name, exit_status(status)), file=sys.stderr)
