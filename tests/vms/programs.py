# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests with verbs and rdma_cm programs."""
import re

from bed import PROCESS_PORTS, expect_path
from machines import TIMEOUT_S, wait_for, workloads
from machines.rping import succeeded
from runner import case, want

CM_LISTENS = 'rdma resource show cm_id | grep -q "LISTEN.*rping"'
MIX_SIZE = 20000
N_PINGS = 20
RPING = ['rping', '-V', '-v', '-C', str(N_PINGS), '-S', '2000']


def pingpong(server, client, kind, options=''):
    """With -c the server checks the data, but only prints what is wrong."""
    size = {'rc': '-s 16384', 'ud': '-s 1000', 'srq': '-s 8192 -q 4'}[kind]
    for text in workloads.run_pair(
            server, client,
            f'ibv_{kind}_pingpong -g {{gid}} -c -n 50 -r 20 {size} {options}'):
        want('50 iters in' in text and 'invalid data' not in text, text)


def pingpongs(pairs, kind):
    for server, client in pairs:
        pingpong(server, client, kind)
        pingpong(server, client, kind, '-e')


@case('device', 'the driver finds the device')
def device(bed):
    for guest in bed.guests('abc'):
        text = guest.run('ibv_devinfo')
        want('PORT_ACTIVE' in text and '0x15ad' in text, text)
        text = guest.port.show()
        want('vm, device version 20' in text and 'problem' not in text, text)

        # The mark by which a guest knows that it may ask for its disks.
        text = guest.run('tail -c 8 /sys/class/infiniband/*/device/config | '
                         'head -c 6')
        want(text.strip() == 'pvrdma', text)


@case('rc', 'ibv_rc_pingpong, with and without events')
def rc(bed):
    pingpongs(bed.pairs(), 'rc')


@case('ud', 'ibv_ud_pingpong, with and without events')
def ud(bed):
    pingpongs(bed.pairs(), 'ud')


@case('srq', 'ibv_srq_pingpong, with and without events')
def srq(bed):
    pingpongs(bed.pairs(), 'srq')


def perftest(server, client, verb):
    size = 8 if verb == 'atomic' else 65536
    option = '' if verb == 'atomic' else f'-s {size}'
    text = workloads.run_pair(
        server, client, f'ib_{verb}_bw -F -x {{gid}} -n 200 {option}')[1]
    want(re.search(rf'^ *{size} +200 ', text, re.M), text)


@case('perftest', "perftest's send, write, read and atomic")
def perftests(bed):
    for server, client in bed.pairs():
        for verb in 'send', 'write', 'read', 'atomic':
            perftest(server, client, verb)


def send_with_events(server, client):
    text = workloads.run_pair(
        server, client, 'ib_send_lat -F -x {gid} -e -s 64 -n 500')[1]
    want(re.search(r'^ *64 +500 ', text, re.M), text)


@case('events', 'ib_send_lat -e, which arms before it polls')
def events(bed):
    """It does not tolerate the extra events of polled doorbells."""
    mode = 'auto' if bed.doorbells == 'polled' else None
    for server, client in bed.pairs(doorbells=mode):
        send_with_events(server, client)


class Peer:
    """tests/verbs-peer in a guest.  It checks every byte, which perftest does
    not."""

    def __init__(self, guest, environment=''):
        self.guest = guest
        self.n_lines = 0
        guest.run('rm -f /tmp/peer; mkfifo /tmp/peer')
        self.job = guest.start(f'{environment} exec verbs-peer <>/tmp/peer')
        self.answer()

    def tell(self, line):
        self.guest.run(f'echo {line} >/tmp/peer')

    def peek(self):
        return self.guest.run(f'sed -n {self.n_lines + 1}p {self.job.file}')

    def answer(self):
        line = wait_for(f'an answer of verbs-peer in {self.guest.name}',
                        self.peek)
        self.n_lines += 1
        want(line.startswith('ok'), f'verbs-peer: {line}')
        return dict(word.split('=') for word in line.split()[1:])

    def ask(self, line):
        self.tell(line)
        return self.answer()

    def end(self):
        self.guest.run('kill $(pidof verbs-peer)')
        self.job.result()


def mix(server, client):
    mix_until(Peer(server), Peer(client), lambda: any(
        qp['type'] == 'RC' and qp['tx_messages'] > 500
        for qp in client.port.qps()))


def mix_until(target, source, is_enough):
    """Returns the source's counts."""
    size = MIX_SIZE
    ends = target.ask('qp'), source.ask('qp')
    target.ask('connect 0 {qpn} {gid}'.format(**ends[1]))
    source.ask('connect 0 {qpn} {gid}'.format(**ends[0]))
    memory = target.ask('target 0')
    target.ask(f'recv 0 64 {size}')
    target.tell(f'wait 0 {1 << 30} {size} {TIMEOUT_S * 1000}')
    source.tell(f'mix 0 {size} {TIMEOUT_S * 1000} {memory["addr"]} '
                f'{memory["rkey"]}')
    wait_for('enough messages', lambda: is_enough() or source.peek())
    sent = source.ask('enough')
    received = target.ask('enough')
    held = target.ask(f'verify 0 {sent["writes"]} {size}')
    want(sent['wrong'] == sent['status'] == received['bad'] == '0'
         and received['done'] == sent['sends'] and held['bad'] == '0'
         and held['counter'] == sent['adds'] != '0',
         f'sent {sent}, received {received}, held {held}')
    source.end()
    target.end()
    return sent


@case('data', 'SEND, WRITE, READ and atomics, every byte checked')
def data(bed):
    for server, client in bed.pairs():
        mix(server, client)


def expect_success(status, text):
    """Returns 'text', the output of a program that must have ended well."""
    want(succeeded(status, text), f'status {status}\n{text}')
    return text


def finish(process):
    wait_for('the end of the program', lambda: process.poll() is not None)
    return expect_success(process.returncode,
                          process.log.read_text(errors='replace'))


def finish_job(job):
    return expect_success(*job.result())


def expect_pings(text):
    """rping -V ends its loop at a mismatch, but may still exit with 0."""
    want(text.count('ping data: rdma-ping-') == N_PINGS
         and 'mismatch' not in text, text[-2000:])


def rping_server(guest):
    return workloads.start_server(
        guest, f'rping -s -S 2000 -C {N_PINGS} -a {guest.port.ip}', CM_LISTENS)


def rping_client(guest, port):
    expect_pings(guest.start(
        f'{" ".join(RPING)} -c -a {port.ip} | cut -c -40').wait())


def rping(server, client):
    job = rping_server(server)
    rping_client(client, server.port)
    finish_job(job)


@case('rping', 'rping between guests')
def rpings(bed):
    for server, client in bed.pairs():
        rping(server, client)


def rping_with_process(bed, guest, port):
    job = rping_server(guest)
    with bed.process(port, *RPING, '-c', '-a', guest.port.ip) as client:
        expect_pings(finish(client))
    finish_job(job)

    with bed.process(port, 'rping', '-s', '-S', '2000', '-C', str(N_PINGS),
                     '-a', port.ip) as server:
        wait_for('rping to listen', lambda: 'listens' in port.show())
        rping_client(guest, port)
        finish(server)


@case('process', 'rping between a guest and a process, both ways')
def rping_process(bed):
    guest, = bed.guests('a')
    for port in PROCESS_PORTS:
        rping_with_process(bed, guest, port)


def start_stream(server, client):
    """Starts RDMA writes that do not end, and waits until they flow."""
    jobs = workloads.start_pair(
        server, client, 'ib_write_bw -F -x {gid} -s 4096 -t 8 -n 5000000 -N')
    wait_for('RDMA writes', lambda: any(
        qp['type'] == 'RC' and qp['tx_messages'] > 50
        for qp in client.port.qps()))
    expect_path(client.port, server.port)
    return jobs
