# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Clones of the real virt-clone, restored domains, and undefined ones."""
import contextlib
import re

from definitions import ATTACH, script, unchanged, want_same
from runner import case, want
from security import follow_refusal

DETACH = 'pvrdma-ctl vm-detach '
NQN = 'nqn.2014-08.org.nvmexpress:uuid:'
NIC = "<interface type='user'><model type='virtio'/></interface>"


def definition(host, port):
    """Returns the settings in the port's line of an export, or None."""
    line = re.search(rf'(?m)^ *port {port} (.*)', host.sh('pvrdma-ctl export'))
    return line and dict(word.split('=', 1) for word in line[1].split())


def uuid_of(xml):
    return re.search('<uuid>(.*)<', xml)[1]


def anew(xml):
    """As a backup tool defines a domain: libvirt makes a new UUID."""
    return re.sub('<uuid>.*', '', xml)


def virt_clone(host, original, name):
    host.sh(f'virt-clone --connect qemu:///session --original {original} '
            f'--name {name} --auto-clone')


@contextlib.contextmanager
def tidy(bed, *names):
    try:
        yield
    finally:
        for host in bed.h1, bed.h2:
            host.attempt('virsh -q "' + ''.join(
                f'destroy {name}; undefine {name}; ' for name in names) + '"')
        bed.h1.sh('pvrdma-ctl --wait --end-traffic' + ''.join(
            f' -- --if-exists port-del dvs0 {name}' for name in names))


@case('copies', 'libvirt - a clone gets a port, and a restored domain its own',
      after='join')
def copies(bed):
    h1 = bed.h1
    with tidy(bed, 'vm', 'copy'), h1.domain('vm', machine='q35'):
        h1.sh(ATTACH + 'vm ip=10.7.0.0/24 max-rate=1G host-nqn=nqn.2026-01.a')
        virt_clone(h1, 'vm', 'copy')
        h1.sh(ATTACH + 'copy')
        old, own = definition(h1, 'vm'), definition(h1, 'copy')
        xml = h1.xml('copy')
        want_same([old['ip'], own['ip'], own['external-ids:pvrdma-domain'],
                   {'host-nqn', 'max-rate'} & own.keys(),
                   xml.count("type='vmxnet3'"), 'vm.sock' in xml],
                  ['10.7.0.1/24', '10.7.0.2/24', uuid_of(xml), set(), 1,
                   False])

        saved = h1.xml('vm')
        h1.sh('virsh undefine vm; virsh define /dev/stdin', anew(saved))
        h1.sh(ATTACH + 'vm; virsh start --paused vm; virsh destroy vm')
        want_same(definition(h1, 'vm'), old | {
            'external-ids:pvrdma-domain': uuid_of(h1.xml('vm')),
            'host-nqn': f'nqn.2026-01.a,{NQN}{uuid_of(saved)}'})

        h1.sh(f'virsh undefine copy; {DETACH} copy')
        want(not definition(h1, 'copy'), 'the port outlives its domain')


@case('clones', 'libvirt - a clone of each layout loses the device',
      after='join')
def clones(bed):
    def without_macs(xml):
        return re.sub('<(uuid|name|mac)[ >].*', '', xml)

    h1 = bed.h1
    h1.sh('''ovs-vsctl set Open . external_ids:pvrdma-allow-options=companion
        ovs-vsctl add-port dvs0 tap0 -- set Interface tap0 type=dummy \\
            external_ids:attached-mac='"52:54:00:00:00:09"' ''')
    for machine, settings in ('pc', ''), ('q35', ''), ('pc', 'companion=tap0'):
        with tidy(bed, 'vm', 'copy'), \
                h1.domain('vm', machine=machine, devices=NIC) as before:
            h1.sh(f'{ATTACH} vm {settings}')
            virt_clone(h1, 'vm', 'copy')
            with unchanged(h1, 'vm'):
                h1.sh(DETACH + 'copy')
            want_same(without_macs(h1.xml('copy')), without_macs(before))
    h1.sh('ovs-vsctl del-port tap0')

    # Neither its original's reach nor the default is safe to assume.
    h1.sh('pvrdma-ctl portgroup-add dvs0 tenant vlan=7')
    with tidy(bed, 'vm', 'copy'), h1.domain('vm'):
        h1.sh(ATTACH + 'vm ip=10.7.0.0/24 portgroup=tenant peers=10.7.0.2')
        virt_clone(h1, 'vm', 'copy')
        with unchanged(h1, 'copy'):
            same, _, take = follow_refusal(h1, ATTACH + 'copy', 'is a copy')
            h1.refuses(take, 'still has', 'undefine that domain')
        h1.sh(same)
        own = definition(h1, 'copy')
        want_same(list(map(own.get, ('ip', 'portgroup', 'peers', 'vlan'))),
                  ['10.7.0.3/24', 'tenant', '10.7.0.2', None])
    h1.sh('pvrdma-ctl portgroup-del dvs0 tenant')


@case('restores', 'libvirt - no domain takes a port over by accident',
      after='join')
def restores(bed):
    def owner():
        return definition(h1, 'vm')['external-ids:pvrdma-domain']

    h1, h2 = bed.h1, bed.h2
    far = ATTACH + '--host h2 vm'
    refuser = script(h1, 'bin/virsh', 'case $1 in define) echo "error: first\n'
                     'error: no room" >&2; exit 1; esac; /usr/bin/virsh "$@"')
    with tidy(bed, 'vm', 'list'), h1.domain('vm', devices=NIC) as plain:
        h1.refuses(ATTACH + 'vm --take-over', 'no port vm to take over')
        h1.sh('ovs-vsctl set Open . external_ids:pvrdma-allow-options=all')
        mac = re.search("<mac address='(.*)'", plain)[1]
        h1.sh(f'{ATTACH} vm companion={mac} companion-ip=10.9.0.1 vlan=7')
        h1.sh('pvrdma-ctl port-add dvs0 list peers=vm')
        saved = h1.xml('vm')
        h1.sh('pvrdma-ctl create Host name=former features:used-nqns/dvs0/vm='
              '\'"1,nqn.own,nqn.lost"\' features:host-nqns/dvs0/x=nqn.lost')

        # A domain of that name without the mark may be anybody's.
        h1.sh('virsh undefine vm; virsh define /dev/stdin', anew(plain))
        with unchanged(h1, 'vm'):
            take, = follow_refusal(h1, ATTACH + 'vm', 'belongs to the domain')
            want('+port vm' in h1.sh(take + ' --dry-run'), 'no plan')
            h1.refuses(f'PATH={refuser.parent}:$PATH {take}', 'no room')
            h1.refuses(take + ' vlan=8', 'other settings')
        h1.sh(f'{take}; {ATTACH} vm')
        xml, now = h1.xml('vm'), definition(h1, 'vm')
        h1.sh('pvrdma-ctl destroy Host former')
        want(now['vlan'] == '7'
             and now['host-nqn'] == f'{NQN}{uuid_of(saved)},nqn.own'
             and f"<target dev='{now['companion']}'/>" in xml, (now, xml))
        h1.sh(f'pvrdma-ctl port-del dvs0 list; {DETACH} vm; {ATTACH} vm')

        # On another host, the original may only be shut off.
        h2.define(anew(h1.xml('vm')))
        with unchanged(h1, 'vm'):
            take, = follow_refusal(h1, far, 'belongs to the domain')
            h2.refuses(ATTACH + 'vm --take-over', 'may not define')
            h1.sh('virsh start --paused vm')
            h1.refuses(take, 'runs or was saved')
            h1.sh('virsh destroy vm')
        h1.sh(take)
        want_same(owner(), uuid_of(h2.xml('vm')))
        h1.refuses('virsh start vm', 'another has its name')
        h2.sh('virsh start --paused vm')


@case('undefined', 'libvirt - vm-detach finds a domain, or that it is gone',
      after='join')
def undefined(bed):
    h1, h2 = bed.h1, bed.h2
    with tidy(bed, 'vm', 'other'), h2.domain('vm') as before:
        h1.sh(f'{ATTACH} --host h2 vm; {DETACH} vm')
        want_same([h2.xml('vm'), definition(h1, 'vm')], [before, None])

        h1.sh(ATTACH + '--host h2 vm')
        h2.sh('virsh domrename vm other')
        h1.refuses(DETACH + 'vm', 'belongs to domain other')
        h2.sh('virsh undefine other')
        with h1.domain('other'), unchanged(h1, 'other'):
            h1.refuses(DETACH + 'vm --host h9', 'needs SSH to h9')
            want('-port vm' in h1.sh(DETACH + 'vm --dry-run'), 'no plan')
            want('port-del dvs0 vm' in h2.sh(DETACH + 'vm'), 'no remedy')
        want('Deleted port vm' in h1.sh(DETACH + '--host h2 vm'), 'it stays')
        h1.sh(DETACH + '--if-exists vm')

        # The operator's port is no domain's.
        h1.sh('pvrdma-ctl --wait port-add dvs0 vm host=h1')
        h1.refuses(DETACH + 'vm', 'no domain "vm"')
