# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The site's roots of Debian 13, which no commit changes."""
import roots
from machines import cache, image, output, step

GET = 'apt-get install -qy --no-install-recommends'

BUILDER = f'{GET} git ccache'

# The second command also brings what our packages depend on.
HOST = f'''{GET} -t {image.QEMU_SUITES[-1]} qemu-system-x86 qemu-utils
    {GET} procps openssh-server netcat-openbsd libvirt-daemon \\
        libvirt-daemon-driver-qemu libvirt-daemon-driver-storage \\
        libvirt-daemon-log libvirt-clients virt-install \\
        prometheus-node-exporter openvswitch-switch python3 openssl \\
        libatomic1 librdmacm1t64 liburcu8t64 libdeflate0 libfuse3-4 libxml2 \\
        ibverbs-providers
    mkdir -p /root/.ssh; cd /root/.ssh
    ssh-keygen -qt ed25519 -N '' -f id_ed25519
    cp id_ed25519.pub authorized_keys
    echo "h?,10.1.0.? $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
    rm -f /etc/openvswitch/system-id.conf
    systemctl mask apt-daily.timer apt-daily-upgrade.timer fstrim.timer \\
        systemd-binfmt proc-sys-fs-binfmt_misc.automount console-getty'''

# The guest boots with an initramfs of the tests, so it needs none of its own.
GUEST = f'''ln -s /bin/true /usr/local/sbin/update-initramfs
    mkdir -p /etc/postgresql-common
    echo create_main_cluster = false >/etc/postgresql-common/createcluster.conf
    export INITRD=No
    {GET} -o Dpkg::Options::=--force-confold e2fsprogs nvme-cli procps \\
        openssh-server postgresql linux-image-cloud-amd64 \\
        linux-headers-cloud-amd64 linux-source xz-utils dkms busybox \\
        ibverbs-providers python3'''


def find(name, script, *more_recipe):
    """Returns the cache's root in which 'script' has run."""
    def fill(target, _scratch):
        with step(f"Making the {name}'s root (once)"):
            output('cp', '-aT', base, target)
            roots.Root(target).sh(f'{script}\napt-get clean')

    base = roots.cached(image.QEMU_SUITES)
    return cache.entry(f'site-{name}', (base.name, script, more_recipe), fill)
