# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Fills the cache ahead of a demo or a test, while the compilers run.

usage: python3 -m machines.fetch qemu|guest

The exit status is 77 if this machine lacks something."""
import sys

from . import Failure, Unavailable, image


def main(part: str) -> int:
    try:
        image.require({})
        if part == 'qemu':
            image.find_qemu()
        else:
            image.for_guests()
    except Unavailable as reason:
        print(f'SKIP: {part}: {reason}')
        return 77
    except Failure as failure:
        print(failure)
        return 1
    return 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1]))
