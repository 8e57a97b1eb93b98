# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""An adapter whose provider is only on the library path, where vendors'
installers put theirs.  Runs as the root of a mount namespace."""
import os
import shutil
import subprocess
from pathlib import Path

from commands import wait_for

SYSFS = {
    'infiniband_verbs/abi_version': '6',
    'infiniband_verbs/uverbs0/abi_version': '1',
    'infiniband_verbs/uverbs0/dev': '231:192',
    'infiniband_verbs/uverbs0/ibdev': 'bnxt_re0',
    'infiniband/bnxt_re0/node_type': '1: CA',
    'infiniband/bnxt_re0/device/modalias':
        'pci:v000014E4d00001750sv0sd0bc02sc00i00',
}


def put(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text + '\n')


def empty(directory):
    subprocess.run(['mount', '-t', 'tmpfs', 'none', directory], check=True)


provider, = Path('/usr/lib').glob('*/libibverbs/libbnxt_re-*.so')
shutil.copy(provider, '.')
for hidden in provider.parent, '/sys/class', '/dev':
    empty(hidden)
for name, value in SYSFS.items():
    put(Path('/sys/class', name), value)
put(Path('/dev/infiniband/uverbs0'), '')
os.environ['LD_LIBRARY_PATH'] = os.getcwd()
assert b'bnxt_re0' in subprocess.check_output(['ibv_devices'])

log = Path('vm.log')
with log.open('w') as errors, subprocess.Popen(
        ['pvrdma-vm', '--socket=vm.sock', '--user=0'], stderr=errors) as vm:
    try:
        wait_for('the device', lambda: 'ready at' in log.read_text())
        worker = int(subprocess.check_output(
            ['pgrep', '-P', str(vm.pid), 'pvrdma-worker']))
        assert provider.name in Path(f'/proc/{worker}/maps').read_text()
    finally:
        vm.terminate()
