# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Today's pvrdma-vm takes over what a release's has stored.

usage: vm-formats.py RELEASE

Runs on h1 of a sandbox with two hosts.  released-vm/README describes the
samples.  The tests check what the guest and QEMU see, and so what the stored
bytes mean.
"""
import contextlib
import json
import select
import shutil
import socket
import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import archives                         # noqa: E402
import vm_samples                       # noqa: E402
from commands import appctl, ctl, run_tests, wait_for  # noqa: E402
from played_keeper import Keeper        # noqa: E402
from sample_guest import ADDRESS, MAC, Guest    # noqa: E402
from sample_qemu import Qemu            # noqa: E402
from vm_samples import IMAGE, N_RECEIVED, SAVED, edit, payloads  # noqa: E402

FOLDER = Path(__file__).with_name('released-vm') / sys.argv[1]
FILES = archives.read(FOLDER / 'states.tar.xz')

# It has the interrupts that are to be repeated, which a load may add to.
LIVE_DEVICE = 7

NEIGHBOUR, NEIGHBOUR_MAC = '10.9.0.2', '52:54:00:00:00:02'


@contextlib.contextmanager
def worker():
    with Keeper(shutil.which('pvrdma-vm'),
                (FOLDER / 'keeper.txt').read_text('ascii')) as keeper:
        keeper.expect('READY')
        yield keeper


@contextlib.contextmanager
def guest_of(name, keeper, files=FILES):
    with Qemu(keeper.path, files[name + '.ram']) as qemu:
        yield Guest(qemu, json.loads(files['guest.json']))


@contextlib.contextmanager
def successor(name, how='SERVE'):
    """A worker that has taken the journal 'name' over."""
    with worker() as keeper, guest_of(name, keeper) as guest:
        keeper.inherit(guest.qemu, FILES[name + '.journal'])
        keeper.serve(how)
        keeper.expect('SERVING')
        yield keeper, guest.qemu, guest


def check_frozen(qemu, name):
    qemu.sync()
    assert qemu.ram[:] == FILES[name + '.ram']


def check_goes_on(guest):
    guest.finish_requests()
    guest.check_intact()


def check_can_be_saved(qemu):
    """The carrier is known to be started, or its stop would be ignored."""
    qemu.stop()
    assert qemu.save()


def is_up_here():
    return json.loads(appctl('pvrdma/show', '--format=json',
                             vm_samples.PORT))[0]['state'] == 'up'


def test_left():
    """The journal says that a guest has run, which brings the port to h1.  So
    this test is the first."""
    assert not is_up_here()
    with successor('left', 'TRY') as (keeper, qemu, guest):
        wait_for('the port', is_up_here, seconds=30)
        keeper.reload()
        check_goes_on(guest)
        check_can_be_saved(qemu)


# The image.

def check_saved_again(qemu, image):
    """A device that has not run saves the records that it has loaded."""
    old, new = payloads(image), payloads(qemu.save())
    assert old[IMAGE, 0][:8] == new[IMAGE, 0][:8]
    assert old[IMAGE, 0][16:] == new[IMAGE, 0][16:]
    old, new = payloads(old[SAVED, 0]), payloads(new[SAVED, 0])
    assert {kind for kind, _ in old} == set(range(1, 13))
    for state in old, new:
        state[LIVE_DEVICE, 0] = state[LIVE_DEVICE, 0][8:]
    assert not [key for key in old if old[key] != new.get(key)]


def check_image(files):
    with worker() as keeper:
        keeper.serve()
        keeper.expect('SERVING')

        # The switch does not await the sample's id.
        with guest_of('image', keeper, files) as guest:
            qemu = guest.qemu
            qemu.plug()
            assert qemu.load(files['image']) and qemu.has_pci()
            qemu.start()
            guest.check_failed()
            qemu.stop()
            awaited = payloads(qemu.save())[IMAGE, 0][:8]

        image = edit(files['image'], IMAGE, lambda head: awaited + head[8:])
        with guest_of('image', keeper, files) as guest:
            qemu = guest.qemu
            qemu.plug()
            assert qemu.load(image) and qemu.has_pci()
            check_saved_again(qemu, image)
            qemu.start()
            check_goes_on(guest)


def test_image():
    check_image(FILES)


def test_later_versions():
    for path in sorted(FOLDER.glob('saved-*.tar.xz')):
        files = archives.read(path)
        version = vm_samples.state_version(files['image'])
        assert path.name == f'saved-{version}.tar.xz'
        check_image(files)


def test_pending():
    """A command's answer waits in QEMU, behind the mask of its vector."""
    with worker() as keeper:
        keeper.serve()
        keeper.expect('SERVING')
        image, ram = FILES['image'], FILES['image.ram']
        was_pending = False
        for is_pending in False, True, False, False:
            with Qemu(keeper.path, ram) as qemu:
                qemu.plug()
                assert qemu.load(image)
                qemu.start()
                raised = select.select(qemu.vectors[:1], [], [], 0)[0]
                assert bool(raised) == was_pending
                if raised:
                    qemu.take_interrupt(0)
                qemu.pending = was_pending = is_pending
                qemu.stop()
                image, ram = qemu.save(), qemu.ram[:]


# Other journals of a worker that has left.

def test_paused():
    """The device runs, but has not seen the writes since the VM's stop."""
    with successor('paused', 'TRY') as (_, qemu, guest):
        guest.finish_requests()
        assert not qemu.save()
        qemu.start()
        guest.check_intact()


def check_arrived(qemu, name):
    qemu.forget_pci()
    assert qemu.check_transfer() and qemu.has_pci()
    check_frozen(qemu, name)


def test_loading():
    with successor('loading') as (_, qemu, guest):
        check_arrived(qemu, 'loading')
        head = payloads(qemu.save())[IMAGE, 0]
        assert head[:8] == FILES['loading.journal'][64:72]
        qemu.start()
        check_goes_on(guest)


def test_stale():
    with successor('stale') as (_, qemu, guest):
        check_arrived(qemu, 'stale')
        qemu.start()
        guest.check_failed()


# Journals of a worker that has crashed.

def check_streams(qemu):
    """Both streams go on in the middle of a message."""
    qemu.sockets['vfio-user'].send(vm_samples.READ_VERSION[N_RECEIVED:])
    assert qemu.reply()[16:] == struct.pack('I', 20)

    mac, neighbour = (bytes.fromhex(text.replace(':', ''))
                      for text in (MAC, NEIGHBOUR_MAC))
    arp = struct.pack('>6s6sHHHBBH6s4s6x4s18x', b'\xff' * 6, mac, 0x806, 1,
                      0x800, 6, 4, 1, mac, socket.inet_aton(ADDRESS),
                      socket.inet_aton(NEIGHBOUR))
    nic = qemu.sockets['nic']
    nic.send(vm_samples.FRAME[N_RECEIVED:] + struct.pack('>I', len(arp)) + arp)
    assert nic.recv(1024)[4:16] == mac + neighbour


def test_running():
    with successor('running') as (_, qemu, guest):
        check_streams(qemu)
        guest.check_failed('datagrams')
        check_can_be_saved(qemu)


def test_copying():
    """The dirty bits are lost, so this migration must fail."""
    with successor('copying') as (keeper, qemu, guest):
        keeper.say('LEAVE')
        keeper.expect('STAYS')
        guest.check_failed('datagrams')
        qemu.stop()
        assert not qemu.save()
        qemu.start()
        check_can_be_saved(qemu)


def test_saved():
    with successor('saved') as (_, qemu, guest):
        assert qemu.check_transfer() and not qemu.configured_slots
        check_frozen(qemu, 'saved')
        qemu.start()
        guest.check_failed('datagrams')


def test_loaded():
    with successor('loaded') as (_, qemu, guest):
        check_arrived(qemu, 'loaded')
        qemu.start()
        guest.check_failed('datagrams')


def test_refused():
    """The image is not tried again, and the device serves a new guest."""
    with successor('refused', 'TRY') as (_, qemu, _):
        assert not qemu.check_transfer()
        check_frozen(qemu, 'refused')
        qemu.start()
        Guest(qemu).boot()


if __name__ == '__main__':
    ctl('--wait=hosts --may-exist switch-add-host dvs0 h1 h2'
        f' -- port-add dvs0 {vm_samples.PORT} host=h2,h1 ip={ADDRESS}'
        f' mac={MAC} -- port-add dvs0 neighbour host=h1 ip={NEIGHBOUR}'
        f' mac={NEIGHBOUR_MAC} -- set Port {vm_samples.PORT}'
        f' external_ids:definition-id={vm_samples.PORT_ID}')
    ctl('--wait=hosts sync')
    run_tests(globals(), [name.removeprefix('test_') for name in globals()
                          if name.startswith('test_')])
