# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The decisions of the Kubernetes plugin that need no switch.

usage: pods-rules.py TEST...
"""
import base64
import json
import os
import random
import sys
from pathlib import Path
from unittest import TestCase

sys.dont_write_bytecode = True
sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/../utilities/kubernetes')
import archives  # noqa: E402
from commands import on, run_tests  # noqa: E402
from pvrdma_kubernetes import (  # noqa: E402
    Problem, ensure_database, files, keys, networks, peers, settings, tenants)

DEFAULTS = tenants.default_limits()
GIGA = 10 ** 9
RELEASED = archives.read(Path(__file__).parents[1] / 'agent/released-state/'
                         '0.4.0/stored.tar.xz')


def refused(words):
    return TestCase().assertRaisesRegex(Problem, words)


def marked(kind='annotations', **values):
    return {kind: {'ovs-pvrdma/' + key.replace('_', '-'): text
                   for key, text in values.items()}}


def test_limits():
    def decide(namespace, pod):
        limits, mistakes = tenants.decide_limits(DEFAULTS, namespace, pod)
        assert not mistakes, mistakes
        return dict(limits.items() - DEFAULTS.items())

    for key in ('app', 'x/max-qp', 'pvrdma', 'ovs-pvrdma', 'pvrdma-group',
                'pvrdma.example.org/role'):
        own = {'labels': {key: 'pvrdma'}}
        assert decide(own, own) == {}
    for text in '1G', '1Gbit/s', ' 1000Mbps\n':
        assert decide({}, marked(max_rate=text)) == {'max-rate': GIGA}
    assert decide({}, marked('labels', max_shm='64Mi')) == {'max-shm': 1 << 26}
    assert decide(marked(max_rate='2G', max_qp='20000'),
                  marked(max_rate='1G')) == {'max-rate': GIGA, 'max-qp': 20000}


def test_mistakes():
    earlier = DEFAULTS | {'max-qp': 5}
    for pod, words in (
            (marked(max_rate='2G'), 'above the limit of its namespace'),
            (marked(max_rate='0'), 'above'),
            (marked(max_rate='unlimited'), 'above'),
            (marked(max_qp='65537'), 'above'),
            (marked(max_rate='10MB/s'), 'the pod: max-rate must'),
            (marked(max_qp='1 options:trust=host'), 'must be a number'),
            (marked(max_qp='1\0\x1b[2J'), r"not '1\x00\x1b[2J'"),
            (marked(max_qp='1' * 200000), 'must be a number'),
            (marked(max_qp='1') | marked('labels', max_qp='2'), 'differ'),
            (marked('labels', group='g'), 'only as a label of a namespace'),
            (marked(peers='port/vm1'), 'only on a namespace'),
            ({'labels': {'pvrdma.io/max-qp': '1'}}, 'wrong prefix'),
            *((marked(**{option: 'host'}), 'is not a limit') for option in (
                'trust', 'hca', 'socket_owner', 'companion', 'direct_group',
                'ip', 'ids'))):
        limits, (mistake,) = tenants.decide_limits(
            DEFAULTS, marked(max_rate='1G'), pod, earlier)
        assert words in mistake and len(mistake) < 300, mistake
        assert limits == earlier | {'max-rate': GIGA}, limits
    for namespace in marked(max_rate='fast'), marked(group='g'):
        limits, (mistake,) = tenants.decide_limits(DEFAULTS, namespace, {},
                                                   earlier)
        assert limits == earlier and "the pod's namespace" in mistake


def test_random_metadata():
    """No text raises a limit, adds an option or reaches a terminal raw."""
    dice = random.Random(os.environ.get('PVRDMA_TEST_SEED', '1'))
    pieces = [*'0123456789' * 3, *'kMGi.-e =,"\\\0\n\x1b\u202e\ud800', 'off']
    ceilings = DEFAULTS | {'max-rate': GIGA}
    n_lowered = 0
    for _ in range(300):
        text = ''.join(dice.choices(pieces, k=dice.randrange(6)))
        key = dice.choice([*DEFAULTS, text])
        limits, mistakes = tenants.decide_limits(
            ceilings, {}, {'annotations': {'ovs-pvrdma/' + key: text}})
        assert limits.keys() == ceilings.keys() and limits['max-rate']
        assert all(limits[name] <= ceilings[name]
                   for name in limits.keys() - {'fail-fast'})
        assert all(mistake.isprintable() for mistake in mistakes), mistakes
        n_lowered += limits != ceilings
    assert n_lowered


def test_groups():
    namespaces = {name: marked('labels', group=group) for name, group in (
        ('a', 'g'), ('b', 'g'), ('c', 'a'), ('d', ''), ('e', ''))}
    namespaces |= {'f': marked(group='g'), 'g': {}, 'h': {}}
    decide = peers.Rules().decide
    assert decide('b', namespaces) == (['namespace/a', 'namespace/b'], [])
    for name in 'cdefgx':
        assert decide(name, namespaces) == ([f'namespace/{name}'], [])


def test_peers():
    def decide(text, grants=None, name='team-a'):
        rules = peers.Rules(settings.parse({'grants': grants or ''}).grants)
        listed, notices = rules.decide(name, {name: marked(peers=text)})
        return listed[1:], [one.message for one in notices]

    assert decide('vm1, port/vm2\ngroup/disks 10.1.2.3/24 fd00::1') == (
        ['port/vm1', 'port/vm2', 'group/disks', '10.1.2.0/24', 'fd00::1/128'],
        [])
    assert decide('10.1.0.2/31') == (['10.1.0.2/32', '10.1.0.3/32'], [])
    for wrong in 'all', 'NONE', '*', 'namespace/b', 'port/', '\x1b', 'a"b':
        listed, (message,) = decide(f'vm1,{wrong}')
        assert listed == ['port/vm1'] and 'is not a peer' in message
        assert message.isprintable()

    grants = 'team-*: port/vm* 10.1.0.0/16  # theirs\r\nops, x: group/disks'
    assert decide('vm1 10.1.2.0/24', grants) == (['port/vm1', '10.1.2.0/24'],
                                                 [])
    assert decide('group/disks', grants, 'ops') == (['group/disks'], [])
    for wrong in 'group/disks', '10.0.0.0/8', '::/0', 'db1':
        listed, (message,) = decide(wrong, grants)
        assert not listed and 'is not granted' in message
    assert not decide('vm1', 'none')[0]

    namespaces = dict.fromkeys('abc', marked('labels', group='g'))
    rules = peers.Rules(peers.parse_grants('a b: group=g'))
    assert rules.decide('a', namespaces) == (
        ['namespace/a', 'namespace/b'], [])
    listed, (notice,) = rules.decide('c', namespaces)
    assert listed == ['namespace/c'] and notice.is_mistake


def test_networks():
    def choose(own, further, allowed=None, is_nodes=False):
        return ' '.join(networks.choose(
            networks.Network(own.split(), further.split(), is_nodes), allowed))

    assert choose('10.0.0.1', '10.0.0.1 10.9.0.1 fd09::1') == (
        '10.0.0.1 fd09::1 10.9.0.1')
    assert choose('10.0.0.1 fd00::1', 'fd09::1 10.9.0.1') == (
        '10.0.0.1 fd00::1 10.9.0.1 fd09::1')
    assert choose('10.0.0.1', '10.8.0.1 10.9.0.1', ['10.9.0.0/16']) == (
        '10.0.0.1 10.9.0.1')
    assert choose('10.0.0.1', '172.17.0.1', is_nodes=True) == '10.0.0.1'


def test_released_settings():
    found = settings.parse(json.loads(RELEASED['settings.json']))
    assert (found.database, found.switch, found.metrics_port) == (
        ['ssl:10.0.0.1:6646'], 'k8s', 7473)
    assert found.limits == DEFAULTS | {
        'max-rate': 10 * GIGA, 'max-sessions': 5, 'max-qp': 100, 'max-cq': 101,
        'max-mr': 102, 'max-channels': 103, 'max-shm': 64 << 20,
        'calls-per-second': 1000}


def test_settings():
    assert settings.parse({}).enforces
    assert not settings.parse({'network-policy': 'warn'}).enforces
    assert settings.parse({'database': ' ', 'max-rate': ''}) == (
        settings.parse({}))
    assert settings.parse({
        'database': 'SSL:10.0.0.1,\r\n ssl:[fd00::1]:1\n', 'switch': 'k8s\n',
        'metrics-port': '7473', 'max-rate': '1G', 'vlan': '20',
        'direct-streams': 'Off', 'network': '10.1.0.0/16, fd00::/64',
        'pod-networks': 'None', 'runtime-socket': 'unix:///var/run/a.sock',
        'preload': 'env', 'grants': 'a: vm1', 'network-policy': 'Isolate',
        'uplink': '10.9.0.0/16', 'uplink-namespaces': 'ml,\nteam-*',
    }) == settings.Settings(
        ['ssl:10.0.0.1:6646', 'ssl:[fd00::1]:1'], 'k8s', 20, 7473,
        DEFAULTS | {'max-rate': GIGA}, 'false', ['10.1.0.0/16', 'fd00::/64'],
        [], '/run/a.sock', True, [(['a'], ['port/vm1'])], True,
        {'address': '10.9.0.0/16'}, ['ml', 'team-*'])
    assert [settings.parse({'uplink': text}).uplink for text in (
        'Off', 'Auto', 'mlx5_0')] == [None, {}, {'device': 'mlx5_0'}]
    for key, text in (('databse', ''), ('database', '10.0.0.1'),
                      ('switch', 'a b'), ('metrics-port', '80'),
                      ('metrics-port', 'yes'), ('max-qp', 'many'),
                      ('vlan', '4095'), ('network', 'eth1'),
                      ('pod-networks', '10/8'), ('preload', 'yes'),
                      ('runtime-socket', '/run/../opt/a.sock'),
                      ('grants', 'port/vm1'), ('grants', 'a: namespace/b'),
                      ('uplink', 'a b'), ('uplink-namespaces', 'ml: yes'),
                      ('network-policy', 'deny')):
        with refused(key):
            settings.parse({key: text})
    names = {settings.host_name('n' * length) for length in (64, 65, 253)}
    assert len(names) == 3 and max(map(len, names)) == 64


def test_sizes():
    settings.CONFIG_MAP = Path('config-map')
    settings.CONFIG_MAP.mkdir()
    (settings.CONFIG_MAP / 'vlan').write_text('x' * (256 << 10))
    with refused('^vlan: .{,600} is not a number'):
        settings.parse(settings.read_config_map())
    (settings.CONFIG_MAP / 'vlan').write_text('x' * (257 << 10))
    with refused('vlan: .* larger than 256 KiB'):
        settings.read_config_map()


def test_signer():
    """With its own authority, with the Secret of release 0.4.0 and with an
    authority of ovs-pki, as OpenSSL judges."""
    on('', 'ovs-pki', '--dir=pki', '--log=pki.log', 'init')
    on('', *'openssl req -new -newkey rsa:2048 -nodes -keyout key.pem -out '
       'request.pem -subj /CN=victim -addext basicConstraints=CA:TRUE'.split())
    spec = {'username': 'nodes',
            'extra': {'authentication.kubernetes.io/node-name': ['node1']},
            'request': base64.b64encode(Path('request.pem').read_bytes())}
    secret = json.loads(RELEASED['secret.json'])
    stored = keys.Authority(base64.b64decode(secret['tls.key']),
                            base64.b64decode(secret['tls.crt']))
    for authority in keys.Authority.make(), stored, keys.Authority(
            Path('pki/switchca/private/cakey.pem').read_bytes(),
            Path('pki/switchca/cacert.pem').read_bytes()):
        Path('ca.pem').write_bytes(authority.certificate)
        Path('cert.pem').write_bytes(authority.answer(spec, 'nodes'))
        on('', 'openssl', 'verify', '-CAfile', 'ca.pem', 'cert.pem')
        text = on('', 'openssl', 'x509', '-text', '-in', 'cert.pem')
        assert 'Subject:CN=node1\n' in text.replace(' ', '')
        assert 'CA:FALSE' in text
    for change, words in (({'username': 'tenant'}, 'only nodes'),
                          ({'extra': {}}, 'names no node'),
                          ({'request': 'AAAA'}, 'no usable key')):
        with refused(words):
            authority.answer(spec | change, 'nodes')
    with refused('cannot sign'):
        keys.Authority(b'', authority.certificate).answer(spec, 'nodes')


def test_profile():
    """CRI-O's profile has a rule of its own against the call."""
    forbid = {'action': 'SCMP_ACT_ERRNO'}
    profile = files.widen({'defaultAction': 'x', 'syscalls': [
        forbid | {'names': ['swapon', 'userfaultfd']},
        forbid | {'names': ['userfaultfd', 'chroot']}]})
    kept, usual, added = profile['syscalls']
    assert profile['defaultAction'] == 'x'
    assert kept == forbid | {'names': ['swapon']}
    assert {'chroot', 'mbind'} <= set(usual['names'])
    assert usual['action'] == 'SCMP_ACT_ALLOW'
    assert added['names'] == ['userfaultfd'] and added['args']


def test_database_file():
    file, schema = Path('conf.db'), Path('schema')
    tables = {'T': {'columns': {'c': {'type': 'string'}}}}
    schema.write_text(json.dumps({'name': 'D', 'version': '1.0.0',
                                  'tables': tables}))
    ensure_database(file, schema)
    empty = file.read_bytes()
    on('', 'ovsdb-tool', 'transact', file, json.dumps(
        ['D', {'op': 'insert', 'table': 'T', 'row': {'c': 'kept'}}]))
    whole = file.read_bytes()
    schema.write_text(schema.read_text().replace('1.0.0', '1.1.0'))
    for data in b'', empty[:-9], whole, whole + whole[:20]:
        file.write_bytes(data)
        ensure_database(file, schema)
        assert on('', 'ovsdb-tool', 'db-version', file).strip() == '1.1.0'
        assert (b'kept' in file.read_bytes()) == data.startswith(whole)


run_tests(globals(), sys.argv[1:])
