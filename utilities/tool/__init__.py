# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What the project's Python programs share."""
import os
import shutil

SYSTEM_PATH = '/usr/bin:/usr/sbin:/bin:/sbin'
MAX_MESSAGE_SIZE = 8192
END_SIZE = 256                  # What shorten() keeps of each end.


class Unavailable(Exception):
    """This machine lacks something."""


def find_program(name: str, package: str, *first: str) -> str:
    """Looks in 'first', by default in PATH, and in the system's folders."""
    folders = first or [os.environ.get('PATH', '')]
    path = shutil.which(name, path=':'.join([*folders, SYSTEM_PATH]))
    if path is None:
        raise Unavailable(f'{name} is missing: install the package {package}')
    return path


def shorten(text: str) -> str:
    """Keeps the ends of a huge message, which have object and remedy."""
    if len(text) <= MAX_MESSAGE_SIZE:
        return text
    return (f'{text[:END_SIZE]}[... {len(text) - 2 * END_SIZE} characters '
            f'left out ...]{text[-END_SIZE:]}')
