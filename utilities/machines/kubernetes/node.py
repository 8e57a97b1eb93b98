# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A node: containerd, the kubelet and kube-proxy in namespaces of their own.

The node's root is an unused user of the machine, and sees the cgroups
read-only.  It can change no cgroup, sysctl, mount or firewall outside."""
import json
import os
import subprocess
from pathlib import Path

from .. import Failure, Unavailable, output, spawn, wait_for
from .parts import PROGRAMS_IMAGE, Parts

FIRST_USER = 0x70000000         # Above what systemd and /etc/subuid assign.
N_USERS = 65536
GATEWAY = '10.0.0.254'
POD_NETWORK = '10.244.0.0/16'

# Process 1 of the node.  It waits until the node has its users.
AWAIT_USERS = '''echo; read -r _
exec setpriv --reuid 0 --regid 0 --clear-groups sh -ec "$0" "$@"'''
INIT = '''mount --rbind root root; cd root
mount -t proc proc proc
mount -t sysfs -o ro sys sys
mount -t cgroup2 -o ro none sys/fs/cgroup
mount --rbind /dev dev
mount -t tmpfs -o mode=755 run run
mount -t tmpfs tmp tmp
pivot_root . mnt; umount --lazy /mnt; mount --make-rshared /
hostname "$0"
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
echo ready; sleep infinity & wait'''

# A keyring for each container would exceed the quota of the node's root.
CONTAINERD = f'''version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{PROGRAMS_IMAGE}"
  cni.bin_dir = "/usr/lib/cni"
  cni.conf_dir = "/opt/cni"
  disable_apparmor = true
  disable_cgroup = true
  disable_hugetlb_controller = true
  restrict_oom_score_adj = true
  containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
  containerd.runtimes.runc.options.NoNewKeyring = true
'''
KUBELET = {
    'apiVersion': 'kubelet.config.k8s.io/v1beta1',
    'kind': 'KubeletConfiguration',
    'authentication': {'anonymous': {'enabled': True},
                       'webhook': {'enabled': False}},
    'authorization': {'mode': 'AlwaysAllow'},
    'featureGates': {'KubeletInUserNamespace': True},
    'cgroupsPerQOS': False, 'enforceNodeAllocatable': [], 'failSwapOn': False,
    'localStorageCapacityIsolation': False, 'makeIPTablesUtilChains': False,
    'evictionHard': {'memory.available': '1Mi'}, 'maxPods': 150,
    'imageGCHighThresholdPercent': 100, 'nodeStatusUpdateFrequency': '2s',
    'resolvConf': '', 'clusterDNS': ['127.0.0.1'],
}


class Node:
    def __init__(self, number: int, work: Path, logs: Path) -> None:
        self.number = number
        self.name = f'node{number}'
        self.address = f'10.0.0.{number}'
        self.pod_network = f'10.244.{number}.0/24'
        self.user = FIRST_USER + number * N_USERS
        self.directory = work / self.name
        self.logs = logs
        self.pid = 0            # Of its process 1.
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}

    def command(self, *words: str) -> list[str]:
        return ['nsenter', f'--target={self.pid}', '--all', 'env', '-i',
                'PATH=/opt/bin:/usr/sbin:/usr/bin', *words]

    def run(self, script: str) -> str:
        return output(*self.command('sh', '-ec', script))

    def path(self, name: str) -> Path:
        return Path(f'/proc/{self.pid}/root{name}')

    def make_root(self, parts: Parts) -> None:
        root = self.directory / 'root'
        output('mount', '--mkdir', '--bind', '-r', parts.node_root, root)
        for name in 'opt', 'usr/local', 'var/lib', 'var/log':
            own = (self.logs / self.name if name == 'var/log'
                   else self.directory / name)
            own.mkdir(parents=True)
            os.chown(own, self.user, self.user)
            output('mount', '--bind', own, root / name)
        output('mount', '--mkdir', '--bind', parts.programs, root / 'opt/bin')

    def make_namespaces(self) -> None:
        process = subprocess.Popen(
            ['unshare', '--user', '--mount', '--net', '--pid', '--ipc',
             '--uts', '--cgroup', '--fork', '--keep-caps',
             'sh', '-ec', AWAIT_USERS, INIT, self.name], cwd=self.directory,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, process_group=0)
        assert process.stdin and process.stdout
        line = process.stdout.readline()
        if line == '\n':
            self.pid = child_of(process.pid)
            for name in 'uid_map', 'gid_map':
                Path(f'/proc/{self.pid}/{name}').write_text(
                    f'0 {self.user} {N_USERS}')
            print(file=process.stdin, flush=True)
            line = process.stdout.readline()
        if line != 'ready\n':
            raise Unavailable('this machine forbids the namespaces of a '
                              f'node: {line.strip()}')

    def connect(self) -> None:
        output('ip', 'link', 'add', self.name, 'up', 'master', 'lan', 'type',
               'veth', 'peer', 'eth0', 'netns', str(self.pid))
        output('ip', 'route', 'replace', self.pod_network, 'via', self.address)
        self.run('ip link set lo up; ip link set eth0 up; '
                 f'ip address add {self.address}/24 dev eth0; '
                 f'ip route add default via {GATEWAY}')

    def configure(self, own_config: str, proxy_config: str) -> None:
        ranges = [[{'subnet': self.pod_network}],
                  [{'subnet': f'fd00:244:{self.number}::/64'}]]
        network = {'cniVersion': '1.0.0', 'name': 'pods', 'plugins': [{
            'type': 'bridge', 'isGateway': True, 'ipam': {
                'type': 'host-local', 'ranges': ranges,
                'routes': [{'dst': '0.0.0.0/0'}]}}]}
        (self.directory / 'opt/cni').mkdir()
        for name, text in {'cni/pods.conflist': json.dumps(network),
                           'containerd.toml': CONTAINERD,
                           'kubelet.yaml': json.dumps(KUBELET),
                           'kubelet.conf': own_config,
                           'proxy.conf': proxy_config}.items():
            (self.directory / 'opt' / name).write_text(text)

    def start_daemon(self, daemon: str) -> None:
        options = {
            'containerd': '--config=/opt/containerd.toml',
            'kubelet': f'--config=/opt/kubelet.yaml --node-ip={self.address} '
                       '--kubeconfig=/opt/kubelet.conf',
            'kube-proxy': '--kubeconfig=/opt/proxy.conf --proxy-mode=nftables '
                          f'--cluster-cidr={POD_NETWORK} '
                          '--conntrack-max-per-core=0 '
                          '--conntrack-tcp-timeout-established=0 '
                          '--conntrack-tcp-timeout-close-wait=0',
        }[daemon]
        self.daemons[daemon] = spawn(self.command(daemon, *options.split()),
                                     self.logs / f'{self.name}-{daemon}.log')

    def load(self, image: Path) -> None:
        with open(image, 'rb') as file:
            done = subprocess.run(
                self.command('ctr', '-n', 'k8s.io', 'images', 'import', '-'),
                stdin=file, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failure(f'{self.name}: {done.stderr.strip()}')

    def boot(self, *images: Path) -> None:
        self.make_namespaces()
        self.connect()
        self.start_daemon('containerd')
        wait_for(f'containerd on {self.name}',
                 self.path('/run/containerd/containerd.sock').exists)
        for image in images:
            self.load(image)
        self.start_daemon('kubelet')
        self.start_daemon('kube-proxy')


def child_of(pid: int) -> int:
    return int(output('pgrep', '--parent', str(pid)))
