# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What vm-attach and vm-detach do to domains and ports."""
import contextlib
import json
import re
import shlex

from libvirt_lab import QEMU
from runner import case, want

ATTACH = 'pvrdma-ctl vm-attach dvs0 '
DETACH = 'pvrdma-ctl vm-detach dvs0 '

# All that vm-attach changes, and what it must not change.
CROWDED = dict(top='''
    <maxMemory slots='4' unit='GiB'>2</maxMemory>
    <metadata><a:note xmlns:a='urn:other' by='1&#10;2'>x &amp;<a:b/> y</a:note>
    </metadata>
    <description>two
       lines, für alle</description>
    <memoryBacking><source type='anonymous'/><nosharepages/></memoryBacking>
    <cpu><numa><cell cpus='0' memory='128' unit='MiB' memAccess='private'/>
    </numa></cpu>
    <qemu:commandline><qemu:arg value='-no-reboot'/><qemu:env name='A'/>
    </qemu:commandline>''', devices='''
    <memory model='dimm' access='private'>
      <target><size unit='MiB'>128</size><node>0</node></target></memory>
    <graphics type='vnc' passwd='secret'/>
    <rng model='virtio'><backend model='builtin'/>
      <address type='pci' slot='0x10'/></rng>''')
VIRTIOFS = '''<filesystem><driver type='virtiofs'/><source socket='/run/fs'/>
    <target dir='fs'/></filesystem></devices>'''


def state(host, name):
    return host.xml(name), host.sh('pvrdma-ctl export')


def want_same(now, before):
    want(now == before, f'it was\n{before}\nand is\n{now}')


@contextlib.contextmanager
def unchanged(host, name):
    before = state(host, name)
    yield
    want_same(state(host, name), before)


def script(host, name, text):
    path = host.home / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(f'#!/bin/sh\n{text}\n')
    path.chmod(0o755)
    return path


@case('refusals', 'libvirt - a refusal leaves port and domain alone',
      after='join')
def refusals(bed):
    h1 = bed.h1
    h1.sh('pvrdma-ctl --wait port-add dvs0 taken host=h1 ip=10.0.0.7')
    refuser = script(h1, 'bin/virsh', 'case $1 in define) echo "error: first\n'
                     'error: no room" >&2; exit 1; esac; /usr/bin/virsh "$@"')
    with h1.domain('vm', **CROWDED), unchanged(h1, 'vm'):
        for line, *words in (
                (ATTACH + 'nix', 'no domain "nix"', 'virsh list'),
                (ATTACH + 'vm ip=10.0.0.7/24', '10.0.0.7', 'another ip'),
                (ATTACH + 'vm colour=red', 'unknown option "colour"'),
                (ATTACH + 'vm host=h2', 'lacks this host'),
                (ATTACH + 'vm --slot 16', 'taken by <rng>', '--slot 0x11'),
                (ATTACH + 'vm --port taken vlan=5', 'port-set dvs0 taken'),
                (ATTACH + 'vm --colour', 'unrecognized option'),
                (ATTACH + 'vm trust=none hca=native', 'hca'),
                ('pvrdma-ctl vm-attach dvs9 vm', 'no switch', 'is in dvs0',
                 'host-join'),
                ('pvrdma-ctl show -- vm-attach dvs0 vm', 'run it alone'),
                (f'PATH={refuser.parent}:$PATH {ATTACH} vm', 'no room'),
                (DETACH + 'vm', 'has no device from vm-attach')):
            h1.refuses(line, *words)
    old = script(h1, 'qemu', f'[ "$2" = help ] || exec {QEMU} "$@"\n'
                 f'{QEMU} "$@" | grep -v vfio-user')
    with h1.domain('old', emulator=old), unchanged(h1, 'old'):
        h1.refuses(ATTACH + 'old', 'lacks vfio-user-pci', 'QEMU 10.1')
    h1.sh('pvrdma-ctl port-del dvs0 taken')


def changes(host, line):
    """Runs 'line' after a dry run, which has to agree with it."""
    dry, real = (json.loads(host.sh(
        line.replace('ctl', 'ctl -f json') + more + ' 2>/dev/null'))
        for more in (' --dry-run', ''))
    want(dry['changed'] == real['changed']
         == any(text[0] in '+-' for text in dry['lines']), (dry, real))
    return real['changed']


@case('remote', 'libvirt - the commands reach a host that may not define',
      after='join')
def remote(bed):
    h1, h2 = bed.h1, bed.h2
    name = "far $(vm)'s"
    attach = f'{ATTACH}--host h2 {shlex.quote(name)} ip=10.0.0.9/24'
    with h2.domain(name) as before:
        export = h1.sh('pvrdma-ctl export')
        h1.refuses(attach.replace('h2', 'h9'), 'needs SSH to h9')
        h1.refuses(attach + ' --slot 99', 'h2: ')
        want_same(h1.sh('pvrdma-ctl export'), export)
        want_same(h2.xml(name), before)

        want(changes(h1, attach), 'no change')
        want('vfio-user-pci' in h2.xml(name), 'no device')
        want('far-vm-s' in h2.sh('ovs-vsctl list-ports dvs0'), 'no port')
        want(not changes(h1, attach), 'a change')
        h1.refuses(attach + ' vlan=7', 'other settings')

        # On h1 the port only stands by, and is down.
        said = h1.sh('pvrdma-ctl ping far-vm-s 10.0.0.9')
        want('is on host h2' in said and 'by memcpy' in said, said)
        want_same(json.loads(h1.sh('pvrdma-ctl -f json top far-vm-s '
                                   '--interval=100 2>/dev/null')), [])
        h1.refuses('pvrdma-ctl ping --host h1 far-vm-s 10.0.0.9', 'is down')
        h1.refuses('pvrdma-ctl --host=h2 top nix', 'no pvrdma port named nix')

        h1.sh(f'{DETACH} --host h2 {shlex.quote(name)}')
        want_same([h2.xml(name), h1.sh('pvrdma-ctl export')], [before, export])


@case('undo', 'libvirt - vm-detach takes back all, and nothing else',
      after='join')
def undo(bed):
    h1 = bed.h1
    name = 'my vm'
    attach = ATTACH + shlex.quote(name) + ' IP=10.0.0.8/24 tag=5'
    detach = f'pvrdma-ctl vm-detach {shlex.quote(name)}'
    with h1.domain(name, **CROWDED) as before, unchanged(h1, name):
        with unchanged(h1, name):
            text = h1.sh(attach + ' --dry-run')
        want(re.search(r'^\+port my-vm .*ip=10.0.0.8', text, re.M)
             and '+    <access mode="shared"/>' in text
             and 'secret' not in text, text)
        want(changes(h1, attach), 'no change')
        xml, export = state(h1, name)
        want("slot='0x11'" in xml and 'vhost-user-fs-pci' in xml
             and "='private'" not in xml and "passwd='secret'" in xml, xml)
        own = h1.sh('ovs-vsctl get Open_vSwitch . external_ids:system-id')
        own = own.strip('"\n')
        for word in f'host={own},*', 'vlan=5', 'ip=10.0.0.8/24', 'dhcp=true':
            want(word in export, f'{word} is not in\n{export}')
        want('dhcp-routes' not in export, export)
        with unchanged(h1, name):
            want(not changes(h1, attach), 'a change')
            h1.refuses(attach + ' --port other', 'attached to port my-vm')
            want('-port my-vm' in h1.sh(detach + ' --dry-run'), 'no port')
        want(changes(h1, detach), 'no change')
        want(not changes(h1, detach + ' --if-exists'), 'a change')
        want_same(h1.xml(name), before)

        # The owner's edits stay, and so does what they need.
        def edited(xml):
            return xml.replace('-no-reboot', '-no-shutdown').replace(
                '<nosharepages/>', '<locked/>')

        h1.sh(attach)
        h1.define(edited(h1.xml(name)))
        h1.sh(detach)
        got = h1.xml(name)
        h1.define(edited(before))
        want_same(got, h1.xml(name))

        h1.sh(attach)
        h1.define(h1.xml(name).replace('</devices>', VIRTIOFS))
        want('stays shared' in h1.sh(detach), 'no warning')
        xml = h1.xml(name)
        want("<access mode='shared'/>" in xml and 'pvrdma' not in xml, xml)
        h1.define(before)


@case('adopt', "libvirt - the operator's port and device come back",
      after='join')
def adopt(bed):
    h1 = bed.h1
    h1.sh('''ovs-vsctl set Open . external_ids:pvrdma-allow-options=companion
        ovs-vsctl add-port dvs0 tap0 -- set Interface tap0 type=dummy \\
            external_ids:attached-mac='"52:54:00:00:00:09"'
        pvrdma-ctl --wait port-add dvs0 own host=h1 ip=10.0.0.9''')
    with h1.domain('vm', machine='q35'):
        with unchanged(h1, 'vm'):
            h1.sh(ATTACH + 'vm companion=tap0')
            want("<mac address='52:54:00:00:00:09'/>" in h1.xml('vm'),
                 'the vmxnet3 is not on the tap')
            h1.sh(DETACH + 'vm')

            # Both remedies for a forgotten prefix length give the guest DHCP.
            remedy = 'pvrdma-ctl port-set dvs0 vm ip=10.0.0.8/24 dhcp=true'
            want(remedy in h1.sh(ATTACH + 'vm ip=10.0.0.8'), 'no warning')
            h1.refuses(ATTACH + 'vm ip=10.0.0.8/24', remedy)
            h1.sh(f'{remedy}; pvrdma-ctl sync; {ATTACH} vm ip=10.0.0.8/24')
            h1.sh(DETACH + 'vm')
        h1.sh('virsh dumpxml vm | pvrdma-vm --port own --print libvirt '
              '--socket /run/pvrdma-vm/own.sock --domain - '
              '| virsh define /dev/stdin')
        with unchanged(h1, 'vm'):
            h1.sh('pvrdma-ctl --port own vm-attach dvs0/vm ip=10.0.0.9')
            want('vhost-user-fs-pci' in h1.xml('vm'), 'the VM cannot migrate')
            h1.sh(DETACH + 'vm')
    h1.sh('pvrdma-ctl port-del dvs0 own; ovs-vsctl del-port tap0')


@case('role', 'libvirt - a host that may not define prints the command')
def role(bed):
    """In a cluster with keys, whose server runs what the host has printed."""
    h1 = bed.h1
    with h1.domain('vm'), unchanged(h1, 'vm'):
        h1.sh('pvrdma-sandbox --hosts 1 --ssl --bare -- sh -ex', f'''
            export LIBVIRT_DEFAULT_URI='{h1.uri}'
            host() {{ on h1 env -u PVRDMA_DB "$@" 2>&1; }}
            pvrdma-ctl --wait switch-add dvs0 -- switch-add-host dvs0 h1
            if text=$(host {ATTACH} vm ip=10.0.0.1/24); then exit 1; fi
            eval "$(echo "$text" | tail -n 1)"
            host {ATTACH} vm ip=10.0.0.1/24
            virsh dumpxml vm | grep vfio-user-pci
            eval "$(host {DETACH} vm | grep '^    pvrdma-ctl')"
            ! pvrdma-ctl export | grep port''', as_user=False)
