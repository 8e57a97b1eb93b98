# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The files that the plugin puts on its node, and how a pod sees them."""
import json
from pathlib import Path

from . import Json, cdi, replace_file

KUBELET = Path('/var/lib/kubelet')
PROFILE = KUBELET / 'seccomp/ovs-pvrdma.json'

# The node and the plugin have this directory at one path.  The kubelet stores
# the paths below it for as long as a pod lives, so they must not change.
STATE = Path('/var/lib/ovs-pvrdma/pods')
SLOTS = STATE / 'slots'
DEVICES = STATE / 'slots-devices'      # See adapter.py.
CDI_SPECS = Path('/run/cdi')
PRELOAD = 'ld.so.preload'
LIBRARIES = ('libpvrdma-ibverbs.so', 'libpvrdma-old-glibc.so',
             'libpvrdma-dlopen.so')
IMAGE_LIBRARIES = Path('/usr/lib/ovs-pvrdma')

UFFD_USER_MODE_ONLY = 1

# A runtime allows these with SYS_CHROOT and SYS_NICE, which the plugin's own
# container lacks.  sshd needs the first, and numactl the others.
BY_CAPABILITY = ['chroot', 'get_mempolicy', 'mbind', 'set_mempolicy']


def environment(by_environment: bool) -> dict[str, str]:
    """Pods get this and mounts() as "pvrdma-ctl cdi" gives them."""
    variables = {'PVRDMA_PORTS_DIR': '/run/pvrdma/ports',
                 'UCX_IB_ROCE_REACHABILITY_MODE': 'all',
                 'UCX_WARN_UNUSED_ENV_VARS': 'n'}
    if by_environment:
        variables['LD_PRELOAD'] = ':'.join(f'/run/pvrdma/lib/{name}'
                                           for name in LIBRARIES[:2])
    return variables


def grant(slot: str, by_environment: bool, has_devices: bool,
          by_cdi: bool) -> Json:
    """Returns all that the kubelet is to give a container with 'slot'.

    A program that took the raw adapter for its device would lack rdma_cm."""
    fields: Json = {
        'environment': environment(by_environment),
        'mounts': [{'container_path': inside, 'host_path': str(outside),
                    'read_only': True}
                   for inside, outside in mounts(slot, by_environment)]}
    if not has_devices:
        return fields
    fields['environment']['PVRDMA_HOST_DEVICES'] = 'no'
    return fields | (cdi.grant(slot) if by_cdi else {'files': [{
        'container_path': '/dev/infiniband', 'host_path': str(DEVICES / slot),
        'permissions': 'rw'}]})


def mounts(slot: str, by_environment: bool) -> list[tuple[str, Path]]:
    """Returns the path in the container and on the node of each mount."""
    return [('/run/pvrdma/ports/pod', SLOTS / slot),
            *((f'/run/pvrdma/lib/{name}', STATE / name) for name in LIBRARIES),
            *[(f'/etc/{PRELOAD}', STATE / PRELOAD)] * (not by_environment)]


def install_libraries() -> None:
    """A container that runs keeps the files that it has mounted."""
    for name in *LIBRARIES, PRELOAD:
        data = (IMAGE_LIBRARIES / name).read_bytes()
        if not (STATE / name).exists() or (STATE / name).read_bytes() != data:
            replace_file(STATE / name, data, 0o755)


def widen(profile: Json) -> Json:
    """Returns 'profile' with BY_CAPABILITY, and with userfaultfd() for faults
    in user mode.  Runtimes forbid that call because it can stall the kernel's
    own faults."""
    ours = ['userfaultfd', *BY_CAPABILITY]
    rules = [rule | {'names': names} for rule in profile['syscalls']
             if (names := [n for n in rule['names'] if n not in ours])]
    rules.append({'names': BY_CAPABILITY, 'action': 'SCMP_ACT_ALLOW'})
    return profile | {'syscalls': rules + [{
        'names': ['userfaultfd'], 'action': 'SCMP_ACT_ALLOW',
        'args': [{'index': 0, 'op': 'SCMP_CMP_MASKED_EQ',
                  'value': UFFD_USER_MODE_ONLY,
                  'valueTwo': UFFD_USER_MODE_ONLY}]}]}


def install_profile(default: Json) -> None:
    replace_file(PROFILE, json.dumps(widen(default), indent=1).encode())
