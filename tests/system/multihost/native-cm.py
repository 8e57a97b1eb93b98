# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent refuses between a session and the CM helper, which the test
plays.  The sandbox is that of native.py."""
import errno
import os
import socket
import struct
import sys

sys.dont_write_bytecode = True
import port_client                                      # noqa: E402
import port_messages as pm                              # noqa: E402
from commands import appctl, ctl, scaled, vsctl, wait_for   # noqa: E402
from dialogue import add_host                           # noqa: E402

REQ, REP, RTU, REJ = 1, 2, 3, 4
REVOKE, CM, LISTENED = 6, 7, 8
OWN, ARRAY, STRANGER = map(pm.gid_of, ('10.9.0.17', '10.9.0.50', '10.9.0.51'))
NATIVE = b'\xff' * 16
QPN, VIRTUAL, FOLLOWS = 0x1234, 1, 32
KIND_AT = 105                   # In a packet of the helper.


def cm(kind, qpn=QPN, flags=0, **values):
    data = struct.pack('!4B8xI275xB', 1, kind, 0, 2, qpn, flags)
    return {'own_gid': OWN, 'gid': ARRAY, 'size': len(data), 'data': data,
            'peer': b'' if kind == REQ else NATIVE, **values}


class Bed:
    def __init__(self):
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
            server.bind(os.environ['OVS_RUNDIR'] + '/pvrdma-cm.p1.sock')
            server.listen()
            server.settimeout(scaled(20))
            self.guest = pm.Guest('p1', pm.HCA)
            self.guest.lease(port_client.QP, QPN, 1)
            self.guest.say('cm-listen')
            self.helper = server.accept()[0]
        self.size = len(self.helper.recv(1 << 16))
        self.helper.setblocking(False)
        self.effects()

    def effects(self):
        """The guest's news, and (type, kind) of the helper's."""
        found = self.guest.heard() | self.guest.heard()
        try:
            while packet := self.helper.recv(self.size):
                found.add((packet[4], packet[KIND_AT]))
        except BlockingIOError:
            return found
        return found | {'helper ends'}

    def guest_says(self, values):
        self.guest.say('cm', **values)
        return self.effects()

    def helper_says(self, kind, values, version=1):
        self.helper.send((struct.pack('II', version, kind) + pm.message(
            'cm', **values)).ljust(self.size, b'\0'))
        return self.effects()


def check_guest(bed):
    with pm.Guest('p1') as plain:
        for wrong in (dict(qpn=QPN + 1), dict(qpn=plain.qpn),
                      dict(qpn=bed.guest.lease(count=2)[1]),
                      dict(flags=VIRTUAL)):
            assert bed.guest_says(cm(REQ, **wrong)) == {f'cm {errno.ENXIO}'}
            assert bed.guest_says(cm(REP, **wrong)) == {'cm', (CM, REJ)}
    for wrong in dict(gid=STRANGER), dict(own_gid=bed.guest.address):
        assert (CM, REQ) not in bed.guest_says(cm(REQ, **wrong))
        assert bed.guest_says(cm(RTU, **wrong)) == {'cm', (REVOKE, 0)}
    bed.guest.say('hca-key', channel=bed.guest.word('hca-channel'))
    for kind in REQ, REP, RTU:
        assert bed.guest_says(cm(kind)) == {(CM, kind)}

    with pm.Guest('p1', pm.HCA, has_pidfd=False) as nameless:
        nameless.say('cm-listen', own=b'2', service=0x1061001)
        nameless.say('cm', **cm(REQ, own=b'2'))
        assert nameless.heard() >= {'cm-listen', f'cm {errno.ENODEV}'}
    with pm.Guest('p1') as plain:
        plain.say('cm-listen', own=b'3', service=0x1061002)
        assert plain.heard() == {'cm-listen'}
    assert not bed.effects()

    for _ in range(1500):       # The helper reads none of them.
        bed.guest.say('cm', **cm(RTU))
        if found := bed.guest.heard():
            break
    assert found == {f'cm {errno.ENOBUFS}'}
    bed.guest.say('cm', **cm(REP, qpn=QPN + 1))
    for _ in range(1500):
        if not (found := bed.effects()):
            break
        assert (CM, REJ) not in found


def check_gateway():
    """Only a VM's device is sent to a gateway, and only if it can follow."""
    ctl('--wait=hosts native-add dvs0 10.9.0.51 protocol=nvme')
    vsctl(f'set Open_vSwitch . external_ids:pvrdma-vm-user={os.getuid()}')
    port_client.set_options('p2', ip='10.9.0.18')
    valid = dict(own_gid=pm.gid_of('10.9.0.18'), gid=STRANGER, flags=FOLLOWS)
    for flags, change in ((0, {}), (pm.VM, dict(flags=0)),
                          (pm.VM, dict(service=0x1111000)), (pm.VM, {})):
        with pm.Guest('p2', flags) as guest:
            guest.say('cm', **cm(REQ, **{**valid, **change}))
            assert (f'cm {errno.EOPNOTSUPP}' in guest.heard()) == bool(
                change or not flags), change


def test_refusals():
    with pm.Guest('p1', pm.HCA) as guest:       # No helper knows its peer.
        guest.say('cm', **cm(RTU))
        assert 'cm' in guest.heard()
    bed = Bed()
    for values, found in ((dict(service=1), set()), (dict(own=b'2'), set()),
                          ({}, {'cm-listen'}),
                          (dict(error=errno.EADDRINUSE), set())):
        assert bed.helper_says(LISTENED, values) == found, values
    add_host(0)
    wait_for('path hca', lambda: 'verdict: hca' in appctl(
        'pvrdma/trace', 'p1', 'fd00::50'), 5)
    for gid in STRANGER, bed.guest.address, pm.gid_of('fd00::50'):
        assert bed.helper_says(CM, cm(REQ, gid=gid)) == {(CM, REQ)}
    assert bed.helper_says(CM, cm(REQ, own=b'')) == {'cm'}
    check_guest(bed)

    # The endpoint stays native, but the port may not reach it.
    vsctl('set Interface p1 other_config:pvrdma-allowed-peers=10.9.0.99')
    wait_for('the refusal',
             lambda: bed.helper_says(CM, cm(REQ, own=b'')) == {(CM, REQ)})
    assert 'helper ends' in bed.helper_says(CM, cm(REQ), version=2)
    check_gateway()


port_client.run(globals(), sys.argv)
