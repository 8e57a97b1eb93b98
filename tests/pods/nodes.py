# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The operator's side: settings, keys, and nodes that are not all alike.

The cases change the cluster for good, and so come last."""
import base64
import json
import os
import signal
import subprocess
import urllib.request

from bed import is_refused, ports, wait_described
from machines import output, wait_for
from machines.kubernetes.cluster import SYSTEM, create, get, kubectl
from machines.kubernetes.node import GATEWAY, child_of
from machines.kubernetes.parts import PRODUCT, SHIPPED
from machines.kubernetes.workloads import (
    Pod, ask_database, rping, start, system_pod)
from runner import case, want

KEYS = ('--private-key={0}/key.pem --certificate={0}/cert.pem '
        '--ca-cert={0}/ca.pem')


@case('keys', 'pods - only a node gets a certificate, and its own')
def test_keys(bed):
    node = ('exec', SYSTEM, system_pod('node', 'node1'), '--', 'sh', '-c')
    kubectl(*node, 'pvrdma-ctl doctor && test ! -e /run/secrets')
    said = kubectl(*node, '! pvrdma-ctl set Host node2 hostname=x 2>&1')
    want('RBAC' in said or 'role' in said, said)

    request = output(*'openssl req -new -newkey rsa:2048 -nodes -keyout '
                     'stranger.key -subj /CN=node1'.split())
    create({'apiVersion': 'certificates.k8s.io/v1',
            'kind': 'CertificateSigningRequest', 'metadata': {'name': 'other'},
            'spec': {'request': base64.b64encode(request.encode()).decode(),
                     'signerName': 'ovs-pvrdma.internal/host',
                     'usages': ['client auth']}})
    kubectl('wait', 'csr/other', '--for=condition=Denied')
    want('certificate' not in get('csr/other')['status'], 'it was signed')


@case('settings', 'pods - a default rate, metrics, and a wrong setting')
def test_settings(bed):
    kubectl('patch', SYSTEM, 'configmap/settings', '--patch',
            '{"data": {"maxrate": "8G"}}')
    kubectl('rollout', 'restart', SYSTEM, 'ds/node')
    wait_for('the cause', lambda: "'maxrate' is not a setting" in kubectl(
        'describe', SYSTEM, 'pods'), pause_s=0.5)
    bed.configure(maxrate=None, max_rate='8G', metrics_port='7473')
    a, _ = bed.pair()
    text = urllib.request.urlopen(
        f'http://{bed.nodes[0].address}:7473/metrics', timeout=60).read()
    want(f'namespace="{a.namespace}",pod="a"}} 1000000000\n' in text.decode(),
         text)


@case('uplink', 'pods - without the granted adapter they take tcp')
def test_uplink(bed):
    """The nodes have no adapter, and cannot make device files."""
    with bed.configured(uplink='mlx5_0', uplink_namespaces='tenant*'):
        a, b = bed.pair()
        rping(a, b)
        wait_described(a, 'the pod takes path tcp: the uplink is down')


@case('reboot', 'pods - a node reboots')
def test_reboot(bed):
    a, b = bed.pair()
    node, old = bed.nodes[0], ports()[a.namespace, 'a']
    output('ip', 'link', 'del', node.name)
    os.kill(node.pid, signal.SIGKILL)
    for daemon in node.daemons.values():
        daemon.wait()
    node.boot()
    wait_for('the plugin', lambda: 'Running' in kubectl(
        'get', SYSTEM, system_pod('node', node.name))
        and node.path('/run/ovs-pvrdma/ovs-pvrdmad.pid').exists()
        and not list(node.path('/var/lib/ovs-pvrdma/pods/slots').iterdir()))
    bed.cluster.wait_for_plugins()
    new = Pod(a.namespace, 'new', node.name)
    start(new)
    wait_for('both nodes', lambda: (b.namespace, 'b') in ports())
    rping(new, b)
    want(old not in ports().values(), 'the old port is left')


@case('reinstall', 'pods - the manifest is deleted, and applied again')
def test_reinstall(bed):
    a, b = bed.pair()
    rping(a, b)
    kubectl('delete', '--filename', SHIPPED / 'ovs-pvrdma.yaml')
    wait_for('nodes without ports', lambda: all(
        node['status']['allocatable']['ovs-pvrdma/port'] == '0'
        for node in get('nodes')['items']), pause_s=0.5)
    bed.cluster.install()
    new = Pod(a.namespace, 'new', 'node1')
    start(new)
    wait_for('the old pods', lambda: len(ports()) == 3)
    rping(new, b)
    rping(b, a)


def start_own_agent(node):
    """A pod plays the packages' services, in the node's /run/openvswitch."""
    node.run('mkdir -p /usr/local/sbin; touch /usr/local/sbin/ovs-pvrdmad')
    host = Pod('ovs-pvrdma', 'host', node.name)
    host.object['spec'] |= {'hostNetwork': True, 'hostPID': True, 'volumes': [
        {'name': 'run', 'hostPath': {'path': '/run/openvswitch'}}]}
    host.object['spec']['containers'] = [{
        'name': 'main', 'image': PRODUCT, 'imagePullPolicy': 'Never',
        'volumeMounts': [{'name': 'run', 'mountPath': '/run/openvswitch'}],
        'command': ['sh', '-ec', '''
            mkdir -p $OVS_DBDIR /etc/openvswitch /etc/pvrdma; cd $OVS_DBDIR
            ovsdb-tool create conf.db /usr/share/ovs-pvrdma/vswitch.ovsschema
            ovsdb-server --remote=punix:db.sock --pidfile --detach
            ovs-vsctl --no-wait init -- add-br own -- add-port own vm1 \\
                -- set Interface vm1 type=pvrdma \\
                -- set Open_vSwitch . external_ids:system-id=packaged
            exec ovs-pvrdmad --pidfile''']}]
    start(host)
    return host


@case('packaged', 'pods - a node with the packages keeps its agent')
def test_packaged(bed):
    node = bed.nodes[1]
    host = start_own_agent(node)
    kubectl('delete', SYSTEM, system_pod('node', node.name))
    wait_for('the plugin', lambda: '3/3' in kubectl(
        'get', SYSTEM, 'pods', f'--field-selector=spec.nodeName={node.name}'))
    bed.cluster.wait_for_plugins()
    ask_database('--', '--force', 'host-del', node.name)
    namespace = bed.namespace()
    a, b = Pod(namespace, 'a', 'node1'), Pod(namespace, 'b', node.name)
    remote = f'ssl:{get(SYSTEM, "svc/database")["spec"]["clusterIP"]}:6646'
    is_refused(b, f'pvrdma-ctl host-join {remote}')

    output('bash', '-eo', 'pipefail', '-c',
           f'kubectl {SYSTEM} exec deploy/database -- pvrdma-kubernetes keys '
           f'packaged | kubectl {SYSTEM} exec -i host -- tar x -C /etc/pvrdma')
    # Status 2: the host has joined, but the doctor misses ovs-vswitchd.
    host.run(f'pvrdma-ctl host-join {remote} {KEYS.format("/etc/pvrdma")}; '
             'test $? = 2')
    start(a)
    b.wait()
    rping(a, b)
    shown = host.run('ovs-appctl -t ovs-pvrdmad pvrdma/show')
    want(f'pod {namespace}/b' in shown and 'port vm1' in shown, shown)
    bed.after_test()

    host.run('pvrdma-ctl host-leave')
    kubectl('delete', *host.words)
    node.run('rm /usr/local/sbin/ovs-pvrdmad')
    bed.configure(database='')


@case('named', 'pods - the manifest names an existing database')
def test_named(bed):
    directory, tools = bed.cluster.work / 'named', bed.program.parents[1]
    directory.mkdir()

    def run(script):
        return subprocess.run(
            ['sh', '-ec', script], cwd=directory, check=True, text=True,
            stdout=subprocess.PIPE, env=os.environ | {
                'PATH': f'{tools}/utilities:{os.environ["PATH"]}',
                **{f'OVS_{name}DIR': str(directory)
                   for name in ('RUN', 'DB', 'LOG')}}).stdout

    run(f'''ovs-pki --dir=pki --log=pki.log init 2>&1
        ovs-pki --dir=pki --log=pki.log req+sign db switch
        mv db-privkey.pem key.pem; mv db-cert.pem cert.pem
        cp pki/switchca/cacert.pem ca.pem
        pvrdma-cluster start {GATEWAY} {KEYS.format(directory)}
        kubectl {SYSTEM} delete secret authority
        kubectl {SYSTEM} create secret tls authority --cert ca.pem \\
            --key pki/switchca/private/cakey.pem''')
    bed.configure(database=f'ssl:{GATEWAY}', switch='k8s')
    a, b = bed.pair()
    rping(a, b)
    rows = json.loads(run('pvrdma-ctl --format=json port-list k8s'))['data']
    want(sorted(row[-1] for row in rows) == ['a', 'b'], rows)
    bed.after_test()
    bed.configure(database='', switch='pods')


@case('removal', "pods - a deleted node's host is deleted")
def test_removal(bed):
    server = get(SYSTEM, 'pods', '-lapp=database')['items'][0]
    node, = (one for one in bed.nodes
             if one.name != server['spec']['nodeName'])
    wait_for('the host', lambda: node.name in ask_database('host-list'))
    output('ip', 'link', 'set', node.name, 'down')
    os.kill(child_of(node.daemons['kubelet'].pid), signal.SIGKILL)
    kubectl('delete', 'node', node.name)
    wait_for('its end', lambda: node.name not in ask_database('host-list'))
