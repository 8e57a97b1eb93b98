# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Debian's "ifreload -a" on the bridge of a VM that uses an array.

IFUPDOWN2_ROOT has the unpacked package.  The program runs in network and mount
namespaces of its own, with only its modules for Open vSwitch.
"""
import re
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'vm'))
import nvme_array  # noqa: E402
from commands import ctl, on, vsctl, wait_for  # noqa: E402
from ctl import howto_blocks  # noqa: E402
from gateway_guest import DISK, MultipathGuest  # noqa: E402

HOSTS = 'h1', 'h2'

# ifupdown2 has absolute paths, and changes only a bridge that has a link.
RELOAD = r'''
root=$(realpath "$IFUPDOWN2_ROOT") own=$(mktemp -d "$PWD/ifupdown2.XXX")
mkdir -p "$own/bin" "$own/etc/network/ifupdown2"
cp "$(command -v ovs-vsctl)" "$own/bin"
cp interfaces "$own/etc/network"
cd "$own/etc/network/ifupdown2"
grep openvswitch "$root/etc/network/ifupdown2/addons.conf" >addons.conf
sed 's,^state_dir=.*,state_dir=/run/network/,; s/\(scripts_support\)=1/\1=0/' \
    "$root/etc/network/ifupdown2/ifupdown2.conf" >ifupdown2.conf
mount -t overlay -o "lowerdir=$root/usr/share:/usr/share" none /usr/share
mount -t overlay -o "lowerdir=$own/bin:/usr/bin" none /usr/bin
mount --bind "$own/etc" /etc
mount -t tmpfs none /run
mkdir /run/network
mount -t tmpfs none /sys
test ! -e /dev/log || mount --bind /dev/null /dev/log
ip link add dvs0 type veth peer name eth1
ln -s /usr/share/ifupdown2/ifupdown2 "$own/ifreload"
exec /usr/bin/python3 -B "$own/ifreload" -a
'''


def reload(guest, stanza):
    Path('interfaces').write_text(stanza)
    on('h1', 'unshare', '--mount', '--net', 'sh', '-ec', RELOAD)
    wait_for('the rows', lambda: {guest.port, 'fake0', 'fake1'}
             <= set(vsctl('list-ports dvs0').split()))
    ctl('--wait=hosts sync')
    guest.wait_for_io()
    guest.run('status', losses=0, live=len(nvme_array.PATHS))


def check_reloads(guest):
    def rows():
        return vsctl(f'--if-exists get Port {guest.port} _uuid -- --if-exists '
                     'get Port mine _uuid -- get Bridge dvs0 other_config'
                     ).splitlines()

    stanza, = (block for _, block in howto_blocks('proxmox.rst')
               if 'ovs_type' in block)
    vsctl('add-port dvs0 mine -- set Interface mine type=pvrdma -- set Bridge '
          'dvs0 other_config:pvrdma-native=any')
    before = rows()
    reload(guest, stanza)
    assert rows() == before

    # Without the how-to's two lines, only what is defined comes back.
    for _ in range(2):
        reload(guest, re.sub('.*(condone|ovs_extra).*\n', '', stanza))
        uuid, settings = rows()
        assert uuid != before[0] and settings == '{}', rows()
        before = rows()


with nvme_array.two_fabrics(HOSTS) as array:
    array.start(DISK)
    nvme_array.admit('dvs0', HOSTS)
    with MultipathGuest(*nvme_array.PATHS, rate='20M') as vm:
        vm.start_io()
        check_reloads(vm)
        vm.end_io()
