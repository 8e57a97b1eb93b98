# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Tests of rdma_cm beyond one successful connection over IPv4."""
from bed import PROCESS_PORTS
from machines import wait_for, workloads
from programs import N_PINGS, RPING, expect_pings, finish, finish_job, rping
from runner import case, want

LISTENS = 'rdma resource show cm_id | grep -q "LISTEN.*{}"'


def serve(guest, command):
    return workloads.start_server(guest, command,
                                  LISTENS.format(command.split()[0]))


def wait_listening(port):
    wait_for(f'a listener on {port.name}', lambda: 'listens' in port.show())


def everywhere(bed, server, client, check):
    """Runs a pair of commands between guests and, both ways, between a guest
    and a process.  client() makes the client's command for the server's port
    and the scope of link-local addresses; check() gets its output."""
    for one, other in bed.pairs():
        job = serve(one, server)
        check(finish_job(other.start(client(one.port, '%eth0'))))
        finish_job(job)

    guest, = bed.guests('a')
    for port in PROCESS_PORTS:
        job = serve(guest, server)
        with bed.process(port, *client(guest.port, '').split()) as process:
            check(finish(process))
        finish_job(job)

        with bed.process(port, *server.split()) as process:
            wait_listening(port)
            check(finish_job(guest.start(client(port, '%eth0'))))
            finish(process)


def expect_transfers(text):
    want('data transfers complete' in text and 'return status 0' in text,
         text)


@case('ucmatose', 'ucmatose: 20 connections at once')
def ucmatose(bed):
    everywhere(bed, 'ucmatose -c 20',
               lambda port, _: f'ucmatose -c 20 -s {port.ip}',
               expect_transfers)


@case('udaddy', 'udaddy: UD services are resolved')
def udaddy(bed):
    everywhere(bed, 'udaddy -c 3', lambda port, _: f'udaddy -c 3 -s {port.ip}',
               expect_transfers)


@case('ipv6', 'rping over IPv6')
def ipv6(bed):
    for guest in bed.guests('abc'):
        guest.wait_until('ip address show dev eth0 | grep fe80 '
                         '| grep -v tentative')
    everywhere(bed, f'rping -s -C {N_PINGS} -a ::',
               lambda port, scope: f'rping -c -V -v -C {N_PINGS} '
               f'-a fe80::5054:ff:fe00:{port.number:x}{scope}', expect_pings)


@case('itself', 'a guest connects to its own address')
def itself(bed):
    guest, = bed.guests('a')
    rping(guest, guest)


@case('refused', 'a request without a listener is rejected')
def refused(bed):
    def expect_refusal(text):
        want('RDMA_CM_EVENT_REJECTED, error 8' in text, text)

    a, b = bed.guests('ab')
    for port in b.port, *PROCESS_PORTS:
        expect_refusal(a.attempt(f'rping -c -C 1 -a {port.ip}')[1])
    for port in PROCESS_PORTS:
        with bed.process(port, *RPING, '-c', '-a', a.port.ip) as process:
            wait_for('the end of rping', lambda: process.poll() is not None)
            expect_refusal(process.log.read_text(errors='replace'))


@case('orphan', 'a guest is disconnected when its peer is killed')
def orphan(bed):
    guest, = bed.guests('a')
    for port in PROCESS_PORTS:
        job = serve(guest, f'rping -s -a {guest.port.ip}')
        with bed.process(port, 'rping', '-c', '-a', guest.port.ip):
            wait_for('pings', lambda: any(qp['tx_messages'] > 10
                                          for qp in port.qps()))
        text = job.result()[1]
        want('DISCONNECT EVENT' in text, text)
