# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The device under test, as sysfs describes it."""
import glob
import ipaddress
import os
import re
import resource
import subprocess

SYSFS = os.environ.get('PVRDMA_SYSFS') or '/sys'
MEMLOCK = 256 << 20


class Unusable(Exception):
    """The run cannot begin.  The text has object, cause and remedy."""


def read(*parts):
    """Returns the text of a file, or '' if it cannot be read."""
    try:
        with open(os.path.join(*parts), encoding='ascii',
                  errors='replace') as file:
            return file.read().strip()
    except OSError:
        return ''


class Device:
    """Port 1 of a RoCE device that this user can use."""

    def __init__(self, name):
        self.name = name
        self.dir = os.path.join(SYSFS, 'class/infiniband', name)
        self.port = os.path.join(self.dir, 'ports/1')
        self.check_kind()
        self.netdev, self.gids = self.read_gids()
        self.address = next(iter(self.gids))
        self.check_access()
        self.attributes = self.query()
        self.has_atomics = 'ATOMIC_NONE' not in self.attributes

    def check_kind(self):
        names = sorted(os.path.basename(path) for path in glob.glob(
            os.path.join(SYSFS, 'class/infiniband/*')))
        if self.name not in names:
            raise Unusable('%s: no such RDMA device; %s' % (
                self.name, 'this host has ' + ', '.join(names) if names
                else 'this host has none: load the driver'))
        if not read(self.dir, 'node_type').startswith('1:') \
                or read(self.port, 'link_layer') != 'Ethernet':
            raise Unusable(
                '%s: not a RoCE device (node type "%s", link layer %s); '
                'switch it to RoCE' % (self.name, read(self.dir, 'node_type'),
                                       read(self.port, 'link_layer')))
        state = read(self.port, 'state')
        if not state.startswith('4:'):
            raise Unusable('%s: port 1 is %s; bring its Ethernet device up'
                           % (self.name, state.partition(' ')[2]))

    def read_gids(self):
        """Returns the first Ethernet device with an IPv4 address, and the
        index of each of its addresses among the RoCE v2 GIDs."""
        netdevs = {}
        for index in map(str, range(256)):
            gid = read(self.port, 'gids', index)
            address = gid and ipaddress.IPv6Address(gid).ipv4_mapped
            if address and read(self.port, 'gid_attrs/types',
                                index) == 'RoCE v2':
                netdev = read(self.port, 'gid_attrs/ndevs', index)
                netdevs.setdefault(netdev, {})[str(address)] = int(index)
        if not netdevs:
            raise Unusable(
                '%s: no RoCE v2 GID with an IPv4 address; give its Ethernet '
                'device one ("ip address add")' % self.name)
        return next(iter(netdevs.items()))

    def check_access(self):
        nodes = ['/dev/infiniband/' + path.split('/')[-2]
                 for path in glob.glob(os.path.join(
                     SYSFS, 'class/infiniband_verbs/*/ibdev'))
                 if read(path) == self.name]
        if not nodes or not os.path.exists(nodes[0]):
            raise Unusable('%s: no file in /dev/infiniband; run "modprobe '
                           'ib_uverbs"' % self.name)
        if not os.access(nodes[0], os.R_OK | os.W_OK):
            raise Unusable('%s: no permission for %s; run as root, or as a '
                           'user who may write it' % (self.name, nodes[0]))
        hard = resource.getrlimit(resource.RLIMIT_MEMLOCK)[1]
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (hard, hard))
        if os.geteuid() and 0 <= hard < MEMLOCK:
            raise Unusable('%s: this user may pin only %d KiB; run as root, '
                           'or raise "ulimit -l" to %d'
                           % (self.name, hard >> 10, MEMLOCK >> 10))

    def query(self):
        result = subprocess.run(['ibv_devinfo', '-v', '-d', self.name],
                                capture_output=True, text=True, check=False)
        if result.returncode:
            raise Unusable(
                '%s: libibverbs cannot open it (%s); install its provider '
                '(Debian: ibverbs-providers)'
                % (self.name, result.stderr.strip()))
        return result.stdout

    def attribute(self, name):
        found = re.search(r'^\s*%s:\s*(\S+)' % name, self.attributes, re.M)
        return found.group(1) if found else 'unknown'

    def driver(self):
        """Returns the kernel's driver, with its version if it has one."""
        link = os.path.join(self.dir, 'device/driver/module')
        if os.path.exists(link):
            return ' '.join([os.path.basename(os.path.realpath(link)),
                             read(link, 'version')]).strip()
        is_rxe = self.attribute('vendor_id') == '0xffffff'
        return 'rdma_rxe' if is_rxe else 'unknown'

    def describe(self):
        """Returns the report's heading, as pairs of name and value."""
        return [
            ('device', '%s (vendor %s, part %s), %s on %s, MTU %s' % (
                self.name, self.attribute('vendor_id'),
                self.attribute('vendor_part_id'), self.address, self.netdev,
                self.attribute('active_mtu'))),
            ('driver', self.driver()),
            ('firmware', read(self.dir, 'fw_ver') or 'none'),
            ('kernel', '%s %s, pages of %d KiB' % (
                os.uname().release, os.uname().machine,
                resource.getpagesize() >> 10)),
        ]
