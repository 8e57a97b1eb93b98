#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Counts IPv4 packets on a device while a command runs.

usage: esp-count.py DEVICE PORT COMMAND [ARGUMENT...]

Prints how many were ESP, and how many were TCP from or to PORT, in clear, with
payload.  Ends with COMMAND's status.
"""
import socket
import struct
import subprocess
import sys

ETH_P_ALL = 3
ESP, TCP = 50, 6


def kind_of(frame, port):
    """'esp', 'clear' or None."""
    if len(frame) < 34 or frame[12:14] != b"\x08\x00":
        return None
    header = (frame[14] & 15) * 4
    length = struct.unpack_from("!H", frame, 16)[0]
    if frame[23] == ESP:
        return "esp"
    if frame[23] == TCP and len(frame) >= 14 + header + 20:
        tcp = 14 + header
        payload = length - header - (frame[tcp + 12] >> 4) * 4
        if port in struct.unpack_from("!HH", frame, tcp) and payload > 0:
            return "clear"
    return None


def main():
    device, port, command = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
    counts = {"esp": 0, "clear": 0}
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW,
                       socket.htons(ETH_P_ALL)) as sniffer:
        sniffer.bind((device, ETH_P_ALL))
        sniffer.settimeout(0.05)
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as process:
            done = False
            while not done:
                done = process.poll() is not None
                try:
                    kind = kind_of(sniffer.recv(2048), port)
                except socket.timeout:
                    continue
                if kind:
                    counts[kind] += 1
                    done = False
    print("esp %d clear %d" % (counts["esp"], counts["clear"]), flush=True)
    return process.returncode


if __name__ == "__main__":
    sys.exit(main())
