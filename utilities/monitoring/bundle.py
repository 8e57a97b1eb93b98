# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Collects this host's reports and logs for a bug report."""
import argparse
import io
import json
import os
import subprocess
import sys
import tarfile
import time
from pathlib import Path
from typing import Iterator
from xml.etree import ElementTree

TIMEOUT_S = 60
MAX_LOG_SIZE = 32 << 20


def find_plugin() -> Path:
    """Returns the list of what ovs-bugtool collects."""
    source = Path(__file__).with_name('ovs-pvrdma.xml')
    return source if source.exists() else (
        source.parents[2] / 'openvswitch/bugtool-plugins/network-status'
        / source.name)


def output_of(script: str) -> bytes:
    """A command's failure is a finding too."""
    done = subprocess.run(['timeout', str(TIMEOUT_S), 'sh', '-c', script],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    return done.stdout + (b'exit status %d\n' % done.returncode
                          if done.returncode else b'')


def end_of(log: Path) -> bytes:
    """The switch's user may own the directory, so no link is followed."""
    try:
        with open(os.open(log, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK),
                  'rb') as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - MAX_LOG_SIZE))
            return file.read(MAX_LOG_SIZE)
    except OSError as error:
        return f'{error}\n'.encode()


def collect(plugin: ElementTree.Element) -> Iterator[tuple[str, bytes]]:
    for item in plugin:
        text = (item.text or '').strip()
        if item.tag == 'command':
            yield item.attrib['label'] + '.out', output_of(text)
        else:
            log = Path(text)
            yield log.name, end_of(
                Path(os.environ.get('OVS_LOGDIR') or log.parent, log.name))


def write(name: str) -> None:
    plugin = ElementTree.parse(find_plugin()).getroot()
    os.umask(0o077)
    with tarfile.open(name, 'x:gz') as bundle:
        for label, data in collect(plugin):
            member = tarfile.TarInfo('pvrdma-bundle/' + label)
            member.size, member.mtime = len(data), int(time.time())
            bundle.addfile(member, io.BytesIO(data))


def main(words: list[str]) -> int:
    """'words' have "--" in place of the command's name."""
    parser = argparse.ArgumentParser('pvrdma-ctl bundle', description=__doc__)
    parser.add_argument('file', metavar='FILE', help='a new .tar.gz')

    # pvrdma-ctl adds --json for a format that precedes the command.
    parser.add_argument('--format', '-f', help=argparse.SUPPRESS)
    parser.add_argument('--json', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args([word for word in words if word != '--'])
    name = options.file
    try:
        write(name)
    except OSError as error:
        sys.exit(f'pvrdma-ctl: {error.filename or name}: {error.strerror}; '
                 'name a new file in a directory that you may write to')
    if options.json or (options.format or '').lower() == 'json':
        print(json.dumps({'file': name}))
    return 0
