# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The words of Proxmox VE's setting "args"."""
import subprocess

from commands import scaled


def split(text):
    """Uses the Perl function that Proxmox VE uses."""
    return subprocess.run(
        ['perl', '-MText::ParseWords', '-e',
         'print "$_\\0" for shellwords(<STDIN>)'], input=text.encode(),
        stdout=subprocess.PIPE, timeout=scaled(60),
        check=True).stdout.decode().split('\0')[:-1]
