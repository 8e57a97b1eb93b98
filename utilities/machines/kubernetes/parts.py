# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Fetches and builds what a cluster is made of, into the cache."""
import fcntl
import os
import shutil
import tempfile
from pathlib import Path
from typing import NamedTuple, Optional

from .. import Failure, Unavailable, Word, cache, find_tool, output, step
from . import SHIPPED, SOURCE

CONDA_PACKAGES = ('kubernetes-server=1.34', 'kubernetes-node=1.34',
                  'kubernetes-client=1.34', 'etcd')
PROGRAMS = ('etcd', 'kube-apiserver', 'kube-controller-manager',
            'kube-scheduler', 'kube-proxy', 'kubelet', 'kubectl')
NODE_PACKAGES = ('containerd,runc,containernetworking-plugins,iproute2,mount,'
                 'nftables')

PRODUCT = 'localhost/ovs-pvrdma:latest'
BASE = 'localhost/base:latest'

# The pods' image has nothing of this project.  It is the sandbox image too.
PROGRAMS_IMAGE = 'localhost/rdma-programs:latest'
PROGRAMS_RECIPE = f'''FROM {BASE}
RUN apt-get update && apt-get install -y --no-install-recommends \\
    ibverbs-utils netpipe-mpich2 openssh-server perftest rdmacm-utils tini \\
    && apt-get clean && rm -r /var/lib/apt/lists/* && useradd -m -u 1000 user
ENTRYPOINT ["tini", "--", "sleep", "infinity"]
'''


class Parts(NamedTuple):
    programs: Path              # A directory with PROGRAMS.
    node_root: Path
    product_image: Path         # Archives for containerd.
    programs_image: Path


def fetch_programs(target: Path, scratch: Path) -> None:
    micromamba = shutil.which('micromamba')
    if not micromamba:
        raise Unavailable('micromamba is missing, which fetches Kubernetes '
                          'from conda-forge: put it on PATH')
    with step('Fetching Kubernetes from conda-forge (once)'):
        try:
            # In the user's own home it would list the environment.
            for name in '.condarc', '.mambarc':
                (scratch / name).symlink_to(Path.home() / name)
            output('env', f'HOME={scratch}', micromamba, 'create',
                   '--yes', '--quiet', '--root-prefix', scratch / 'root',
                   '--prefix', scratch / 'env', '--override-channels',
                   '--channel', 'conda-forge', *CONDA_PACKAGES)
        except Failure as failure:
            cause = ' '.join(str(failure).splitlines()[1:][-3:])
            raise Unavailable(f'micromamba: {cause}; check the way to '
                              'conda-forge') from None
    for name in PROGRAMS:
        shutil.copy(scratch / 'env/bin' / name, target)


def bootstrap(release: str, target: Path, *options: str) -> None:
    """Like Debian's images, the root has the security archive as a source."""
    sources = [f'deb {address} {release}{suffix} main'
               for suffix, address in cache.mirrors().items()
               if suffix in ('', '-security')]
    output('unshare', '--mount', find_tool('mmdebstrap', 'mmdebstrap'),
           '--mode=root', '--variant=apt', '--dpkgopt=force-unsafe-io',
           '--dpkgopt=path-exclude=/usr/share/doc/*',
           '--dpkgopt=path-exclude=/usr/share/locale/*', *options, release,
           target, *sources)


def make_node_root(target: Path, _scratch: Path) -> None:
    with step("Making the nodes' root, with Debian 13's containerd (once)"):
        bootstrap('trixie', target, f'--include={NODE_PACKAGES}')


def make_base(target: Path, _scratch: Path) -> None:
    """The entry also gets buildah's layers, so a rebuild is short."""
    with step("Making the images' base (once)"):
        bootstrap(cache.release(), target / 'base.tar')
    (target / 'context').mkdir()
    (target / 'base.tar').rename(target / 'context/base.tar')


class Builder:
    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def buildah(self, *words: Word) -> str:
        """buildah would leave a lock in /etc/cni, and a cache in /var/lib."""
        config = self.directory / 'containers.conf'
        config.write_text('[network]\nnetwork_config_dir = '
                          f'"{self.directory}/networks"\n')
        is_needed = any(path.resolve().is_relative_to('/var/lib')
                        for path in (SOURCE, self.directory))
        hide = '' if is_needed else 'mount -t tmpfs none /var/lib; '
        return output('unshare', '--mount', 'sh', '-ec', hide + 'exec "$@"',
                      'sh', 'env', f'CONTAINERS_CONF={config}',
                      find_tool('buildah', 'buildah'),
                      '--root', self.directory / 'layers', '--runroot',
                      self.directory / 'run', '--storage-driver=overlay',
                      *words)

    def build(self, name: str, recipe: Path, context: Path,
              *options: Word) -> None:
        self.buildah('build', '--isolation=chroot', '--layers', '--pull-never',
                     '--tag', name, '--file', recipe, *options, context)

    def build_text(self, name: str, recipe: str) -> None:
        (self.directory / 'recipe').write_text(recipe)
        self.build(name, self.directory / 'recipe', self.directory / 'context')

    def export(self, name: str) -> Path:
        """Returns an archive of the image, in place of earlier ones."""
        stem = Path(name).name.partition(':')[0]
        digest = self.buildah('images', '--quiet', name).strip()
        archive = self.directory / f'{stem}-{digest}.tar'
        if not archive.exists():
            for old in self.directory.glob(f'{stem}-*.tar'):
                old.unlink()
            partial = self.directory / f'{stem}-partial.tar'
            self.buildah('push', name, f'docker-archive:{partial}:{name}')
            partial.rename(archive)
        return archive


def build_product(builder: Builder, tree: Optional[Path],
                  name: str = PRODUCT) -> None:
    how = SHIPPED / 'Containerfile', SOURCE, f'--build-arg=BASE={BASE}'
    if tree:
        with step(f'Building the Containerfile with the programs of {tree}'), \
                tempfile.TemporaryDirectory() as stage:
            output('make', '-C', tree, 'install-kubernetes', 'prefix=/usr',
                   f'DESTDIR={stage}/image')
            builder.build(name, *how, f'--build-context=build={stage}')
    else:
        with step('Building the Containerfile (minutes, the first time)'):
            # A name saves the first stage's layers from being pruned.
            builder.build('localhost/build', *how, '--target=build')
            builder.build(name, *how)


def get(tree: Optional[Path]) -> Parts:
    """The build tree 'tree' replaces the Containerfile's first stage."""
    if os.geteuid():
        raise Unavailable('only root can build images and give nodes their '
                          'users: use sudo')
    programs = cache.entry('kubernetes', CONDA_PACKAGES, fetch_programs)
    node_root = cache.entry('node', NODE_PACKAGES, make_node_root)
    builder = Builder(cache.entry('images', cache.release(), make_base))
    with open(builder.directory / 'lock', 'wb') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with step("Building the pods' image, with rping, MPICH and sshd"):
            builder.build_text(BASE, 'FROM scratch\nADD base.tar /\n')
            builder.build_text(PROGRAMS_IMAGE, PROGRAMS_RECIPE)
            programs_image = builder.export(PROGRAMS_IMAGE)
        build_product(builder, tree)
        builder.buildah('rmi', '--prune')
        product_image = builder.export(PRODUCT)
    return Parts(programs, node_root, product_image, programs_image)
