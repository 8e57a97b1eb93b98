# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The "rdma" of a command under --exec.

iproute2's program asks the kernel, which does not know our device.  This one
answers "rdma link show" and "rdma dev show" from /sys, where the library shows
ours beside the kernel's.  It leaves all else to iproute2's."""
import json
import os
import shutil
import socket
import sys
from pathlib import Path
from typing import Iterator, NoReturn

Row = dict[str, object]


def read(path: Path) -> str:
    """Returns the file's word; of "4: ACTIVE" that is the name."""
    try:
        return path.read_text().strip().rpartition(': ')[2]
    except OSError:
        return ''


def list_links(index: int, device: Path) -> Iterator[Row]:
    interfaces = {name: number for number, name in socket.if_nameindex()}
    for port in sorted(device.glob('ports/*')):
        row: Row = {'ifindex': index, 'ifname': device.name,
                    'port': int(port.name), 'state': read(port / 'state'),
                    'physical_state': read(port / 'phys_state').upper()
                    .replace('LINKUP', 'LINK_UP')}
        netdev = read(port / 'gid_attrs/ndevs/0')
        if netdev in interfaces:
            row |= {'netdev': netdev, 'netdev_index': interfaces[netdev]}
        yield row


def list_device(index: int, device: Path) -> Iterator[Row]:
    yield {'ifindex': index, 'ifname': device.name,
           'node_type': read(device / 'node_type').lower(),
           'fw': read(device / 'fw_ver'),
           'node_guid': read(device / 'node_guid'),
           'sys_image_guid': read(device / 'sys_image_guid')}


def format_row(row: Row) -> str:
    head = 'link {ifname}/{port}' if 'port' in row else '{ifindex}: {ifname}:'
    return head.format(**row) + ''.join(
        f' {key} {value}' for key, value in row.items()
        if key not in ('ifindex', 'ifname', 'port', 'netdev_index'))


def run_real() -> NoReturn:
    if os.environ.get('PVRDMA_HOST_DEVICES') == 'no':
        sys.exit('rdma: with --hide-host-devices pvrdma-sandbox has only '
                 '"link show" and "dev show"; its --devices adds devices')
    real = shutil.which('rdma', path=sys.argv[1])
    if not real:
        sys.exit('rdma: pvrdma-sandbox has only "link show" and "dev show"; '
                 'install iproute2 for the rest')
    os.execv(real, ['rdma', *sys.argv[2:]])


def main() -> None:
    """The arguments are a PATH without this program, and those of rdma."""
    flags = ''.join(word[2:3] if word.startswith('--') else word[1:]
                    for word in sys.argv[2:] if word.startswith('-'))
    words = [word for word in sys.argv[2:] if not word.startswith('-')]
    noun, verb, name = (words + [''] * 3)[:3]
    lister = list_links if 'link'.startswith(noun) \
        else list_device if 'dev'.startswith(noun) else None
    if not noun or not lister or set(flags) - set('jpd') or not (
            'show'.startswith(verb) or 'list'.startswith(verb)):
        run_real()
    devices = sorted(Path('/sys/class/infiniband').glob('*'))
    rows = [row for i, device in enumerate(devices)
            for row in lister(i, device) if name.rstrip('/') in (
                '', device.name, f'{device.name}/{row.get("port")}')]
    if name and not rows:
        sys.exit(f'rdma: there is no {name}; "rdma link" lists the devices')
    if 'j' in flags:
        print(json.dumps(rows, indent=4) if 'p' in flags
              else json.dumps(rows, separators=(',', ':')))
    else:
        sys.stdout.writelines(format_row(row) + '\n' for row in rows)


if __name__ == '__main__':
    main()
