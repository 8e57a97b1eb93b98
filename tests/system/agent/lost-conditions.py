# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Takes the database away while the agent asks for a new switch's rows.

Runs in a sandbox of one host.  The argument is "resign" or "vanish".
"""
import contextlib
import json
import os
import socket
import sys
import threading
from pathlib import Path

sys.dont_write_bytecode = True
from commands import appctl, ctl, vsctl, wait_for  # noqa: E402

RUNDIR = Path(os.environ['OVS_RUNDIR'])
DATABASE = f'--db=unix:{RUNDIR}/db.sock'


def messages(connection):
    text = ''
    while data := connection.recv(65536):
        text += data.decode()
        with contextlib.suppress(ValueError):
            while text:
                message, end = json.JSONDecoder().raw_decode(text)
                text = text[end:]
                yield message


class Proxy:
    """Stands before the database, and can hold a change of conditions."""
    path = RUNDIR / 'proxy.sock'

    def __init__(self):
        self.is_holding = self.is_away = False
        self.held = self.agent = self.server_row = None
        listener = socket.create_server(str(self.path), family=socket.AF_UNIX)
        threading.Thread(target=self.serve, args=[listener],
                         daemon=True).start()

    def serve(self, listener):
        for _ in range(100):
            client, _ = listener.accept()
            if self.is_away:
                client.close()
                continue
            database = socket.socket(socket.AF_UNIX)
            database.connect(str(RUNDIR / 'db.sock'))
            for ends in (client, database), (database, client):
                threading.Thread(target=self.forward, args=ends,
                                 daemon=True).start()

    def forward(self, source, sink):
        with contextlib.suppress(OSError):
            for message in messages(source):
                if isinstance(result := message.get('result'), dict):
                    for uuid, row in result.get('Database', {}).items():
                        if row['initial']['name'] == 'Pvrdma':
                            self.server_row = uuid
                if (self.is_holding
                        and message.get('method') == 'monitor_cond_change'):
                    self.is_holding = False
                    self.agent, self.held = source, message
                else:
                    sink.sendall(json.dumps(message).encode())


def add_switch(name):
    vsctl(f'add-br {name} -- set Bridge {name} datapath_type=dummy -- '
          f'add-port {name} {name}p -- set Interface {name}p type=pvrdma')
    wait_for('the agent', lambda: f'port {name}p' in appctl('pvrdma/show'))


def wait_for_binding(switch):
    wait_for(f'the binding on {switch}', lambda: ctl(
        f'{DATABASE} find Port_Binding port={switch}p up=true'))


def resign(proxy):
    """The server says that it has lost the database, and then answers.  The
    agent has a further change by then."""
    add_switch('third')
    proxy.agent.sendall(''.join(map(json.dumps, [
        {'id': None, 'method': 'update2', 'params': [
            ['monid', '_Server'],
            {'Database': {proxy.server_row: {'delete': None}}}]},
        {'id': proxy.held['id'], 'result': {}, 'error': None}])).encode())
    wait_for_binding('third')


def vanish(proxy):
    """No answer ever comes, and the agent reports an outage."""
    proxy.is_away = True
    proxy.agent.shutdown(socket.SHUT_RDWR)
    wait_for('the report', lambda: 'is not reached' in appctl('pvrdma/show'))
    proxy.is_away = False


def main():
    proxy = Proxy()
    vsctl(f'set Open_vSwitch . external_ids:pvrdma-remote="unix:{proxy.path}"')
    wait_for('the connection', lambda: proxy.server_row)
    add_switch('first')
    wait_for_binding('first')
    proxy.is_holding = True
    add_switch('second')
    wait_for('the new conditions', lambda: proxy.held)
    {'resign': resign, 'vanish': vanish}[sys.argv[1]](proxy)
    wait_for_binding('second')
    ctl(f'{DATABASE} --wait=hosts sync')


main()
