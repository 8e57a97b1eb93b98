# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""From a stock guest to a storage array, with nothing played: the guest runs
inside m1, whose uplink is rdma_rxe, and m3 is the kernel's NVMe target."""
import contextlib
import time

import nested_vm
import nvmet
from cases import case, on_host, packets, resources, want, want_in
from changes import prepare
from machines import Failure, image

PORT = 'm1vm'
ADDRESS = '10.2.0.120'
DISK = '/dev/nvme0n1'
CONTROLLER = '/sys/class/nvme/nvme0'
MTU_KIB = 4                     # The largest.


def show(who, prompt, command):
    """Runs 'command', and prints it with its output and its duration."""
    started = time.monotonic()
    print('%s# %s' % (prompt, command), flush=True)
    text = who(command).strip()
    print('%s(%.0f s)' % (text and text + '\n', time.monotonic() - started),
          flush=True)
    return text


@contextlib.contextmanager
def native_port(bed):
    """Does on the host what howto/native.rst says, and undoes it."""
    host, _, array = bed.machines
    prepare(bed)
    nvmet.start(array)
    host.run('modprobe rdma_ucm && ip addr add %s/24 dev eth0' % ADDRESS)
    host.run(on_host(
        'ovs-vsctl set Open_vSwitch . '
        'external_ids:pvrdma-vm-user=0 -- add-port dvs0 {0} -- set Interface '
        '{0} type=pvrdma options:ip={1} options:ids=native && '
        '{{ pvrdma-ctl native-add dvs0 {2} array || true; }}'.format(
            PORT, ADDRESS, array.address)))
    try:
        yield
    finally:
        host.run(on_host(
            'ovs-vsctl del-port %s -- remove Open_vSwitch . '
            'external_ids pvrdma-vm-user && ip addr del %s/24 dev eth0'
            % (PORT, ADDRESS)))


def compare(guest, array, kib, n):
    """Writes random data in 'n' requests of 'kib', and reads them back."""
    words = 'bs=%dk count=%d' % (kib, n)
    before = packets(array)
    lines = guest('cd /tmp; dd if=/dev/urandom of=written {0}; '
                  'dd if=written of={1} {0} oflag=direct; '
                  'dd if={1} of=read {0} iflag=direct; md5sum written read'
                  .format(words, DISK)).splitlines()[-2:]
    lines.append(show(array.run, 'array', 'dd if=%s %s iflag=direct '
                      'status=none | md5sum' % (nvmet.DISK, words)))
    want(len({line.split()[0] for line in lines}) == 1, 'the data differ')

    n_packets = packets(array) - before
    print("The array's device counted %d packets." % n_packets)
    want(n_packets >= 2 * n * kib // MTU_KIB, 'too few for the data')


def wait_state(guest, state):
    guest('until read s <%s/state && [ $s = %s ]; do sleep 3; done'
          % (CONTROLLER, state))


def use_disk(bed, vm):
    host, _, array = bed.machines

    def guest(command):
        return show(vm.run, 'guest', command)

    def on_switch(command):
        return show(lambda words: host.run(on_host(words)), 'host', command)

    want_in('verdict: hca', on_switch(
        'ovs-appctl pvrdma/trace %s %s | tail -n 1' % (PORT, array.address)))
    guest('echo 1 >/sys/bus/pci/rescan; ip address add %s/24 dev eth0; '
          'ip link set eth0 up; uname -r; cd /sys/class/infiniband; echo *; '
          'until grep -s :ffff: */ports/1/gids/[01]; do sleep 3; done'
          % ADDRESS)

    # The array measures the keep-alive time on a clock that the guest lacks.
    guest('echo transport=rdma,traddr=%s,trsvcid=%d,nqn=%s,keep_alive_tmo=%d,'
          'queue_size=16,reconnect_delay=3 >/dev/nvme-fabrics; '
          'until [ -e %s ]; do sleep 3; done'
          % (array.address, nvmet.SERVICE, nvmet.NQN, nested_vm.STEP_S, DISK))
    want_in('native endpoint', on_switch('ovs-appctl pvrdma/qps ' + PORT))
    compare(guest, array, 4, 8)
    compare(guest, array, 128, 4)

    print('The array disconnects, and then listens again.')
    nvmet.set_listening(array, False)
    wait_state(guest, 'connecting')
    nvmet.set_listening(array, True)
    wait_state(guest, 'live')
    compare(guest, array, 32, 4)

    log = guest('echo 1 >%s/delete_controller; dmesg | '
                'grep -E "nvme|BUG:|WARNING:|Oops"' % CONTROLLER)
    want_in('Successfully reconnected', log)
    want(all('nvme' in line for line in log.splitlines()),
         "the guest's kernel complains")


@case('nested', "a stock guest uses an array through its host's HCA", 3,
      memory_mb=1024, before='third')
def test_nested(bed):
    host = bed.machines[0]
    what = image.for_guests()
    what.kvm = False
    saved = bed.directory / 'guest.saved'
    if not saved.exists():
        nested_vm.save_guest(what, 'modprobe nvme_rdma', saved)
    vm = nested_vm.NestedVm(host, PORT, what, saved)
    with native_port(bed):
        try:
            vm.start('PVRDMA_RXE_WINDOWS=yes')
            use_disk(bed, vm)
        except Failure as failure:
            host.check_alive()
            raise Failure('%s\n%s' % (failure, vm.last_words())) from None
        finally:
            vm.stop()
    left = resources(host)
    want(not left, 'left on m1:\n' + left)
