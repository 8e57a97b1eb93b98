# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Checks of "pvrdma-vm --print proxmox", in a sandbox with the ports p1 and
p2."""
import os
import re
import shlex
import subprocess
from pathlib import Path

import archives
import proxmox_args
from commands import scaled
from ctl import without_id

BASE = '#numa: 1\nmemory: 2048\nnet0: virtio=BC:24:11:00:00:01\nostype: l26\n'
PRINT = ('--print', 'proxmox', '--domain', '-')


def run(*words, data='', port='p1'):
    result = subprocess.run(
        ['pvrdma-vm', '--port', port, *words], capture_output=True,
        input=data.encode() if isinstance(data, str) else data,
        timeout=scaled(60), check=False)
    return result.returncode, result.stdout.decode(), result.stderr.decode()


class Printed:
    """The output for 'data', with one line on stderr for each of 'notes'."""

    def __init__(self, data, *words, notes=(), port='p1'):
        Path('100.conf').write_bytes(
            data.encode() if isinstance(data, str) else data)
        status, self.text, errors = run(*PRINT[:-1], './100.conf', *words,
                                        port=port)
        assert not status, (data, errors)
        want_lines(errors, notes)
        self.settings, self.script = self.text.split('\n\n')
        self.args, self.hookscript = re.fullmatch(
            'args: (.*)\nhookscript: (.*)', self.settings).groups()
        self.slot = int(re.findall(r'-nic,\S*addr=(..)\.0', self.args)[-1], 16)
        self.sizes = re.findall(r'id=pvrdma-ram,size=(\d+)M', self.args)


def want_lines(text, patterns):
    lines = text.splitlines()
    assert len(lines) == len(patterns), (text, patterns)
    assert all(map(re.search, patterns, lines)), (text, patterns)


def refuse(data, *patterns, words=()):
    status, text, errors = run(*PRINT, *words, data=data)
    assert (status, text) == (1, ''), (data, status, text)
    want_lines(errors, [f'^pvrdma-vm: standard input: {pattern}.*; '
                        for pattern in patterns])


def check_arguments():
    """They are those of --print qemu, for Perl too, and come back alike."""
    odd = ('--socket', "/tmp/a\\'b \"c,\\\\", '--tap', "t\\", '--migratable')
    for words, notes in ((), ()), (odd, ['/etc/default/pvrdma-vm-p1']):
        words = (*words, '--slot', '16')
        first = Printed(BASE, *words, notes=notes)
        wanted = run('--print', 'qemu', '--memory', '2G', *words)[1]
        assert [*map(without_id, proxmox_args.split(first.args))] \
            == shlex.split(wanted)
        again = Printed(BASE + first.settings, *words[:2], notes=notes)
        assert again.text == first.text

    own = r'''-cpu  'host,+a' -fw_cfg "name=\"x\" y" a\ b --device edu'''
    first = Printed(f'{BASE}args: {own}')
    assert proxmox_args.split(first.args)[:7] == proxmox_args.split(own)
    larger = Printed(f'{BASE}{first.settings}\nmemory: 4096')
    assert larger.args == first.args.replace('2048M', '4096M')
    both = Printed(BASE + first.settings, port='p2',
                   notes=['hookscript: .*pvrdma-p2.sh'])
    assert (both.slot, both.sizes) == (0x18, ['2048'])
    assert both.args.count('vfio-user-pci') == 2
    refuse(BASE + both.settings, '.*cannot migrate', words=['--migratable'])


def check_released():
    """The lines of release 0.4.0 come back as they are."""
    data = archives.read(Path(__file__).parents[1] / 'agent/released-state/'
                         '0.4.0/stored.tar.xz')['100.conf'].decode()
    assert data.endswith(
        Printed(data, '--migratable', '--mac=52:54:00:00:00:01').settings
        + '\n')


def check_file():
    plain = Printed(BASE).text
    Path('100.conf').write_text(BASE)
    assert run('--print=proxmox', '--domain=100.conf') == (0, plain, '')
    for data in ('\ufeffmemory:2048 \r\n\r\n#a\r\nnuma: off\r\nargs:\r\n',
                 'memory: 64\nmemory: current=2048',
                 BASE + '[snap]\nnuma: 1\n?\n[special:cloudinit]\nmemory: 64',
                 'memory: 64\nnuma: 1\nargs: -S\n[PENDING]\nmemory: 2048\n'
                 'delete: numa,!args\n[snap]\nmemory: 32'):
        assert Printed(data).text == plain, data
    assert Printed('cores: 2').sizes == ['512']
    refuse('#\n', 'it has no settings')
    refuse(BASE.encode('utf-16'), 'it is not text')
    refuse(BASE + '#' * (1 << 20), 'it is larger than 1 MiB')
    for line in '<domain>', 'memory = 64', 'args: \x1b[2J':
        refuse(BASE + line, 'line 5: this is not')
    for words in ['--print=proxmox'], [*PRINT, '--memory=1G']:
        assert run(*words)[0] == 2


def check_settings():
    for line in ('numa: 1', 'numa: Yes', 'numa: 2', 'hugepages: 2',
                 'hotplug: disk,memory', 'memory: 4G', 'memory: 0',
                 'arch: aarch64', 'machine: virt', 'ostype: win11',
                 'amd-sev: type=std', 'intel-tdx: tdx', 'vmstate: a:b',
                 'rootfs: a:b', 'args: -name "a', "args: 'a\\'",
                 'args: -device', 'args: -m 4G', 'args:' + ' a' * 1001,
                 'args: -object memory-backend-ram,id=m -numa node,memdev=m',
                 'args: -device pc-dimm,memdev=m '
                 '-object memory-backend-memfd,id=m,share=off',
                 'args: -netdev user,id=pvrdma-1d-net',
                 'args: -device vfio-user-pci,path=/run/pvrdma-vm/p1.sock'):
        refuse(BASE + line, f'line 5: {line.split(":")[0]}: ')
    refuse('numa: 0\namd-sev: std\n[PENDING]\nnuma: 1', 'line 2', 'line 4')

    # Their RAM is shared already, and QEMU refuses a second backend.
    old = Printed(BASE).settings
    for lines in ('numa: 1\nhugepages: any\nhotplug: memory', 'virtiofs3: a',
                  'numa: 1\nvirtiofs0: a',
                  'args: -object memory-backend-memfd,id=m,size=2G '
                  '-numa node,memdev=m'):
        assert '-machine' not in Printed(f'{BASE}{old}\n{lines}').args

    Printed(BASE + 'balloon: 1024', notes=['line 5: balloon: '])
    Printed(BASE + 'balloon: 2048\nivshmem: size=1')
    Printed(BASE + 'ivshmem: size=1\nvirtiofs0: a\nmachine: q35,viommu=intel',
            '--migratable', notes=['ivshmem', 'virtiofs0', 'iommu=pt'])


def check_slots():
    for lines, slot in (
            ('hostpci0: 01:00\nusb0: spice', 0x1d),
            ('usb0: spice\nmachine: pc-i440fx-10.0+pve1', 0x1d),
            ('usb0: spice\nmachine: pc-i440fx-7.0', 0x18),
            ('usb0: spice\nostype: other', 0x18),
            ('args: -device edu,bus=pci.0,addr=1d', 0x18),
            ('machine: q35\nhostpci0: 01:00\nhostpci4: 02:00', 0x10),
            ('machine: q35\nargs: -device edu,bus=pci.0,addr=10', 0x10),
            ('machine: type=pc-q35-9.2+pve1\nhostpci4: 02:00,pcie=1', 0x18)):
        assert Printed(BASE + lines).slot == slot, lines
    for lines, slot, owner in (
            ('hostpci0: 01:00', '0x10', 'hostpci0'), ('', '0x12', 'net0'),
            ('machine: q35', '0x1d', 'a standard'),
            ('machine: q35\nivshmem: size=1', '0x14', 'ivshmem'),
            ('machine: q35\nvirtiofs0: a', '0x02', 'virtiofs0')):
        refuse(BASE + lines, f'PCI slot {slot} is taken by {owner}',
               words=['--slot', slot])

    # A new machine type takes the device's slot.
    changed = f'{BASE}{Printed(BASE).settings}\nmachine: q35'
    refuse(changed, 'PCI slot 0x1d')
    assert Printed(changed, '--slot=auto').slot == 0x10


def check_hookscript():
    status, _, errors = run(*PRINT, '--mac=02:00:00:00:00:01', port='a;b')
    assert status == 1 and 'cannot start a unit' in errors, errors
    printed = Printed(BASE)
    assert printed.hookscript == 'local:snippets/pvrdma-p1.sh'
    for volume, notes in (('nfs:snippets/pvrdma-p1.sh', []),
                          ('local:snippets/a.pl', ['pvrdma-p1.sh "\\$@"'])):
        assert Printed(f'{BASE}hookscript: {volume}',
                       notes=notes).hookscript == volume

    # The stand-in for pvrdma-vm-unit fails, as with a port that is missing.
    script, n = re.subn(r'(?m)^unit=.*/ovs-pvrdma/pvrdma-vm-unit\b.*',
                        'unit=./unit', printed.script)
    assert n == 1, script
    for name, text in (('hook', script),
                       ('unit', '#!/bin/sh\necho "$@" >&2; exit 1\n')):
        Path(name).write_text(text)
        os.chmod(name, 0o755)
    for phase, wanted in (
            ('pre-start', (1, b'--vm 100 --boot start p1\n')),
            ('post-start', (0, b'')), ('pre-stop', (0, b'')),
            ('post-stop', (1, b'--vm 100 stop p1\n'))):
        result = subprocess.run(['./hook', '100', phase], capture_output=True,
                                timeout=scaled(60), check=False)
        assert (result.returncode, result.stderr) == wanted, result

    incoming = subprocess.run(
        ['env', 'PVE_MIGRATED_FROM=h2', './hook', '100', 'pre-start'],
        capture_output=True, timeout=scaled(60), check=False)
    assert incoming.stderr == b'--vm 100 start p1\n', incoming

    clone = subprocess.run(['./hook', '101', 'pre-start'], capture_output=True,
                           timeout=scaled(60), check=False)
    assert clone.returncode == 1 and re.fullmatch(
        b'port p1 belongs to VM 100; .* of VM 101, .*\n', clone.stderr), clone
    status, text, errors = run(*PRINT, data=BASE)
    assert not status and 'owner' not in text and 'a clone' in errors, errors


check_arguments()
check_released()
check_file()
check_settings()
check_slots()
check_hookscript()
