# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""pvrdma-sandbox --exec leaves its command as the caller made it."""
import json
import os
import select
import signal
import subprocess

EXEC = ['pvrdma-sandbox', '--hide-host-devices', '--exec']


def test_inheritance():
    look = ['sh', '-c', 'grep ^Sig[BI] /proc/self/status; id -u; umask; '
            'ls /proc/self/fd; echo ${LC_CTYPE-unset}']

    def prepare():
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        signal.signal(signal.SIGINT, signal.SIG_IGN)

    env = {name: value for name, value in os.environ.items()
           if not name.startswith(('LC_', 'LANG'))}
    pipe = os.pipe()
    bare, wrapped = (subprocess.check_output(
        command, env=env, pass_fds=pipe, preexec_fn=prepare)
        for command in (look, EXEC + look))
    assert bare == wrapped, (bare, wrapped)


def test_signals():
    names = 'INT TERM HUP USR1'.split()
    script = ''.join(f'trap "echo {name}" {name}; ' for name in names)
    for name in names:
        signal.signal(signal.Signals['SIG' + name], signal.SIG_DFL)
    sandbox = subprocess.Popen(
        EXEC + ['sh', '-c', script + 'echo $PVRDMA_SANDBOX; '
                'for i in $(seq 3000); do sleep 0.1; done'],
        stdout=subprocess.PIPE, bufsize=0)

    def read():
        assert select.select([sandbox.stdout], [], [], 60)[0]
        return sandbox.stdout.readline().decode().strip()

    directory = read()
    for name in names:
        sandbox.send_signal(signal.Signals['SIG' + name])
        assert read() == name
    sandbox.kill()
    assert read() == ''
    subprocess.run(['rm', '-rf', directory.removesuffix('/own/run')],
                   check=False)


def test_signals_of_the_group():
    """A copy that the sandbox passed on would come before the next SIGUSR1."""
    program = """if True:
        import os, signal
        wanted = {signal.SIGINT, signal.SIGUSR1}
        signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
        print(flush=True)
        for _ in range(20):
            print(signal.sigtimedwait(wanted, 60).si_signo, flush=True)"""
    with subprocess.Popen(EXEC + ['/usr/bin/python3', '-c', program],
                          stdout=subprocess.PIPE,
                          start_new_session=True) as sandbox:
        sandbox.stdout.readline()
        for _ in range(10):
            os.killpg(sandbox.pid, signal.SIGINT)
            assert int(sandbox.stdout.readline()) == signal.SIGINT
            sandbox.send_signal(signal.SIGUSR1)
            assert int(sandbox.stdout.readline()) == signal.SIGUSR1
    assert not sandbox.returncode


def test_finding_the_device():
    script = """rdma link show -j; rdma link; rdma -j dev show pvrdma0
        ! rdma link show none/1 2>/dev/null
        /usr/bin/python3 -c "$0" $(ldd /usr/bin/rping | grep -o '/.*libibv.* ')
    """
    program = """if True:
        import ctypes, os, sys
        n = ctypes.c_int()
        verbs = ctypes.CDLL(os.path.realpath(sys.argv[1]))
        verbs.ibv_get_device_list(ctypes.byref(n))
        from pyverbs import cq, device, pd, qp
        context = device.Context(name='pvrdma0')
        queue = cq.CQ(context, 1)
        pair = qp.QP(pd.PD(context), qp.QPInitAttr(scq=queue, rcq=queue))
        print(n.value, pair.qp_num, flush=True)
        os._exit(0)"""
    qpns = set()
    for _ in range(2):
        links, text, devices, last = subprocess.check_output(
            EXEC + ['sh', '-ec', script, program], text=True).splitlines()
        qpns.add(last.split()[1])
    netdev = json.loads(links)[0]['netdev']
    assert text == ('link pvrdma0/1 state ACTIVE physical_state LINK_UP '
                    f'netdev {netdev}'), text
    assert json.loads(devices)[0]['node_type'] == 'ca', devices
    assert last.split()[0] == '1' and len(qpns) == 2, (last, qpns)


test_inheritance()
test_signals()
test_signals_of_the_group()
test_finding_the_device()
