# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A guest that resumes a state which has run before, and one that does not.

usage: vm-gateway-stale.py TEST...

The played guest's memory is not reverted, so it reloads its driver before it
uses a state from which it has gone on.
"""
import sys

sys.dont_write_bytecode = True
import nvme_array  # noqa: E402
from commands import appctl, attempt, ctl, run_tests, wait_for  # noqa: E402
from far import restart, stop  # noqa: E402
from gateway_guest import DISK, GatewayGuest, migration  # noqa: E402
from prometheus import find  # noqa: E402

HOSTS = 'h1', 'h2'
ARRAY = nvme_array.PATHS[0]
CONNECT = 'connect to=' + ARRAY
CAUSE = 'a state that had run before'


class Guest(GatewayGuest):
    def __init__(self, hosts='h1,h2'):
        super().__init__('initiator')
        self.configure('host=' + hosts)

    def settle(self):
        migration.wait_until_on(self.host(), self.port)
        wait_for('its device', lambda: migration.state(
            self.host(), self.port)['sessions'])
        ctl('--wait=hosts sync')

    def is_told(self):
        """Another host than the VM's knows."""
        done = attempt('pvrdma-ctl', 'status',
                       host=migration.HOSTS[self.host() == 'h1'])
        line = next((one for one in done.stdout.splitlines() if CAUSE in one),
                    '')
        assert not line or (
            done.returncode and f'{self.port} on {self.host()}' in line
            and f'reboot it, or if its arrays were reverted too, run '
            f'"pvrdma-ctl allow-stale {self.port}"' in line), done
        return bool(line)

    def want_array(self):
        self.settle()
        self.run('modprobe')
        self.run(CONNECT)
        self.run('io op=write n=4 size=4096')
        self.run('disconnect')
        assert not self.is_told()

    def want_refused(self):
        def n_refusals():
            return migration.state(self.host(), self.port)['refused']

        self.settle()
        wait_for('the status', self.is_told)
        before = n_refusals()
        self.run(CONNECT + ' timeout=5', fails=True)
        assert n_refusals() > before

    def snapshot(self):
        """Returns when the switch has seen the VM run on."""
        image = self.qemu.snapshot()
        self.settle()
        return image

    def allow(self, *options, host=None):
        return attempt('pvrdma-ctl', *options, 'allow-stale', self.port,
                       host=host or self.host())


def reboot(guest, host, *lost):
    """The host has no VM.  It loses its run directory, and the files 'lost'.
    """
    def end(host, daemon):
        stop(host, daemon)
        folder = migration.SANDBOX / host
        for name in f'pvrdma/.{guest.port}.json', *lost:
            (folder / name).unlink()
        assert not list(folder.glob('*.pending'))

    ctl('--wait=hosts sync')
    restart(host, 'ovs-pvrdmad', end)
    ctl('--wait=hosts sync')
    wait_for('the device', lambda: migration.state(host, guest.port)[
        'sessions'])


def test_revert():
    with Guest() as guest:
        qemu = guest.qemu
        guest.want_array()
        assert find('h1', 'port_stale', guest.port) == [0]
        guest.run(CONNECT)
        image = guest.snapshot()
        qemu.restore(image)
        guest.run('io op=write n=1 size=4096', fails=True)
        guest.run('disconnect')
        guest.want_refused()
        assert find('h1', 'port_stale', guest.port) == [1]
        for text in (guest.trace(ARRAY), guest.doctor(), guest.log(),
                     appctl('pvrdma/show', guest.port),
                     appctl('pvrdma/history')):
            assert CAUSE in text, text

        # Nothing but a reset or the operator lifts the mark.
        for event in (lambda: guest.run('modprobe'), guest.reload, guest.crash,
                      lambda: restart('h1', 'ovs-pvrdmad'), qemu.move,
                      qemu.restore, qemu.snapshot):
            event()
            guest.want_refused()
        with qemu.restoring():
            reboot(guest, 'h2')
        guest.want_refused()
        assert 'no stale VM' in guest.allow(host='h1').stderr
        assert guest.allow('--dry-run').returncode
        guest.want_refused()

        # The permission outlasts the same events, and serves only once.
        assert not guest.allow().returncode
        guest.want_array()
        for event in guest.spare.crash, qemu.move:
            event()
            guest.want_array()
        assert 'no stale VM' in guest.allow().stderr
        qemu.restore(image)
        guest.run('modprobe')
        guest.want_refused()
        guest.run('reset')
        guest.reload()
        guest.want_array()


def test_paused():
    """The operator allows a VM that was loaded before it runs."""
    with Guest('h1') as guest:
        qemu = guest.qemu
        image = guest.snapshot()
        with qemu.paused():     # As "loadvm", in the same QEMU.
            assert qemu.source.load(image)
            wait_for('the status', guest.is_told)
            assert not guest.allow().returncode
        guest.want_array()
        guest.reload()
        guest.want_array()

        # A new QEMU has a new guest.
        qemu.restore(image)
        wait_for('the status', guest.is_told)
        guest.kill_guest()
        qemu.source.close()
        guest.boot('initiator')
        guest.want_array()


def test_ordinary():
    with Guest() as guest:
        qemu = guest.qemu
        for n_steps in range(3):        # Migrations that fail.
            with qemu.second_qemu() as destination:
                assert qemu.source.begin_log()
                with qemu.paused():
                    image = n_steps and qemu.source.save()
                    assert n_steps < 2 or destination.load(image)
            guest.want_array()
        for event in qemu.snapshot, qemu.restore, qemu.move:
            event()
            guest.want_array()
        assert CAUSE not in guest.log() + guest.spare.log()


def check_reboots(guest, elsewhere):
    qemu = guest.qemu
    old = guest.snapshot()
    with qemu.restoring(elsewhere=elsewhere):
        reboot(guest, guest.host())
    guest.want_array()

    # The host has a saved VM, but not this one.
    with qemu.restoring(old, elsewhere, saves=True):
        reboot(guest, guest.host())
    guest.run('modprobe')
    guest.want_refused()
    guest.run('reset')

    # A host without a record has no evidence.
    with qemu.restoring(elsewhere=elsewhere):
        reboot(guest, guest.host(), 'pvrdma-vms.state')
    guest.want_array()


def test_reboot():
    with Guest('h1') as guest:
        check_reboots(guest, False)


def test_reboots():
    for elsewhere in False, True:
        with Guest() as guest:
            check_reboots(guest, elsewhere)


def test_two_copies():
    """Both copies were in time, but the other one has run first."""
    for source_is_late in True, False:
        with Guest() as guest:
            qemu = guest.qemu
            guest.settle()
            with qemu.paused(), qemu.second_qemu() as destination:
                assert destination.load(qemu.source.save())
                if not source_is_late:
                    qemu.swap()
                qemu.destination.start()
                migration.wait_until_on(guest.hosts[qemu.paths[1]], guest.port)
            guest.want_refused()
            qemu.move()
            guest.want_refused()


with nvme_array.two_fabrics(HOSTS) as array:
    nvme_array.admit('dvs0', HOSTS)
    array.start(DISK)
    run_tests(globals(), sys.argv[1:])
