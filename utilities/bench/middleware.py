# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Ping-pongs of MPI and libfabric, over a port or their own shared memory.

Each function returns half a round trip in nanoseconds.  One end runs on
processor 0 and the other on processor 1."""
import os
import re
import shutil
import subprocess
import tempfile

TIMEOUT_S = 90
END_TIMEOUT_S = 10

# UCX_TLS for a port's device, and for UCX's own shared memory.
UCX_TLS_VERBS = 'rc_verbs,ud_verbs'
UCX_TLS_SHM = 'posix,self'

# Runs one rank, on the port that its first argument asks for.  "mpirun A : B"
# would do without it, but crashes on Debian 13.
RANK = '''
rank=$OMPI_COMM_WORLD_RANK
if [ "$1" = port ]; then run="pvrdma-run --port p$((rank + 1)) --"; fi
shift
exec taskset -c $rank $run "$@"
'''

# Runs both ends of fi_pingpong in a network namespace of a sandbox.  The verbs
# provider needs a network interface that has the port's address.  The first
# size includes the time to connect, so all sizes run, up to the one in $2.
FABRIC = '''
set -e
await() {
    for i in $(seq 400); do
        if eval "$1" 2>&1 | grep -q "$2"; then return; fi
        sleep 0.05
    done
    echo "no '$2' from '$1' after 20 s"
    exit 1
}
if [ "$1" = port ]; then
    run="pvrdma-run --port h1p1 --"
    ip link add rdma0 type veth peer name rdma1
    ip address add 10.9.0.1/24 dev rdma0
    ip link set rdma0 up
    ip link set rdma1 up
    ovs-vsctl set Interface h1p1 options:ip=10.9.0.1
    await "ovs-appctl pvrdma/trace h1p1 10.9.0.1" "verdict: memcpy"
fi
size=$2
shift 2
timeout 80 taskset -c 0 $run "$@" -S all -B 47592 >/dev/null 2>&1 &
await "ss -Hltn" :47592
timeout 80 taskset -c 1 stdbuf -oL $run "$@" -S all -P 47592 127.0.0.1 |
    sed "/^$size /q"
kill $! 2>/dev/null || :
wait
'''


class Error(Exception):
    """A failure that the user should read."""


def require(program: str, package: str) -> None:
    if not shutil.which(program):
        raise Error(f'{program} is missing: install the package {package}')


def run(name: str, command: list[str], env: dict[str, str]) -> str:
    """Returns the output of 'command', which messages call 'name'."""
    with subprocess.Popen(command, env={**os.environ, **env}, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        try:
            output = process.communicate(timeout=TIMEOUT_S)[0]
        except subprocess.TimeoutExpired as timeout:
            process.terminate()         # It ends its children in turn.
            try:
                process.wait(END_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                process.kill()
            raise Error(f'{name}: no end after {TIMEOUT_S} s; try fewer '
                        '--messages') from timeout
    if process.returncode:
        raise Error(f'{name} ended with {process.returncode}:\n'
                    + output[-1000:])
    return output


def mpi(size: int, count: int, over_port: bool) -> float:
    """NetPIPE on Open MPI and UCX: the best of its three means."""
    require('mpirun', 'openmpi-bin')
    require('NPopenmpi', 'netpipe-openmpi')
    command = ['mpirun', '--oversubscribe', '--bind-to', 'none', '-np', '2']
    for name, value in (('pml', 'ucx'), ('pml_ucx_tls', 'any'),
                        ('pml_ucx_devices', 'any'), ('osc', '^ucx'),
                        ('btl', 'self')):
        command += ['--mca', name, value]
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, 'figures')
        output = run(
            'NPopenmpi',
            command + ['sh', '-c', RANK, 'sh', 'port' if over_port else 'shm',
                       'NPopenmpi', '-l', str(size), '-u', str(size), '-p',
                       '0', '-n', str(count), '-o', path],
            {'UCX_TLS': UCX_TLS_VERBS if over_port else UCX_TLS_SHM,
             'OMPI_ALLOW_RUN_AS_ROOT': '1',
             'OMPI_ALLOW_RUN_AS_ROOT_CONFIRM': '1'})
        try:
            # The column of times has too few digits; this has 2^20 bits/s.
            with open(path, encoding='ascii') as figures:
                rate = float(figures.read().split()[1])
            return 8e9 * size / (rate * (1 << 20))
        except (OSError, ArithmeticError, IndexError, ValueError) as error:
            raise Error('NPopenmpi wrote no figures:\n' + output) from error


def libfabric(size: int, count: int, over_port: bool) -> float:
    """fi_pingpong with reliable datagram endpoints: the mean."""
    require('fi_pingpong', 'libfabric-bin')
    require('ss', 'iproute2')
    output = run(
        'fi_pingpong',
        ['pvrdma-sandbox', '--hosts', '1', '--ports', 'p1', '--network',
         'namespaces', '--', 'on', 'h1', 'sh', '-c', FABRIC, 'sh',
         'port' if over_port else 'shm', str(size), 'fi_pingpong', '-e', 'rdm',
         '-p', 'verbs;ofi_rxm' if over_port else 'shm', '-I', str(count)], {})
    row = re.search(rf'^{size} .*s +([\d.]+) +([\d.]+) +[\d.]+$', output, re.M)
    if not row:
        raise Error('fi_pingpong printed no figures:\n' + output)
    # Both have two decimals, so the larger one is the more exact.
    mb_s, us = map(float, row.groups())
    return 1000 * (size / mb_s if mb_s > us else us)
