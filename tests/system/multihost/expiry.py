# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The certificates of hosts, a server and the CA run out.

usage: expiry.py TEST...
"""
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import appctl, on, run_tests, wait_for  # noqa: E402
from far import ended  # noqa: E402

SANDBOX = Path(os.environ['PVRDMA_SANDBOX'])
PKI = SANDBOX / 'pki'
CA, CA_KEY = PKI / 'switchca/cacert.pem', PKI / 'switchca/private/cakey.pem'
DAY_S = 24 * 3600
SERVER = r'ssl:10\.1\.0\.254:\d+'


def sign(name, days):
    on('', 'openssl', 'x509', '-req', '-in', PKI / f'{name}-req.pem', '-CA',
       CA, '-CAkey', CA_KEY, '-set_serial', str(100 + days), '-days',
       str(days), '-out', PKI / f'{name}-cert.pem')


def renew_ca(days):
    """Returns the text of another certificate for the CA's key."""
    return on('', 'openssl', 'x509', '-in', CA, '-signkey', CA_KEY, '-days',
              str(days))


def restart_server():
    pid = int((SANDBOX / 'pvrdma-db.pid').read_text())
    os.kill(pid, signal.SIGTERM)
    wait_for('the end of the server', lambda: ended(pid))
    process = subprocess.Popen(
        [SANDBOX / 'pvrdma-db.start'], stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    with open('pids', 'a', encoding='ascii') as pids:
        print(process.pid, file=pids)


def days_left():
    samples = re.findall(
        r'^pvrdma_certificate_expiry_seconds\{certificate="(\w+)".* (\S+)$',
        appctl('pvrdma/metrics'), re.M)
    return {owner: round(int(seconds) / DAY_S) for owner, seconds in samples}


def metrics_have(**days):
    wait_for(f'the metrics {days}',
             lambda: days.items() <= days_left().items())


def doctor_says(*patterns, host='h1'):
    def found():
        text = on(host, 'pvrdma-ctl', 'doctor', check=False)
        print(text)
        return all(re.search('^' + each, re.sub(' +', ' ', text), re.M)
                   for each in patterns)

    wait_for(str(patterns), found, 20, pause_s=0.2)


def test_expiry():
    wait_for('the metrics', lambda: len(days_left()) == 3)
    assert min(days_left().values()) > 14
    doctor_says(r'ok keys the certificate of the CA expires in \d+ days',
                f'ok keys the certificate of server {SERVER} expires in',
                'ok keys .*h1-cert.pem names this host and expires in')

    # Of the CA's two certificates the later one counts.
    sign('pvrdma-db', 1)
    sign('h1', 5)
    sign('h2', 0)
    CA.write_text(renew_ca(3) + renew_ca(10))
    restart_server()
    metrics_have(server=1, host=5, ca=10)
    doctor_says('warn keys the certificate of the CA expires in 9 days',
                f'warn keys .* server {SERVER} expires in 23 hours',
                'warn keys .*h1-cert.pem .* expires in 4 days',
                'FAIL peer h2, control port: its certificate has expired')
    doctor_says('FAIL keys .*h2-cert.pem of this host has expired', host='h2')
    doctor_says("warn keys .* this machine's server expires in 23 hours",
                host='')

    sign('pvrdma-db', 0)
    restart_server()
    metrics_have(server=0)
    doctor_says(f'FAIL database {SERVER}: its certificate has expired',
                f'FAIL host .* is not reached.* server {SERVER} has expired')

    CA.write_text(renew_ca(0))
    metrics_have(ca=0)
    doctor_says('FAIL keys the certificate of the CA has expired',
                "FAIL host the CA's certificate .* has expired")


if __name__ == '__main__':
    run_tests(globals(), sys.argv[1:])
