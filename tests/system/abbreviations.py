# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each abbreviation of an option that a release took keeps its meaning.

A program names the option that it has recognised when the option lacks its
argument, or has one too many.  So no probe gets beyond the command line.
"""
import os
import re
import sys

sys.dont_write_bytecode = True
from commands import attempt    # noqa: E402

# Open vSwitch 3.1 has these.  "=" marks an argument, "?" an optional one.
OVS = ('verbose? log-file? syslog-method= syslog-target= private-key= '
       'certificate= ca-cert= ssl-protocols= ssl-ciphers= peer-ca-cert= '
       'bootstrap-ca-cert= ')

# The options of 0.1.0, and those that each later release added.  All programs
# have --help and --version.
RELEASES = {
    'pvrdma-vm': (
        '', 'port= socket= doorbells= user= socket-owner= print= memory= tap=',
        'max-pause= slot= migratable domain= keeper=',
        'no-fuse mount-doorbells mac=', 'reserve-slot root-port'),
    'pvrdma-run': ('port= socket=', 'wait= force'),
    'pvrdma-ctl': (
        OVS + 'db= no-syslog dry-run oneline leader-only no-leader-only wait= '
        'timeout= schema= file= server= commands options format= data= '
        'no-headings pretty bare max-column-width= may-exist if-exists force '
        'bootstrap inactivity-probe= all columns= id=', 'output=',
        'end-traffic'),
    'ovs-pvrdmad': (
        OVS + 'unixctl= detach no-self-confinement no-chdir pidfile? '
        'overwrite-pidfile monitor user=',),
    'pvrdma-bench': ('rounds= tcp? tests= svg= csv= strict',
                     'direct goals messages=', 'vms', 'device', 'versus-tcp'),
    'pvrdma-cluster': (
        'private-key= certificate= ca-cert= local= new port= raft-port= '
        'client= schema= timeout= foreground log-file=', 'defaults='),
    'pvrdma-sandbox': ('ports= hosts= raft= ssl network= dir= log-dir= keep '
                       'keep-logs-on-failure', 'bare', 'ethernet', '',
                       'exec no-namespaces'),
    'pvrdma-demo': ('', '', 'hosts= array'),
}

# Where a prefix is an option of its own, a value shows what it means.
ALIASES = {
    ('pvrdma-vm', 'max-pause'): ('=x', '--max-pause: "x"'),
    ('pvrdma-vm', 'doorbells'): ('=x', '--doorbells: "x" is unknown'),
    ('pvrdma-vm', 'memory'): ('=x', '--memory: "x" is not a size'),
    ('pvrdma-bench', 'direct'): (' --tcp', 'direct copies stay on one host'),
    ('pvrdma-bench', 'version'): ('', 'pvrdma-bench (ovs-pvrdma)'),
}


def shortest_prefixes(releases):
    """Maps each option to the shortest prefix that a release took for it."""
    options, shortest = {'help', 'version'}, {}
    for added in filter(None, releases):
        options |= set(added.split())
        names = [option.rstrip('=?') for option in options]
        for option, name in zip(options, names):
            shortest.setdefault(option, next(
                name[:n] for n in range(1, len(name) + 1) if n == len(name)
                or sum(other.startswith(name[:n]) for other in names) == 1))
    return shortest


def answer(program, *words):
    done = attempt(program, *words, env=dict(os.environ, LC_ALL='C'))
    return done.stdout + done.stderr


def check(program, option, prefix):
    name = option.rstrip('=?')
    if option.endswith('?'):
        words = '--' + prefix, '--help'
        said = answer(program, *words)
        assert 'usage' in said and 'ambiguous' not in said, (words, said)
        return

    said = answer(program, '--' + prefix + ('' if '=' in option else '=x'))
    found = re.search(r"option '--([a-z-]+)' (?:requires|doesn't allow) an|"
                      r'argument (\S+): (?:expected one|ignored explicit)',
                      said)
    assert found, (program, prefix, said)
    if name not in re.split('/?--', found[1] or found[2]):
        value, meaning = ALIASES[program, name]
        assert meaning in answer(program, *f'--{prefix}{value}'.split()), \
            prefix

        # Only a true abbreviation vouches for the longer ones.
        check(program, option, name[:len(prefix) + 1])


def main():
    for program, releases in RELEASES.items():
        for option, prefix in sorted(shortest_prefixes(releases).items()):
            # Later versions of Open vSwitch add options that begin so.
            if not option.startswith('ssl-'):
                check(program, option, prefix)


main()
