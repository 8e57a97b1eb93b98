# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Each process of a container has the device, and no image breaks."""
import subprocess
from pathlib import Path

from bed import fails, wait_described
from commands import scaled
from machines import cache, output
from machines.kubernetes import parts
from machines.kubernetes.cluster import kubectl
from machines.kubernetes.workloads import Pod, rping, start
from runner import case, want

OLD = 'bullseye', '--include=tini,rdmacm-utils'
MUSL = 'int main(void) { return 0; }'


def as_root(pod):
    """Leaves only the seccomp line of the example's context."""
    profile = pod.container['securityContext']['seccompProfile']
    pod.container['securityContext'] = {'seccompProfile': profile}
    return pod


@case('processes', 'pods - any process has the device, also a setuid one')
def test_processes(bed):
    pod = as_root(Pod(bed.namespace('baseline'), 'a', 'node1'))
    pod.container['env'] = [{'name': 'LD_PRELOAD', 'value': 'libresolv.so.2'}]
    far = Pod(pod.namespace, 'b', 'node2')
    start(pod, far)
    maps = pod.run('cat /proc/self/maps')
    want('libresolv' in maps and 'libpvrdma-ibverbs' in maps, maps)
    want('pvrdma0' in pod.run('env -i /usr/bin/ibv_devices'), 'no device')

    user = ('setpriv --reuid=1000 env PVRDMA_PORTS=/a:/b PVRDMA_PORTS_DIR=/ '
            'PVRDMA_DIRECT=perhaps TMPDIR=/home/user')
    pod.run('cd /usr/bin; install -m 4755 ibv_devinfo ls rping /opt')
    text = pod.run(f'{user} ibv_devices')
    want('pvrdma1' in text and 'perhaps' in text, text)
    text = pod.run(f'{user} /opt/ibv_devinfo')
    want(text.count('PORT_ACTIVE') == 1 and 'pvrdma:' not in text, text)
    pod.run(f'rm -rf /home/user/pvrdma*; {user} /opt/ls /sys/class/infiniband/'
            'pvrdma0; test ! -e /home/user/pvrdma*')
    pod.run('mv /opt/rping /usr/bin; chown 1000 /usr/bin/rping; '
            'chmod u+s /usr/bin/rping')
    rping(pod, far)


def fetch_old():
    return cache.entry('pods-bullseye', OLD, lambda target, _: parts.bootstrap(
        OLD[0], target / 'root.tar', OLD[1]))


def load(bed, name, recipe, context=None):
    """Builds an image for the first node, and returns its name."""
    builder = parts.Builder(bed.cluster.parts.product_image.parent)
    name = f'localhost/{name}:latest'
    (bed.cluster.work / 'recipe').write_text(recipe)
    builder.build(name, bed.cluster.work / 'recipe',
                  context or builder.directory / 'context')
    bed.nodes[0].load(builder.export(name))
    return name


@case('images', 'pods - old, small and musl images, and own preloads',
      fetch=fetch_old)
def test_images(bed):
    namespace = bed.namespace()
    old, small, own = (Pod(namespace, name, 'node1')
                       for name in ('old', 'small', 'own'))
    new = Pod(namespace, 'new', 'node2')
    old.container['image'] = load(
        bed, 'old', 'FROM scratch\nADD root.tar /\n'
        'ENTRYPOINT ["tini", "--", "sleep", "infinity"]', fetch_old())
    small.container['image'] = load(
        bed, 'small', f'FROM {parts.PROGRAMS_IMAGE}\n'
        'RUN rm /lib/*/libdl.so.2 /lib/*/libpthread.so.0')
    own.container['image'] = load(
        bed, 'own', f'FROM {parts.PROGRAMS_IMAGE}\n'
        'RUN echo libresolv.so.2 >/etc/ld.so.preload')
    start(old, small, own, new)
    want('2.31' in old.run('ldd --version; ls -l / >/dev/null'), 'its glibc')
    for client, server in (old, new), (new, old), (small, new):
        rping(client, server)
    wait_described(own, 'PreloadFileHidden')
    want('Hidden' not in kubectl('describe', *small.words), 'a false event')

    program = bed.cluster.work / 'musl'
    program.with_suffix('.c').write_text(MUSL)
    output('musl-gcc', program.with_suffix('.c'), '-o', program)
    loader = next(Path('/lib').glob('ld-musl-*'))
    for source, target in (program, 'musl'), (loader, 'loader'):
        with open(source, 'rb') as file:
            subprocess.run(['kubectl', 'exec', '-i', *new.words, '--',
                            'install', '/dev/stdin', f'/tmp/{target}'],
                           stdin=file, check=True, timeout=scaled(60))
    want(not new.run('/tmp/loader /tmp/musl'), 'musl complains')

    with bed.configured(preload='environment'):
        again = Pod(namespace, 'again', 'node1')
        again.container['image'] = own.container['image']
        older = Pod(namespace, 'older', 'node1')
        older.container['image'] = old.container['image']
        start(again, older)
        want('libresolv' in again.run('cat /proc/self/maps'), 'it is hidden')
        fails(again, 'env -i /usr/bin/ibv_devinfo')
        rping(again, older)
