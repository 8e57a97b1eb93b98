# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What machines boot: Debian's kernel, out of its compression, and a small
initramfs with busybox and the modules that tests need.

Made once for each kernel version and kept in
${XDG_CACHE_HOME:-~/.cache}/ovs-pvrdma/guests.  The package with the kernel is
downloaded and unpacked there, not installed.
"""
import fcntl
import glob
import hashlib
import lzma
import os
import platform
import re
import shutil
import subprocess
import tempfile
import zlib

HERE = os.path.dirname(os.path.abspath(__file__))
# The cloud flavour has no rdma_rxe.  Debian 12 has 6.12 beside its default.
META_PACKAGES = ('linux-image-6.12-amd64', 'linux-image-amd64')
MODULES = '''virtio_pci virtio_net virtio_console 9p 9pnet_virtio overlay
    crc32_generic crc32c_generic rdma_rxe ib_uverbs rdma_ucm veth macvlan
    8021q openvswitch tun dummy esp4 xfrm_user gcm ctr ghash_generic seqiv
    aes_generic drbg sha512_generic configfs brd nvmet nvmet_rdma
    nvme_rdma'''.split()
DOWNLOAD_S = 300


class Skip(Exception):
    """Why machines cannot be booted here."""


def cache_dir():
    home = os.environ.get('HOME') or os.path.expanduser('~')
    return os.path.join(os.environ.get('XDG_CACHE_HOME')
                        or os.path.join(home, '.cache'), 'ovs-pvrdma',
                        'guests')


def find_tool(name, package):
    path = shutil.which(name, path=os.environ.get('PATH', '')
                        + ':/usr/sbin:/sbin:/usr/bin:/bin')
    if path is None:
        raise Skip('%s is missing: install the package %s' % (name, package))
    return path


def output(*command, cwd=None):
    try:
        done = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False,
                              timeout=DOWNLOAD_S)
    except subprocess.TimeoutExpired:
        raise Skip('%s: not done after %d s' % (command[0], DOWNLOAD_S)) \
            from None
    if done.returncode:
        lines = done.stderr.strip().splitlines() or ['failed']
        raise Skip('%s: %s' % (' '.join(command[:2]), lines[-1]))
    return done.stdout


def is_of(version, series):
    """Is kernel 'version' of 'series', such as "6.1"?  The series None is
    6.12 and all later ones."""
    numbers = [int(word) for word in re.findall(r'\d+', version)[:2]]
    if series is None:
        return numbers >= [6, 12]
    return '%d.%d' % tuple(numbers) == series


def kernel_version(series):
    """Returns the version of the archive's kernel of 'series', as 'uname -r'
    will print it; or None if it has none."""
    if not shutil.which('apt-cache') or not shutil.which('apt-get'):
        return None
    for package in META_PACKAGES:
        try:
            text = output('apt-cache', 'depends', package)
        except Skip:
            continue
        match = re.search(r'Depends: linux-image-(\d\S+)', text)
        if match and is_of(match.group(1), series):
            return match.group(1)
    return None


# --- The kernel -------------------------------------------------------------

def decompress(data):
    """Yields the plain forms that the kernel in 'data' may have: it comes
    compressed, behind a loader, and which bytes begin it is not said."""
    kinds = ((b'\xfd7zXZ\x00', lambda d: lzma.LZMADecompressor().decompress(
        d)), (b'\x1f\x8b\x08', lambda d: zlib.decompressobj(31).decompress(
            d)), (b'\x28\xb5\x2f\xfd', unzstd))
    for magic, method in kinds:
        start = data.find(magic)
        while start >= 0:
            try:
                yield method(data[start:])
            except (lzma.LZMAError, zlib.error, OSError):
                pass
            start = data.find(magic, start + 1)


def unzstd(data):
    done = subprocess.run(['zstd', '-dcq'], input=data, check=False,
                          capture_output=True)
    return done.stdout


def extract_kernel(source, target):
    """A plain kernel boots some seconds sooner under emulation."""
    with open(source, 'rb') as kernel:
        data = kernel.read()
    plain = next((d for d in decompress(data)
                  if d.startswith(b'\x7fELF') and len(d) > len(data)), data)
    with open(target, 'wb') as out:
        out.write(plain)


# --- The initramfs ----------------------------------------------------------

def module_files(modules_dir):
    """Returns the files of MODULES and of all that they need."""
    needs = {}
    with open(os.path.join(modules_dir, 'modules.dep'),
              encoding='ascii') as dep:
        for line in dep:
            path, _, rest = line.partition(':')
            name = os.path.basename(path).split('.')[0].replace('-', '_')
            needs[name] = [path] + rest.split()
    with open(os.path.join(modules_dir, 'modules.builtin'),
              encoding='ascii') as builtin:
        there = {os.path.basename(line.strip()).split('.')[0].replace(
            '-', '_') for line in builtin}
    files = set()
    for module in MODULES:
        if module in needs:
            files.update(needs[module])
        elif module not in there:
            raise Skip('the kernel has no module %s' % module)
    return sorted(files)


def make_initramfs(kernel_root, version, work, target):
    root = os.path.join(work, 'initramfs')
    modules = os.path.join(kernel_root, 'lib/modules', version)
    busybox = find_tool('busybox', 'busybox-static')
    depmod = find_tool('depmod', 'kmod')
    if not os.path.exists(modules):     # Debian 13 has only /usr/lib.
        os.symlink('usr/lib', os.path.join(kernel_root, 'lib'))
    output(depmod, '-b', kernel_root, version)
    for name in ('bin', 'sbin', 'proc', 'sys', 'dev', 'run', 'root'):
        os.makedirs(os.path.join(root, name))
    shutil.copy(busybox, os.path.join(root, 'bin/busybox'))
    if b'not a dynamic' not in subprocess.run(
            ['ldd', busybox], check=False, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env={**os.environ, 'LC_ALL': 'C'}).stdout:
        raise Skip('busybox is linked dynamically: install the package '
                   'busybox-static')
    for applet in output(busybox, '--list').split():
        if applet != 'busybox':
            os.symlink('busybox', os.path.join(root, 'bin', applet))
    os.symlink('../bin/busybox', os.path.join(root, 'sbin/modprobe'))
    for path in module_files(modules):
        copy = os.path.join(root, 'lib/modules', version, path)
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        shutil.copy(os.path.join(modules, path), copy)
        if copy.endswith('.xz'):        # Slow to unpack under emulation.
            output(find_tool('xz', 'xz-utils'), '-d', copy)
    for name in ('modules.builtin', 'modules.order',
                 'modules.builtin.modinfo'):
        shutil.copy(os.path.join(modules, name),
                    os.path.join(root, 'lib/modules', version))
    output(depmod, '-b', root, version)
    shutil.copy(os.path.join(HERE, 'init'), os.path.join(root, 'init'))
    os.chmod(os.path.join(root, 'init'), 0o755)
    find_tool('cpio', 'cpio')
    subprocess.run(['/bin/sh', '-c', 'find . | cpio -o -H newc --quiet -R 0:0 '
                    '| gzip -1 >"$0"', target], cwd=root, check=True)


# --- Together ---------------------------------------------------------------

class Image:
    def __init__(self, directory):
        self.kernel = os.path.join(directory, 'vmlinux')
        self.initramfs = os.path.join(directory, 'initramfs.gz')
        self.version = os.path.basename(directory).rpartition('+')[0]


def recipe():
    """Changes when what is made of a kernel does."""
    digest = hashlib.sha256()
    for name in ('init', 'image.py'):
        with open(os.path.join(HERE, name), 'rb') as source:
            digest.update(source.read())
    return digest.hexdigest()[:8]


def make(version, directory, say):
    say('Fetching Debian\'s kernel %s' % version)
    parent = os.path.dirname(directory)
    with tempfile.TemporaryDirectory(dir=parent) as work:
        output('apt-get', 'download', 'linux-image-' + version, cwd=work)
        kernel_root = os.path.join(work, 'kernel')
        output(find_tool('dpkg', 'dpkg'), '-x',
               glob.glob(os.path.join(work, '*.deb'))[0], kernel_root)
        say('Making an initramfs')
        made = os.path.join(work, 'made')
        os.mkdir(made)
        extract_kernel(os.path.join(kernel_root, 'boot/vmlinuz-' + version),
                       os.path.join(made, 'vmlinux'))
        make_initramfs(kernel_root, version, work,
                       os.path.join(made, 'initramfs.gz'))
        os.rename(made, directory)


def find_any(cache, suffix, series):
    """Returns the newest that is there, for those without a network."""
    found = [path for path in glob.glob(os.path.join(cache, '*+' + suffix))
             if is_of(os.path.basename(path), series)]
    return max(found, key=os.path.getmtime) if found else None


def find(say, series=None):
    """Returns the Image to boot; raises Skip if there is none to be had."""
    if platform.machine() != 'x86_64':
        raise Skip('machines are x86_64, this one is %s'
                   % platform.machine())
    cache = cache_dir()
    os.makedirs(cache, exist_ok=True)
    suffix = recipe()
    with open(os.path.join(cache, 'lock'), 'w', encoding='ascii') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        version = kernel_version(series)
        directory = version and os.path.join(cache, version + '+' + suffix)
        if directory is None or not os.path.exists(directory):
            known = find_any(cache, suffix, series)
            try:
                if directory is None:
                    raise Skip('apt knows no package with Linux %s: run '
                               'apt-get update' % (series or '6.12 or later'))
                make(version, directory, say)
            except Skip:
                if known is None:
                    raise
                directory = known
    return Image(directory)
