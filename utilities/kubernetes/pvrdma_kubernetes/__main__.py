# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Runs one container of ovs-pvrdma's manifest for Kubernetes."""
import argparse
import importlib
import logging
import os
import signal
import sys

from . import Problem, oom

# A module is imported only for its own commands, which keeps the others small.
COMMANDS = {
    'database': ('database', "serve the cluster database, sign nodes' keys"),
    'keys': ('database', 'print a tar archive of keys for the host HOST'),
    'setup': ('setup', "check the settings, and get the node's keys"),
    'ovsdb': ('daemons', "become the node's ovsdb-server"),
    'agent': ('daemons', "become the node's agent"),
    'plugin': ('plugin', "give the node's pods their ports"),
}


def main() -> None:
    parser = argparse.ArgumentParser(prog='pvrdma-kubernetes',
                                     description=__doc__)
    commands = parser.add_subparsers(dest='command', required=True)
    for name, (_, purpose) in COMMANDS.items():
        commands.add_parser(name, help=purpose)
    commands.choices['keys'].add_argument('host', metavar='HOST')
    arguments = vars(parser.parse_args())
    command = arguments.pop('command')

    # Process 1 of a container ignores a signal that has no handler.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    logging.basicConfig(format='%(levelname)s %(message)s', level=logging.INFO)
    if command in ('ovsdb', 'agent', 'plugin'):
        oom.protect()
    module = importlib.import_module('.' + COMMANDS[command][0], __package__)
    try:
        getattr(module, 'run_' + command)(**arguments)
    except Problem as problem:
        print(f'{parser.prog} {command}: {problem}', file=sys.stderr,
              flush=True)
        os._exit(1)             # gRPC's threads would keep the process.


main()
