# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Generates the flows of a network.

Each hop with flows has a row of tables for each direction, and each table is
a random stage.  The generator remembers what its stages have written, so that
most matches fit, and a later table can undo a rewrite."""
import dataclasses

from network import ABSENT, ROCE_PORT, SOURCE_PORT, TTL, flow

# The weights of the stages, which are methods of Way.
STAGES = dict(allow_list=6, deny_list=6, register=3, tracker=6, commit=2,
              nat=1, rewrite=5, dec_ttl=2, copy=3, conjunction=1, stack=1,
              length_check=1, dead_end=3, idle_action=1)

# The bits of the fields that flows can set in parts, and their actions in
# OpenFlow 1.0.
WIDTHS = dict(eth_src=48, eth_dst=48, nw_src=32, nw_dst=32, ipv6_src=128,
              ipv6_dst=128, udp_src=16, udp_dst=16)
LEGACY = dict(eth_src='mod_dl_src', eth_dst='mod_dl_dst', nw_src='mod_nw_src',
              nw_dst='mod_nw_dst', udp_src='mod_tp_src', udp_dst='mod_tp_dst',
              nw_ttl='mod_nw_ttl')


@dataclasses.dataclass
class Visit:
    """One direction of one hop."""
    hop: object
    entry: object               # Ends of links.
    exit: object
    first_action: str = 'NORMAL'    # Of table 0.
    tables: list = dataclasses.field(default_factory=list)
    lookup: tuple = ()          # The VLAN and the MAC that NORMAL looks for.


class Way:
    """Writes the flows for one direction.

    A fact is a pair of matches, each a dict: the packet has the first one, and
    narrowly misses the second."""

    def __init__(self, net, dice, direction):
        self.net, self.dice, self.direction = net, dice, direction
        self.sender = sender = net.guests[direction]
        self.receiver = receiver = net.guests[1 - direction]
        self.version = sender.address.version
        self.udp, self.ip = ('udp', 'nw') if self.version == 4 else (
            'udp6', 'ipv6')

        # The receiver takes only what has the 'wanted' headers.
        self.wanted = {'eth_dst': sender.next_hop(receiver),
                       f'{self.ip}_dst': receiver.address.ip,
                       'udp_dst': ROCE_PORT}
        self.headers = {**self.wanted, 'eth_src': sender.mac,
                        f'{self.ip}_src': sender.address.ip,
                        'udp_src': SOURCE_PORT, 'nw_ttl': TTL, 'ip_dscp': 0}
        self.tag = sender.tag
        self.n_values = 0
        self.visits = []

        # These hold within one visit.
        self.bridge = self.table = self.following = None
        self.metadata = {}          # Facts.
        self.is_nested = False      # In a clone or a bucket?

    # Matches.

    def other_value(self, field):
        """Returns a value that the packet has never had."""
        self.n_values += 1
        n = 16 + self.direction * 64 + self.n_values % 64
        return (self.net.mac(n) if field.startswith('eth')
                else self.net.address(self.version, 2, n)
                if field.startswith(self.ip) and field != 'nw_ttl'
                else 5000 + n if field.startswith('udp')
                else 8 + self.n_values % 48)

    def header_facts(self):
        facts = [({field: value}, {field: self.other_value(field)})
                 for field, value in self.headers.items()]
        facts.append(tuple({'vlan_tci': f'{tag and tag | 0x1000:#x}/0x1fff'}
                           for tag in (self.tag, self.tag + 1)))
        field, port = f'{self.ip}_dst', self.headers['udp_dst'] & 0xff00
        address = self.headers[field]
        facts.append(tuple({field: f'{one}/{one.max_prefixlen - 8}'}
                           for one in (address, address + 1024)))
        facts.append(tuple({'udp_dst': f'{one:#x}/0xff00'}
                           for one in (port, port ^ 0x100)))
        return facts

    def match(self, fits, facts=None):
        """Returns a match that the packet 'fits', or misses by one field."""
        facts = facts or (self.dice.one_of([], [*self.metadata.values()])
                          or self.header_facts())
        extra = self.dice.random.sample(self.header_facts(),
                                        self.dice.one_of(0, 0, 1, 2))
        fields = {}
        for one in [fact[0] for fact in extra] + [
                self.dice.one_of(*facts)[not fits]]:
            fields.update(one)
        return ','.join(f'{field}={value}' for field, value in fields.items())

    # Tables.

    def add(self, priority, match, actions):
        self.bridge.flows.append(flow(self.table, priority,
                                      f'{self.udp},{match}', actions))

    def next_table(self):
        self.following = self.following or self.bridge.add_table()
        return self.following

    def advance(self):
        self.table, self.following = self.next_table(), None
        self.visits[-1].tables.append(self.table)

    def in_group(self, action):
        """Returns a group that executes 'action'."""
        dice, bucket = self.dice, f'bucket=actions={action}'
        self.is_nested = True
        kind = dice.pick(group_all=3, group_indirect=2, group_select=2,
                         group_failover=2)
        if kind == 'group_all':
            buckets = [bucket, 'bucket=actions=set_field:9->udp_dst,'
                       f'output:{self.bridge.bystander().number}']
            dice.random.shuffle(buckets)
        elif kind == 'group_select':
            buckets = [bucket, bucket]
            if dice.fault('dropping_bucket'):
                buckets[dice.one_of(0, 1)] = 'bucket=actions=drop'
        elif kind == 'group_failover':
            live = (ABSENT - 1 if dice.fault('no_live_bucket')
                    else self.visits[-1].exit.port.number)
            buckets = [f'bucket=watch_port:{ABSENT},actions=output:{ABSENT}',
                       f'bucket=watch_port:{live},actions={action}']
        else:
            buckets = [bucket]
        name = kind.removeprefix('group_').replace('failover', 'ff')
        return self.bridge.add_group(f'type={name},' + ','.join(buckets))

    def onward(self):
        """Returns the action that leads to the next table."""
        action = f'resubmit(,{self.next_table()})'
        kind = self.dice.pick(resubmit=8, goto_table=8, clone=2,
                              group=2 * (not self.bridge.is_legacy))
        if kind == 'clone':
            self.is_nested = True
            return f'clone({action}),set_field:9->udp_dst'
        return (self.in_group(action) if kind == 'group' else action
                if kind == 'resubmit' else f'goto_table:{self.next_table()}')

    def step(self, *actions, match=''):
        """Adds a table with one flow."""
        self.add(10, match, ','.join([*actions, self.onward()]))
        self.advance()

    def set(self, field, value):
        """Returns the actions, in one of their spellings."""
        self.headers[field] = value
        width = WIDTHS.get(field, 0)
        kind = self.dice.pick(
            set_field=6, set_by_move=bool(width), set_by_stack=bool(width),
            set_in_parts=bool(width),
            set_by_mod=12 * (self.bridge.is_legacy and field in LEGACY))
        if kind in ('set_field', 'set_by_mod'):
            return (f'set_field:{value}->{field}' if kind == 'set_field'
                    else f'{LEGACY[field]}:{value}')
        n = int(value.replace(':', ''), 16) if width == 48 else int(value)
        spare = f'xxreg3[0..{width - 1}]'
        return {
            'set_by_move': f'load:{n:#x}->{spare},move:{spare}->{field}[]',
            'set_by_stack': f'load:{n:#x}->{spare},push:{spare},pop:{field}[]',
            'set_in_parts': f'load:{n & 255:#x}->{field}[0..7],'
                            f'load:{n >> 8:#x}->{field}[8..{width - 1}]'}[kind]

    # Stages.

    def allow_list(self, facts=None, fault='not_allowed'):
        self.add(10, self.match(not self.dice.fault(fault), facts),
                 self.onward())
        if self.dice.one_of(True, False):   # Otherwise the table misses.
            self.add(0, '', 'drop')
        self.advance()

    def deny_list(self, facts=None, fault='denied'):
        self.add(20, self.match(self.dice.fault(fault), facts), 'drop')
        self.step()

    def check(self, facts, fault):
        self.dice.one_of(self.allow_list, self.deny_list)(facts, fault)

    def conjunction(self):
        port = self.headers['udp_dst'] + self.dice.fault('no_conjunction')
        self.add(20, f'udp_dst={port}', 'conjunction(1,1/2)')
        self.add(20, f'eth_src={self.headers["eth_src"]}',
                 'conjunction(1,2/2)')
        self.step(match='conj_id=1')

    def register(self):
        name = self.dice.one_of('reg0', 'reg7', 'metadata', 'pkt_mark')
        value = self.headers['udp_dst']
        self.step(self.dice.one_of(
            f'set_field:{value}->{name}',
            f'set_field:0->{name},move:udp_dst[]->{name}[0..15]'))
        self.metadata[name] = {name: value}, {name: value + 1}
        self.check([self.metadata[name]], 'denied_by_register')

    def stack(self):
        value = self.headers['udp_src']
        self.step('push:udp_src[]')
        if self.dice.chance('stack_over_tracker', .3):
            self.track(f'zone={self.new_zone()}')
        self.step('pop:reg2[0..15]')
        self.check([({'reg2': value}, {'reg2': 0})], 'denied_by_stack')

    def length_check(self):
        self.step('check_pkt_larger(1400)->reg3[0]')
        self.check([({'reg3': '0/1'}, {'reg3': '1/1'})], 'denied_if_small')

    def dead_end(self):
        """A branch ends in a table of its own, and the packet goes on."""
        dice, table = self.dice, self.bridge.add_table()
        way_out = f'output:{self.visits[-1].exit.port.number}'
        branch = f'resubmit(,{table})'
        action, ending = dice.one_of(
            (branch, 'drop'),
            (f'ct(zone={self.new_zone()},table={table})', 'drop'),
            (f'clone(set_field:9->udp_dst,clone({branch}))',
             f'output:{self.bridge.bystander().number}'),
            (f'clone(set_field:1->nw_ttl,dec_ttl,{way_out})', 'drop'),
            (f'clone(set_field:1->nw_ttl,{branch})', f'dec_ttl,{way_out}'),
            (f'clone(ct(commit,zone={self.new_zone()},nat(dst='
             f'{self.other_value(self.ip)}),table={table}))', 'drop'))
        if action == branch and dice.fault('exit'):
            ending = 'exit'
        self.bridge.flows.append(flow(table, 0, self.udp, ending))
        self.step(action)

    def idle_action(self):
        self.step(self.dice.one_of(
            'note:01.02', 'set_queue:1', 'set_field:2->nw_ecn',
            'learn(table=250,eth_dst=eth_src,output:in_port)',
            'sample(probability=65535,collector_set_id=1)',
            'multipath(symmetric_l4,0,modulo_n,2,0,reg4[])'))

    def track(self, arguments):
        self.add(10, '', f'ct({arguments},table={self.next_table()})')
        self.advance()

    def new_zone(self):
        self.n_values += 1
        return self.n_values + 1000 * self.direction

    def tracker(self):
        dice, zone = self.dice, self.new_zone()
        new = {'ct_state': '+trk+new'}
        if dice.fault('loop'):
            self.add(20, '', dice.one_of(f'ct(zone={zone},table={self.table})',
                                         f'ct(zone={zone},table=0)'))
        kind = dice.pick(ct_state=8, ct_zone=2, ct_mark=2, ct_label=1,
                         ct_tuple=2)
        arguments = f'zone={zone}'
        if kind == 'ct_state':
            facts = [(new, {'ct_state': '+trk+est'}),
                     ({'ct_state': '+trk-inv-rpl'}, {'ct_state': '+trk+inv'}),
                     ({'ct_state': '+trk'}, {'ct_state': '-trk'}),
                     ({'ct_mark': 0}, {'ct_mark': 1})]
        elif kind == 'ct_zone':
            facts = [({'ct_zone': zone}, {'ct_zone': 0})]
            if dice.one_of(True, False):
                self.step(f'set_field:{zone}->reg5')
                arguments = 'zone=reg5[0..15]'
        elif kind == 'ct_tuple':
            new['ct_nw_proto'] = 17
            facts = [tuple({**new, 'ct_' + field.replace('udp', 'tp'): value}
                           for value in (self.headers[field],
                                         self.other_value(field)))
                     for field in (f'{self.ip}_src', f'{self.ip}_dst',
                                   'udp_src', 'udp_dst')]
        else:
            facts = [({kind: 5}, {kind: 0})]
            commit = f'commit,{arguments},exec(set_field:5->{kind})'
            if dice.one_of(True, False):
                self.step(f'ct({commit})')
            else:
                arguments = commit
        self.track(arguments)
        self.check(facts, f'denied_by_{kind}')
        if dice.chance('ct_clear', .1):
            self.step('ct_clear')
            self.check([({'ct_state': '-trk'}, {'ct_state': '+trk'})],
                       'denied_untracked')

    def commit(self):
        self.step(f'ct(commit,zone={self.new_zone()})')

    def translation(self, side):
        """Returns the arguments of a ct() that gives 'side' a new address."""
        field = f'{self.ip}_{side}'
        self.headers[field] = address = self.other_value(field)
        if self.dice.chance('nat_of_port', .3):
            self.headers[f'udp_{side}'] = port = self.other_value('udp')
            address = (f'{address}:{port}' if self.version == 4
                       else f'[{address}]:{port}')
        return f'commit,zone={self.new_zone()},nat({side}={address})'

    def nat(self):
        kind = self.dice.pick(snat=2, dnat=2, idle_nat=1)
        if kind == 'idle_nat':
            self.track(f'zone={self.new_zone()},nat')
            return
        side = 'src' if kind == 'snat' else 'dst'
        field = f'{self.ip}_{side}'
        before = self.headers[field]
        self.metadata.pop('rewritten', None)
        self.track(self.translation(side))
        self.check([({field: self.headers[field]}, {field: before}),
                    ({'ct_state': f'+trk+{kind}'},
                     {'ct_state': f'+trk-{kind}'})], 'denied_after_nat')

    def rewrite(self):
        field = self.dice.one_of(*self.headers)
        before = self.headers[field]
        self.step(self.set(field, self.other_value(field)))
        self.metadata['rewritten'] = ({field: self.headers[field]},
                                      {field: before})

    def count_hop(self):
        self.headers['nw_ttl'] = max(self.headers['nw_ttl'] - 1, 0)

    def dec_ttl(self):
        if self.dice.fault('ttl_expires'):
            self.step(self.set('nw_ttl', 1))
        self.count_hop()
        self.metadata.pop('rewritten', None)
        self.step('dec_ttl')

    def copy(self):
        kind = self.dice.pick(copy_to_guest=2, copy_to_absent=3, cut_copy=1,
                              changed_copy=1, copy_to_controller=1)
        if kind in ('copy_to_absent', 'copy_to_controller'):
            self.step(f'output:{ABSENT}' if kind == 'copy_to_absent'
                      else 'controller')
            return
        port, end = self.bridge.bystander().number, self.visits[-1].exit
        if kind == 'changed_copy' and end.port is self.receiver.companion:
            port = end.port.number
        self.step({
            'copy_to_guest': f'output:{port}',
            'cut_copy': f'output(port={port},max_len=60)',
            'changed_copy': f'clone(set_field:9->udp_dst,output:{port})',
        }[kind])

    def restore(self):
        """Undoes the rewrites that the receiver would mind."""
        actions = [self.set(field, value)
                   for field, value in self.wanted.items()
                   if self.headers[field] != value]
        if actions:
            self.metadata.pop('rewritten', None)
            self.step(*actions[self.dice.fault('not_restored'):])

    def route(self):
        """The router takes what has its MAC.  The other frames are dropped or
        go on, as between the guests of one subnet."""
        dice, router = self.dice, self.sender.router
        self.restore()
        self.metadata.pop('rewritten', None)
        is_routed = self.wanted['eth_dst'] == router
        onward = self.onward()
        if not (is_routed and dice.fault('no_router')):
            self.add(20, f'eth_dst={router}',
                     'drop' if is_routed and dice.fault('router_denies') else
                     f'set_field:{self.receiver.router}->eth_src,set_field:'
                     f'{self.receiver.mac}->eth_dst,dec_ttl,{onward}')
        self.add(10, '', dice.one_of('drop', onward, onward) if is_routed
                 else 'drop' if dice.fault('only_by_router') else onward)
        self.advance()
        if is_routed:
            self.wanted['eth_dst'] = self.receiver.mac
            self.headers.update(eth_src=self.receiver.router,
                                eth_dst=self.receiver.mac)
            self.count_hop()

    def retag(self, tag):
        if self.dice.fault('wrong_tag'):
            tag = self.dice.one_of(0, 66) if tag else 66
        setting = f'set_field:{tag | 0x1000:#x}->vlan_vid'
        if tag != self.tag:
            self.dice.note('retagging')
            self.step('pop_vlan' if not tag
                      else f'mod_vlan_vid:{tag}' if self.bridge.is_legacy
                      else setting if self.tag
                      else 'push_vlan:0x8100,' + setting,
                      match='vlan_tci=0x1000/0x1000' if self.tag else '')
            self.tag = tag

    def output(self, hop, end):
        """Returns the actions that send the packet to 'end'."""
        dice, number = self.dice, end.port.number
        if dice.fault('to_absent'):
            return f'output:{ABSENT}'
        if dice.fault('to_other_guest'):
            return f'output:{self.bridge.bystander().number}'
        if end.astray and dice.fault('to_third_host'):
            return f'output:{end.astray.number}'
        if dice.fault('cut'):
            return f'output(port={number},max_len=80)'
        if hop.is_normal:
            return 'NORMAL'
        may_flood = not hop.is_shared and end in hop.entries
        is_new = not self.bridge.is_legacy
        kind = dice.pick(output=10, output_by_register=2, output_to_in_port=1,
                         output_by_group=2 * is_new, flood=may_flood,
                         output_by_bundle=1, enqueue=2 * (not is_new),
                         action_set=2 * (is_new and not self.is_nested))
        if kind == 'action_set' and dice.fault('action_set_rewrites'):
            return f'write_actions(set_field:9->udp_dst,output:{number})'
        if kind == 'output_to_in_port' and dice.fault('output_skipped'):
            return f'load:{number}->in_port[],output:{number}'
        if kind == 'output_by_group':
            return self.in_group(f'output:{number}')
        return {
            'output': f'output:{number}', 'flood': dice.one_of('FLOOD', 'ALL'),
            'output_by_register': f'set_field:{number}->reg1,output:reg1[]',
            'output_to_in_port': f'load:{number}->in_port[],IN_PORT',
            'output_by_bundle': 'bundle(eth_src,0,active_backup,ofport,'
                                f'members:{ABSENT},{number})',
            'enqueue': f'enqueue:{number}:1',
            'action_set': f'write_actions(output:{number})'}[kind]

    def leave(self, hop, end):
        dice, actions = self.dice, [*end.actions]
        field = dice.one_of(*self.wanted)
        if dice.fault('misaddressed'):      # No later table restores it.
            actions.append(self.set(field, self.other_value(field)))
            self.wanted[field] = self.headers[field]
        if dice.fault('dnat_at_exit'):
            actions.append(f'ct({self.translation("dst")})')
        elif end.port is self.receiver.companion \
                and dice.chance('snat_at_exit', .05):
            actions.append(f'ct({self.translation("src")})')
        if dice.fault('resubmit_loop'):
            self.add(20, '', f'resubmit(,{self.table})')
        self.add(10, '', ','.join([*actions, self.output(hop, end)]))

    # Hops.

    def write_tables(self, visit, depth, has_router, is_last):
        dice, hop, entry = self.dice, visit.hop, visit.entry
        self.metadata = dict(enumerate(entry.facts))
        self.is_nested = False
        self.advance()
        visit.first_action = f'resubmit(,{self.table})'
        self.bridge.flows.append(flow(0, 100, f'in_port={entry.port.number}',
                                      visit.first_action))
        for fact in entry.facts[1:]:    # The key and the option of a tunnel.
            self.allow_list([fact], 'denied_by_tunnel')
        for _ in range(dice.random.randint(0, depth)):
            getattr(self, dice.pick(**STAGES))()
        if has_router:
            self.route()
        if is_last or dice.one_of(True, False):
            self.restore()
        self.retag(entry.tag if hop.is_normal and not hop.translates
                   else visit.exit.tag)
        self.leave(hop, visit.exit)

    def write(self, hops, depth, router):
        """'router' is the hop that has it, or None."""
        last = next((hop for hop in hops[::-1] if hop.has_flows), None)
        for hop in hops:
            visit = Visit(hop, hop.entries[self.direction],
                          hop.exits[self.direction])
            self.visits.append(visit)
            self.bridge = hop.bridge
            if hop.has_flows:
                self.write_tables(visit, depth, hop is router, hop is last)
            elif self.dice.fault('denied_on_plain_bridge'):
                self.metadata = {}
                self.bridge.flows.append(flow(
                    0, 50, f'{self.udp},{self.match(True)}', 'drop'))
            if hop.is_normal:
                visit.lookup = (visit.exit.tag if hop.translates else hop.vlan,
                                self.headers['eth_dst'])
            self.tag = visit.exit.tag
        return self.visits


def program(net, dice, hops):
    """Returns the visits of each direction."""
    depth = dice.one_of(0, 1, 1, 2, 2, 4)
    routers = None, None
    if net.guests[0].router:
        able = [hop for hop in hops if hop.has_flows]
        routers = ([dice.one_of(*able)] * 2 if dice.pick(
            central_router=1, distributed_router=1) == 'central_router'
            else (able[0], able[-1]))
    return [Way(net, dice, i).write(hops[::1 - 2 * i], depth, routers[i])
            for i in range(2)]
