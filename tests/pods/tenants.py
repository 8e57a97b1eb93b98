# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What a pod gets, what it may ask for, and whom it reaches."""
import contextlib
import copy
import io
import re

from bed import end_container, is_refused, ports, wait_described
from commands import scaled
from machines import Failure, wait_for
from machines.kubernetes import demo
from machines.kubernetes.cluster import SYSTEM, create, get, kubectl
from machines.kubernetes.workloads import (
    Pod, ask_agent, refusal, rping, start, system_pod)
from runner import case, want
from verbs_peer import SUCCESS, connect, talk

RATE = 'rate_limit_bytes_per_second'


def wait_listening(pod, number):
    wait_for('the server', lambda: re.search(
        f':{number:04X} 0+:0000 0A', pod.run('cat /proc/net/tcp*')))


@case('demo', 'pods - rping, MPI, and a stranger refused')
def test_demo(bed):
    bed.namespaces += ['blue', 'red']
    with contextlib.redirect_stdout(io.StringIO()) as text:
        demo.demonstrate()
    want(text.getvalue().count('hca_id') == 1
         and 'namespace red does not admit' in text.getvalue(),
         text.getvalue())


@case('oom', "pods - a node's daemons are not the OOM killer's first choice")
def test_oom(_bed):
    """These nodes lack the right to a negative score; tests/packages has it.
    Without the daemons' own write, the score is nearly 1000."""
    text = kubectl(
        'exec', SYSTEM, system_pod('node', 'node1'), '-c', 'agent', '--', 'sh',
        '-ec', 'for name in ovsdb-server ovs-pvrdmad; do '
        'cd /proc/$(cat /run/openvswitch/$name.pid); '
        'echo $(cat oom_score_adj; grep CapPrm status); done')
    with open('/proc/self/oom_score_adj', encoding='ascii') as file:
        floor = max(0, int(file.read()))
    rows = [line.split() for line in text.splitlines()]
    want(len(rows) == 2 and all(
        int(score) <= floor and not int(capabilities, 16) >> 24 & 1
        for score, _, capabilities in rows), text)


@case('device', 'pods - one device for all containers and users')
def test_device(bed):
    namespace = bed.namespace()
    pod, far = Pod(namespace, 'a', 'node1'), Pod(namespace, 'b', 'node2')
    init, other, without = (copy.deepcopy(pod.container) | {'name': name}
                            for name in ('init', 'other', 'without'))
    other['securityContext'] |= {'runAsUser': 2000, 'runAsGroup': 2000,
                                 'readOnlyRootFilesystem': True}
    del without['resources']
    pod.object['spec']['initContainers'] = [
        init | {'command': ['ibv_devinfo', '-v']}]
    pod.object['spec']['containers'] += [other, without]
    start(pod, far)

    def inside(name, script):
        return kubectl('exec', *pod.words, '-c', name, '--', 'sh', '-c',
                       script)

    addresses = [one['ip'] for one in get(*pod.words)['status']['podIPs']]
    seen = {tuple(re.findall(r'GID\[.*\]:\s+(\S+),', text)) for text in (
        kubectl('logs', *pod.words, '-c', 'init'),
        inside('main', 'ibv_devinfo -v'), inside('other', 'ibv_devinfo -v'))}
    want([gids[1:] for gids in seen]
         == [('::ffff:' + addresses[0], addresses[1],
              '::ffff:' + addresses[0])], seen)
    inside('without', 'test ! -e /run/pvrdma')
    rping(far, pod, addresses[1])

    # A container that restarts keeps the port.
    before = ports()
    end_container(pod, 'other')
    wait_for('the restart', lambda: any(
        one['restartCount'] and one['ready']
        for one in get(*pod.words)['status']['containerStatuses']))
    want(addresses[0] in inside('other', 'ibv_devinfo -v'), 'no device')
    want(ports() == before, ports())

    # What manifests and programs for RoCE expect.
    text = inside('main', 'cd /sys/class/infiniband/*/ports/1/gid_attrs; '
                  'cat ndevs/[0-3] types/3')
    want(text == 4 * 'eth0\n' + 'RoCE v2\n', text)
    for program in 'ibv_rc_pingpong', 'ibv_ud_pingpong':
        command = f'{program} -e -c -n 10 -g 3'
        with far.running(command) as lines:
            wait_listening(far, 18515)
            text = inside('main', f'{command} {far.address}') + ''.join(lines)
        want(text.count('10 iters') == 2 and 'invalid' not in text, text)


@case('seccomp', 'pods - the profile adds userfaultfd, and keeps chroot')
def test_seccomp(bed):
    namespace = bed.namespace()
    ours, plain = (Pod(namespace, name, 'node1') for name in ('ours', 'plain'))
    plain.container['securityContext']['seccompProfile'] = {
        'type': 'RuntimeDefault'}
    root = Pod(bed.namespace('baseline'), 'root', 'node2')
    root.container['securityContext'] = {
        'seccompProfile': ours.container['securityContext']['seccompProfile']}
    start(ours, plain, root)
    want('inside' in root.run('chroot / echo inside'), 'no chroot')
    a, b = bed.peer(ours), bed.peer(plain)
    qa, qb = connect(a, b)
    talk(a, qa, b, qb)
    for pod in ours, plain:
        shown = ask_agent('node1', 'pvrdma/show', ports()[namespace, pod.name])
        want('not protected' not in shown, shown)
        want('not permitted' in pod.run('! unshare --user true'), 'unshare')


@case('refusals', 'pods - kubectl describe has the cause of a refusal')
def test_refusals(bed):
    namespace = bed.namespace('privileged')
    kubectl('annotate', 'namespace', namespace, 'ovs-pvrdma/max-rate=1G')
    for key, text, words in (
            ('trust', 'host', "'trust' is not a limit"),
            ('group', 'blue', 'only as a label of a namespace'),
            ('max-qp', '$(id) -- del-br pods', 'max-qp must be a number'),
            ('max-cq', '\u20ac' * 50000, r"must be a number, not '\u20ac"),
            ('max-rate', '2G', 'above the limit of its namespace')):
        greedy = Pod(namespace, key, 'node1')
        greedy.object['metadata']['annotations'] = {f'ovs-pvrdma/{key}': text}
        is_refused(greedy, words)

    two, init = (Pod(namespace, name, 'node2') for name in ('two', 'init'))
    two.container['resources']['limits']['ovs-pvrdma/port'] = 2
    is_refused(two, 'ask for 1, not 2')
    init.object['spec']['initContainers'] = [init.container | {'name': 'init'}]
    del init.container['resources']
    is_refused(init, 'ask in a main container too')
    want(not bed.leftovers(), bed.leftovers())

    kubectl('annotate', '--overwrite', *greedy.words, 'ovs-pvrdma/max-rate=8M')
    greedy.wait()
    want(greedy.metric(RATE) == 1e6, 'no limit')


@case('quota', "pods - a ResourceQuota limits a namespace's ports")
def test_quota(bed):
    namespace = bed.namespace()
    kubectl('create', '-n', namespace, 'quota', 'ports',
            '--hard=requests.ovs-pvrdma/port=1')
    wait_for('the quota', lambda: 'used' in get(
        '-n', namespace, 'quota/ports')['status'])
    start(Pod(namespace, 'a', 'node1'))
    try:
        create(Pod(namespace, 'b', 'node2').object)
    except Failure as failure:
        want('exceeded quota' in str(failure), failure)
    else:
        raise Failure('a second pod was admitted')


@case('groups', 'pods - two namespaces meet only if both agree')
def test_groups(bed):
    (a, b), (near, far) = bed.pair(), bed.pair()

    def label(pod, change, node, words):
        kubectl('label', 'namespace', pod.namespace,
                'ovs-pvrdma/group' + change)
        source, target = (a, far) if node == 'node1' else (far, a)
        wait_for(words, lambda: words in ask_agent(
            node, 'pvrdma/trace', ports()[source.namespace, source.name],
            target.address))

    with bed.exact_meanwhile((a, b)):
        label(far, '=team', 'node2', 'does not admit')
        for client, server in (near, a), (far, a), (a, far):
            refusal(client, server)
        label(a, '=team', 'node2', 'verdict: tcp')
        rping(far, a)
        rping(near, a)
        x, y = bed.peer(far, timeout=14), bed.peer(a)
        qx, qy = connect(x, y)
        talk(x, qx, y, qy)
        label(a, '-', 'node1', 'does not admit')
        want(x('send', qx, 1, 64, scaled(30000))['status'] != SUCCESS,
             'a connection outlasts the group')


def megabits(client, server):
    """Returns what ib_write_bw measures for 25 MiB."""
    command = 'ib_write_bw -F -x 1 -s 65536 -n 400 --report_gbits'
    with server.running(command) as lines:
        wait_listening(server, 18515)
        text = client.run(f'{command} {server.address}')
        list(lines)
    return 1000 * float(re.search(r'^ *65536 +400 +\S+ +(\S+)', text, re.M)[1])


@case('rate', 'pods - a rate holds, and a pod can only lower it')
def test_rate(bed):
    """A slow machine only lowers the rate, so there is no lower bound."""
    a, far = bed.pair()
    near = Pod(a.namespace, 'near', 'node1')
    start(near)
    for words, limit in (('namespace', a.namespace), 80), (a.words, 40):
        kubectl('annotate', *words, f'ovs-pvrdma/max-rate={limit}Mbit')
        wait_for('the limit', lambda: a.metric(RATE) == limit * 1e6 / 8)
        for server in near, far:
            waited = a.metric('rate_limit_wait_seconds_total')
            rate = megabits(a, server)
            bed.notes.append(f'to {server.node}: {rate:.1f} of {limit} Mbit/s')
            want(rate < 1.05 * limit, 'too fast')
            want(a.metric('rate_limit_wait_seconds_total') > waited, 'no wait')
    kubectl('annotate', '--overwrite', *a.words, 'ovs-pvrdma/max-rate=off')
    wait_described(a, 'above the limit of its namespace')
    want(a.metric(RATE) == 5e6, 'the pod has lifted its limit')
