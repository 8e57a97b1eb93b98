# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The steps that run in the booted machine, as root, each after the former.

usage: booted.py STEP

The machine is the host h1, whose daemons are all systemd's.  The host h2 is a
network namespace in it, with a database server and an agent started by hand.
"""
import functools
import os
import pwd
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path

import commands
import vm_nvme

HERE = os.path.dirname(os.path.abspath(__file__))
H2 = ('ip netns exec h2 env OVS_RUNDIR=/run/h2 OVS_DBDIR=/run/h2 '
      'OVS_LOGDIR=/run/h2 OVS_SYSCONFDIR=/run/h2 ')
KEYS = '/etc/pvrdma/%s.key /etc/pvrdma/%s.pem /etc/pvrdma/ca.pem'
GUESTS_LOG = Path('/var/log/guests')

# The network, a server of the database on h2, and the VMs' manager.
UNITS = {
    'lan': '''[Unit]
        Wants=network.target
        Before=network.target
        [Service]
        Type=oneshot
        RemainAfterExit=yes
        ExecStart=sh -ec 'mkdir /run/h2; ip netns add h2; \
            ip link add lan up type veth peer name lan netns h2; \
            ip address add 10.0.0.1/24 dev lan; \
            ip -n h2 address add 10.0.0.2/24 dev lan; \
            ip -n h2 link set lan up; ip -n h2 link set lo up'
        ExecStop=ip link delete lan''',
    'h2-server': f'''[Unit]
        Before=network.target
        [Service]
        Type=forking
        TimeoutSec=infinity
        ExecStart={H2} OVS_DBDIR=/var/lib/h2 pvrdma-cluster --timeout=600 \
            start 10.0.0.2 --defaults=/etc/default/pvrdma-cluster''',
    'pve-guests': f'''[Service]
        ExecStart=python3 -B -u {HERE}/guests_unit.py
        Environment=PVRDMA_TIME_FACTOR={4 * commands.FACTOR}
        StandardOutput=append:{GUESTS_LOG}
        TimeoutSec=600''',
}

# Each attempt prints a line, and the machine is emulated.
wait_for = functools.partial(commands.wait_for, seconds=120, pause_s=0.5)


def sh(script):
    print('%4d s: %.60s' % (time.monotonic(), ' '.join(script.split())))
    return subprocess.run(['sh', '-ec', script], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def show(prefix=''):
    return sh(prefix + 'ovs-appctl -t ovs-pvrdmad pvrdma/show')


def agent_pid():
    return int(sh('systemctl show -P MainPID ovs-pvrdmad'))


def relay_pid():
    with open('/sys/fs/cgroup/system.slice/ovs-pvrdmad.service/cgroup.procs',
              encoding='ascii') as file:
        (pid,) = (pid for pid in map(int, file)
                  if os.readlink('/proc/%d/exe' % pid).endswith('-relay'))
    return pid


def connected(*ports):
    """Returns two programs of an ordinary user, each with its QP.  They poll,
    so they get a low priority: the machine has one slow processor."""
    from verbs_peer import Peer, connect
    a, b = (Peer(port, [*['nsenter', '--net=/run/netns/h2'] * ('h2' in port),
                        'nice', '-n', '19', 'setpriv', '--reuid=alice',
                        '--regid=alice', '--clear-groups', 'pvrdma-run',
                        '--socket', '%s/pvrdma/%s' % (rundir, port), '--'])
            for port, rundir in ports)
    qa, qb = connect(a, b)
    return a, qa, b, qb


def install():
    """installing the packages starts the agent"""
    sh('dpkg -i %s/*.deb; useradd alice' % HERE)
    for unit in 'ovsdb-server', 'ovs-vswitchd', 'ovs-pvrdmad':
        sh('systemctl is-active ' + unit)
    wait_for('the journal', lambda: '|INFO|' in sh(
        'journalctl -t ovs-pvrdmad -p info'))


def cluster():
    """the cluster database serves two hosts, with keys"""
    for name, text in UNITS.items():
        Path(f'/etc/systemd/system/{name}.service').write_text(
            text + '\n[Install]\nWantedBy=multi-user.target\n')
    sh('''
        systemctl enable --now lan
        pvrdma-cluster keys
        pvrdma-cluster enable 10.0.0.1
        cd /etc/pvrdma; ln key.pem h1.key; ln cert.pem h1.pem
        openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 \\
            -subj /CN=h2 -keyout h2.key -out h2.pem -CA ca.pem \\
            -CAkey authority/key.pem 2>/dev/null''')
    sh(H2 + '''sh -ec '
        ovsdb-tool create /run/h2/conf.db
        ovsdb-server --remote=punix:/run/h2/db.sock --pidfile --detach
        ovs-vsctl --no-wait init
        ovs-pvrdmad -vconsole:off --log-file --pidfile --detach' ''')
    for number, prefix in (1, ''), (2, H2):
        host = 'h%d' % number
        sh(prefix + 'ovs-vsctl --no-wait set-ssl %s -- set Open_vSwitch . '
           'external_ids:system-id=%s external_ids:pvrdma-encap-ip=10.0.0.%d '
           'external_ids:pvrdma-remote=ssl:10.0.0.1:6646 -- add-br dvs0'
           % (KEYS % (host, host), host, number)
           + ''.join(' -- add-port dvs0 {0} -- set Interface {0} type=pvrdma '
                     'options:socket-owner=alice'.format(host + port)
                     for port in ('p1', 'p2')))
    wait_for('the ports in the cluster database', lambda: all(
        port in sh('pvrdma-ctl show') for port in ('h1p2', 'h2p2')))


def traffic():
    """a user's traffic is exact over restarts of the units"""
    from verbs_peer import Mix, talk
    h1, h2 = '/run/openvswitch', '/run/h2'
    sh('ovs-vsctl set Interface h1p2 options:trust=none')
    pairs = [connected(('h1p1', h1), ('h1p2', h1)),
             connected(('h1p1', h1), ('h2p1', h2)),
             connected(('h1p2', h1), ('h2p2', h2))]
    for pair in pairs:
        talk(*pair)
    assert 'memcpy' in show() and 'trust=none' in show(), show()

    # On this machine a program can miss the time limit for a direct stream.
    wait_for('a direct stream', lambda: 'tcp since' in show(), pause_s=5)
    agent, relay = agent_pid(), relay_pid()
    mixes = [Mix(*pair, seconds=600) for pair in pairs]
    sh('systemctl restart ovs-pvrdmad')
    wait_for('the programs to return', lambda: 'tcp (relayed)' in show())
    sh('systemctl restart pvrdma-cluster')
    for mix in mixes:
        mix.stop()
    for mix in mixes:
        mix.end_exact()

    # The new agent hands a new stream to the relay of the former one.
    talk(*connected(('h1p2', h1), ('h2p2', h2)))
    assert agent_pid() != agent and relay_pid() == relay
    assert os.path.exists('/etc/openvswitch/pvrdma-policy.state')


def rules():
    """rules are read on the kernel's datapath, with bonds and tunnels"""
    import network_rules

    def on_host(host, script):
        return sh(f'{H2 if host == "h2" else ""}sh -ec {shlex.quote(script)}')

    def join(name):
        sh(f'ip link add {name} up type veth peer name {name} netns h2; '
           f'ip -n h2 link set {name} up')

    print(sh(H2 + 'ovs-vswitchd --pidfile --detach --log-file -vconsole:off; '
             'ovs-vswitchd --version; ovs-appctl dpif/show'))
    network_rules.try_uplinks(('10.0.0.1', '10.0.0.2'), join, on_host)
    sh(H2 + 'ovs-appctl exit --cleanup')


def confinement():
    """the agent and the relay are confined"""
    import privileges
    privileges.check_agent(agent_pid())
    privileges.check_relay(relay_pid())
    assert os.stat('/proc/%d' % relay_pid()).st_uid \
        == pwd.getpwnam('pvrdma-relay').pw_uid
    assert 'confine' not in sh('cat /var/log/openvswitch/ovs-pvrdmad.log')

    # How the kubelet starts a node's daemon.
    assert sh(f'cd {HERE}; choom -n 999 -- python3 -c "import oom; '
              'oom.protect(); print(oom.SCORE.read_text())"').strip() == '-997'


def vm_device():
    """pvrdma-vm@ starts on a port with a companion"""
    sh('''ip link add tap1 type veth peer name tap1-peer; ip link set tap1 up
          ovs-vsctl --no-wait add-port dvs0 tap1 -- add-port dvs0 vm1 \\
              -- set Interface vm1 type=pvrdma options:companion=tap1
          systemctl start pvrdma-vm@vm1; test -S /run/pvrdma-vm/vm1.sock''')
    wait_for('the session of pvrdma-vm', lambda: 'vm, device' in show())
    wait_for("the companion's packet socket",
             lambda: 'ovs-pvrdmad' in sh('ss --packet --processes'))


class Guest(vm_nvme.Child):
    """Adds 'port', starts its unit, and connects vm-nvme, which plays QEMU and
    the guest, as an ordinary user."""

    def __init__(self, port, role, address, options=''):
        self.unit = 'pvrdma-vm@' + port
        self.dump = '/tmp/%s.disk' % port
        sh('ovs-vsctl --no-wait add-port dvs0 {0} -- set Interface {0} '
           'type=pvrdma options:ip={1} {2}; systemctl start {3}'.format(
               port, address, options, self.unit))
        self.pid = self.device_pid()
        user = 'setpriv', '--reuid=alice', '--regid=kvm', '--clear-groups'
        socket = '/run/pvrdma-vm/%s.sock' % port
        sh('%s test ! -w %s' % (' '.join(user), socket))
        sh('/usr/libexec/ovs-pvrdma/pvrdma-vm-unit --user alice start ' + port)
        self.launch(*user, HERE + '/vm-nvme', role, socket, address)

    def device_pid(self):
        return int(sh('systemctl show -P MainPID ' + self.unit))

    def run_all(self, *lines):
        for line in lines:
            self.run(line)

    def end(self):
        self.guest.communicate()
        assert self.device_pid() == self.pid, self.unit + ' was restarted'
        sh('systemctl stop {0}; ! systemctl is-failed {0}'.format(self.unit))


IO = ('io op=write n=4 size=131072', 'io op=mix n=16 size=8192')


def vm_traffic():
    """two guests of pvrdma-vm@ outlive a restart of the agent"""
    sh('echo OPTIONS=--doorbells=polled >/etc/default/pvrdma-vm-vm3')
    guest = Guest('vm2', 'initiator', '10.8.0.2')
    target = Guest('vm3', 'target', '10.8.0.3')
    assert 'polled' in sh('cat /proc/%d/cmdline' % target.pid)
    guest.run_all('connect to=10.8.0.3', *IO)
    assert len(re.findall('wakes by (page fault|signal)', show())) == 2, show()
    sh('systemctl restart ovs-pvrdmad')
    guest.run_all(*IO)
    assert guest.disk() == target.disk()
    guest.end()
    target.end()


def vm_upgrade():
    """two guests outlive updates, and a killed main process"""
    def wait_reloaded(one, n):
        wait_for('the reload', lambda: n == sh(
            'journalctl -u ' + one.unit).count(': reloaded '))

    guest = Guest('vm5', 'initiator', '10.8.0.5')
    target = Guest('vm6', 'target', '10.8.0.6')
    guest.run_all('connect to=10.8.0.6', *IO)

    # What an unattended update of a library and of Open vSwitch does.  The
    # agent of h2 is in the unit of these steps.
    agent = agent_pid()
    sh('''file=$(realpath /usr/lib/*/libseccomp.so.2)
          cp $file $file.new; mv $file.new $file
          echo '$nrconf{override_rc}{qr(^console)} = 0;' \\
              >/etc/needrestart/conf.d/test.conf
          needrestart -q -l -r a >&2
          systemctl restart openvswitch-switch''')
    assert agent_pid() != agent and guest.device_pid() == guest.pid
    wait_for('the devices to return', lambda: show().count(' memcpy ') >= 4)
    guest.run_all(*IO)
    assert 'reload ' + guest.unit in sh('pvrdma-ctl -t 240 doctor vm5 || :')

    sh('systemctl reload ' + guest.unit)
    wait_reloaded(guest, 1)
    sh('dpkg -i %s/*pvrdma*.deb' % HERE)
    wait_reloaded(guest, 2)
    wait_reloaded(target, 1)
    assert sh('cat /proc/%d/oom_score_adj' % guest.pid) == '-900\n'
    sh('kill -9 %d' % guest.pid)
    wait_for('a restart in vain', lambda: 'another process listens' in sh(
        'journalctl -u ' + guest.unit))
    sh('systemctl stop ' + guest.unit)
    guest.run_all(*IO)
    assert guest.disk() == target.disk()
    guest.guest.communicate()
    target.end()


def vm_hca():
    """pvrdma-vm@ reaches the kernel's NVMe target by an HCA"""
    sh('''modprobe -a rdma_rxe ib_uverbs rdma_ucm brd nvmet_rdma
          rdma link add rxe0 type rxe netdev lan
          ip address add 10.0.0.4/24 dev lan
          cd /sys/kernel/config/nvmet
          mkdir subsystems/array subsystems/array/namespaces/1 ports/1
          echo 1 >subsystems/array/attr_allow_any_host
          printf /dev/ram0 >subsystems/array/namespaces/1/device_path
          echo 1 >subsystems/array/namespaces/1/enable
          for word in trtype=rdma adrfam=ipv4 traddr=10.0.0.1 trsvcid=4420; do
              echo ${word#*=} >ports/1/addr_${word%=*}
          done
          ln -s $PWD/subsystems/array ports/1/subsystems
          ovs-vsctl --no-wait add-port dvs0 up0 \\
              -- set Interface up0 type=hca options:device=rxe0
          pvrdma-ctl native-add dvs0 10.0.0.1
          echo PVRDMA_RXE_WINDOWS=yes >/etc/default/pvrdma-vm-vm4''')
    guest = Guest('vm4', 'initiator', '10.0.0.4', 'options:ids=native')
    wait_for('path hca', lambda: 'verdict: hca' in sh(
        'ovs-appctl -t ovs-pvrdmad pvrdma/trace vm4 10.0.0.1'))
    guest.run_all('connect to=10.0.0.1 nqn=array', *IO)
    written = guest.disk()
    with open('/dev/ram0', 'rb') as disk:
        assert disk.read(len(written)) == written
    guest.end()


def vm_gateway():
    """pvrdma-vm@ reaches that target by a gateway in the agent's unit"""
    sh('''dd if=/dev/zero of=/dev/ram0 bs=1M count=4 oflag=direct status=none
          pvrdma-ctl --may-exist native-add dvs0 10.0.0.1 protocol=nvme''')
    guest = Guest('vm9', 'initiator', '10.8.0.9')
    wait_for('the verdict', lambda: 'verdict: gateway' in sh(
        'ovs-appctl -t ovs-pvrdmad pvrdma/trace vm9 10.0.0.1'))
    try:
        guest.run('connect to=10.0.0.1 nqn=array')
    finally:
        print(show())
    sh('systemctl restart ovs-pvrdmad')
    wait_for('the new agent', lambda: 'queue 1 to 10.0.0.1' in show())
    guest.run_all(*IO)
    written = guest.disk()
    with open('/dev/ram0', 'rb') as disk:
        assert disk.read(len(written)) == written
    guest.end()
    sh('pvrdma-ctl --end-traffic native-del dvs0 10.0.0.1')


def vm_roce():
    """pvrdma-vm@ reaches that target by a tap of the stock switch"""
    sh('''ip link add trunk up type veth peer far address 52:54:00:00:00:32
          ip address add 10.7.0.50/24 dev far; ip link set far up
          rdma link add rxe1 type rxe netdev far
          cd /sys/kernel/config/nvmet; mkdir ports/2
          for word in trtype=rdma adrfam=ipv4 traddr=10.7.0.50 trsvcid=4420; do
              echo ${word#*=} >ports/2/addr_${word%=*}
          done
          ln -s $PWD/subsystems/array ports/2/subsystems
          ovs-vsctl --no-wait add-port dvs0 trunk -- add-port dvs0 up1 \\
              -- set Interface up1 type=roce
          pvrdma-ctl native-add dvs0 10.7.0.50''')
    guest = Guest('vm7', 'initiator', '10.7.0.7')
    wait_for('the tap', lambda: 'roce vm7' in sh(
        'ovs-appctl -t ovs-pvrdmad pvrdma/channels'))
    guest.run_all('connect to=10.7.0.50 nqn=array', *IO)
    sh('systemctl restart ovs-pvrdmad')
    wait_for('the new agent', lambda: 'roce since' in show())
    guest.run_all(*IO)
    guest.end()


def metrics():
    """the timer writes the agent's metrics"""
    path = '/var/lib/prometheus/node-exporter/pvrdma.prom'
    os.makedirs(os.path.dirname(path))
    sh('systemctl start pvrdma-metrics.timer')
    wait_for('the metrics', lambda: os.path.exists(path))
    assert '"h1p1"' in sh('cat ' + path)
    sh('systemctl stop pvrdma-metrics.timer')


def wait_guests(words):
    text = wait_for("the guests' unit", lambda: GUESTS_LOG.exists() and (
        re.search(words + '|Error', GUESTS_LOG.read_text())), seconds=300)
    assert text[0] == words


def manager():
    """a VM runs under a manager's unit, with two servers"""
    sh('''systemctl stop pvrdma-vm@vm1
          systemctl start h2-server
          pvrdma-ctl --may-exist switch-add dvs0
          pvrdma-ctl --may-exist switch-add-host dvs0 h1
          pvrdma-ctl port-add dvs0 vm8 'host=h1,*' ip=10.9.0.1 \\
              mac=52:54:00:00:00:01
          ovs-vsctl --no-wait wait-until Interface vm8 -- set Interface vm8 \\
              other_config:pvrdma-allowed-peers=vm8
          systemctl enable --now pve-guests''')
    wait_guests('running')


def reboot():
    """the host saves its VM, and boots without a quorum"""
    sh('systemctl is-active multi-user.target')
    assert 'Waiting' in sh('systemctl show -P StatusText pvrdma-cluster')
    wait_for('the device', lambda: os.path.exists('/run/pvrdma-vm-unit/vm8'))
    assert GUESTS_LOG.read_text() == 'running\nsaved\n'


def restore():
    """the host is joined without its conf.db, and restores the VM"""
    assert 'restored this host' in sh('cat /var/log/openvswitch/ovs-pvrdmad*')
    assert 'peers=vm8' in sh('ovs-vsctl get Interface vm8 other_config')
    sh('systemctl start h2-server')
    wait_guests('restored')
    wait_for('the server as the main process', lambda: sh(
        'cat /run/openvswitch/pvrdma-db.pid') == sh(
            'systemctl show -P MainPID pvrdma-cluster'))


def other_user():
    """the units work beside an Open vSwitch of another user"""
    def owner(name):
        return Path('/run/openvswitch', name).owner()

    # The arrangement of the RPM systems.
    sh('''useradd ovs; cd /etc/systemd/system
          echo OVS_CTL_OPTS=--ovs-user=ovs:ovs >/etc/default/openvswitch-switch
          for unit in ovsdb-server ovs-vswitchd; do
              mkdir -p $unit.service.d
              printf '[Service]\\nRuntimeDirectory=\\n' >$unit.service.d/u.conf
          done
          echo ExecStartPre=chown -R ovs:ovs /run/openvswitch \\
              /etc/openvswitch /var/lib/openvswitch /var/log/openvswitch \\
              >>ovsdb-server.service.d/u.conf
          ovs-vsctl --no-wait add-port dvs0 own -- set Interface own \\
              type=pvrdma options:socket-owner=alice
          systemctl daemon-reload; systemctl restart openvswitch-switch''')
    assert owner('pvrdma/host.key') == 'ovs'
    wait_for("the sockets' owners", lambda: owner('pvrdma/own/sock') == 'alice'
             and owner('pvrdma/vm8/sock') == 'root')

    sh('systemctl restart ovs-pvrdmad pvrdma-cluster; ovs-vsctl add-br later')
    assert owner('.') == owner('db.sock') == owner('later.mgmt') == 'ovs'
    wait_for('the port', lambda: 'port own' in show())
    sh('pvrdma-ctl -t 240 --file=/var/lib/openvswitch/own.db init-local')


def vm_removal():
    """a refused removal leaves the units and their guests running"""
    state = ('systemctl show -P MainPID -P UnitFileState ovs-pvrdmad '
             'pvrdma-cluster')
    guest = Guest('vm10', 'initiator', '10.8.0.10')
    target = Guest('vm11', 'target', '10.8.0.11')
    guest.run_all('connect to=10.8.0.11', *IO)
    before = sh(state)
    said = sh('! dpkg --purge ovs-pvrdma 2>&1')
    assert 'the VM on port vm11' in said and sh(state) == before, said
    guest.run_all(*IO)
    assert guest.disk() == target.disk()
    guest.end()
    target.end()


def purge():
    """purging the packages stops the units"""
    sh('dpkg --purge ovs-pvrdma pvrdma-run >&2')
    states = sh('systemctl is-active ovs-pvrdmad pvrdma-cluster '
                'pvrdma-vm@vm8 || :').split()
    assert states == ['inactive'] * 3, states


def main():
    os.environ['PVRDMA_PEER'] = os.path.join(HERE, 'verbs-peer')
    os.environ['PVRDMA_PEER_TIMEOUT'] = '22'    # Emulation is slow.
    os.environ['PVRDMA_PEER_PAUSE_US'] = '5000'
    try:
        commands.run_tests(globals(), sys.argv[1:2], '')
    except Exception:
        print(sh('journalctl -n 40; tail -n 25 /var/log/openvswitch/*pvrdma* '
                 f'/run/h2/*.log /tmp/*.err {GUESTS_LOG} || :'))
        raise


if __name__ == '__main__':
    main()
