# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What vm-attach leaves as it was: the VM's PCI devices, and its RAM."""
import json
import re
from pathlib import Path

from definitions import ATTACH, DETACH, want_same
from machines import wait_for
from runner import case, want

NIC = """<interface type='user'><model type='virtio'/><rom enabled='no'/>
    {}</interface>"""
FIRMWARE_LOG = """<serial type='file'><source path='/run/firmware'/>
    <target type='isa-debug'/><address type='isa' iobase='0x402'/></serial>"""
BUS = "<controller type='pci' index='{}' model='{}'>{}</controller>"
ON_BUS = "<address type='pci' bus='{}' slot='{}'/>"


def expander(number):
    return (BUS.format(1, 'pcie-expander-bus', f"<target busNr='{number}'/>")
            + BUS.format(2, 'pcie-root-port', ON_BUS.format(1, 0))
            + NIC.format(ON_BUS.format(2, 0)))


# The machine, its devices, and the bus and slot that the device gets.
TOPOLOGIES = (
    ('q35', ''.join(BUS.format(i + 1, 'pcie-root-port', '') for i in range(14))
     + NIC.format(''), (127, 0)),
    ('q35', BUS.format(1, 'dmi-to-pci-bridge', '')
     + BUS.format(2, 'pci-bridge', '') + NIC.format(ON_BUS.format(2, 1)),
     (127, 0)),
    ('q35', expander(128), (127, 0)),
    ('q35', expander(125), (0, 16)),
    ('pc', BUS.format(1, 'pci-expander-bus', '') + NIC.format(''), (0, 16)),
)


def functions(devices):
    for one in devices:
        if one['qdev_id']:
            yield one['qdev_id'], (one['bus'], one['slot'])
        yield from functions(one.get('pci_bridge', {}).get('devices', []))


def addresses(host):
    """Runs the domain's firmware, which numbers the buses.  Returns bus and
    slot of each device."""
    log = host.run_dir / 'firmware'
    log.unlink(missing_ok=True)
    host.sh('virsh start vm')
    wait_for('the firmware', lambda: b'No bootable device' in log.read_bytes())
    buses = json.loads(host.sh(
        "virsh -q 'qemu-monitor-command vm query-pci; destroy vm'"))['return']
    return dict(functions(one for bus in buses for one in bus['devices']))


@case('bridges', 'libvirt - no device gets another address', after='join')
def bridges(bed):
    h1 = bed.h1
    for machine, devices, place in TOPOLOGIES:
        with h1.domain('vm', machine=machine,
                       devices=devices + FIRMWARE_LOG) as xml:
            before = addresses(h1)
            said = h1.sh(ATTACH + 'vm')
            want(('warning' in said) == ("'125'" in devices), said)
            after = addresses(h1)
            want(before.items() < after.items() and 'net0' in before
                 and after['pvrdma'] == after['ua-pvrdma-nic'] == place,
                 f'{before} became {after}')
            attached = h1.xml('vm')
            h1.sh(ATTACH + 'vm')
            want_same(h1.xml('vm'), attached)
            h1.sh(DETACH + 'vm')
            want_same(h1.xml('vm'), xml)


NUMA = """<maxMemory slots='16' unit='GiB'>4</maxMemory><cpu><numa>
    <cell cpus='0' memory='256' unit='MiB'/></numa></cpu>"""
MEMORY = """<memory model='{}' {}>{}<target><size unit='MiB'>128</size>
    <node>0</node>{}</target></memory>"""

# The elements before <devices>, and those within.
MACHINERY = (
    ('', "<iommu model='intel'/>"),
    ('', "<iommu model='virtio'/>"),
    ("<memoryBacking><source type='file'/><discard/>"
     "<allocation mode='immediate'/></memoryBacking>", ''),
    (NUMA, MEMORY.format('dimm', '', '', '') * 9
     + MEMORY.format('virtio-mem', '', '', "<block unit='MiB'>2</block>"
                     "<requested unit='MiB'>64</requested>")
     + MEMORY.format('nvdimm', "access='shared'",
                     '<source><path>/run/nvdimm</path></source>', '')
     + MEMORY.format('virtio-pmem', "access='shared'",
                     '<source><path>/run/pmem</path></source>', '')
     .replace('<node>0</node>', '')),
)


@case('machinery', 'libvirt - domains with IOMMUs and memory devices start',
      after='join')
def machinery(bed):
    h1 = bed.h1
    h1.sh('truncate -s 128M /run/nvdimm /run/pmem')
    for top, devices in MACHINERY:
        with h1.domain('vm', top, devices + FIRMWARE_LOG, 'q35') as xml:
            said = h1.sh(ATTACH + 'vm')
            want(('cannot be saved' in said) == ('iommu' in devices)
                 and 'cannot suspend' in said, said)
            want('pvrdma' in addresses(h1), 'no device')
            h1.sh(DETACH + 'vm')
            want_same(h1.xml('vm'), xml)


def add_disks(host, when):
    """They fill the slots up to and beyond the device's."""
    names = [f'vd{letter}' for letter in 'abcdefghijklmnop']
    host.sh('; '.join(f'truncate -s 1M /run/{name}; virsh -q attach-disk vm '
                      f'/run/{name} {name} {when}' for name in names))


@case('disks', "libvirt - no later disk gets the device's slot", after='join')
def disks(bed):
    h1 = bed.h1
    with h1.domain('vm'):
        h1.sh(ATTACH + 'vm; virsh start --paused vm')
        add_disks(h1, '--live --config')
        h1.refuses_unplugging('vm')
        h1.sh('virsh destroy vm; virsh start --paused vm; virsh destroy vm; '
              + DETACH + 'vm')


@case('released', 'libvirt - a domain of 0.4.0 keeps its address',
      after='join')
def released(bed):
    h1 = bed.h1
    xml = Path(__file__).with_name('domain-0.4.0.xml').read_text()
    h1.sh('pvrdma-ctl --wait port-add dvs0 vm host=h1,h2')
    try:
        h1.define(xml)
        h1.sh('virsh start --paused vm')
        h1.save('vm')
        want('warning' not in h1.sh(ATTACH + 'vm'), 'a warning')
        h1.sh(f"virsh start vm; virsh migrate --live vm '{bed.h2.uri}'")
        bed.h2.sh('virsh destroy vm')
        after = addresses(h1)
        want(after['pvrdma-12'] == after['ua-pvrdma-12-nic'] == (0, 0x12)
             and 'version="1"' in h1.xml('vm'), after)

        # The slot of such a domain may have gone to another device.
        h1.define(re.sub(r'(?=</devices>)', NIC.format(ON_BUS.format(0, 0x12)),
                         xml))
        want('slot 0x12 is taken' in h1.sh(ATTACH + 'vm'), 'no warning')
        want(addresses(h1)['pvrdma'] == (0, 16), 'the device is elsewhere')
        h1.define(xml)
        h1.sh(DETACH + 'vm')
        want('pvrdma' not in h1.xml('vm'), 'the device is left')
    finally:
        h1.attempt('virsh -q "destroy vm; undefine --managed-save vm"')
        h1.sh('pvrdma-ctl --wait --end-traffic port-del dvs0 vm')


def exposure(host):
    return host.sh('pvrdma-ctl -t 240 doctor --qemu=false '
                   '| grep "vm: .virsh detach-interface" || :')


@case('released-q35', 'libvirt - a domain of 0.5.0 keeps its root port',
      after='join')
def released_q35(bed):
    h1 = bed.h1
    h1.sh('pvrdma-ctl --wait port-add dvs0 vm host=h1,h2')
    try:
        h1.define(Path(__file__).with_name('domain-0.5.0.xml').read_text())
        h1.sh('virsh start --paused vm')
        h1.save('vm')
        want('vm-attach' in exposure(h1), 'the doctor is content')
        want('warning' not in h1.sh(ATTACH + 'vm'), 'a warning')
        h1.sh('virsh start vm')
        want('shut down' in exposure(h1), 'the restored VM counts as safe')
        h1.sh(f"virsh migrate --live vm '{bed.h2.uri}'")
        bed.h2.sh('virsh destroy vm')
        want_same(exposure(h1), '')
        want(addresses(h1)['pvrdma'] == (127, 0), 'the device is elsewhere')
        h1.sh(DETACH + 'vm')
        want('pvrdma' not in h1.xml('vm'), 'the device is left')
    finally:
        h1.attempt('virsh -q "destroy vm; undefine --managed-save vm"')
        h1.sh('pvrdma-ctl --wait --end-traffic port-del dvs0 vm')


@case('released-guard', 'libvirt - a domain of 0.6.0 keeps its guard',
      after='join')
def released_guard(bed):
    h1 = bed.h1
    h1.sh('pvrdma-ctl --wait port-add dvs0 vm host=h1,h2')
    try:
        h1.define(Path(__file__).with_name('domain-0.6.0.xml').read_text())
        before = addresses(h1)
        want_same(before['ua-pvrdma-guard'], before['pvrdma'])
        want('warning' not in h1.sh(ATTACH + 'vm'), 'a warning')
        want_same(addresses(h1), before)
        h1.sh(DETACH + 'vm')
        want('pvrdma' not in h1.xml('vm'), 'the device is left')
    finally:
        h1.attempt('virsh -q "destroy vm; undefine vm"')
        h1.sh('pvrdma-ctl --wait --end-traffic port-del dvs0 vm')


@case('released-id', 'libvirt - a domain of 0.9.0 keeps its port',
      after='join')
def released_id(bed):
    h1 = bed.h1
    export = Path(__file__).with_name('export-0.9.0').read_text()
    line = re.search(r'.* port vm .*\n', export)[0]
    h1.sh('pvrdma-ctl --wait apply -', h1.sh('pvrdma-ctl export')
          + re.sub(r'host=\S+', 'host=h1,*', line))
    try:
        h1.define(Path(__file__).with_name('domain-0.9.0.xml').read_text())
        want(addresses(h1)['pvrdma'] == (127, 0), 'the device is elsewhere')
        before = h1.sh('pvrdma-ctl export')
        want('warning' not in h1.sh(ATTACH + 'vm'), 'a warning')
        want_same(h1.sh('pvrdma-ctl export'), before)
        h1.sh('pvrdma-ctl --wait --end-traffic port-del dvs0 vm')
        h1.sh('pvrdma-ctl --wait port-add dvs0 vm host=h1')
        h1.refuses('virsh start vm', 'another has its name')
    finally:
        h1.attempt('virsh -q "destroy vm; undefine vm"')
        h1.sh('pvrdma-ctl --wait --end-traffic port-del dvs0 vm')


@case('lost-nic', 'libvirt - a domain without its vmxnet3 is named',
      after='join')
def lost_nic(bed):
    def n_warnings():
        return h1.sh('''pvrdma-ctl -t 240 doctor --qemu=false || :
            for step in prepare release; do virsh dumpxml vm \\
                | /etc/libvirt/hooks/qemu.d/ovs-pvrdma vm $step - -
            done''').count('vm has lost')

    h1 = bed.h1
    with h1.domain('vm', machine='q35'):
        h1.sh(ATTACH + 'vm; virsh start --paused vm')
        h1.refuses('virsh detach-interface vm user --persistent',
                   'multifunction')
        h1.sh('virsh destroy vm')
        want(n_warnings() == 2, 'the doctor or the hook is content')
        h1.sh(ATTACH + 'vm')
        want(not n_warnings(), 'vm-attach has not repaired it')
        h1.sh(DETACH + 'vm')


@case('ram', 'libvirt - the cost of shared RAM is named', after='join')
def ram(bed):
    def told(line, shmem, switch):
        text = h1.sh('unshare --mount sh -e', f"""
            for dir in kernel/mm fs; do mount -t tmpfs none /sys/$dir; done
            cd /sys/kernel/mm; mkdir ksm transparent_hugepage /sys/fs/selinux
            echo '{shmem}' >transparent_hugepage/shmem_enabled
            echo {switch} | tee ksm/run >/sys/fs/selinux/enforce
            LIBVIRT_DEFAULT_URI='{h1.uri}' {line}""", as_user=False)
        return re.findall('echo advise|KSM|SELinux denies|warning', text)

    h1 = bed.h1
    with h1.domain('vm'):
        want('allocates all' in h1.sh(ATTACH + 'vm --dry-run'),
             'the cost of a migration is not named')
        for line, *words in ((ATTACH + 'vm --dry-run', 'echo advise', 'KSM'),
                             ('pvrdma-ctl -t 240 doctor vm || :',
                              'echo advise', 'KSM', 'SELinux denies')):
            if 'doctor' in line:
                h1.sh(ATTACH + 'vm; virsh start --paused vm')
            want_same(told(line, 'advise [never]', 1), words)
            want_same(told(line, '[advise] never', 0), [])
        h1.sh(f'virsh destroy vm; {DETACH} vm')


@case('pinning', 'libvirt - the gain of max-pinned is named', after='join')
def pinning(bed):
    def is_told(words=''):
        return 'max-pinned=3G saves' in h1.sh(f'{ATTACH} vm --dry-run {words}')

    h1 = bed.h1
    with h1.domain('vm'):
        h1.sh('virsh setmaxmem vm 2560M --config')
        want(not is_told(), 'told without an uplink')
        h1.sh('ovs-vsctl add-port dvs0 up -- set Interface up type=hca')
        try:
            want_same([is_told(), is_told('max-pinned=2G')], [True, False])
        finally:
            h1.sh('ovs-vsctl del-port up')
