# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A booted Debian 13 that enforces its packaged SELinux policy, first without
our module and then with it.  Podman confines the containers, and libvirt QEMU.
The second host is that of booted.py, and is unconfined."""
import contextlib
import re

import booted
import libvirt_lab
from debian_host import Host, make_image, make_root
from machines.lan import Lan
from one_host import add_steps, run_inside
from runner import case, want

PACKAGES = 'selinux-policy-default selinux-policy-dev podman crun rdmacm-utils'
MODULE = '/usr/share/ovs-pvrdma/selinux'
OPTIONS = ('security=selinux enforcing=1 log_buf_len=8M '
           'sysctl.kernel.printk_ratelimit=0')
ADDRESSES = {'h1p1': '10.8.0.11', 'h1p2': '10.8.0.12', 'h2p1': '10.8.0.21'}

# What this policy denies also without the product: the start of Open vSwitch,
# the bed's network, a directly booted guest with a console, and a container's
# output.
GAPS = """(typepermissive openvswitch_t) (typepermissive ifconfig_t)
(allow virtd_t device_t (filesystem (unmount)))
(allow virtd_t tty_device_t (chr_file (all)))
(allow svirt_t tty_device_t (chr_file (all)))
(allow svirt_t virt_content_t (file (map)))
(allow svirt_t self (anon_inode (create map read write)))
(allow container_t unconfined_t (fifo_file (append getattr ioctl write)))
"""

# Each port has a root for its containers, since mount points stay in it.
PREPARE = r"""dpkg -i /opt/*.deb; useradd alice; semodule -i /gaps.cil
    rm /etc/systemd/system/multi-user.target.wants/ssh.*
    mkdir -p /etc/cdi /srv/h1p1/etc; cd /srv/h1p1; ln -s usr/lib usr/lib64 .
    cp --parents /usr/bin/rping /usr/lib/*/libgcc_s.so.1 \
        $(ldd /usr/bin/rping | grep -o '/lib[^ ]*' | sed s,^,/usr,) .
    cp -a . ../h1p2
    setfiles -F -e /proc /etc/selinux/default/contexts/files/file_contexts /"""


def make_labelled_image(bed):
    root = make_root(bed, 'enforcing', PACKAGES)
    add_steps(bed, root)
    root.write('gaps.cil', GAPS)
    root.write('etc/systemd/system/console.service.d/selinux.conf',
               '[Service]\nSELinuxContext='
               'unconfined_u:unconfined_r:unconfined_t:s0-s0:c0.c1023\n')
    root.sh(PREPARE)
    return make_image(root)


def on_port(port):
    """A container may not write to the pipes of a process with categories."""
    return (f'{booted.H2} pvrdma-run --port {port} --' if 'h2' in port else
            'runcon -l s0 env podman run --rm --network=host '
            f'--device ovs-pvrdma/port={port} --rootfs /srv/{port}')


def ping(host, server, attempt):
    """attempt() runs the client.  Returns how the agent has bound the pair."""
    there = booted.H2 * ('h2' in server)
    job = host.machine.start(f'{on_port(server)} rping -s')
    host.machine.wait_until(f'{there} ovs-appctl -t ovs-pvrdmad pvrdma/show '
                            f'{server} | grep listens || test -s '
                            f'{job.file}.status')
    text = attempt(f'rping -c -vV -C 3 -a {ADDRESSES[server]}')[1]
    want(text.count('ping data') == 3, text)
    job.result()
    return re.findall(r': (\w+), channel \d', host.sh(
        'ovs-appctl -t ovs-pvrdmad pvrdma/history'))[-1]


def count(host, counter):
    return int(host.sh('ovs-appctl -t ovs-pvrdmad coverage/read-counter '
                       + counter))


def check_denials(host):
    """None may name our types.  libibverbs itself causes one in a container,
    which shows that the log has them."""
    text = host.sh('dmesg -c | grep permissive=0')
    want('netlink_rdma_socket' in text and 'ovs_pvrdma' not in text, text)


def doctor(host):
    return host.sh('pvrdma-ctl -t 240 doctor --qemu=false h1p1 '
                   '| grep " selinux "')


@case('enforcing', 'packages - SELinux denies the ports, and is named',
      after='build')
def enforcing(bed):
    what = make_labelled_image(bed)
    (bed.directory / 'selinux').mkdir()
    host = bed.host = bed.stack.enter_context(contextlib.closing(
        Host(1, what, Lan(bed.directory / 'selinux/lan'), OPTIONS)))
    host.machine.wait_booted()
    host.sh('echo 127.0.0.1 localhost h1 >/etc/hosts; getenforce | grep Enf')
    run_inside(bed, booted.cluster)
    for port, address in ADDRESSES.items():
        host.sh(f'{booted.H2 * ("h2" in port)} ovs-vsctl --no-wait set '
                f'Interface {port} options={{ip={address}}}')
    host.sh('chcon -R -t container_file_t /srv/*; '
            'pvrdma-ctl cdi --output=/etc/cdi/ovs-pvrdma.json; '
            'pvrdma-ctl --may-exist switch-add dvs0 -- switch-add-host dvs0 h1'
            )
    host.define(libvirt_lab.domain('vm1', machine='q35',
                                   **host.guest_parts('vm1')))
    host.sh('pvrdma-ctl vm-attach dvs0 vm1 ip=10.8.0.1/24')

    status, text = host.attempt(on_port('h1p1') + ' rping -c -C1 -a 10.8.0.12')
    want(status and 'SELinux denies' in text, text)
    want('SELinux denies' in doctor(host), 'the doctor names no denial')

    # libvirt may not run the hook.
    host.sh('systemctl start pvrdma-vm@vm1')
    host.refuses('virsh start vm1', 'Permission denied')
    host.sh('systemctl stop pvrdma-vm@vm1')


@case('confined-container', "packages - a confined container uses its port",
      after='enforcing')
def container(bed):
    def client(line):
        return host.attempt(f'{on_port("h1p1")} {line}')

    host = bed.host
    host.sh(f'{MODULE}/load')
    want('the agent has the label' in doctor(host), 'no restart is asked for')

    # As after a boot, the policy has to label the new directories.
    host.sh('systemctl stop ovs-pvrdmad; dmesg -C; '
            'rm -rf /run/openvswitch/pvrdma /run/pvrdma-vm; '
            'systemctl restart ovs-pvrdmad pvrdma-cluster')
    want('with the module' in doctor(host), 'the doctor misses the module')

    want(ping(host, 'h1p2', client) == 'memcpy', 'another path')
    for trust, n_tunnels, n_relayed in ('', 0, 0), ('host', 1, 0), \
            ('none', 2, 1):
        if trust:
            host.sh(f'ovs-vsctl set Interface h1p1 options:trust={trust}')
        want(ping(host, 'h2p1', client) == 'tcp', 'another path')
        counts = count(host, 'tunnel_dialed'), count(host,
                                                     'far_stream_relayed')
        want(counts == (n_tunnels, n_relayed), f'trust={trust}: {counts}')
    check_denials(host)


@case('confined-qemu', "packages - a confined QEMU uses its port",
      after='confined-container')
def qemu(bed):
    host = bed.host
    host.sh('pvrdma-ctl -t 240 doctor h1p1 '
            '| grep -E "can run, migrate|blocks migration"')
    host.sh('virsh start vm1; cd /proc/$(pidof qemu-system-x86_64); '
            'grep -a svirt_t attr/current; grep /pvrdma-doorbells maps')
    guest = host.log_in('vm1')
    libvirt_lab.take_address(guest, '10.8.0.1')
    want(ping(host, 'h1p2', guest.attempt) == 'memcpy', 'another path')
    host.sh('systemctl reload pvrdma-vm@vm1')
    host.machine.wait_until('journalctl -u pvrdma-vm@vm1 | grep ": reloaded "')
    want(ping(host, 'h2p1', guest.attempt) == 'tcp', 'another path')
    host.sh('virsh destroy vm1')
    host.machine.wait_until('! systemctl is-active pvrdma-vm@vm1')
    check_denials(host)
    bed.stack.close()
