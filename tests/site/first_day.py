# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The four commands of howto/cluster, with a simulated guest.

tests/attach and tests/real-site have libvirt, and vm-dhcp.py real clients."""
import re
import socket
import struct
import threading

import nvme_array
from bed import SANDBOX, SERVERS, Database, id_of, sh
from commands import ctl, try_ctl, vsctl, wait_for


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


def type_commands(site):
    """Returns the VM, which has its disk by all paths."""
    block = site.read('cluster', '^h1# .* h3 --switch')[1]
    commands = re.findall(r'(\w+)# ((?:.*\\\n)*.*)', block)
    assert len(commands) <= 4 and set(dict(commands)) <= set(SERVERS), block
    for host, line in commands:
        if match := re.search(r'vm-attach --host (\w+) (.*)', line, re.S):
            sh(host, f'pvrdma-ctl --wait=hosts port-add {match[2]} dhcp=true '
               f'"host={id_of(match[1])},*"')
        elif not line.startswith('virsh'):
            sh(host, line)
    assert sh('h1', 'pvrdma-cluster status').count(' at ssl:') == len(SERVERS)
    for host in SERVERS:
        assert vsctl('list-ports dvs0', host=host).split() == [
            'db1', 'fake0', 'fake1']
        assert 'pvrdma-metrics.timer' in (SANDBOX / host / 'units').read_text()

    vm = Attached('db1', 'h2', '10.0.0.1')
    assert f'ip={vm.address}/24 arrays=array1' in ctl('export')
    for address in nvme_array.PATHS:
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
