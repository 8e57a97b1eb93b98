# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A VM writes by path roce through a slow link whose queue marks.

Few kernels have RED, so the link is a tbf, and a token bucket of a little less
than its rate marks what would fill more than a quarter of it."""
import json
import os
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / 'utilities'))
from machines import device_load, device_roce  # noqa: E402

MARK = 'limit rate over 10000/second burst 22 packets ip ecn set ce'
N_WRITES = 200


def count_drops(load, port, rule):
    def read():
        return json.loads(port.tool('tc', '-s', '-j', 'qdisc', 'show', 'dev',
                                    'wire', 'root'))[0]['drops']

    port.tool('nft', f'''flush ruleset; table netdev link {{ chain marks {{
        type filter hook ingress device {tap} priority 0; {rule}
        fwd to wire; }}; }}''')
    load.run(N_WRITES // 4)
    before = read()
    ns, _ = load.run(N_WRITES, 'compare')
    print(f'{rule or "no marks"}: {read() - before} drops, '
          f'{N_WRITES * work.size * 1e3 / ns:.1f} MB/s')
    return read() - before


ports = device_roce.make_ports()
work = device_load.parse_work('write-128k-1x8')
with device_roce.start(os.environ['PVRDMA_BENCHDIR'] + '/nvme-load', work,
                       device_roce.WAYS['MTU 1024'], ports) as running:
    tap = ports[0].state()['roce']['tap']
    ports[0].tool('sh', '-ec', f'''tc qdisc del dev {tap} ingress
        tc qdisc add dev wire root tbf rate 100mbit burst 16k limit 96k''')
    n_unmarked = count_drops(running, ports[0], '')
    assert count_drops(running, ports[0], MARK) < n_unmarked / 10
