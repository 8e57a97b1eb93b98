# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""usage: icrc.py PCAP MAC

Has scapy check the ICRC of each RoCE packet from MAC; prints their number."""
import sys

from scapy.contrib.roce import BTH
from scapy.layers.l2 import Ether
from scapy.utils import RawPcapReader

n = 0
for frame, _ in RawPcapReader(sys.argv[1]):
    if frame[6:12].hex(':') == sys.argv[2] and BTH in (packet := Ether(frame)):
        if packet[BTH].compute_icrc(None) != frame[-4:]:
            sys.exit(f'a wrong ICRC: {frame.hex()}')
        n += 1
print(n)
