# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The five commands of howto/cluster, with a played libvirt and guest.

tests/attach has vm-attach with a real libvirt, and vm-dhcp.py real clients."""
import re
import socket
import struct
import threading

import libvirt_lab
import nvme_array
from bed import SANDBOX, SERVERS, Database, id_of, sh
from commands import ctl, try_ctl, vsctl, wait_for

UUID = '11111111-2222-4333-8444-555555555555'
VIRSH = f"""#!/bin/sh
case $1 in
uri) echo qemu:///system ;;
dominfo) printf '%s\\n' 'Name: db1' 'UUID: {UUID}' \\
    'State: shut off' 'Persistent: yes' ;;
dumpxml) cat "$0.xml" ;;
define) cat >"$0.xml" ;;
start) grep -q vfio-user-pci "$0.xml" ;;
esac
"""
QEMU = '#!/bin/sh\necho vfio-user-pci vmxnet3 vhost-user-fs-pci qtest user\n'


class Attached(Database):
    """The VM of a port that is defined already."""

    def __init__(self, name, host, address):
        self.name, self.address = name, address
        self.lock = threading.RLock()
        self.start(host)

    def ask_routes(self):
        """Returns the addresses that its DHCP has routes to."""
        mac = ctl(f'--bare --columns=mac find Port_Binding port={self.name} '
                  f'host={id_of(self.host)}')
        frame = bytearray(287)
        frame[12:18], frame[23] = bytes([8, 0, 0x45, 0, 1, 17]), 17
        frame[35:45] = bytes([68, 0, 67, 0, 253, 0, 0, 1, 1, 6])
        frame[70:76] = bytes.fromhex(mac.replace(':', ''))
        frame[278:285] = bytes([99, 130, 83, 99, 53, 1, 1])
        with socket.socket(socket.AF_UNIX) as nic:
            nic.settimeout(60)
            nic.connect(self.device.socket + '.net')
            nic.sendall(struct.pack('>I', len(frame)) + frame)
            with nic.makefile('rb') as stream:
                answer = stream.read(*struct.unpack('>I', stream.read(4)))
        return list(map(socket.inet_ntoa, re.findall(
            rb'\x20(....)\0{4}', answer[282:], re.S)))


def play_libvirt(host):
    folder = SANDBOX / host / 'bin'
    for name, text in ('virsh', VIRSH), ('qemu', QEMU):
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    (folder / 'virsh.xml').write_text(libvirt_lab.domain(
        'db1', f'<uuid>{UUID}</uuid>', emulator=folder / 'qemu'))


def type_commands(site):
    """Returns the VM, which has its disk by all paths."""
    block = site.read('cluster', '^h1# .* h3 --switch')[1]
    *commands, (place, connect) = re.findall(r'(\w+)# ((?:.*\\\n)*.*)', block)
    assert len(commands) + 1 <= 5 and place == 'db1', block
    play_libvirt('h2')
    for host, line in commands:
        sh(host, line)
    assert sh('h1', 'pvrdma-cluster status').count(' at ssl:') == len(SERVERS)
    for host in SERVERS:
        assert vsctl('list-ports dvs0', host=host).split() == [
            'db1', 'fake0', 'fake1']
        assert 'pvrdma-metrics.timer' in (SANDBOX / host / 'units').read_text()

    vm = Attached('db1', 'h2', re.search(r'ip=([\d.]+)', block)[1])
    array, own = re.search(r'-a (\S+) -w (\S+)', connect).groups()
    assert array in nvme_array.PATHS and own == vm.address
    for address in nvme_array.PATHS:    # Those of its discovery log.
        vm.ask('add to=' + address)
    vm.ask('io n=8 size=131072')
    assert vm.disk() == vm.disk_file.read_bytes()

    # It gets routes only if it asks for them.
    assert not vm.ask_routes()
    ctl('port-set dvs0 db1 dhcp-routes=true')
    wait_for('the routes', lambda: vm.ask_routes() == nvme_array.PATHS)
    wait_for('the warning', lambda: 'loses its routes' in try_ctl(
        '--dry-run port-set dvs0 db1 dhcp-routes=false').stderr)

    # A second run changes nothing, and brings no deleted uplink back.
    ctl(f'uplink-del dvs0 {id_of("h3")} fake1')
    before = ctl('export')
    sh(*commands[0])
    assert ctl('export') == before
    return vm
