# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-ctl top and ping, for a port that this host may not have.

The command runs by SSH on the host of --host, or else on the port's.  It runs
here if the database knows no other host, or does not answer.  The words are
as for commands.py."""
import argparse
import contextlib
import os
import sys
from pathlib import Path

from tool import ssh

from . import Error, complain, printable, run_on, whereabouts
from .port import Port, this_host

HERE = 'PVRDMA_NO_FORWARDING'   # attach.c has it too.
LOOKUP_TIMEOUT_S = 3


def find_host(bindir: Path, options: list[str], word: str) -> str:
    """Returns the destination for the port 'word', or '' for this host."""
    switch, _, name = word.rpartition('/')
    port = Port(bindir, [f'--timeout={LOOKUP_TIMEOUT_S}', *options], switch,
                name, '')
    hosts = set()
    with contextlib.suppress(Error, OSError):
        hosts = {place.host for place in whereabouts.find(port)} - {''}
        if this_host() in hosts:
            return ''
    names = sorted(whereabouts.destination(port, host) for host in hosts)
    if len(names) > 1:
        raise Error(f'the hosts {", ".join(names)} each have a port {name}; '
                    'choose one with --host')
    for host in names:
        complain('pvrdma-ctl', f'port {name} is on host {host}')
    return ''.join(names)


def main(bindir: Path, name: str, words: list[str]) -> int:
    parser = argparse.ArgumentParser(f'pvrdma-ctl {name}', add_help=False,
                                     allow_abbrev=False)
    parser.add_argument('--host')
    parser.add_argument('--json', action='store_true')
    parser.add_argument('--timeout', '-t')
    split = words.index('--')
    options, before = parser.parse_known_args(words[:split])
    after = parser.parse_known_args(words[split + 1:], options)[1]
    common = [f'--timeout={options.timeout}'] * bool(options.timeout)
    common += ['--format=json'] * options.json
    try:
        host = (ssh.localize(options.host) if options.host is not None
                else find_host(bindir, before, next(
                    (word for word in after if not word.startswith('-')), '')))
        if not host:
            os.execve(bindir / 'pvrdma-ctl',
                      ['pvrdma-ctl', *before, *common, name, *after],
                      {**os.environ, HERE: 'yes'})
        result = run_on(host, 'env', f'{HERE}=yes', 'pvrdma-ctl', *common,
                        name, *after)
    except (Error, OSError) as error:
        complain('pvrdma-ctl', f'{name}: {error}')
        return 1
    except KeyboardInterrupt:
        return 1
    for file, text in (sys.stdout, result.stdout), (sys.stderr, result.stderr):
        file.buffer.write(printable(text).encode(errors='replace'))
    return result.returncode
