# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The files of utilities/monitoring, against a running agent.

usage: monitoring.py TEST...
"""
import base64
import os
import re
import sys
import tarfile
from pathlib import Path

from commands import attempt, on, run_tests, vsctl, wait_for
from far import peer
from prometheus import RULES, check_panels, make_test, promtool
from verbs_peer import connect, talk

FILES = Path(__file__).resolve().parents[3] / 'utilities/monitoring'
EXPORTER = 'up{instance="h1"}'
MTIME = 'node_textfile_mtime_seconds{instance="h1",file="/var/a/pvrdma.prom"}'

# The metric that makes each alert fire, and its values in promtool's notation.
FAULTS = {
    'AgentDown': ('up', '0x20'),
    'MetricsMissing': ('up', '1x10 stale'),
    'ProcessMissing': ('process_missing', '1x20'),
    'DatabaseUnreachable': ('database_connected', '0x20'),
    'DatabaseRefusesWrites': ('database_refuses_writes', '1x20'),
    'DatabaseFileDamaged': ('database_file_damaged', '1x20'),
    'CertificateExpires': ('certificate_expiry_seconds', '1000000x20'),
    'QemuRebuildDue': ('qemu_rebuild_due', '1x20'),
    'PeerUnreachable': ('peer_unreachable', '1x20'),
    'DefinitionNotInForce': ('definition_failed', '1x20'),
    'PortDown': ('port_up', '0x20'),
    'PortOptionWrong': ('port_config_error', '1x20'),
    'UplinkDown': ('uplink_up', '0x20'),
    'FabricDropsRdma': ('uplink_peer_unreachable', '1x20'),
    'QpsFail': ('port_failed_qps_total', '0+1x20'),
    'ArrayLost': ('nvme_path_up', '1x17 0x2'),
    'PathLost': ('nvme_path_up', '0x20'),
    'ArraySlow': ('nvme_oldest_command_seconds', '6x20'),
    'VmStale': ('port_stale', '1x20'),
    'VmStuck': ('port_stuck', '1x20'),
    'DeviceCrashed': ('port_device_crashes_total', '0+1x20'),
    'DeviceStarved': ('port_cpu_wait_seconds_total', '0+15x20'),
    'TrafficRelayed': ('port_relayed_qps', '1x20'),
    'Retransmissions': ('port_tcp_retransmissions_total', '0+9000x20'),
    'RequestsRefused': ('port_refusals_total', '0+1x20'),
    'ProtocolViolated': ('port_violations_total', '0+1x20'),
}


def scrape():
    """Returns the value of each series, with the label that a server adds."""
    return {f'{name}{{instance="h1",{labels}}}': value
            for name, labels, value in re.findall(
                r'(?m)^(\w+)(?:{(.*)})? (\S+)$',
                on('h1', 'ovs-appctl', 'pvrdma/metrics'))}


def test_rules():
    """A healthy host raises no alert, and each fault raises its own."""
    def firing(faults, *alerts, others=None):
        series = {name: f'{value}x20' for name, value in healthy.items()}
        series |= {EXPORTER: '1x20', MTIME: '0+60x20'} | (others or {})
        for metric, values in faults:
            name = f'pvrdma_{metric}{{'
            series |= dict.fromkeys([one for one in series if name in one]
                                    or [name + 'instance="h1"}'], values)
        return make_test(series, 20, {
            'group by (alertname) (ALERTS{alertstate="firing"})':
            [f'{{alertname="Pvrdma{alert}"}}' for alert in alerts]})

    healthy = scrape()
    assert re.findall(r'alert: Pvrdma(\w+)', RULES.read_text()) == [*FAULTS]
    assert any('REM_ACCESS_ERR' in name for name in healthy)
    counted = ('QpsFail', 'RequestsRefused', 'ProtocolViolated',
               'DeviceCrashed')
    promtool(firing([]),
             firing([(FAULTS[one][0], '1x20') for one in counted]),
             firing([(FAULTS[one][0], '_x15 1x5') for one in counted],
                    *counted),
             firing([FAULTS['PortDown'], ('port_standby', '1x20')]),
             firing([('host_drained', '1x20'), ('peer_drained', '1x20'), *(
                 FAULTS[one] for one in ('AgentDown', 'PeerUnreachable',
                                         'PortDown', 'UplinkDown',
                                         'FabricDropsRdma'))]),
             firing([], 'MetricsMissing', others={MTIME: '0x20'}),
             firing([FAULTS['MetricsMissing']], 'MetricsMissing',
                    others={EXPORTER: '1x10 0x9', MTIME: '0+60x10 stale'}),
             firing([FAULTS['MetricsMissing']],
                    others={EXPORTER: '1x10 stale', MTIME: '0+60x10 stale'}),
             firing([FAULTS['MetricsMissing'],
                     ('host_drained', '1x10 stale')]),
             firing([], others={'up{instance="a-printer"}': '1x20'}),
             *(firing([fault], alert, *['ArrayLost'] * (alert == 'PathLost'))
               for alert, fault in FAULTS.items()))


def test_dashboard():
    before = scrape()
    talk(*PAIR)
    check_panels(before, scrape(), of_vms=False)


def test_manual():
    """It has each metric, and what to do for each alert."""
    top = FILES.parents[1]
    source = (top / 'vswitchd-plugin/agent/report/metrics.c').read_text()
    names = re.findall(r'METRIC\(\w+, "(\w+)"', source)
    page = (top / 'Documentation/ref/ovs-pvrdmad.8.rst').read_text()
    assert names and [one for one in names if f'``{one}``' not in page] == []
    page = (top / 'Documentation/howto/monitoring.rst').read_text()
    assert re.findall(r'``Pvrdma(\w+)``\n', page) == [*FAULTS]


def install_bugtool():
    """Returns Open vSwitch's program, with our plugin alone."""
    makefile = Path(os.environ['PVRDMA_BINDIR'], '../Makefile').read_text()
    source = Path(re.search('(?m)^OVSDIR = (.*)', makefile)[1],
                  'utilities/bugtool/ovs-bugtool.in').read_text()
    plugins = Path('bugtool-plugins/network-status')
    plugins.mkdir(parents=True)
    (plugins / 'ovs-pvrdma.xml').write_text(
        (FILES / 'ovs-pvrdma.xml').read_text().replace(
            '/var/log/openvswitch/', os.environ['OVS_LOGDIR'] + '/h1-'))
    source = source.replace("os.environ['PATH'] =", '_ =')
    Path('ovs-bugtool').write_text(re.sub(r'@\w+@', os.getcwd(), source))
    return 'ovs-bugtool'


def test_bugtool():
    on('h1', sys.executable, install_bugtool(), '--yestoall', '--silent',
       '--entries=network-status', '--output=tar', '--outfile=bundle.tar')
    check_bundle('bundle.tar', 'h1-ovs-pvrdmad.log')

    os.link(os.environ['OVS_LOGDIR'] + '/h1-ovs-pvrdmad.log',
            'ovs-pvrdmad.log')
    for status in 0, 1:                 # The file is not overwritten.
        done = attempt('env', 'OVS_LOGDIR=.', 'pvrdma-ctl', 'bundle',
                       '--format=json', 'own.tar.gz', host='h1')
        assert status or done.stdout == '{"file": "own.tar.gz"}\n', done
        assert done.returncode == status, done
        check_bundle('own.tar.gz', 'ovs-pvrdmad.log')


def check_bundle(path, log):
    with tarfile.open(path) as bundle:
        files = {Path(one.name).name: bundle.extractfile(one).read()
                 for one in bundle if one.isfile()}
    for name in 'show', 'channels', 'ids', 'history', 'metrics', 'doctor', \
            'cluster':
        assert b'h1p1' in files[f'pvrdma-{name}.out'], name
    assert b'h1p1' in files[log]

    key = Path(os.environ['PVRDMA_SANDBOX'], 'h1/pvrdma/host.key').read_bytes()
    for name, data in files.items():
        for secret in (key, key.hex().encode(), base64.b64encode(key),
                       b'PRIVATE KEY'):
            assert secret not in data, name
        assert not re.search(rb'(?i)ticket\W+[0-9a-f]{16}', data), name


def test_names():
    """Text has a host's name in place of its UUID, and JSON has the UUID."""
    def trace(*words):
        return on('h1', 'ovs-appctl', 'pvrdma/trace', 'h1p1', 'h2p1', *words,
                  check=False)

    uuid = '0b8e2f1c-5a55-4c1e-9d3a-7f6e5d4c3b2a'
    vsctl(f'set Open_vSwitch . external_ids:system-id={uuid} '
          'external_ids:hostname=second', host='h2')
    wait_for('the new host', lambda: uuid in trace('--format=json'))
    for text in trace(), on('h1', 'pvrdma-ctl', 'doctor', check=False):
        assert 'second' in text and uuid not in text, text

    # A name that two hosts have would mislead.
    vsctl('set Open_vSwitch . external_ids:hostname=h1', host='h2')
    wait_for('the UUID', lambda: uuid in trace())


vsctl('add-port dvs0 up0 -- set Interface up0 type=hca options:device=hca0')
wait_for('the uplink', lambda: any(
    'uplink_up' in name and value == '1' for name, value in scrape().items()))
near, far = peer('h1p1'), peer('h2p1')
near_qp, far_qp = connect(near, far)
PAIR = near, near_qp, far, far_qp
talk(*PAIR)
run_tests(globals(), sys.argv[1:])
