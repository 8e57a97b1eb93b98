# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""ovs-pvrdma-guest in Debian's cloud kernels, before and after an upgrade to
a later series.  The guest's peer is a process port."""
import contextlib
import functools
import re
import shutil
import textwrap

import roots
from machines import output, spawn, wait_for
from machines.guest import Guest, Site
from machines.switch import Port
from runner import SOURCE, case, want

# By release: the suite with a later kernel, and that kernel's packages.
UPGRADES = {'bookworm': ('bookworm-security', 'linux-{}-6.12-cloud-amd64'),
            'trixie': ('trixie-backports', 'linux-{}-cloud-amd64')}

# As from virt-install, with the VM's own NIC behind a root port.
Q35 = ('-machine', 'q35', '-device', 'pcie-root-port,id=r1,chassis=1,addr=2',
       '-device', 'virtio-net-pci,bus=r1,romfile=')

# The one NIC that a cloud image without a network configuration brings up.
FALLBACK_NIC = ("python3 -c 'import cloudinit.net; "
                "print(cloudinit.net.find_fallback_nic())'")

# Commands that give $nic to a manager.
MANAGERS = {
    'systemd-networkd': 'cp /rdma.network /etc/systemd/network; '
                        'systemctl restart systemd-networkd',
    'NetworkManager': 'systemctl start NetworkManager',
    'ifupdown': 'echo iface $nic inet dhcp >>/etc/network/interfaces; '
                'ifup $nic',
    'the program': 'ip link set $nic up; ip address add $address dev $nic'}


def network_file():
    page = (SOURCE / 'Documentation/howto/guests.rst').read_text()
    return textwrap.dedent(re.search(r'^    \[Match\]\n(    .*\n|\n)*', page,
                                     re.M)[0])


def rping(guest):
    peer = Port('p2', 2)
    peer.configure()
    guest.gid_index()
    server = spawn(['pvrdma-run', '--port', peer.name, '--', 'rping', '-s',
                    '-V', '-C', '5', '-a', peer.ip], guest.path('peer'))
    try:
        text = wait_for('rping', lambda: guest.attempt(
            f'rping -c -vV -C 5 -a {peer.ip} >/tmp/pings 2>&1; '
            'grep -q "ping data" /tmp/pings && cat /tmp/pings')[1])
        want(text.count('ping data: rdma-ping-') == 5, text)
    finally:
        server.kill()
        server.wait()


def leaves_nic_to(guest, manager):
    """'manager' comes to configure the NIC, and the package keeps away."""
    function, nic = guest.run('cd /sys/bus/pci/drivers/vmxnet3; echo */net/*'
                              ).strip().split('/net/')
    unit = f'pvrdma-nic@{function}.service'
    guest.run(f'systemctl stop {unit} && ip -4 address show {nic} | grep inet')
    guest.run(f'set -e; nic={nic} address={guest.port.ip}/24; '
              'ip address flush $nic; ip link set $nic down; '
              f'rm /run/ovs-pvrdma-guest/$nic; {MANAGERS[manager]}; '
              f'systemctl start {unit}; ! systemctl is-active {unit}')
    guest.wait_until(f'journalctl -t nic | grep "left to {manager}"')
    guest.wait_until(f'ip address show {nic} | grep {guest.port.ip}/24')


@contextlib.contextmanager
def booted(bed, root):
    """Nothing but our files load a module, or ask for the address."""
    what = root.make_image()
    logs = bed.directory / f'{root.path.name}-{what.version}'
    logs.mkdir()
    port = Port('p1', 1)
    port.configure('dhcp=true', f'ip={port.ip}/24')
    guest = Guest(Site(what, bed.options.build / 'utilities', logs), 'vm',
                  port)
    try:
        guest.start_device()
        guest.boot([
            *what.command(roots.KERNEL_OPTIONS.replace('net.ifnames=0', '')),
            *Q35, *guest.device_arguments('--root-port')])
        guest.wait_booted()
        rping(guest)
        guest.run('systemctl is-active pvrdma-disks')
        yield guest
    finally:
        guest.stop()


def boot_and_ping(bed, root, manager):
    with booted(bed, root) as guest:
        port = guest.port
        want(not guest.run('ip route show default'), 'a default route')

        # The end of the sleep stands for ten minutes.
        port.configure('dhcp=true', f'ip={port.ip}/25')
        guest.wait_until(f'ip address | grep {port.ip}/25 || '
                         '{ busybox killall sleep; sleep 1; false; }')
        port.configure('dhcp=true', f'ip={port.ip}/24')

        # An installation in a running guest needs no reboot.
        if bed.options.all:
            guest.run('systemctl stop pvrdma-nic@*; ip address flush scope '
                      'global; rmmod rdma_ucm vmw_pvrdma; dpkg-trigger '
                      '--no-await /boot; dpkg --triggers-only '
                      'ovs-pvrdma-guest')
            rping(guest)
        bed.notes.append('rping on Linux ' + guest.run('uname -r'))
        leaves_nic_to(guest, manager)

        # cloud-init chooses before any link is up.
        guest.run('ip link set group default down')
        driver = guest.run(f'readlink /sys/class/net/$({FALLBACK_NIC})/device/'
                           'driver')
        want('virtio_net' in driver, f'cloud-init configures {driver}')


def install(release, bed):
    root = roots.make(bed.directory / release, (release, UPGRADES[release][0]),
                      'rdmacm-utils dkms cloud-init')
    root.write('etc/cloud/cloud-init.disabled', '')
    root.write('rdma.network', network_file())
    root.sh('systemctl enable systemd-networkd; apt-get update')
    shutil.copy(bed.debs['ovs-pvrdma-guest'], root.path / 'guest.deb')
    text = root.install('/guest.deb linux-image-cloud-amd64 '
                        'linux-headers-cloud-amd64')
    want('no RDMA driver' not in text, text)
    boot_and_ping(bed, root, 'systemd-networkd' if release == 'bookworm'
                  else 'the program')


def with_own_driver(bed, name):
    """Returns a root without our package, whose kernel has the driver."""
    root = roots.Root(bed.directory / name)
    output('cp', '-aT', bed.directory / 'bookworm', root.path)
    root.sh('rm /var/lib/dpkg/info/ovs-pvrdma-guest.prerm; '
            'dpkg --purge ovs-pvrdma-guest')
    return root


def tools(bed):
    root = with_own_driver(bed, 'tools')
    shutil.copy(bed.debs['ovs-pvrdma-guest-tools'], root.path / 'guest.deb')
    root.install('/guest.deb')
    with booted(bed, root) as guest:
        guest.run('! dpkg -s ovs-pvrdma-guest')


def cloud_init(bed):
    root = with_own_driver(bed, 'cloud')
    seed = 'var/lib/cloud/seed/nocloud/'
    root.write(seed + 'meta-data', 'instance-id: guest\n')
    root.write(seed + 'network-config', 'config: disabled\n')
    root.write(seed + 'user-data', (
        bed.options.build / 'utilities/guest/cloud-config.yaml').read_text())
    root.sh('rm /etc/cloud/cloud-init.disabled; : >/etc/apt/sources.list')
    with booted(bed, root) as guest:
        guest.run('systemctl is-enabled pvrdma-disks pvrdma-nics')
        guest.run('test -e /etc/systemd/system/pvrdma-disks.service')


def upgrade(release, bed):
    suite, later = UPGRADES[release]
    root = roots.Root(bed.directory / release)
    text = root.install(
        f'-t {suite} {later.format("image")} {later.format("headers")}')
    kernel = root.newest_kernel()
    source = 'linux-source-' + re.match(r'\d+\.\d+', kernel)[0]
    if release == 'bookworm':           # Elsewhere apt upgrades the source.
        want(f'Linux {kernel} has no RDMA driver' in text
             and f'apt-get install {source}\n' in text, text)
        text = root.install(f'-t {suite} {source}')
    want('no RDMA driver' not in text, text)
    root.install('ifupdown network-manager')
    root.sh('systemctl disable systemd-networkd NetworkManager')
    boot_and_ping(bed, root, 'ifupdown' if release == 'bookworm'
                  else 'NetworkManager')

    root.sh('dpkg --purge ovs-pvrdma-guest')
    left = root.sh('find /usr/lib/modules /var/lib/dkms -name "*pvrdma*"')
    want(not left, f'the package leaves {left}')


for name in UPGRADES:
    case(f'guest-{name}', f'packages - a guest of {name} builds the driver',
         after='build')(functools.partial(install, name))
    if name == 'bookworm':
        case('guest-tools', 'packages - a guest with the driver needs no DKMS',
             after='guest-bookworm')(tools)
        case('cloud-init', "packages - cloud-init installs a guest's tools",
             after='guest-bookworm')(cloud_init)
    case(f'kernel-{name}', f'packages - a guest of {name} upgrades its kernel',
         after=f'guest-{name}')(functools.partial(upgrade, name))
