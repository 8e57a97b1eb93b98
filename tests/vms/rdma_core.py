# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""rdma-core's own test suite, on the stock driver and provider in a guest.

The guest takes Python and pyverbs from this machine's root file system, by 9p.
Soft-RoCE in the same guest is the reference.
"""
import gzip
import json
from pathlib import Path

from machines import TIMEOUT_S, cache, output
from runner import SOURCE, case, want

DEVICE, REFERENCE = 'vmw_pvrdma0', 'rxe0'
INSIDE = Path(__file__).resolve().with_name('inside')
N_PASSED = 45                   # At least; a suite that skips all is none.

# Tests that Soft-RoCE passes or skips, and that no device can make pass.
HUGE_DEPTH = ("align_next_power2() in rdma-core's providers/vmw_pvrdma/"
              'pvrdma.h takes an int, so the device is asked for 1 request '
              'instead of 2^32 - 1')
QUERY_IN_RESET = ("pvrdma_query_qp() in Linux's drivers/infiniband/hw/"
                  'vmw_pvrdma/pvrdma_qp.c does not ask the device about a QP '
                  'in RESET, and returns zeros as its receive capacities')
OF_THE_STOCK_DRIVER = {
    'test_qp.QPTest.test_create_raw_qp_ex_with_illegal_caps_max_recv_wr':
        HUGE_DEPTH,
    'test_qp.QPTest.test_create_raw_qp_ex_with_illegal_caps_max_send_wr':
        HUGE_DEPTH,
    'test_qp.QPTest.test_query_rc_qp': QUERY_IN_RESET,
    'test_qp.QPTest.test_query_ud_qp': QUERY_IN_RESET,
}


def find_suite():
    """Returns a directory with the suite of this machine's pyverbs as
    "tests"."""
    def unpack(target, scratch):
        output(SOURCE / 'build-aux/unpack-rdma-core-tests', scratch,
               target / 'tests')
        for packed in target.glob('tests/*.gz'):
            with gzip.open(packed) as source:
                packed.with_suffix('').write_bytes(source.read())
        output('/usr/bin/python3', '-m', 'compileall', '-q', target)

    return cache.entry('rdma-core', output(
        'dpkg-query', '-W', '-f=${Version}', 'python3-pyverbs'), unpack)


def run_suite(guest, device, names=()):
    """Returns the verdict and the reason of each test, by its name."""
    job = guest.start(
        f'TEST_LIMIT_S={TIMEOUT_S} TMPDIR=/dev chroot /mnt /usr/bin/python3 '
        f'-B {INSIDE}/run_suite.py {find_suite()} {device} '
        + ' '.join(names))
    text = guest.check(job.command, *job.result(5 * TIMEOUT_S))
    return {name: (verdict, reason) for name, verdict, reason in (
        json.loads(line) for line in text.splitlines() if line[:2] == '["')}


def boot(bed):
    guest = bed.unbooted('c')
    guest.start_qemu([
        *guest.device_arguments(), '-virtfs', 'local,path=/,mount_tag=root,'
        'security_model=none,readonly=on,multidevs=remap'])
    guest.wait_ready()
    guest.run('modprobe -a 9pnet_virtio 9p crc32_generic rdma_rxe; '
              f'rdma link add {REFERENCE} type rxe netdev eth1')
    guest.run('mount -t 9p -o ro,trans=virtio,msize=512000,cache=loose root '
              '/mnt; for dir in proc sys dev; do '
              'mount --bind /$dir /mnt/$dir; done')
    return guest


def having(verdict, results):
    return {name for name in results if results[name][0] == verdict}


@case('rdma-core', "rdma-core's Python suite, beside Soft-RoCE",
      fetch=find_suite)
def rdma_core(bed):
    """The reference runs the tests that fail on the device."""
    guest = boot(bed)
    offset = len(guest.log('device'))
    ours = run_suite(guest, DEVICE)
    passed, failed = having('passed', ours), having('failed', ours)
    theirs = run_suite(guest, REFERENCE, failed) if failed else {}
    bed.notes.append(f'{len(passed)} of {len(ours)} tests pass, and '
                     f'{len(failed)} fail; Soft-RoCE passes '
                     f'{len(having("passed", theirs))} of those')

    own = {name for name in ours if name.startswith('provider_tests.')}
    wrong = (own - passed) | (failed - having('failed', theirs)
                              - OF_THE_STOCK_DRIVER.keys())
    want(own and not wrong, '\n'.join(f'{name}: {ours[name][1]}'
                                      for name in sorted(wrong)))
    want(len(passed) >= N_PASSED, f'only these pass: {sorted(passed)}')
    want(not passed & OF_THE_STOCK_DRIVER.keys(), 'these are listed, and '
         f'pass: {sorted(passed & OF_THE_STOCK_DRIVER.keys())}')

    log = guest.log('device')[offset:]
    want(log.count('SEND with invalidate') == 1
         and 'refusing CREATE_QP: max_send_sge is' in log, log)
