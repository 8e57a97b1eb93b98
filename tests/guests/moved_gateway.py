# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs in a sandbox with two hosts, on a booted machine with rxe0.

usage: moved_gateway.py ARRAY NQN
"""
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path += [str(Path(__file__).resolve().parents[2] / name)
             for name in ('utilities', 'tests/support', 'tests/system/vm')]
from commands import ctl, wait_for                      # noqa: E402
from gateway_guest import GatewayGuest                  # noqa: E402

ARRAY, NQN = sys.argv[1:]
N, SIZE = 16, 128 << 10


def count_tcp_bytes(guest):
    """Returns what the hosts' network carries during checked I/O."""
    counter = Path('/sys/class/net/lo/statistics/tx_bytes')
    before = int(counter.read_text())
    guest.run(f'io op=mix n={N} size={SIZE}', done=N)
    return int(counter.read_text()) - before


ctl('--wait=hosts switch-add dvs0 -- switch-add-host dvs0 h1 h2 '
    '-- uplink-add dvs0 h1 rxe0 -- uplink-add dvs0 h2 rxe0 '
    f'-- native-add dvs0 {ARRAY} protocol=nvme')
with GatewayGuest('initiator') as vm:
    vm.run(f'connect to={ARRAY} nqn={NQN}')
    vm.run(f'io op=write n=4 size={SIZE}')
    vm.qemu.move()
    count_tcp_bytes(vm)
    wait_for('path hca', lambda: vm.paths() == {'hca'})
    n_bytes = count_tcp_bytes(vm)
    print(f'{N * SIZE} bytes of I/O put {n_bytes} bytes on TCP')
    assert n_bytes < SIZE / 2
