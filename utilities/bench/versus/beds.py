# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A sandbox with two hosts, and three ways to place two programs in it.

Each host has one processor, for its daemons and its program, since real hosts
share none.  The ports have no option but an address."""
import contextlib
import json
import os
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import Iterator, NamedTuple

from . import Error

CPUS = sorted(os.sched_getaffinity(0))[:2]
TIMEOUT_S = 120
NAMES = ('host', 'hosts', 'pods')

# Prints what its caller needs, and keeps its namespaces until its input ends.
HOLDER = [sys.executable, '-c', 'import json, os, sys; print(json.dumps('
          '[os.getpid(), dict(os.environ)]), flush=True); sys.stdin.read()']


class End(NamedTuple):
    enter: list[str]            # Runs a command in its namespaces.
    port: str
    address: str
    cpu: int

    def launcher(self, rdma: bool) -> list[str]:
        return ['taskset', '-c', str(self.cpu),
                *['pvrdma-run', '--port', self.port, '--'] * rdma]


class Bed(NamedTuple):
    client: End
    server: End


def sh(enter: list[str], script: str) -> str:
    done = subprocess.run([*enter, 'sh', '-ec', script], capture_output=True,
                          text=True, timeout=TIMEOUT_S, check=False)
    if done.returncode:
        raise Error(f'{script}: {done.stderr.strip()}')
    return done.stdout


def await_text(enter: list[str], script: str, text: str) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while text not in sh(enter, script):
        if time.monotonic() > deadline:
            raise Error(f'"{script}" has no "{text}" after {TIMEOUT_S} s')
        time.sleep(0.02)


def hold(stack: contextlib.ExitStack,
         command: list[str]) -> tuple[int, dict[str, str]]:
    """Returns the pid and the environment of a process under 'command'."""
    process = stack.enter_context(subprocess.Popen(
        command + HOLDER, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    line = process.stdout.readline() if process.stdout else b''
    if not line:
        raise Error(f'{shlex.join(command)} has failed')
    pid, environment = json.loads(line)
    return pid, environment


def add_end(enter: list[str], port: str, address: str, cpu: int) -> End:
    """BBR, where it is the default, paces a veth pair erratically."""
    sh(enter, f'ovs-vsctl set Interface {port} options={{ip={address}}}; '
       'echo reno >/proc/sys/net/ipv4/tcp_congestion_control')
    return End(enter, port, address, cpu)


def add_host(n: int) -> End:
    enter = ['on', f'h{n}']
    sh(enter, f'taskset -apc {CPUS[n - 1]} '
       '$(cat "$OVS_RUNDIR/ovs-pvrdmad.pid")')
    return add_end(enter, f'h{n}p1', f'10.1.0.{n}', CPUS[n - 1])


def add_pod(stack: contextlib.ExitStack, n: int) -> End:
    """The host routes, as under a network plugin without an overlay."""
    host = ['on', f'h{n}']
    pid = hold(stack, host + ['unshare', '--net'])[0]
    pod = host + ['nsenter', '--net', f'--target={pid}']
    sh(host, f"""ip link add pod up type veth peer eth0 netns {pid}
        ip address add 10.244.{n}.1/24 dev pod
        ip route add 10.244.{3 - n}.0/24 via 10.1.0.{3 - n}
        echo 1 >/proc/sys/net/ipv4/ip_forward""")
    sh(pod, f"""ip link set lo up; ip link set eth0 up
        ip address add 10.244.{n}.2/24 dev eth0
        ip route add default via 10.244.{n}.1""")
    return add_end(pod, f'h{n}p3', f'10.244.{n}.2', CPUS[n - 1])


@contextlib.contextmanager
def make(bindir: Path) -> Iterator[dict[str, Bed]]:
    """Gives this process the sandbox's environment."""
    with contextlib.ExitStack() as stack:
        os.environ.update(hold(stack, [
            str(bindir / 'pvrdma-sandbox'), '--hosts=2', '--ports=p1,p2,p3',
            '--network=namespaces', '--'])[1])
        h1, h2 = add_host(1), add_host(2)
        sh(h1.enter, 'ip address add 10.1.0.101 dev lo')
        beds = (Bed(h1, add_end(h1.enter, 'h1p2', '10.1.0.101', CPUS[1])),
                Bed(h1, h2), Bed(add_pod(stack, 1), add_pod(stack, 2)))
        for bed in beds[1:]:
            for one, other in bed, bed[::-1]:
                await_text(one.enter, f'ovs-appctl pvrdma/trace {one.port} '
                           f'{other.address}', 'verdict: tcp')
        yield dict(zip(NAMES, beds))


def count_streams(counter: str) -> int:
    """Returns how many streams of a kind the agents have handed over."""
    return sum(int(sh(['on', host], 'ovs-appctl -t ovs-pvrdmad '
                      f'coverage/read-counter far_stream_{counter}'))
               for host in ('h1', 'h2'))
