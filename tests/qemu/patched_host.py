# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The root of Debian 13 that "package" patches, and whose QEMU "run" uses."""
import roots
from machines import PATH, output


class Host(roots.Root):
    def __init__(self, build):
        super().__init__(build / 'qemu-host')

    def sh(self, script, ccache=''):
        """The root is a mount, as on a host, so that programs can unshare."""
        return output('unshare', '--mount', '--pid', '--fork', '--kill-child',
                      'sh', '-ec', '''mount --bind "$0" "$0"
                      mount -t proc proc "$0/proc"
                      test -z "$1" || mount --bind "$1" "$0/mnt"
                      shift; chroot "$0" "$@" 2>&1''', self.path, ccache,
                      'env', '-i', f'PATH=/usr/local/bin:{PATH}',
                      'DEBIAN_FRONTEND=noninteractive', 'sh', '-ec', script,
                      timeout_s=3 * 3600)
