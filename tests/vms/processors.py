# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests with several vCPUs, and of what only KVM has."""
import moves
import programs
import succession
from doorbells import count_interrupts, count_interrupts_by_vcpu
from machines import wait_for, workloads
from machines.workloads import DISK
from runner import case, want

N_VCPUS = 2
CQ_IRQ = "$(awk -F: '/pvrdma/ {n = $1} END {print n + 0}' /proc/interrupts)"


def start_io(guest, vcpu):
    """Starts rounds in which 'vcpu' writes its own part of the disk, and
    compares what it reads back."""
    dd = f'taskset {1 << vcpu:x} dd bs=4k count=64 status=none'
    guest.run(f': >/tmp/rounds{vcpu}')
    return guest.start(
        'cd /tmp; while test ! -e stop; do '
        f'{dd} if=/dev/urandom of=written{vcpu}; '
        f'{dd} if=written{vcpu} of={DISK} seek={64 * vcpu} oflag=direct; '
        f'{dd} if={DISK} of=read{vcpu} skip={64 * vcpu} iflag=direct; '
        f'cmp written{vcpu} read{vcpu}; echo >>rounds{vcpu}; done')


def wait_for_both(guest, jobs):
    """Waits until each vCPU has made rounds and has taken interrupts."""
    def count():
        for job in jobs:
            want(job.is_running(), job.is_running() or job.result())
        return count_interrupts_by_vcpu(guest) + [
            int(guest.run(f'wc -l </tmp/rounds{vcpu}'))
            for vcpu in range(N_VCPUS)]

    before = count()
    wait_for('I/O and interrupts on each vCPU', lambda: all(
        new >= old + 2 for new, old in zip(count(), before)), pause_s=0.5)


def start_vector_mover(guest):
    """The job prints how often it has moved the CQs' vector."""
    return guest.start(
        f'irq={CQ_IRQ}; n=0; while test ! -e /tmp/stop; do n=$((n + 1)); '
        f'echo $((n % {N_VCPUS})) >/proc/irq/$irq/smp_affinity_list; '
        'usleep 20000; done; echo $n')


@case('vcpus', 'two vCPUs do I/O while the vector moves between them')
def vcpus(bed):
    """Linux masks a vector to move it, and QEMU then gives the device another
    eventfd.  An interrupt that is lost makes NVMe time out."""
    guest = bed.unbooted('c')
    guest.start_qemu([*guest.device_arguments(), '-smp', str(N_VCPUS)])
    target, = bed.guests('a')
    guest.wait_ready()
    workloads.serve_disk(target)
    workloads.connect_disk(guest, target, 'keep_alive_tmo=120')
    guest.run('dmesg -c >/dev/null')
    mover = start_vector_mover(guest)
    jobs = [start_io(guest, vcpu) for vcpu in range(N_VCPUS)]
    for _ in range(2):
        wait_for_both(guest, jobs)
        succession.reload(guest)
    wait_for_both(guest, jobs)
    guest.run('touch /tmp/stop')
    for job in jobs:
        job.wait()
    bed.notes.append(f'{mover.wait()} moves of the vector; interrupts of each '
                     f'vCPU: {count_interrupts_by_vcpu(guest)}')

    written = guest.run('cat /tmp/written? | md5sum')
    held = target.run(f'dd if=/dev/ram0 bs=4k count={64 * N_VCPUS} '
                      'iflag=direct status=none | md5sum')
    want(written == held, f'wrote {written}, the disk has {held}')
    moves.want_unnoticed(guest)
    workloads.disconnect_disk(guest)


def count_relayed(guest, action):
    """Returns the interrupts of 'guest' during action(), and how many of them
    QEMU has passed on."""
    def trace(enable):
        guest.ask('trace-event-set-state', name='vfio_msi_interrupt',
                  enable=enable)

    offset = len(guest.log('qemu'))
    trace(True)
    before = count_interrupts(guest)
    action()
    n = count_interrupts(guest) - before
    trace(False)
    return n, guest.log('qemu')[offset:].count('vfio_msi_interrupt')


def mix_briefly(server, client):
    programs.mix_until(
        programs.Peer(server), programs.Peer(client),
        lambda: any(qp['type'] == 'RC' and qp['tx_messages'] > 20
                    for qp in client.port.qps()))


def use_kvm(bed, alone):
    """There is little data, since a guest in tests/kvm/run is many times
    slower than an emulated one.  A guest that is 'alone' is its own peer."""
    def check_disk():
        n, n_relayed = count_relayed(
            guest, lambda: workloads.write_and_compare(guest, target, 1))
        bed.notes.append(f'{n} interrupts, {n_relayed} through QEMU')
        want(n and not n_relayed, 'interrupts do not take the irqfd')

    want(bed.site.image.kvm, 'the guests are emulated: use tests/kvm/run')
    with moves.traveller(bed) as guest:
        if alone:
            target = guest
            guest.start_qemu(guest.device_arguments('--migratable'))
            guest.wait_ready()
        else:
            target = moves.boot(bed, guest)
            mix_briefly(target, guest)
        want(guest.ask('query-kvm')['enabled'], 'QEMU does not use KVM')
        programs.rping(target, guest)
        workloads.serve_disk(target)
        workloads.connect_disk(guest, target, 'keep_alive_tmo=600')
        guest.run('dmesg -c >/dev/null; for file in /sys/block/nvme0*n1/queue/'
                  'io_timeout; do echo 600000 >$file || true; done')
        check_disk()
        succession.reload(*{guest, target})
        check_disk()

        # Only the device writes to the buffer of these reads.
        reads = guest.start(f'while test ! -e /tmp/stop; do dd if={DISK} '
                            'of=/dev/null bs=4k count=16 iflag=direct; done')
        moves.move_and_compare(bed, guest)
        guest.run('touch /tmp/stop')
        reads.wait()
        check_disk()
        moves.want_unnoticed(guest)


@case('kvm-alone', 'rdma_cm, NVMe, a reload and a move of one guest', kvm=True)
def kvm_alone(bed):
    use_kvm(bed, True)


@case('kvm', 'verbs, rdma_cm, NVMe, a reload and a move, by irqfd', kvm=True)
def kvm(bed):
    use_kvm(bed, False)
