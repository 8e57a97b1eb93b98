#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the agent tells the operator of a VM that wants a native endpoint.

Runs in the sandbox of native.at and plays the device of a VM on port p1.
"""
import json
import os
import re
import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from commands import ctl, try_ctl, vsctl, wait_for           # noqa: E402
from native import Native, gid, trace  # noqa: E402
from port_client import ATTRS, packet, run  # noqa: E402

VM_STATE, NEIGHBOUR = 29, 30
HELLO_VM = 4
ARRAY = "10.9.0.50"
HCA = "verdict: hca (native endpoint)"


class Device(Native):
    def __init__(self, hca: bool = True) -> None:
        super().__init__(hca=hca, flags=HELLO_VM)
        self.report(20)

    def report(self, version: int, problem: bytes = b"") -> None:
        self.send(packet(VM_STATE, struct.pack("=I4x256s", version, problem)))
        self.call(ATTRS)

    def resolves(self, address: str) -> bool:
        """Returns whether the guest's ARP request is answered."""
        self.notices = []
        self.send(packet(NEIGHBOUR, gid(address) + bytes(8)))
        self.call(ATTRS)        # An answer would come before this reply.
        macs = [body[16:22] for kind, _, _, body, _ in self.notices
                if kind == NEIGHBOUR]
        assert all(mac[0] == 2 for mac in macs), macs       # Unicast.
        return bool(macs)


def doctor() -> str:
    return "\n".join("{status} {check} {message}".format(**finding) for finding
                     in json.loads(try_ctl("doctor --format=json p1").stdout))


def logs(text: str) -> None:
    log = Path(os.environ["OVS_LOGDIR"], "ovs-pvrdmad.log")
    wait_for("log: " + text, lambda: text in log.read_text(encoding="utf-8"))


def traces(text: str) -> None:
    wait_for("trace: " + text, lambda: text in trace())


def finds(finding: str) -> None:
    text = doctor()
    assert re.search("^" + finding, text, re.M), text


def lacks(text: str) -> None:
    """All three name the cause and remedy that contain 'text'."""
    traces(text)
    logs(text)
    finds("fail native p1: .*" + re.escape(text))


def test_prerequisites() -> None:
    vm = Device(hca=False)
    lacks("open RDMA devices")
    vm.close()

    vm = Device()
    traces(HCA)
    finds("ok native p1: can reach")
    for change, text, undo in (
            ("remove Interface p1 options hca", "external_ids:pvrdma-vm-user",
             "set Interface p1 options:hca=trusted"),
            ("set Interface up0 options:device=none", "the host of p1",
             "set Interface up0 options:device=hca1"),
            ("set Interface p1 options:ip=10.9.0.18", "(ip address add)",
             "set Interface p1 options:ip=10.9.0.17"),
            ("add-port dvs0 tap0 -- set Interface tap0 type=internal "
             "external_ids:attached-mac=\"52:54:00:00:00:01\" "
             "-- set Interface p1 options:companion=tap0",
             "remove options:companion",
             "remove Interface p1 options companion")):
        vsctl(*change.split())
        lacks(text)
        assert vm.resolves(ARRAY), change
        vsctl(*undo.split())
        traces(HCA)

    vm.report(19)
    lacks("Linux 5.5 or later")
    vm.report(20, b"cannot pin; raise options:max-pinned")
    traces(HCA + "\nbut the VM reports: cannot pin; raise options:max-pinned")
    logs("reports: cannot pin; raise options:max-pinned")
    finds("warn vm p1: cannot pin; raise options:max-pinned")

    vsctl("remove", "Interface", "p1", "options", "ids")
    traces("options:ids=native")
    finds("ok native p1: .* need protocol=nvme.* options:ids=native")
    assert vm.resolves(ARRAY)

    vsctl("set", "Interface", "p1", "options:hw-version=17")
    traces("options:hw-version=18")
    vsctl("set", "Interface", "p1", "options:ids=native")
    logs("needs options:hw-version of 18")
    finds("fail port p1 .*needs options:hw-version of 18")
    vm.close()


def test_admission() -> None:
    vm = Device()
    assert vm.resolves(ARRAY) and not vm.resolves("10.9.0.51")
    logs("p1: refused ARP to ::ffff:10.9.0.51: no port has")

    vsctl("set", "Interface", "p1", "other_config:pvrdma-allowed-peers=p2")
    wait_for("the allowed peers", lambda: not vm.resolves(ARRAY))
    vsctl("set", "Interface", "p1",
          "other_config:pvrdma-allowed-peers=everybody")

    ctl("--end-traffic", "native-del", "dvs0", ARRAY)
    ctl("native-add", "dvs0", ARRAY, "7")
    traces("is a native endpoint on VLAN 7, p1 is on VLAN 0")
    vm.close()
    vm = Device()               # The log has one line for each session.
    assert not vm.resolves(ARRAY)
    logs("is a native endpoint on VLAN 7, p1 is on VLAN 0")
    finds("warn native p1: no native endpoint is admitted")

    vsctl("set", "Bridge", "dvs0", "other_config:pvrdma-native=any")
    wait_for("any endpoint", lambda: vm.resolves("10.9.0.51"))
    assert not vm.resolves("10.9.0.17")
    vsctl("clear", "Bridge", "dvs0", "other_config")
    ctl("native-add", "dvs0", ARRAY)
    vm.close()


if __name__ == "__main__":
    run(globals(), sys.argv)
