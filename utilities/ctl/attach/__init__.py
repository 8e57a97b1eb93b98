# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Gives libvirt's domains a device, and runs the device beside its VM.

    commands.py   vm-attach and vm-detach, which pvrdma-ctl hands over
      port.py       the port, through pvrdma-ctl
      remote.py     vm-attach --host
      copies.py     clones, and restored domains
      whereabouts.py  the host that has a port
      rules.py      what a port needs on a bridge with OpenFlow rules
      nic.py        the NIC that stands for the port in those rules
      virsh.py      the domain and its QEMU
      placement.py  the device's place on the PCI bus
      ram.py        what shared RAM costs
      undo.py       what "pvrdma-vm --print libvirt" changed, and the way back
    forward.py    top and ping for a port of another host
    hook.py       libvirt's hook
      devices.py    starts and stops pvrdma-vm; also for Proxmox's hookscript
      owner.py      who may open its sockets
    exposed.py    the domains that an unplug would end, for the doctor
    removal.py    the VMs for which the packages refuse their removal
    mark.py       the element by which the hook knows a domain

This module has what all others use: errors, messages and commands."""
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Optional, Union

from tool import Unavailable, shorten, ssh

Word = Union[str, Path]
Result = subprocess.CompletedProcess[str]

SOCKET_DIR = Path('/run/pvrdma-vm')     # Of the unit pvrdma-vm@.

# A port's name that is also an instance of a unit, without escapes.
PORT_NAME = re.compile(r'[A-Za-z0-9_][A-Za-z0-9_.:-]{0,62}')


class Error(Exception):
    """The cause and the remedy of a failure."""


def printable(text: str) -> str:
    """Escapes control characters, since names come from others."""
    return re.sub(r'[\x00-\x09\x0b-\x1f\x7f-\x9f]',
                  lambda match: f'\\x{ord(match[0]):02x}', text)


def complain(program: str, text: str) -> None:
    print(printable(f'{program}: {shorten(text)}'), file=sys.stderr)


def run(*command: Word, text_in: str = '',
        timeout_s: Optional[float] = None) -> Result:
    """Runs 'command' with messages in English.  Raises OSError if it cannot
    start, and subprocess.TimeoutExpired."""
    return subprocess.run(command, input=text_in, capture_output=True,
                          encoding='utf-8', errors='surrogateescape',
                          env={**os.environ, 'LC_ALL': 'C'}, check=False,
                          timeout=timeout_s)


def run_on(host: str, *command: str, text_in: str = '') -> Result:
    """As run(), but by ssh at the destination 'host' unless that is empty."""
    if not host:
        return run(*command, text_in=text_in)
    try:
        return ssh.run(host, ['env', 'LC_ALL=C', *command], text_in)
    except Unavailable as error:
        raise Error(str(error)) from None


def reason(result: Result) -> str:
    """Returns what a command has complained of, without its own name."""
    text = re.sub(r'(?m)^(error|pvrdma-\w+|ovs-vsctl): ', '', result.stderr)
    return text.strip() or f'exit status {result.returncode}'
