# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The guard refuses a random change if and only if it does harm.

usage: defaults-guard.py ROUNDS SEED...

Runs in a sandbox with three hosts and --ethernet.  h3 leaves the cluster, and
has the array of path roce.  Each round opens and closes some connections, and
makes a change at once.  A refused change is repeated with --end-traffic.  The
programs and guests then tell what it has done.
"""
import collections
import contextlib
import copy
import ipaddress
import os
import random
import re
import shlex
import sys
import time
from pathlib import Path

import nvme_array
import port_client
from commands import appctl, ctl, on, scaled, try_ctl, vsctl, wait_for
from far import PAUSING, rundir
from machines import fabric
from tenants import Tenant, change, stack, state
from verbs_peer import DEPTH, Peer

sys.path.append(os.environ['PVRDMA_TESTDIR'] + '/system/multihost')
import native  # noqa: E402

HOSTS = 'h1', 'h2'
ARRAYS = nvme_array.PATHS[:3]
ROCE_ARRAY, HCA_PEER, HCA_OWN = '10.0.0.50', '192.0.2.60', '192.0.2.17'
GROUP = 'ff0e::1'
NQNS = [f'nqn.2027-01.example:{name}' for name in 'abc']
DOMAINS = [f'00000000-0000-4000-8000-00000000000{n}' for n in (1, 2)]
DOMAIN = 'external-ids:pvrdma-domain'
BASE = f'''pvrdma-definition 1
switch dvs0
 host h1
 host h2
 uplink h1 fake0
 uplink h1 fake1
 uplink h2 fake0
 uplink h2 fake1
 uplink h2 wire type=roce
 native {ARRAYS[0]} protocol=nvme
 native {ARRAYS[1]} protocol=nvme
 native {ARRAYS[2]} protocol=nvme
 native {ROCE_ARRAY}
 native {HCA_PEER}
 portgroup red
 portgroup blue
 port db1 host=h1 ip=10.0.0.1,10.0.1.1 portgroup=red
 port db2 host=h2,h1 ip=10.0.0.2 mac=52:54:00:00:00:02 portgroup=red
 port disk host=h2 ip=10.0.0.3 portgroup=blue
 port p1 host=h1 ip=10.0.0.11,10.0.1.11 portgroup=red
 port p2 host=h1 ip=10.0.0.12 portgroup=blue
 port p3 host=h2 ip=10.0.0.13,10.0.1.13 portgroup=blue
 port n1 host=h1 ip={HCA_OWN} ids=native hca=trusted
 port idle host=h2 ip=10.0.0.15
 port h2p1
'''
VMS = {'db1': ('h1', '10.0.0.1', 'initiator'),
       'db2': ('h2', '10.0.0.2', 'initiator'),
       'disk': ('h2', '10.0.0.3', 'target')}
PROGRAMS = {'p1': 'h1', 'p2': 'h1', 'p3': 'h2', 'h2p1': 'h2'}
PLACES = {**{port: its[0] for port, its in VMS.items()}, **PROGRAMS,
          'n1': 'h1'}
SIZE = 64


def within(seconds, condition):
    deadline = time.monotonic() + scaled(seconds)
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(0.05)
    return value


def may_reach(port, address, qp_type='RC'):
    """Spares the time-outs of connections that cannot be."""
    trace = appctl('pvrdma/trace', port, address, '--qp-type=' + qp_type,
                   host=PLACES[port], check=False)
    return any('verdict: ' + way in trace
               for way in ('memcpy', 'tcp', 'hca', 'roce', 'gateway'))


# Connections.  Each has works(), start_traffic(), stop_traffic() and close().

class Queue:
    """An NVMe controller of a VM."""

    def __init__(self, vm, address, nqn):
        self.vm, self.ports = vm, {vm.port, 'disk'} \
            if address == VMS['disk'][1] else {vm.port}
        way = 'gateway' if address in ARRAYS \
            else 'roce' if address == ROCE_ARRAY else 'vm'
        self.name = f'nvme/{way} {vm.port} {address}'
        self.is_open = vm.connects(address, 'host=' + nqn)

    def works(self):
        return self.is_open and self.vm.attempt(
            f'io op=write n=1 timeout={scaled(5)}')['error'] == 'none'

    def start_traffic(self):
        self.vm.run('start n=0 op=write size=4096 depth=1')

    def stop_traffic(self):
        self.vm.attempt('stop')

    def close(self):
        self.vm.attempt('disconnect')


class Pair:
    """Two QPs of programs.  RC is judged both ways, and UD one way."""

    def __init__(self, kind, a, b):
        self.ports = {a.port, b.port}
        self.kind = kind
        self.ends = [(me, me('qp' if kind == 'rc' else 'ud')) for me in (a, b)]
        (_, qa), (_, qb) = self.ends
        self.name = f'{kind} {a.port} {qa["gid"]} {b.port} {qb["gid"]}'
        self.has_gids = '::' not in (qa['gid'], qb['gid'])
        if not self.has_gids:   # A program's address has gone.
            return
        if kind == 'rc':
            a('connect', qa['qp'], qb['qpn'], qb['gid'])
            b('connect', qb['qp'], qa['qpn'], qa['gid'])
        elif kind == 'ud':
            a('to', qa['qp'], qb['qpn'], qb['gid'])
        else:
            group = f'{GROUP}:{qb["qpn"] & 0xffff:x}:{b.pid & 0xffff:x}'
            b('join', qb['qp'], group)
            a('to', qa['qp'], 0xffffff, group)
        for me, its in self.ends:
            me('recv', its['qp'], DEPTH, SIZE)

    def passes(self, source, target, n=1):
        (a, qa), (b, qb) = source, target
        b.start('wait', qb['qp'], n, SIZE, scaled(1) * 500)
        a('send', qa['qp'], n, SIZE, scaled(1) * 500)
        return b.answer()['done'] == n

    def works(self):
        if not self.has_gids:
            return False
        if self.kind != 'rc':   # A datagram may be lost while paths change.
            return any(self.passes(*self.ends) for _ in range(2))
        return self.passes(*self.ends) and self.passes(*self.ends[::-1])

    def start_traffic(self):
        if self.kind == 'rc':
            (a, qa), (b, qb) = self.ends
            b.start('wait', qb['qp'], 500, SIZE, scaled(2) * 1000)
            a.start('send', qa['qp'], 500, SIZE, scaled(2) * 1000)

    def stop_traffic(self):
        if self.kind == 'rc':
            for me, _ in self.ends:
                me.answer()

    def close(self):
        for me, its in self.ends:
            me('reset', its['qp'])


class NativeQp:
    """A QP in native mode.  No adapter is there, so the agent's word counts.
    """
    ports, name, is_cut = {'n1'}, 'hca n1', False

    def __init__(self, endpoint):
        self.endpoint, self.is_bound = endpoint, False
        endpoint.qpn += 1
        self.qpn = endpoint.native_qp(endpoint.qpn)
        endpoint.call(port_client.ATTRS)
        endpoint.notices = []
        index = next((i for i in range(4)
                      if endpoint.gid(i) == native.gid(HCA_OWN)), 1)
        endpoint.wish(self.qpn, native.gid(HCA_PEER), 0x777, index=index)

    def works(self):
        try:
            self.endpoint.call(port_client.ATTRS)
        except (OSError, port_client.Closed):
            return False
        for kind, *_ in self.endpoint.notices:
            if kind in (port_client.BOUND, port_client.REVOKE,
                        port_client.ANSWER):
                self.is_bound = kind == port_client.BOUND
            self.is_cut = self.is_cut or kind == port_client.REVOKE
        self.endpoint.notices = []
        return self.is_bound and not self.is_cut

    def start_traffic(self):
        pass

    stop_traffic = start_traffic

    def close(self):
        with contextlib.suppress(OSError, port_client.Closed):
            self.endpoint.send(port_client.packet(
                port_client.DISCONNECT, self.qpn.to_bytes(8, sys.byteorder)))
            self.endpoint.call(port_client.ATTRS)


# Definitions: the settings of each line of a file, by its first words.

def parse(text):
    lines = {}
    for words in map(shlex.split, text.splitlines()[1:]):
        if words and not words[0].startswith('#'):
            settings = dict(word.split('=', 1) for word in words
                            if '=' in word)
            key = [word for word in words if '=' not in word]
            if key[0] == 'native':
                key.append(settings.pop('vlan', '0'))
            lines[tuple(key)] = settings
    return lines


def format_file(lines):
    return 'pvrdma-definition 1\n' + ''.join(
        shlex.join([*(key[:2] + ('vlan=' + key[2],) if key[0] == 'native'
                      else key), *map('='.join, settings.items())]) + '\n'
        for key, settings in lines.items())


def format_settings(key, was, settings):
    """Yields the commands that change the settings of a line."""
    kind, names = key[0], ['dvs0', *key[1:]][key[0] == 'switch':]
    for name in sorted(was.keys() | settings.keys()):
        value = settings.get(name)
        if value == was.get(name):
            continue
        if name == 'allowed-gids':
            yield ['set', 'Port', key[1], 'allowed_gids=[%s]' % ','.join(
                f'"{gid}"' for gid in (value or '').split(',') if gid)]
        elif name.startswith('external-ids:'):
            name = name.partition(':')[2]
            yield ['set', 'Port', key[1], f'external_ids:{name}={value}'] \
                if value else ['remove', 'Port', key[1], 'external_ids', name]
        elif value:
            yield [kind + '-set', *names, f'{name}={value}']
        else:
            yield ['switch-set', 'dvs0', 'path=auto'] if kind == 'switch' \
                else [kind + '-unset', *names, name]


def format_commands(old, new):
    commands = []
    for key, settings in new.items():
        words = ['dvs0', *key[1:], *map('='.join, settings.items())]
        if key[0] == 'host' and key not in old:
            commands.append(['switch-add-host', *words])
        elif key not in old:
            commands.append([key[0] + '-add', *words])
        elif key[0] == 'native' and settings != old[key]:
            commands += [['native-del', *words[:3]], ['native-add', *words]]
        else:
            commands += format_settings(key, old[key], settings)
    for key in reversed(old):
        if key not in new:
            commands.append(['switch-del-host' if key[0] == 'host'
                             else key[0] + '-del', 'dvs0', *key[1:]])
    return ' -- '.join(map(shlex.join, commands))


class Editor:
    """Each edit_*() makes a random change of 'lines'."""

    def __init__(self, rng, lines):
        self.rng, self.lines = rng, lines

    def keys(self, *kinds):
        return [key for key in self.lines if key[0] in kinds]

    def pick(self, *kinds):
        return self.lines[self.rng.choice(self.keys(*kinds))]

    def put(self, settings, name, *values):
        """Chooses another of 'values', where None stands for no setting."""
        value = self.rng.choice([v for v in values if v != settings.get(name)]
                                or values)
        settings.pop(name, None)
        if value:
            settings[name] = value

    def addresses(self):
        return [ip for key in self.keys('port')
                for ip in self.lines[key].get('ip', '').split(',') if ip]

    def some(self, items, share):
        return [item for item in items if self.rng.random() < share]

    def edit_peers(self):
        items = [key[1] for key in self.keys('port')] \
            + ['group/' + key[1] for key in self.keys('portgroup')] \
            + [key[1] for key in self.keys('native')] + self.addresses() \
            + ['10.0.0.0/29', '10.0.1.0/24', '192.0.2.0/24']
        self.put(self.pick('port', 'portgroup'), 'peers', None, 'everybody',
                 *(','.join(self.some(items, share)) or 'nobody'
                   for share in (0, 0.1, 0.2, 0.3, 0.5, 0.5)))

    def edit_group(self):
        self.put(self.pick('port'), 'portgroup', None,
                 *(key[1] for key in self.keys('portgroup')))

    def edit_group_name(self):
        old = self.rng.choice(self.keys('portgroup'))[1]
        new = old[:-1] if old.endswith('x') else old + 'x'
        lines = list(self.lines.items())
        self.lines.clear()
        for key, settings in lines:
            self.lines[('portgroup', new) if key == ('portgroup', old)
                       else key] = settings
            if settings.get('portgroup') == old:
                settings['portgroup'] = new
            if 'peers' in settings:
                settings['peers'] = ','.join(
                    'group/' + new if item == 'group/' + old else item
                    for item in settings['peers'].split(','))

    def edit_tenancy(self):
        """Lists with groups, which a later edit may rename or change."""
        groups = ['group/' + key[1] for key in self.keys('portgroup')]
        for key in self.some(self.keys('portgroup'), 0.7):
            self.lines[key]['peers'] = ','.join(
                groups + ['h2p1', ROCE_ARRAY, '192.0.2.0/24', ARRAYS[2]])

    def edit_vlan(self):
        vlan = self.rng.choice([None, '5'])
        for key in self.rng.choice([
                self.keys('portgroup'), self.some(self.keys('portgroup'), 0.5),
                self.some(self.keys('port'), 0.2)]):
            self.put(self.lines[key], 'vlan', vlan)

    def edit_address(self):
        port = self.pick('port')
        ips = [ip for ip in port.get('ip', '').split(',') if ip]
        more = f'10.0.{self.rng.randrange(2, 9)}.{self.rng.randrange(1, 99)}'
        self.put(port, 'ip', *map(','.join, (
            ips + [more], [more] + ips, ips[:-1], ips[:-1], ips[1:],
            ips[::-1], ips[:-1] + [more])))

    def edit_swap(self):
        a, b = map(self.lines.get, self.rng.sample(self.keys('port'), 2))
        ips = a.get('ip'), b.get('ip')
        self.put(a, 'ip', ips[1])
        self.put(b, 'ip', ips[0])

    def edit_allowed_gids(self):
        key = self.rng.choice(self.keys('port'))
        gids = ctl('--bare --columns=gid find Port_Gid port=' + key[1]).split()
        self.put(self.lines[key], 'allowed-gids', None, ','.join(set(gids)),
                 ','.join(sorted(set(gids))[1:]))

    def edit_path(self):
        for _ in range(self.rng.choice([1, 1, 2])):
            self.put(self.pick('port', 'portgroup', 'switch'), 'path', None,
                     'tcp', 'tcp', 'memcpy', 'hca')

    def edit_option(self):
        self.put(self.pick('port', 'port', 'portgroup'), *self.rng.choice([
            ('mac', None, f'52:54:00:00:01:{self.rng.randrange(256):02x}'),
            ('hca', None, 'off'), ('trust', None, 'none'),
            ('ids', None, 'native', 'translated'), ('max-rate', None, '1G'),
            ('max-qp', None, '4096'), ('protocol', None, 'rocev1'),
            ('hw-version', None, '17'), ('max-pinned', None, '2G')]))

    def edit_uplink(self):
        key = 'uplink', self.rng.choice(HOSTS), self.rng.choice(
            ['fake0', 'fake0', 'fake1', 'wire'])
        if key not in self.lines:
            self.lines[key] = {'type': 'roce'} if key[2] == 'wire' else {}
        elif self.rng.random() < 0.6:
            del self.lines[key]
        else:
            self.put(self.lines[key], *self.rng.choice(
                [('traffic-class', None, '8')] + 2 * [
                    ('mtu', None, '1500', '4200') if key[2] == 'wire'
                    else ('priority', None, '5')]))

    def edit_native(self):
        key = 'native', self.rng.choice(
            [*ARRAYS, ROCE_ARRAY, HCA_PEER, '192.0.2.99']), \
            self.rng.choice('0005')
        if key not in self.lines:
            self.lines[key] = {'protocol': 'nvme'} if key[1] in ARRAYS else {}
        elif self.rng.random() < 0.5:
            del self.lines[key]
        elif 'protocol' in self.lines[key] and self.rng.random() < 0.6:
            self.put(self.lines[key], 'wire-vlan', None, '0', '5')
        else:
            self.lines[key].pop('wire-vlan', None)
            self.put(self.lines[key], 'protocol', None, 'nvme')

    def edit_place(self):
        key = self.rng.choice([key for key in self.keys('port')
                               if key[1] != 'h2p1'])
        self.put(self.lines[key], 'host', None, 'h1', 'h2', 'h1,h2', 'h2,h1',
                 PLACES.get(key[1], 'h1') + ',*')

    def edit_deletion(self):
        key = self.rng.choice(self.keys('port') * 2 + self.keys('host'))
        del self.lines[key]
        for settings in self.lines.values():
            if 'peers' in settings:
                settings['peers'] = ','.join(
                    item for item in settings['peers'].split(',')
                    if item != key[1]) or 'nobody'

    def edit_nqn(self):
        """Only these two ports have a VM that can tell its loss."""
        for name in self.rng.choice([['db1'], ['db2'], ['db1', 'db2']]):
            self.put(self.lines['port', name], *self.rng.choice(
                [('host-nqn', None, *NQNS)] * 3 + [(DOMAIN, None, *DOMAINS)]))


EDITS = (['peers'] * 6 + ['path', 'address', 'native', 'uplink', 'option'] * 3
         + ['group', 'group_name', 'tenancy', 'vlan', 'place'] * 2
         + ['swap', 'allowed_gids', 'deletion'])


class Bed:
    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.users = {}         # The VM or program on each port.
        self.links = []
        self.used = collections.defaultdict(set)        # NQNs, by port.
        self.own = {'db1': NQNS[0], 'db2': NQNS[1]}

    def restore(self, text):
        change('--end-traffic apply -', text)

    def start_user(self, port):
        if port in VMS:
            return start_vm(port)
        if port == 'n1':
            port_client.Place.rundir = rundir('h1')
            endpoint = native.Native(port)
            endpoint.qpn = 0x1000
            return endpoint
        shown = appctl('pvrdma/show', port, host=PLACES[port])
        index = self.rng.randrange(1 + shown.count('::ffff:'))
        return Peer(port, [*PAUSING, 'env', f'PVRDMA_PEER_GID={index}', 'on',
                           PLACES[port], 'pvrdma-run', '--port', port, '--'])

    def end_user(self, port):
        user = self.users.pop(port, None)
        if port in VMS and user:
            user.end()
        elif user:
            (user.kill if port in PROGRAMS else user.close)()

    def user(self, port):
        """Returns the user of 'port', or None if the port cannot have one."""
        if port not in self.users \
                and state(PLACES[port], port).get('state') == 'up':
            if user := self.start_user(port):
                self.users[port] = user
        return self.users.get(port)

    def drop(self, links):
        for link in list(links):
            link.close()
            self.links.remove(link)

    def has_link(self, port):
        return any(port in link.ports for link in self.links)

    def open_queue(self, port, address):
        if not self.has_link(port) and self.user(port) \
                and may_reach(port, address) \
                and (address != VMS['disk'][1] or self.user('disk')):
            return Queue(self.users[port], address, self.own[port])
        return None

    def open_pair(self, kind):
        a, b = map(self.user, self.rng.sample(sorted(PROGRAMS), 2))
        return Pair(kind, a, b) if a and b and may_reach(
            a.port, b.port, 'RC' if kind == 'rc' else 'UD') else None

    def open_link(self):
        kind = self.rng.choice(['rc', 'rc', 'rc', 'ud', 'multicast', 'db1',
                                'db1', 'db2', 'db2', 'n1'])
        if kind in VMS:
            link = self.open_queue(kind, self.rng.choice(
                [*ARRAYS, VMS['disk'][1]]
                + [ROCE_ARRAY] * 2 * (kind == 'db2')))
        elif kind == 'n1':
            link = not self.has_link(kind) and may_reach(kind, HCA_PEER) \
                and self.user(kind) and NativeQp(self.users[kind])
        else:
            link = self.open_pair(kind)
        if link and link.works():
            self.links.append(link)
            if kind in VMS and link.name.split()[2] in ARRAYS:
                self.used[kind].add(self.own[kind])
        elif link:
            link.close()

    def stir(self):
        """No connection may have ended since the last change was judged."""
        late = [link.name for link in self.links if not link.works()]
        assert not late, late
        self.drop([link for link in self.links if self.rng.random() < 0.15])
        for port in sorted(PROGRAMS):
            if not self.has_link(port) and self.rng.random() < 0.3:
                self.end_user(port)
        for _ in range(max(1, 7 - len(self.links))):
            self.open_link()

    def find_nqns(self, lines):
        """Returns the NQNs that each VM has used or declares, and may use."""
        found = set()
        for port in 'db1', 'db2':
            settings = lines['port', port]
            for nqn in sorted(self.used[port] | {
                    settings.get('host-nqn'), DOMAIN in settings
                    and 'nqn.2014-08.org.nvmexpress:uuid:' + settings[DOMAIN]}
                    - {None, False}):
                if self.may_use(port, nqn):
                    self.used[port].add(nqn)
                    found.add((port, nqn))
        return found

    def may_use(self, port, nqn):
        queue = Queue(self.users[port], ARRAYS[0], nqn)
        queue.close()
        return queue.is_open

    def find_harm(self, removals, nqns):
        """Returns the ports that have left their users, the connections that
        have ended, and the NQNs that their owners have lost."""
        gone = [port for port, n in count_removals().items()
                if n > removals[port] and port in self.users]
        return gone, [link for link in self.links
                      if link.ports & set(gone) or not link.works()], \
            [lost for lost in sorted(nqns) if not self.may_use(*lost)]

    def make_change(self, line, text):
        """Returns the guard's refusal, '', or None for an invalid change."""
        busy = self.rng.sample(self.links, min(1, len(self.links)))
        for link in busy:
            link.start_traffic()
        done = try_ctl(line, data=text)
        refusal = done.stderr if done.returncode else ''
        if '--end-traffic' in refusal:
            ctl('--end-traffic ' + line, data=text)
        change('sync')
        for link in busy:
            link.stop_traffic()
        return refusal if '--end-traffic' in refusal or not refusal else None

    def play_round(self, counts):
        before = ctl('export')
        old = parse(before)
        new, nqns = copy.deepcopy(old), set()
        if self.rng.random() < 0.12 and all(
                ('port', port) in old and self.user(port)
                and may_reach(port, ARRAYS[0]) for port in ('db1', 'db2')):
            edits = ['nqn']
            self.drop([link for link in self.links if isinstance(link, Queue)])
            nqns = self.find_nqns(old)
        else:
            edits = self.rng.sample(EDITS, self.rng.choice([1, 1, 1, 2, 3]))
            self.stir()
        for edit in edits:
            getattr(Editor(self.rng, new), 'edit_' + edit)()
        commands = format_commands(old, new)
        if not commands:
            return
        line, text = self.rng.choice([(commands, ''),
                                      ('apply -', format_file(new))])
        removals = count_removals()
        refusal = self.make_change(line, text)
        if refusal is None:
            counts['invalid'] += 1
            return

        harm = self.find_harm(removals, nqns)
        if refusal and not any(harm):
            within(2, lambda: any(self.find_harm(removals, nqns)))
            harm = self.find_harm(removals, nqns)
        gone, ended, lost = harm
        verdict = ('right' if bool(refusal) == any(harm) else 'WRONG') \
            + (' refusal' if refusal else ' permission')
        counts[verdict] += 1
        counts.update(link.name.split()[0] + (' ended' if link in ended
                                              else ' lasted')
                      for link in self.links)
        counts.update(['lost NQN'] * len(lost) + ['removed port'] * len(gone))
        print(verdict, 'of', 'apply' if text else '', commands)
        if verdict.startswith('WRONG'):
            print(before, refusal, 'open:', [link.name for link in self.links],
                  '\nended:', [link.name for link in ended], gone, lost)
        self.drop(ended)
        for port in gone:
            self.end_user(port)
        if any(harm) or ('host', 'h1') not in new or ('host', 'h2') not in new:
            self.reset(before)

    def reset(self, text):
        """Goes back to the definitions in 'text'."""
        removals = count_removals()
        self.restore(text)
        gone, ended, _ = self.find_harm(removals, ())
        self.drop(ended)
        for port in gone:
            self.end_user(port)


def start_vm(port):
    """Returns None if the port's settings refuse the guest's address."""
    host, address, role = VMS[port]
    vm = Tenant(port, host, address, None)
    try:
        vm.boot(role)
    except AssertionError as failure:
        if 'starting the kernel' not in str(failure):
            raise
        vm.end()
        return None
    return vm


def count_removals():
    """Tells how often each port has left the host of its user."""
    logs = {host: Path(os.environ['OVS_LOGDIR'], host + '-ovs-pvrdmad.log')
            .read_text(encoding='utf-8') for host in HOSTS}
    return {port: len(re.findall(
        rf'\|{port}: (port removed|down: (host h. has it|its VM ))',
        logs[host])) for port, host in PLACES.items()}


def play(seed, n_rounds, counts):
    bed = Bed(seed)
    bed.restore(BASE)
    for number in range(n_rounds):
        print(f'seed {seed}, round {number}:', end=' ', flush=True)
        bed.play_round(counts)
        if number % 10 == 9:
            bed.reset(BASE)
    for port in list(bed.users):
        bed.end_user(port)
    change('--end-traffic --if-exists port-del dvs0 db1 -- '
           '--if-exists port-del dvs0 db2')


def start_roce_array():
    vsctl('remove Open_vSwitch . external_ids pvrdma-remote -- set Bridge '
          'dvs0 other_config:pvrdma-native=any -- add-port dvs0 wire -- set '
          'Interface wire type=roce -- set Interface h3p1 '
          f'options:ip={ROCE_ARRAY} options:mac=\'"52:54:00:00:00:32"\'',
          host='h3')
    wait_for('h3', lambda: ROCE_ARRAY in appctl('pvrdma/show', host='h3'))
    ctl('--force host-del h3')
    Tenant('h3p1', 'h3', ROCE_ARRAY, 'target')


def add_native_address():
    port = 'infiniband/fake0/ports/1/'
    gid = ipaddress.ip_address('::ffff:' + HCA_OWN).packed.hex(':', 2)
    for name, text in (('gid_attrs/types/2', 'RoCE v2'),
                       ('gid_attrs/ndevs/2', 'fake0'), ('gids/2', gid)):
        fabric.put_fake(port + name, text)
    on('h1', 'ovs-vsctl', 'set', 'Open_vSwitch', '.',
       'external_ids:pvrdma-allow-options=hca')


def main():
    counts = collections.Counter()
    with nvme_array.two_fabrics(HOSTS) as array, stack:
        array.start('array.disk')
        add_native_address()
        start_roce_array()
        for seed in sys.argv[2:]:
            play(int(seed), int(sys.argv[1]), counts)
    print(*(f'{n} {what}' for what, n in sorted(counts.items())), sep='\n')
    assert counts['right refusal'] and counts['right permission']
    assert not counts['WRONG refusal'] + counts['WRONG permission']


main()
