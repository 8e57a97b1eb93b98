# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What machines boot: a QEMU with vfio-user, Debian's kernel and an initramfs.
A guest also has the stock vmw_pvrdma, built from Debian's kernel source, and
this machine's RDMA programs.  All of it is kept in the cache.
"""
import contextlib
import dataclasses
import lzma
import os
import platform
import re
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Optional, Sequence

from . import PATH, Failure, Unavailable, cache, find_tool, output, step

QEMU_OLDEST = (10, 1)           # The first with vfio-user-pci.
QEMU_SUITES = ('trixie', 'trixie-backports')
DRIVER = 'drivers/infiniband/hw/vmw_pvrdma'
LIBRARIES = 'usr/lib/x86_64-linux-gnu'
MODULES = '''vmxnet3 virtio_pci virtio_net ib_uverbs rdma_ucm nvme_rdma
    nvmet_rdma brd rpcrdma nfsd nfsv4 crc32c_generic nvme_tcp nvmet_tcp
    rdma_rxe crc32_generic virtiofs ext4 9p 9pnet_virtio macvlan ipvlan
    msr'''.split()
HOST_MODULES = '''virtio_pci virtio_net virtio_console 9p 9pnet_virtio overlay
    crc32_generic crc32c_generic rdma_rxe ib_uverbs rdma_ucm veth macvlan
    8021q openvswitch tun dummy esp4 xfrm_user gcm ctr ghash_generic seqiv
    aes_generic drbg sha512_generic configfs brd nvmet nvmet_rdma
    nvme_rdma bridge kvm_amd virtio_blk ext4'''.split()
NFS_PACKAGES = ('nfs-kernel-server', 'libwrap0')
NFS_FILES = ('usr/sbin/exportfs', 'usr/sbin/rpc.mountd',
             LIBRARIES + '/libwrap.so.0')
PROGRAMS = {
    'iproute2': 'rdma',
    'ibverbs-utils': 'ibv_devinfo ibv_rc_pingpong ibv_ud_pingpong '
                     'ibv_srq_pingpong',
    'rdmacm-utils': 'rping ucmatose udaddy',
    'perftest': 'ib_send_bw ib_write_bw ib_read_bw ib_atomic_bw ib_send_lat '
                'ib_write_lat ib_read_lat ib_atomic_lat',
}
TOOLS = {'busybox-static': 'busybox', 'cpio': 'cpio', 'kmod': 'depmod',
         'xz-utils': 'xz'}
DRIVER_TOOLS = {'binutils': 'ld', 'gcc': 'gcc', 'make': 'make'}

# Emulation translates code anew for each address that it runs at, which with
# random addresses is for each process; and it is slow at clearing memory.
KERNEL_OPTIONS = ('console=ttyS0 quiet nokaslr norandmaps mitigations=off '
                  'tsc=reliable no_timer_check init_on_alloc=0 '
                  'cryptomgr.notests')
LOADER_CACHE = Path('/etc/ld.so.cache')
KVM_PROBE_S = 10
ZSTD_MAGIC = b'\x28\xb5\x2f\xfd'


@dataclasses.dataclass
class Image:
    qemu: list[str]             # The command that starts QEMU.
    kernel: Path                # An ELF file, which boots without unpacking.
    initramfs: Path
    version: str                # As "uname -r" prints it.
    kvm: bool = False           # Whether this kernel boots under KVM here.
    kvm_options: str = ''       # Such as ",dirty-ring-size=4096".
    arguments: Sequence[str] = ()       # More for QEMU; later ones win.

    def command(self, kernel_options: str = '') -> list[str]:
        """Returns QEMU's command for a machine without RAM and devices."""
        return self.qemu + [
            '-accel', f'kvm{self.kvm_options}' if self.kvm else 'tcg',
            '-cpu', 'host' if self.kvm else 'qemu64',
            '-nodefaults', '-no-user-config', '-display', 'none',
            '-kernel', str(self.kernel), '-initrd', str(self.initramfs),
            '-append', f'{KERNEL_OPTIONS} {kernel_options}', *self.arguments]

    def use_uefi(self) -> None:
        """Boots by OVMF, which starts only a kernel with an EFI stub."""
        self.kernel = self.kernel.with_name('vmlinuz')
        self.arguments = [*self.arguments, '-bios', str(find_ovmf())]


# --- QEMU -------------------------------------------------------------------

def fetch_qemu(target: Path, scratch: Path) -> None:
    with step(f"Fetching QEMU from Debian's {QEMU_SUITES[-1]} (once)"):
        apt = cache.Apt(scratch, QEMU_SUITES)
        apt.get('install', '-y', '--download-only', '--no-install-recommends',
                '-t', QEMU_SUITES[-1], 'qemu-system-x86')
        apt.unpack(target)


def is_new_enough(qemu: Sequence[str]) -> bool:
    try:
        match = re.search(r'version (\d+)\.(\d+)', output(*qemu, '--version'))
    except Failure:
        return False
    return match is not None and (int(match[1]), int(match[2])) >= QEMU_OLDEST


def fetched_tree() -> Path:
    return cache.entry('qemu', QEMU_SUITES, fetch_qemu)


def run_in(root: Path, program: Path) -> list[str]:
    """Returns the command for a QEMU of a newer Debian, which runs on the
    libraries, modules and firmware in 'root'."""
    libraries = root / LIBRARIES

    # A module that the cache lacks would come from this machine's own QEMU.
    # This link beside the running program, the loader, replaces the root of
    # all paths that are compiled in.
    with contextlib.suppress(FileExistsError):
        (libraries / 'qemu-bundle').symlink_to('../../..')
    return ['env', f'QEMU_MODULE_DIR={libraries}/qemu',
            f'{libraries}/ld-linux-x86-64.so.2',
            '--library-path', str(libraries), str(program),
            '-L', f'{root}/usr/share/qemu', '-L', f'{root}/usr/share/seabios']


def fetched_qemu() -> list[str]:
    root = fetched_tree()
    qemu = run_in(root, root / 'usr/bin/qemu-system-x86_64')
    if not is_new_enough(qemu):
        raise Unavailable(f'{root}: this QEMU does not run or is older than '
                          '10.1; remove the directory to fetch another')
    return qemu


def find_qemu() -> list[str]:
    system = shutil.which('qemu-system-x86_64')
    return [system] if system and is_new_enough([system]) else fetched_qemu()


def find_ovmf() -> Path:
    def fetch(target: Path, scratch: Path) -> None:
        with step("Fetching Debian's OVMF (once)"):
            apt = cache.Apt(scratch / 'apt', [cache.release()])
            apt.get('download', 'ovmf')
            apt.unpack(scratch / 'root')
            install(scratch / 'root/usr/share/ovmf/OVMF.fd',
                    target / 'OVMF.fd')

    return cache.entry('ovmf', cache.release(), fetch) / 'OVMF.fd'


# --- The kernel and the driver ----------------------------------------------

def extract_kernel(source: Path, target: Path) -> None:
    """Takes the ELF file out of a bzImage, by the fields payload_offset,
    payload_length and setup_sects of the x86 boot protocol."""
    data = source.read_bytes()
    start = (data[0x1f1] + 1) * 512 + int.from_bytes(data[0x248:0x24c],
                                                     'little')
    if data.startswith(ZSTD_MAGIC, start):
        # The payload ends with 4 bytes that give the unpacked size.
        size = int.from_bytes(data[0x24c:0x250], 'little') - 4
        packed = target.with_suffix('.zst')
        packed.write_bytes(data[start:start + size])
        output(find_tool('zstd', 'zstd'), '-dq', '--rm', packed, '-o', target)
    else:
        target.write_bytes(lzma.LZMADecompressor().decompress(data[start:]))


def extract_driver(source: Path, target: Path) -> None:
    """Stops behind the driver's files, half way through the archive."""
    with tarfile.open(source) as archive:
        for member in archive:
            if f'/{DRIVER}/' in member.name and (
                    file := archive.extractfile(member)):
                target.mkdir(parents=True, exist_ok=True)
                (target / Path(member.name).name).write_bytes(file.read())
            elif target.exists():
                return


def build_driver(root: Path, version: str, scratch: Path) -> Path:
    """Returns vmw_pvrdma.ko, which Debian's kernels do not have."""
    extract_driver(next(root.glob('usr/src/linux-source-*.tar.xz')),
                   scratch / DRIVER)
    headers = root / f'usr/src/linux-headers-{version}'
    makefile = headers / 'Makefile'
    makefile.write_text(makefile.read_text().replace(
        'include /usr/src', f'include {root}/usr/src'))
    output('make', '-s', f'-j{os.cpu_count() or 1}', '-C', headers,
           f'M={scratch / DRIVER}', 'CONFIG_INFINIBAND_VMWARE_PVRDMA=m',
           'CONFIG_DEBUG_INFO_BTF_MODULES=', 'KCFLAGS=-g0', 'modules')
    return scratch / DRIVER / 'vmw_pvrdma.ko'


def install(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target)


def install_kernel(root: Path, version: str, modules: Sequence[str],
                   target: Path) -> None:
    """Fills a cache entry with the kernel that is unpacked in 'root', and with
    'modules' and those that they need."""
    if not (root / 'lib').exists():     # Debian 13 has only /usr/lib.
        (root / 'lib').symlink_to('usr/lib')
    output(find_tool('depmod', 'kmod'), '-b', root, version)
    needed = output(find_tool('modprobe', 'kmod'), '-d', root, '-S', version,
                    '-C', '/dev/null', '--show-depends', '-a', *modules)
    files = {Path(name.strip())
             for name in re.findall(r'^insmod (.*)', needed, re.M)}
    for pattern in 'modules.order', 'modules.builtin*':
        files.update(root.glob(f'lib/modules/{version}/{pattern}'))
    for file in files:
        copy = target / 'root' / file.relative_to(root)
        install(file, copy)
        if copy.suffix == '.xz':        # Slow to unpack under emulation.
            output('xz', '-d', copy)
    output(find_tool('depmod', 'kmod'), '-b', target / 'root', version)
    install(root / f'boot/vmlinuz-{version}', target / 'vmlinuz')
    extract_kernel(target / 'vmlinuz', target / 'vmlinux')
    (target / 'version').write_text(version)


def find_plain_kernel(series: str, modules: Sequence[str]) -> Path:
    """Returns the entry with Debian's latest Linux of 'series', such as
    "6.12"."""
    def fetch(target: Path, scratch: Path) -> None:
        with step(f"Fetching Debian's Linux {series} (once)"):
            apt = cache.Apt(scratch / 'apt', [cache.release(),
                                              cache.release() + '-security'])
            match = re.search(rf'Depends: linux-image-({series}\.\S*)',
                              apt.depends(f'linux-image-{series}-amd64')
                              + apt.depends('linux-image-amd64'))
            if match is None:
                raise Unavailable(f'{cache.release()} has no Linux {series}')
            apt.get('download', f'linux-image-{match[1]}')
            apt.unpack(scratch / 'root')
            install_kernel(scratch / 'root', match[1], modules, target)

    return cache.entry('kernel', (cache.release(), series, modules), fetch)


def fetch_guest_kernel(target: Path, scratch: Path) -> None:
    root = scratch / 'root'
    with step("Fetching Debian's kernel and its source (once, 220 MB)"):
        apt = cache.Apt(scratch / 'apt', [cache.release()])
        match = re.search(r'Depends: linux-image-(((\d+\.\d+)\S*)-amd64)',
                          apt.depends('linux-image-amd64'))
        if match is None:
            raise Unavailable('the package linux-image-amd64 names no kernel')
        version, abi, series = match.groups()
        kbuild = re.findall(r'Depends: (linux-kbuild-\S+)',
                            apt.depends(f'linux-headers-{version}'))
        apt.get('download', f'linux-image-{version}', f'linux-source-{series}',
                f'linux-headers-{version}', f'linux-headers-{abi}-common',
                *kbuild, *NFS_PACKAGES)
        apt.unpack(root)
    with step(f'Building vmw_pvrdma for Linux {version} (once)'):
        files = target / 'root'
        install(build_driver(root, version, scratch),
                files / f'lib/modules/{version}/vmw_pvrdma.ko')
        install_kernel(root, version, MODULES, target)
        for name in NFS_FILES:
            install(root / name, files / name)


# --- The initramfs ----------------------------------------------------------

def require(tools: dict[str, str]) -> None:
    """Names all that is missing at once, before any download.  'tools' maps
    packages to their programs."""
    if platform.machine() != 'x86_64':
        raise Unavailable('the machines are x86_64, this one is '
                          + platform.machine() + '; only processes run here')
    missing = [package for package, names in tools.items()
               if not all(shutil.which(name, path=PATH)
                          for name in names.split())]
    if missing:
        raise Unavailable('packages are missing: run apt-get install '
                          + ' '.join(missing))


def host_files() -> list[Path]:
    """Returns the files of this machine that a guest has, too."""
    files = [Path(find_tool(name, package))
             for package, names in PROGRAMS.items() for name in names.split()]
    for driver in 'vmw_pvrdma', 'rxe':
        provider = sorted(
            Path('/', LIBRARIES).glob(f'libibverbs/lib{driver}-*'))
        if not provider:
            raise Unavailable(f'lib{driver} is missing: install the package '
                              'ibverbs-providers')
        files += [*provider, Path(f'/etc/libibverbs.d/{driver}.driver')]
    return files + [Path('/etc/netconfig'),
                    Path('/', LIBRARIES, 'libgcc_s.so.1')]


def libraries_of(file: Path) -> list[Path]:
    """Returns those that this machine has; none if 'file' is not dynamic."""
    try:
        text = output('ldd', file)
    except Failure:
        return []
    return [Path(name) for name in re.findall(r'(/\S+) \(0x', text)]


def make_initramfs(kernel: Path, files: dict[Path, str], root: Path,
                   target: Path) -> None:
    """'files' maps files of this machine to their names in the guest."""
    shutil.copytree(kernel / 'root', root, dirs_exist_ok=True)
    for name in 'bin sbin proc sys dev tmp mnt run'.split():
        (root / name).mkdir(exist_ok=True)
    for file, name in files.items():
        install(file, root / name.lstrip('/'))
    (root / 'init').chmod(0o755)
    for file in [*files, *(root / name for name in NFS_FILES)]:
        for library in libraries_of(file):
            install(library, root / library.relative_to('/'))
    for applet in output(root / 'bin/busybox', '--list').split():
        if not os.path.lexists(root / 'bin' / applet):
            (root / 'bin' / applet).symlink_to('busybox')
    (root / 'sbin/modprobe').symlink_to('../bin/busybox')
    output('sh', '-c', 'find . | "$0" -o -H newc --quiet -R 0:0 >"$1"',
           find_tool('cpio', 'cpio'), target, cwd=root)


def assemble(kernel: Path, init: Path, others: dict[Path, str]) -> Image:
    """Returns an image of the entry 'kernel' whose process 1 is 'init'.  It
    has busybox, and 'others' as make_initramfs() takes them."""
    # Libraries keep their paths, which only this machine's ld.so.cache knows.
    files = {**others, init: '/init', LOADER_CACHE: str(LOADER_CACHE),
             Path(find_tool('busybox', 'busybox-static')): '/bin/busybox'}

    def make(target: Path, scratch: Path) -> None:
        with step('Making an initramfs'):
            make_initramfs(kernel, files, scratch, target / 'initramfs')

    try:
        recipe = [kernel.name] + [(name, file.read_bytes())
                                  for file, name in files.items()]
    except OSError as error:
        raise Unavailable(f'{error.filename}: {error.strerror}; reinstall its '
                          'package') from None
    path = cache.entry('initramfs', recipe, make)
    cache.remove_unused('initramfs', path)
    return Image(find_qemu(), kernel / 'vmlinux', path / 'initramfs',
                 (kernel / 'version').read_text())


# --- Together ---------------------------------------------------------------

def kvm_works(image: Image) -> bool:
    """/dev/kvm may open and still not run a guest, as in some nested
    machines, so this boots one.  The answer holds until the host reboots."""
    if not os.access('/dev/kvm', os.R_OK | os.W_OK):
        return False

    def probe(target: Path, _scratch: Path) -> None:
        command = dataclasses.replace(image, kvm=True).command(
            'panic=-1 rdinit=/bin/sh -- -c "echo KVM-$((6*7)); reboot -f"')
        with step('Trying KVM'):
            try:
                console = subprocess.run(
                    command + ['-m', '512M', '-no-reboot', '-serial', 'stdio'],
                    stdin=subprocess.DEVNULL, capture_output=True, check=False,
                    timeout=KVM_PROBE_S).stdout
            except subprocess.TimeoutExpired:
                console = b''
        if b'KVM-42' in console:
            (target / 'works').touch()

    boot = Path('/proc/sys/kernel/random/boot_id').read_text()
    return (cache.entry('kvm', (boot, image.qemu), probe) / 'works').exists()


def for_guests(extras: Sequence[Path] = (),
               kvm: Optional[bool] = None) -> Image:
    """Returns the image of guests, after making the parts that the cache
    lacks.  They have the programs 'extras' besides PROGRAMS.  Unless 'kvm'
    says otherwise, they use KVM where it works."""
    require({**TOOLS, **DRIVER_TOOLS, **PROGRAMS})
    files = {file: str(file) for file in host_files()}
    files.update({file: f'/bin/{file.name}' for file in extras})
    kernel = cache.entry('kernel', (cache.release(), MODULES, NFS_FILES),
                         fetch_guest_kernel)
    image = assemble(kernel, Path(__file__).with_name('init'), files)
    image.kvm = (os.environ.get('PVRDMA_KVM') != 'no' and kvm_works(image)
                 if kvm is None else kvm)
    return image


def for_hosts(init: Path, series: str) -> Image:
    """Returns an image with HOST_MODULES, whose 'init' mounts a root by 9p."""
    require(TOOLS)
    return assemble(find_plain_kernel(series, HOST_MODULES), init, {})
