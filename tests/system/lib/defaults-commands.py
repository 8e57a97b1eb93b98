# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""No ordinary command ends a VM, cuts its disk or lifts a restriction.

usage: defaults-commands.py TEST...
"""
import os
import signal
import sys

from commands import ctl, on, try_ctl, vsctl, wait_for
from far import ended
from tenants import (EMPTY, Tenant, add_by_hand, change, define, doctor,
                     refuses, run_each, state)

DISK = '10.0.0.50'


def is_in_use(port):
    return port in ctl('--bare --columns=ports_in_use list Host_Private')


def test_in_use():
    define('idle', 'h1', '10.0.0.2', None)
    define('db', 'h1', '10.0.0.1', 'initiator')
    wait_for('the report', lambda: is_in_use('db'))
    change('port-del dvs0 idle')
    refuses('give --end-traffic', 'port-del dvs0 db')

    # The agent rests between its reports.
    brief = define('brief', 'h1', '10.0.0.3', 'initiator')
    wait_for('the report', lambda: is_in_use('brief'))
    brief.end()
    wait_for('its end', lambda: not state('h1', 'brief')['sessions'])
    ctl('port-del dvs0 brief')

    on('h1', 'ovs-ofctl', 'mod-port', 'dvs0', 'db', 'down')
    wait_for('the row', lambda: 'db: down' in ctl('show'))
    refuses('give --end-traffic', 'apply -', EMPTY)
    assert 'port db is in use' in try_ctl('host-ok-to-stop h1').stderr

    change('switch-set dvs0 protect-traffic=false')
    assert 'protect-traffic=false' in ctl('export')
    done = try_ctl('port-del dvs0 db')
    assert not done.returncode and 'in use' in done.stderr, done


def want_refusal(guest, qemu, cause):
    """The source refuses, before QEMU copies RAM."""
    start = len(guest.log())
    with qemu.second_qemu():
        assert not qemu.source.begin_log()
        qemu.source.end_log()
    assert cause in guest.log()[start:], guest.log()


def test_restrictions():
    add_by_hand('h1', 'disk', DISK, 'br0')
    change('port-set br0 disk host=h1,h2')
    add_by_hand('h2', 'disk', DISK, 'br0')
    disk = Tenant('disk', 'h1', DISK, 'target')
    qemu = disk.mover()
    for table, setting, cause in (
            ('Interface', 'other_config:pvrdma-allowed-peers=web', 'peers'),
            ('Port', 'tag=20', 'the tag'),
            ('Port', 'protected=true', 'protected=true'),
            ('Interface', 'options:max-rate=1G', 'options:max-rate')):
        vsctl('set', table, 'disk', setting)
        cause += ' that it has on host h1'
        wait_for(cause, lambda cause=cause: cause in doctor('h1'))
        change('sync')
        want_refusal(disk, qemu, cause)
        vsctl('set', table, 'disk', setting, host='h2')
        wait_for('h2', lambda: 'neither migrate' not in doctor('h1'))
    for host in 'h1', 'h2':
        vsctl('add-port br0 tap -- set Interface tap '
              f'external_ids:attached-mac=\\"{state("h1", "disk")["mac"]}\\" '
              '-- set Interface disk options:companion=tap', host=host)
        wait_for('the companion', lambda host=host: (host == 'h1') == (
            'lacks options:companion' in doctor('h1')))
    change('sync')
    qemu.move()
    wait_for('the port', lambda: state('h2', 'disk')['state'] == 'up')


def test_changed_options():
    guest = define('db', 'h1,h2', '10.0.0.1', 'initiator')
    qemu = guest.mover()
    for key, value in (('max-qp', 4096), ('doorbells', 'trapped'),
                       ('hw-version', 16)):
        change(f'port-set dvs0 db {key}={value}')
        want_refusal(guest, qemu, 'options:' + key)
        change(f'port-unset dvs0 db {key}')
    qemu.move()


def test_stop():
    """A terminal signals the worker too.  Its successor has no objects, so
    the guest's requests only time out."""
    define('disk', 'h2', DISK, 'target')
    for n, signals_both in enumerate((False, True), 1):
        guest = define(f'db{n}', 'h1', f'10.0.0.{n}', 'initiator')
        guest.start_io(DISK)
        worker = guest.worker()
        if signals_both:
            os.kill(worker, signal.SIGTERM)
        guest.device.terminate()
        assert guest.device.wait() == 0
        assert signals_both or guest.attempt('wait')['error'] != 'none'
        wait_for('the port', lambda port=guest.port: not state(
            'h1', port)['sessions'])
        assert ended(worker) == signals_both
        guest.reboot_without_port()
        guest.kill_guest()
        wait_for("the worker's end", lambda pid=worker: ended(pid))


run_each(globals(), sys.argv[1:])
