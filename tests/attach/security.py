# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Domains on the bridge of a real OVN, as howto/ovn.rst has them.

A user's libvirt cannot plug a tap into Open vSwitch.  So the test adds the
Interface that libvirt would, by the domain's XML, and programs stand for the
guests."""
import contextlib
import os
import re
import shutil
from pathlib import Path
from xml.etree import ElementTree

import network_rules as net
from ctl import howto_blocks
from definitions import script, unchanged
from machines import wait_for
from runner import SOURCE, Skip, case, want

ROOT = SOURCE / '_build/ovn'
NETWORK = '''<network><name>net</name><forward mode='bridge'/>
    <bridge name='ruled'/><virtualport type='openvswitch'/></network>'''
IN_NETWORK = '''<interface type='network'><source network='net'/>
    <model type='virtio'/></interface>'''


def read_page():
    os.environ.setdefault('PVRDMA_TESTDIR', str(SOURCE / 'tests'))
    return [block for _, block in howto_blocks('ovn.rst')]


def numbered(nic, n):
    return re.sub(r"1'/>", f"{n}'/>", nic)


def plug(host, name):
    nic = ElementTree.fromstring(host.xml(name)).find(
        "devices/interface[@type='bridge']")
    tap, mac, port = (nic.find(path).get(key) for path, key in (
        ('target', 'dev'), ('mac', 'address'),
        ('virtualport/parameters', 'interfaceid')))
    want(nic.find('model').get('type') == 'virtio', 'the NIC has changed')
    host.sh(f'ovs-vsctl add-port br-int {tap} -- set Interface {tap} '
            f'type=dummy external_ids:iface-id={port} '
            f'external_ids:attached-mac={mac}; '
            f'ovs-appctl netdev-dummy/set-admin-state {tap} up')
    return tap


def follow_refusal(host, line, cause):
    """Returns the commands that the refusal prints."""
    status, text = host.attempt(line)
    want(status == 1 and cause in text, text)
    return re.findall(r'(?m)^    (.*)', text)


@case('ruled', 'libvirt - a port that would stay down is refused',
      after='join')
def ruled(bed):
    h1, nic = bed.h1, read_page()[-5].replace('br-int', 'ruled')
    attach = 'pvrdma-ctl vm-attach ruled '
    h1.sh('''pvrdma-ctl --wait switch-add ruled -- switch-add-host ruled h1
        ovs-vsctl set-fail-mode ruled secure \\
            -- remove Open . external_ids pvrdma-allow-options''')
    with h1.domain('none'), unchanged(h1, 'none'):
        vlan, _ = follow_refusal(h1, attach + 'none', 'no NIC on that bridge')
        want('do not bind' in h1.sh(vlan.replace('VLAN', '7')), 'no remark')
        h1.sh('pvrdma-ctl vm-detach none')

    with h1.domain('two', devices=numbered(nic, 8) + numbered(nic, 9)):
        with unchanged(h1, 'two'):
            _, line = follow_refusal(h1, attach + 'two ip=10.98.0.1/24',
                                     'has 2 NICs')
            allow, line = follow_refusal(h1, line, 'does not allow')
            line, = follow_refusal(h1, f'{allow}; {line}', 'does not tell')
            h1.refuses(line.replace('ADDRESS', '10.98.0.9'), 'a subnet that')
            h1.refuses(attach + 'two companion=52:54:00:00:00:00', 'no NIC')
            for _ in range(2):
                h1.sh(line.replace('ADDRESS', '10.0.3.9'))
            want(h1.xml('two').count('<target dev=') == 1, h1.xml('two'))
            h1.sh('pvrdma-ctl vm-detach two')

    # A port of release 0.9.0 has no companion.  This NIC is in a network,
    # which only libvirt's test driver can have here.
    (h1.home / 'network').write_text(NETWORK)
    virsh = script(h1, 'path/virsh', f'''test "$1" = net-dumpxml && set -- \\
        -qc test:///default "net-define {h1.home}/network; $*"
        exec {shutil.which("virsh")} "$@"''')
    h1.sh('pvrdma-ctl --wait port-add ruled old host=h1')
    with h1.domain('old', devices=IN_NETWORK):
        line, _, _ = follow_refusal(h1, attach + 'old', 'old is down there')
        h1.sh(f'{line.replace("ADDRESS", "10.0.3.7")}; {attach} old')
        tap = re.search(r'companion=(\w+)', line)[1]
        want(f"<target dev='{tap}'/>" in h1.xml('old'), h1.xml('old'))
    virsh.unlink()
    h1.sh('''pvrdma-ctl --wait switch-del ruled
        ovs-vsctl remove Open . external_ids pvrdma-allow-options''')


@case('ovn', "libvirt - a security group binds a VM's RDMA", after='join')
def bound(bed):
    if not (ROOT / 'usr/bin/ovn-controller').exists():
        raise Skip('no OVN')
    *_, allow, _, nic, group, attach, admit, ping = read_page()
    os.environ['PVRDMA_PEER'] = str(bed.bindir.parent / 'tests/verbs-peer')
    h1, h2 = bed.h1, bed.h2
    web, db = net.Guest('web', 'h1', 1), net.Guest('db', 'h2', 2)
    db.ip = '10.99.0.2'
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.chdir(bed.directory))
        stack.enter_context(net.Ovn(ROOT))
        Path(shutil.which('on')).with_name('ovn-sbctl').symlink_to(
            ROOT / 'usr/bin/ovn-sbctl')
        for n, host, name in (1, h1, 'web'), (2, h2, 'db'):
            stack.enter_context(host.domain(name, devices=numbered(nic, n)))
        net.shell('', group + 'ovn-nbctl --wait=hv sync')
        h1.sh('pvrdma-ctl --wait switch-add br-int '
              '-- switch-add-host br-int h1 h2')
        line = attach.splitlines()[1]
        h1.refuses(line, 'ssh h2 ' + allow.strip(), line)
        want('pvrdma' not in h2.xml('db')
             and 'db' not in h1.sh('pvrdma-ctl export').split(),
             'the refusal has changed something')
        for host in h1, h2:
            host.sh(allow)
        said = h1.sh(attach)
        want('address 10.0.3.2 bind' in said and 'dhcp=true' in said
             and 'warning' not in said, said)
        wait_for('a status without faults',
                 lambda: 'warn' not in h1.sh('pvrdma-ctl status'))
        want('stands by' in h1.attempt('pvrdma-ctl doctor web')[1],
             'a stopped VM counts as a fault')
        h1.refuses('pvrdma-ctl ping web 10.99.0.2', 'web is down')

        tap = plug(h1, 'web')
        plug(h2, 'db')
        web.expect(db, net.DENIED, 'priority 2001')
        want(not net.Connection(web, db).passes(), 'RDMA passes the group')
        net.shell('', admit)
        web.expect(db, net.PASSES)
        want('allowed, by tcp\n' in h1.sh(ping), 'ping disagrees')
        connection = net.Connection(web, db)
        want(connection.passes(), 'RDMA does not pass')
        h1.sh(f'ovs-vsctl del-port {tap}')
        connection.ends()
        for program in connection.a, connection.b:
            program.kill()
