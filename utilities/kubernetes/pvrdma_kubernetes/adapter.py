# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The node's RDMA adapter, for the namespaces that the operator names.

The kubelet fixes a container's devices before it names the pod.  So each slot
has a directory, which the runtime turns into /dev/infiniband.  It is filled or
emptied when the pod is known, before each start of a container.  Under CRI-O a
file of cdi.py does that job for new pods."""
import contextlib
import dataclasses
import fnmatch
import os
import re
import shutil
import stat
from pathlib import Path
from typing import Callable, Optional

from . import Json, Notice, Problem, cdi, log, networks, peers
from .agent import Agent, Port

DEVICES = Path(os.environ.get('PVRDMA_SYSFS', '/sys'), 'class/infiniband')
VERBS = DEVICES.with_name('infiniband_verbs')

Options = Optional[dict[str, str]]      # Of the uplink; None for no uplink.
Survey = tuple[dict[str, int], str]


def parse_uplink(text: str) -> Options:
    if text.lower() in ('', 'none', 'false', 'no', 'off'):
        return None
    if text.lower() in ('auto', 'true', 'yes', 'on'):
        return {}
    if subnet := networks.parse_subnet(text):
        return {'address': str(subnet)}
    if not re.fullmatch(r'[A-Za-z][\w.-]{0,62}', text, re.ASCII):
        raise Problem(f'uplink: {text!r} is neither an RDMA device nor a '
                      'subnet; give one, such as mlx5_0, or "auto"')
    return {'device': text}


def rate(device: Path) -> tuple[bool, bool]:
    """Returns whether the device's link is up, and whether the device has an
    address beyond that link."""
    try:
        return ('ACTIVE' in (device / 'ports/1/state').read_text(),
                any(not re.match('fe80|[0:]*$', gid.read_text())
                    for gid in device.glob('ports/1/gids/*')))
    except OSError:
        return False, False


def parse_namespaces(text: str) -> list[str]:
    patterns = [] if text.lower() == 'none' else peers.split(text)
    for pattern in patterns:
        if not re.fullmatch(r'[a-z0-9*?-]+', pattern):
            raise Problem(f'uplink-namespaces: {pattern!r} is no namespace; '
                          'give names, or patterns such as "team-*"')
    return patterns


@dataclasses.dataclass
class Adapter:
    agent: Agent
    directory: Path             # Has those of the slots.
    namespaces: list[str]       # Patterns.
    specs: Optional[Path] = None        # CDI's directory, if CDI is needed.

    def uplinks(self) -> list[Json]:
        return [row for row in self.agent.show()
                if 'uplink' in row and 'type' not in row
                and row['bridge'] == self.agent.switch]

    def set_uplink(self, options: Options) -> bool:
        """For "auto" among several devices, keeps the uplink's or takes the
        best one.  Returns False while no link is up to choose by."""
        devices = sorted(DEVICES.glob('*'))
        if options != {} or len(devices) == 1:
            self.agent.set_uplink(options)
            return True
        used = {row.get('device') for row in self.uplinks()}
        best = max(devices, key=lambda one: (one.name in used, rate(one)),
                   default=None)
        if best and (best.name in used or rate(best)[0]):
            self.agent.set_uplink({'device': best.name})
            return True
        self.agent.set_uplink({})
        return False

    def is_granted(self, namespace: str) -> bool:
        return any(fnmatch.fnmatchcase(namespace, pattern)
                   for pattern in self.namespaces)

    def survey(self) -> Survey:
        """Returns the number of each uplink's device file by its name, and why
        no uplink is of use, or ''."""
        uplinks = self.uplinks()
        devices = {row.get('device') for row in uplinks}
        numbers = {
            path.parent.name: os.makedev(*map(int, path.with_name('dev')
                                              .read_text().split(':')))
            for path in VERBS.glob('*/ibdev')
            if path.read_text().strip() in devices}
        if not uplinks:
            return {}, 'the node has no uplink; give the setting "uplink"'
        if all(row['state'] != 'up' for row in uplinks):
            return numbers, f'the uplink is down: {uplinks[0]["reason"]}'
        return numbers, ''

    def clear(self, slot: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(self.directory / slot)
        if self.specs:
            cdi.path_of(self.specs, slot).unlink(missing_ok=True)

    def equip(self, slot: str, namespace: str) -> None:
        """A failure leaves the pod on path tcp; see check()."""
        self.clear(slot)
        (self.directory / slot).mkdir(0o700, parents=True)
        numbers = {}
        try:
            numbers = self.survey()[0] if self.is_granted(namespace) else {}
            for name, number in numbers.items():
                os.mknod(self.directory / slot / name, stat.S_IFCHR, number)
                (self.directory / slot / name).chmod(0o666)
        except (OSError, Problem) as error:
            log.warning('slot %s gets no adapter: %s', slot, error)
        if self.specs:
            cdi.write(self.specs, slot, numbers)

    def check(self, port: Port, slots: list[str],
              survey: Callable[[], Survey]) -> list[Notice]:
        """Says what keeps a pod with 'port' and 'slots' from the adapter."""
        given = [{path.name for path in (self.directory / slot).glob('*')}
                 for slot in slots]
        if not port.has_adapter:
            return [Notice('AdapterStillHeld', "the pod's namespace has lost "
                           'the adapter, but a running container keeps the '
                           'device; delete the pod')] if any(given) else []
        try:
            numbers, lack = survey()
        except (OSError, Problem):
            return []           # The next round asks again.
        if not lack and not all(names & numbers.keys() for names in given):
            lack = ("a container has started without the adapter's device; "
                    "make the pod again, or see the log of the node's plugin")
        return [Notice('AdapterNotUsed', f'the pod takes path tcp: {lack}')
                ] if lack else []
