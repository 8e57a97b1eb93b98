# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The programs of the image for Kubernetes: topics/kubernetes.rst.

    __main__    the command of each container of the manifest
    settings    the administrator's ConfigMap

    database    the Deployment: the cluster database, and the nodes' signer
    keys        keys and certificates

    setup       the node's init container: its agent, database and keys
    daemons     the node's ovsdb-server and agent
    plugin      the node's plugin, which joins the modules below
    tenants     which limits a pod gets
    peers       whom a pod reaches
    policies    what a pod's NetworkPolicies admit
    admin       which policies of the administrator exist, for the doctor
    networks    the addresses of nodes and pods
    ports       the life cycle of the pods' ports
    files       the library and the seccomp profile on the node
    metrics     the agent's metrics by HTTP

    agent, api, kubelet, runtime        one client for each of these parties
    rpc         what the last two share

This module has what all others use."""
import logging
import os
import subprocess
import threading
from pathlib import Path
from typing import Any, Callable, NamedTuple, Union

PREFIX = 'ovs-pvrdma/'          # Of the resource, labels and annotations.
RESOURCE = PREFIX + 'port'
TIMEOUT_S = 10                  # Of one call to another party.
SCHEMAS = Path('/usr/share/ovs-pvrdma')
HOST = Path('/host')            # Below it are the node's /run, /usr, /var.
MAX_MESSAGE_SIZE = 8192
END_SIZE = 256                  # What shorten() keeps of each end.

Json = dict[str, Any]
log = logging.getLogger('pvrdma')


def shorten(text: str) -> str:
    """Keeps the ends of a huge message, which have object and remedy."""
    if len(text) <= MAX_MESSAGE_SIZE:
        return text
    return (f'{text[:END_SIZE]}[... {len(text) - 2 * END_SIZE} characters '
            f'left out ...]{text[-END_SIZE:]}')


class Problem(Exception):
    """Cause and remedy, for an operator or for the owner of a pod."""

    def __str__(self) -> str:
        return shorten(super().__str__())


class Missing(Problem):
    """The API server has no such object."""


class Exists(Problem):
    """The API server has such an object already."""


class Forbidden(Problem):
    """The service account's role does not allow the call."""


class Notice(NamedTuple):
    """What the owner of a pod should know.  It becomes an event."""

    reason: str
    message: str
    is_mistake: bool = False    # A new pod does not start with it.


def run(*command: Union[str, Path]) -> str:
    """Returns the output of 'command', or raises its last complaint."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, check=False,
                              capture_output=True, text=True,
                              errors='replace', timeout=TIMEOUT_S)
    except subprocess.TimeoutExpired:
        raise Problem(f'{command[0]}: no answer in {TIMEOUT_S} s') from None
    except OSError as error:
        raise Problem(f'{command[0]}: {error.strerror}') from None
    if done.returncode:
        raise Problem(done.stderr.strip().rpartition('\n')[2]
                      or f'{command[0]}: exit status {done.returncode}')
    return done.stdout


def replace_file(path: Path, data: bytes, mode: int = 0o644) -> None:
    """A process that has opened or mapped the old file keeps it."""
    new = path.with_name(f'.{path.name}.new')
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(new, 'wb') as file:
        os.fchmod(file.fileno(), mode)
        file.write(data)
    new.replace(path)


def ensure_database(file: Path, schema: Path) -> None:
    """Makes or converts the file.  Replaces one without a whole schema, as a
    full disk leaves it: the agents and the plugin write all rows again."""
    if file.exists() and subprocess.run(
            ['ovsdb-tool', 'db-name', file], stdout=subprocess.DEVNULL,
            check=False).returncode == 1:
        log.warning('%s is no database; making it anew', file)
        file.replace(file.with_suffix('.damaged'))
    if not file.exists():
        run('ovsdb-tool', 'create', file, schema)
    elif run('ovsdb-tool', 'needs-conversion', file, schema).strip() == 'yes':
        # Unlike the server, the tool refuses a last record that is torn.  Each
        # record has two lines.
        lines = file.read_bytes().split(b'\n')[:-1]
        os.truncate(file, sum(len(line) + 1
                              for line in lines[:len(lines) // 2 * 2]))
        run('ovsdb-tool', 'convert', file, schema)


def start_thread(work: Callable[[], object]) -> None:
    """The process ends when work() does, and the kubelet restarts it."""
    def guarded() -> None:
        try:
            work()
        except Exception:
            log.exception('a thread has failed')
        os._exit(1)

    threading.Thread(target=guarded, daemon=True).start()
