# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""How the demos print their steps."""
from .guest import Guest


def say(title: str) -> None:
    print(f'\n=== {title}', flush=True)


def show(guest: Guest, command: str) -> None:
    print(f'{guest.name}# {command}\n{guest.run(command)}', flush=True)
