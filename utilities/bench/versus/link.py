# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The rate and the round trip of the link between the two hosts."""
import contextlib
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from . import Error
from .beds import sh

FABRIC = ['on', 'fabric']
RATE_UNITS = {prefix + unit: factor
              for prefix, factor in (('k', 1e3), ('m', 1e6), ('g', 1e9))
              for unit in ('', 'bit', 'bit/s', 'bps')}
TIME_UNITS = {'us': 1e-6, 'ms': 1e-3, 's': 1.0}
SETTINGS = {'rate': (RATE_UNITS, '1gbit'), 'rtt': (TIME_UNITS, '20ms')}


class Link(NamedTuple):
    rate: float = 0             # Bits a second each way; 0: no limit.
    rtt: float = 0              # Seconds.

    def describe(self) -> str:
        return (f', {self.rate / 1e6:g} Mbit/s' * bool(self.rate)
                + f', round trip {self.rtt * 1e3:g} ms' * bool(self.rtt))


def is_setting(word: str) -> bool:
    return word.partition('=')[0] in SETTINGS


def parse(words: list[str]) -> Link:
    values: dict[str, float] = {}
    for word in words:
        key, _, text = word.partition('=')
        units, example = SETTINGS[key]
        match = re.fullmatch(r'(\d*\.?\d+)(.+)', text)
        if not match or match[2] not in units or not float(match[1]):
            raise Error(f'{word}: give a positive number and its unit, as in '
                        f'{key}={example}')
        if key in values:
            raise Error(f'{word}: a run has one link; give {key} once')
        values[key] = float(match[1]) * units[match[2]]
    return Link(**values)


def add_delay(stack: contextlib.ExitStack, rtt: float) -> None:
    """Moves the second host to a bridge behind delay.py."""
    process = stack.enter_context(subprocess.Popen(
        [*FABRIC, sys.executable, str(Path(__file__).with_name('delay.py')),
         'near', 'far', str(rtt / 2)], stdin=subprocess.PIPE,
        stdout=subprocess.PIPE, bufsize=0))
    assert process.stdin and process.stdout
    if not process.stdout.readline():
        raise Error('a round trip needs taps: get access to /dev/net/tun, or '
                    'leave out rtt')
    sh(FABRIC, """ip link add br1 up type bridge
        ip link set near up txqueuelen 20000 master br0
        ip link set far up txqueuelen 20000 master br1
        ip link set v-h2 master br1""")
    process.stdin.write(b'\n')


def apply(stack: contextlib.ExitStack, link: Link) -> None:
    if link.rtt:
        add_delay(stack, link.rtt)
    for host in ('h1', 'h2') if link.rate else ():
        sh(['on', host], 'tc qdisc replace dev eth0 root tbf '
           f'rate {link.rate:.0f} burst 256k latency 20ms')
