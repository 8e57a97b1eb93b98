# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""./quickstart demo --pods"""
import sys

from .. import Failure, Unavailable, step
from ..transcript import say
from . import workloads
from .cluster import Cluster
from .workloads import Pod


def show_path(pod: Pod, path: str, least: int = 1) -> None:
    moved = pod.bytes_by(path)
    if moved < least:
        raise Failure(f'{pod.name} has moved only {moved} bytes by {path}')
    print(f'The switch counted {moved} bytes of pod {pod.name} on path '
          f'{path}.')


def demonstrate() -> None:
    with step('Starting four restricted pods after example.yaml'):
        for name in 'blue', 'red':
            workloads.add_namespace(name)
        one, two = Pod('blue', 'one', 'node1'), Pod('blue', 'two', 'node2')
        near, other = Pod('blue', 'near', 'node1'), Pod('red', 'spy', 'node2')
        workloads.start(one, two, near, other)
    say('pvrdma-ctl port-list')
    print(workloads.ask_database('port-list'), end='')
    say(f'Pod one has the address {one.address}, and so has its device')
    print(one.run("ibv_devinfo -v | grep -E 'hca_id|GID'"), end='')

    say('rping on one node, with the data compared')
    print(workloads.rping(one, near))
    show_path(one, 'memcpy')
    say('rping across the nodes')
    print(workloads.rping(one, two))
    show_path(one, 'tcp')
    say('mpi-job.yaml: a launcher without a port starts a rank on each node '
        'by ssh')
    workers = workloads.start_job('blue')
    print(workloads.NETPIPE, '...', *workloads.mpi(workers)[-3:], sep='\n')
    for pod in workers:
        show_path(pod, 'tcp', least=1 << 20)
    say('rping from a pod of another namespace fails; the switch says why')
    print(workloads.refusal(other, one))


def run() -> None:
    cluster = Cluster()
    try:
        cluster.start()
        cluster.install()
        demonstrate()
    except Failure as failure:
        raise Failure(cluster.explain(failure)) from None
    say("Done: the pods' image has no software of this project.")


if __name__ == '__main__':
    try:
        run()
    except (Failure, Unavailable) as error:
        sys.exit(f'quickstart: {error}')
    except KeyboardInterrupt:
        sys.exit(130)
