# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The way of howto/libvirt.rst, with that page's own commands, on two hosts
of any kind: those of a sandbox (tests/attach) or booted ones (tests/packages).
"""
import collections
import contextlib
import re
import shlex
from pathlib import Path

import qemu_blocker
from machines import TIMEOUT_S, cache, image, output, step, wait_for, workloads
from machines.rping import succeeded
from machines.switch import Port
from runner import SOURCE, Failure, skip_for, want

PAGE = SOURCE / 'Documentation/howto/libvirt.rst'
MAX_COMMANDS = 7                # From installed packages to the first data.
QEMU = '/usr/bin/qemu-system-x86_64'
DHCP = (r"printf '#!/bin/sh\n[ $1 != bound ] || ip address add $ip/$mask dev "
        r"eth0\n' >/lease; chmod +x /lease; udhcpc -fq -i eth0 -s /lease")

Command = collections.namedtuple('Command', 'machine line')


def commands(heading):
    """Returns those of one section.  A literal line without a prompt is
    refused, since a reader might have to type it."""
    parts = re.split(r'^(.+)\n-{4,}$', PAGE.read_text(), flags=re.M)
    want(heading in parts, f'{PAGE} has no section "{heading}"')
    text = re.sub(r'\\\n\s*', '', parts[parts.index(heading) + 1])
    found = []
    for line in re.findall(r'^    (.*)', text, re.M):
        match = re.fullmatch(r'(h1|h2|vm1|target)# (.*)', line)
        want(match, f'{PAGE}: "{line}" has no prompt')
        found.append(Command(*match.groups()))
    return found


def fetch_nvme(target, scratch):
    """Installing nvme-cli would enable its services on this machine."""
    with step('Fetching nvme-cli (once)'):
        root = scratch / 'root'
        apt = cache.Apt(scratch / 'apt', [cache.release()])
        apt.get('install', '-dy', '--no-install-recommends', 'nvme-cli')
        apt.unpack(root)
        for libc in root.rglob('libc.so.6'):    # The guest has its own.
            libc.unlink()
        image.install(root / 'usr/sbin/nvme', target / 'nvme-cli')
        needed = output('env', f'LD_LIBRARY_PATH={root}/{image.LIBRARIES}:'
                        f'{root}/lib/x86_64-linux-gnu', 'ldd',
                        target / 'nvme-cli')
        for library in map(Path, re.findall(r'=> (.+) \(0x', needed)):
            if library.is_relative_to(root):
                image.install(library, target / library.name)
        (target / 'nvme').write_text(
            '#!/bin/sh\nLD_LIBRARY_PATH=/bin exec nvme-cli "$@"\n')
        (target / 'nvme').chmod(0o755)


def guests_image():
    nvme = cache.entry('nvme', cache.release(), fetch_nvme)
    return image.for_guests(sorted(nvme.iterdir()), kvm=False)


def domain(name, top='', devices='', machine='pc', emulator=QEMU, boot='',
           kind='qemu'):
    return f'''<domain type='{kind}'
        xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
      <name>{name}</name>
      <memory unit='MiB'>256</memory>
      <os><type arch='x86_64' machine='{machine}'>hvm</type>{boot}</os>
      <features><acpi/></features>
      {top}
      <devices>
        <emulator>{emulator}</emulator>
        <controller type='usb' model='none'/>
        <memballoon model='none'/>
        {devices}
      </devices>
    </domain>'''


def boot(kernel, initramfs):
    """The guest's init gives the NICs no address."""
    return (f'<kernel>{kernel}</kernel><initrd>{initramfs}</initrd><cmdline>'
            f'{image.KERNEL_OPTIONS} rdma_ip=none lan_ip=none</cmdline>')


class Host:
    """A subclass has 'name', 'uri' by which the other host reaches it, and:

    attempt(line, text_in)      the status of a line of shell, and its output
    guest_parts(name)           domain()'s arguments for a domain that boots
    log_in(name)                that domain's Shell, while it is on this host
    """

    def sh(self, line, *args, **more):
        status, text = self.attempt(line, *args, **more)
        want(not status, f'{self.name}: {line}: status {status}\n{text}')
        return text

    def find_blocker(self):
        """Returns the reason for a skip if this host's QEMU has one."""
        return qemu_blocker.reason_in(self.sh(qemu_blocker.DOCTOR % QEMU))

    @contextlib.contextmanager
    def migrating(self):
        """The block saves a VM of this host, or moves it away."""
        try:
            yield
        except Failure:
            skip_for(self.find_blocker())
            raise

    def save(self, words):
        with self.migrating():
            self.sh('virsh managedsave ' + words)

    def refuses(self, line, *words):
        status, text = self.attempt(line)
        want(status == 1 and all(word in text for word in words)
             and 'Traceback' not in text,
             f'{self.name}: {line}: status {status}, wanted {words}\n{text}')

    def define(self, xml):
        self.sh('virsh define /dev/stdin', xml)

    def xml(self, name):
        return self.sh('virsh dumpxml --inactive --security-info '
                       + shlex.quote(name))

    @contextlib.contextmanager
    def domain(self, name, *args, **more):
        """Defines a domain for the block.  Yields its XML."""
        self.define(domain(name, *args, **more))
        try:
            yield self.xml(name)
        finally:
            word = shlex.quote(name)
            self.attempt(f'virsh -q "destroy {word}; undefine {word}"')

    def refuses_unplugging(self, name):
        self.refuses(f'virsh detach-interface {name} user --live',
                     'multifunction')
        self.refuses(f'virsh detach-device-alias {name} ua-pvrdma-guard '
                     '--live', 'cannot')

    def has_device(self, port):
        """Does a pvrdma-vm have 'port' open on this host?"""
        return 'session' in self.sh(
            f'ovs-appctl -t ovs-pvrdmad pvrdma/show {port}')


def take_address(guest, address):
    """Does what a distribution's DHCP client does for a new NIC."""
    guest.wait_booted()
    guest.run(DHCP)
    guest.run(f'ip address show eth0 | grep "inet {address}/24"')
    guest.wait_until('grep -qs :ffff: /sys/class/infiniband/*/ports/1/gids/?')


class Reader:
    """Types each command of the page once, in the page's order."""

    def __init__(self, h1, h2):
        self.h1, self.h2 = h1, h2
        self.commands = commands('A lab') + commands('First data')
        want(len(self.commands) <= MAX_COMMANDS,
             f'the lab takes {len(self.commands)} commands')
        self.commands += commands('A disk and a migration')
        self.commands += commands('Removing the device')

    def type_through(self, words, guest=None, **how):
        """Goes on to the last command that has 'words'.  The hosts' attempt()
        gets 'how'."""
        want(any(words in line for _, line in self.commands),
             f'the rest of {PAGE} has no "{words}"')
        while any(words in line for _, line in self.commands):
            machine, line = self.commands.pop(0)
            if machine == 'vm1':
                guest.run(line)
            else:
                said = getattr(self, machine).sh(line.replace(
                    'qemu+ssh://h2/system', shlex.quote(self.h2.uri)), **how)
                want('pvrdma-ctl: warning' not in said, f'{line}: {said}')

    def join(self, **how):
        self.type_through('pvrdma-cluster enable', **how)

    def ping(self, guest, target):
        server, client = self.commands.pop(0), self.commands.pop(0)
        want((server.machine, client.machine) == ('target', 'vm1'), server)
        job = workloads.start_server(target, server.line,
                                     'rdma resource show cm_id | grep LISTEN')
        status, text = guest.attempt(client.line)
        want(succeeded(status, text) and text.count('ping data') == 3, text)
        job.result()

    def use_and_move(self):
        h1, h2 = self.h1, self.h2
        self.type_through('virsh start vm1')
        guest = h1.log_in('vm1')
        self.type_through('virsh start target')
        target = h2.log_in('target')
        target.port = Port('target', 50)
        take_address(guest, '10.0.0.1')
        take_address(target, target.port.ip)
        self.ping(guest, target)
        workloads.serve_disk(target)

        self.type_through('nvme connect', guest)
        guest.wait_until(f'test -b {workloads.DISK}')
        written = workloads.write_and_compare(guest, target, 1, '64k')
        want(h1.has_device('vm1') and not h2.has_device('vm1'),
             'the device does not run on h1 alone')

        h1.refuses_unplugging('vm1')
        with h1.migrating():
            self.type_through('virsh migrate')
        guest = h2.log_in('vm1')
        want(workloads.checksum(guest, workloads.DISK, 1) == written,
             'the disk has other data')
        workloads.write_and_compare(guest, target, 1, '64k')
        wait_for('the device to run on h2 alone',
                 lambda: h2.has_device('vm1') and not h1.has_device('vm1'))
        log = guest.run('dmesg | grep nvme')

        self.type_through('virsh shutdown')
        guest.channel('shell').write('poweroff -f')     # It has no acpid.
        wait_for('the end of the device', lambda: not h2.has_device('vm1'),
                 TIMEOUT_S, pause_s=0.5)
        return log

    def run_lab(self):
        """Returns what the guest's kernel has said of NVMe."""
        h1, h2 = self.h1, self.h2
        parts = h2.guest_parts('target')
        parts['devices'] += "<iommu model='intel'/>"
        with h2.domain('target', machine='q35', **parts), \
                h1.domain('vm1', machine='q35',
                          **h1.guest_parts('vm1')) as before:
            log = self.use_and_move()
            self.type_through('vm-detach')
            after = h2.xml('vm1')
            h2.sh('virsh undefine vm1')
            want(after == before, f'{before} is now {after}')
            want('vm1' not in h1.sh('pvrdma-ctl export'), 'the port is left')
        want(not self.commands, f'nobody has typed {self.commands}')
        return log
