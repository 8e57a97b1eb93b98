# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Builds the RPMs from the tarball of "make dist" with Debian's rpmbuild, and
installs them in a Debian root.  No RPM system takes part."""
import re
import shutil
from pathlib import Path

import roots
from machines import cache, find_tool, output
from runner import SOURCE, case, want

OVS = Path('/usr/src/openvswitch')
PACKAGES = ('openvswitch-switch python3 ibverbs-utils libatomic1 libxml2 '
            'librdmacm1 liburcu8 libdeflate0 fuse3')

# Debian has neither systemd's macros nor those for the compiler's flags.  With
# these flags of Fedora's, the libraries must still need only glibc 2.28.
MACROS = ('_unitdir /usr/lib/systemd/system',
          '_sysusersdir /usr/lib/sysusers.d',
          'build_cflags -O1 -fexceptions -mtls-dialect=gnu2',
          'build_ldflags -Wl,-z,pack-relative-relocs',
          'systemd_post() :', 'systemd_preun() :',
          'systemd_postun() :', 'systemd_postun_with_restart() :')
PINGPONG = '''pvrdma-sandbox --ports p1,p2 -- sh -ec '
    pvrdma-run --port p1 -- ibv_rc_pingpong -g 0 -c &
    timeout 60 sh -c "until ss -ltn | grep -q :18515; do sleep 0.1; done"
    pvrdma-run --port p2 -- ibv_rc_pingpong -g 0 -c 127.0.0.1; wait $!' '''


def build(tree, top):
    sources = top / 'SOURCES'
    sources.mkdir(parents=True)
    output('make', '-C', tree, 'dist-gzip')
    for tarball in tree.glob('ovs-pvrdma-*.tar.gz'):
        shutil.move(tarball, sources)
    ovs = sources / 'openvswitch-debian.tar.gz'
    if (OVS / 'openvswitch.tar.gz').exists():
        shutil.copy(OVS / 'openvswitch.tar.gz', ovs)
    else:
        output('tar', '-czf', ovs, '-C', OVS.parent, OVS.name)
    output('sh', '-c', '"$@" >build.log 2>&1 || ! tail build.log', 'sh',
           find_tool('rpmbuild', 'rpm'), '-bb', '--nodeps',
           SOURCE / 'rhel/ovs-pvrdma.spec',
           *(f'--define={macro}' for macro in (
               *MACROS, f'_topdir {top}', 'ovs_version debian')), cwd=top)
    return sorted(top.glob('RPMS/*/*.rpm'))


@case('rpm', 'packages - the RPMs are built, installed and removed')
def rpm(bed):
    files = build(bed.options.build, bed.directory / 'rpm')
    want(len(files) == 2, f'there are {files}')
    scripts = output('rpm', '--query', '--scripts', '--package', *files)
    want((SOURCE / 'debian/ovs-pvrdma.preinst').read_text().strip() in scripts,
         f'the scriptlets are {scripts}')
    root = roots.make(bed.directory / 'rpm/root', (cache.release(),), PACKAGES)
    command = 'sh', '-c', 'rpm --nodeps --root "$@" 2>&1', 'sh', root.path
    text = output(*command, '--install', *files)
    root.sh('id pvrdma-vm; test -x /etc/libvirt/hooks/qemu.d/ovs-pvrdma; '
            'test -s /usr/lib/firewalld/services/ovs-pvrdma.xml; '
            'pvrdma-ctl vm-attach --help')
    root.write('pingpong', f'#!/bin/sh\nip link set lo up; {PINGPONG}\n')
    result = root.sh('unshare --net /pingpong')
    want(result.count('1000 iters') == 2 and 'invalid' not in result, result)
    text += output(*command, '--erase', 'ovs-pvrdma', 'pvrdma-run')
    want(not re.search('scriptlet|error', text), text)
    left = root.sh('find /usr /etc -name "*pvrdma*" ! -name "*vmw_pvrdma*"')
    want(not left, f'the packages leave {left}')
