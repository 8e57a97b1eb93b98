# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The shipped alerts, evaluated by promtool on the hosts' real metrics.

The rules wait for minutes, and a test has seconds.  So a scrape stands for as
many minutes as the test says."""
import json
import re
import time
from pathlib import Path

from commands import attempt, on, scaled

UTILITIES = Path(__file__).resolve().parents[2] / 'utilities'
RULES = UTILITIES / 'monitoring/prometheus-rules.yml'
FIRST_MINUTES = 75              # Rules for counters look so far back.
LONGEST_WAIT_MINUTES = 20       # Beyond the "for" of each rule.
CALM_S = 20


class Mismatch(AssertionError):
    """What promtool says of a test that has failed."""


def promtool(*tests):
    Path('alerts.yml').write_text(json.dumps({'rule_files': [str(RULES)],
                                              'tests': tests}))
    done = attempt('promtool', 'test', 'rules', 'alerts.yml')
    if done.returncode:
        raise Mismatch(done.stdout + done.stderr)


def make_test(series, minute, results):
    """Returns a test in which each query has samples of these labels."""
    return {'interval': '1m',
            'input_series': [{'series': name, 'values': values}
                             for name, values in series.items()],
            'promql_expr_test': [
                {'expr': query, 'eval_time': f'{minute}m', 'exp_samples': [
                    {'labels': one, 'value': 1} for one in labels]}
                for query, labels in results.items()]}


def check_panels(before, after, of_vms):
    """Each query of the dashboard has samples with the label of its legend,
    by these two scrapes.  The panels 'of_vms' need a VM with a disk."""
    file = UTILITIES / 'monitoring/grafana-dashboard.json'
    queries = []
    for panel in json.loads(file.read_text())['panels']:
        if panel['title'].startswith('VMs:') != of_vms:
            continue
        for target in panel['targets']:
            query = (target['expr'].replace('$instance', '.*')
                     .replace('$__rate_interval', '2m')
                     .replace('$metric', 'pvrdma_up'))
            least = '> 0' if 'Bytes by p' in panel['title'] else '>= 0'
            label = re.search(r'{{(\w+)}}', target['legendFormat'])[1]
            queries.append(f'group(({query}) {least} unless on ({label}) '
                           'vector(0))')
    promtool(make_test({name: f'{before.get(name, 0)} {value}'
                        for name, value in after.items()}, 1,
                       dict.fromkeys(queries, ['{}'])))


def scrape(host):
    """Returns the value of each series, as node_exporter would serve it."""
    file = Path(f'{host}.prom').resolve()
    on(host, 'sh', UTILITIES / 'pvrdma-write-metrics', file, check=False)
    return {f'{name}{{instance="{host}",{labels}}}': float(value)
            for name, labels, value in re.findall(
                r'(?m)^(\w+)(?:{(.*)})? (\S+)$', file.read_text())}


def find(host, name, *words):
    """Returns the values of the metric 'name' whose labels have 'words'."""
    return [value for series, value in sorted(scrape(host).items())
            if series.startswith(f'pvrdma_{name}{{')
            and all(word in series for word in words)]


class Prometheus:
    def __init__(self):
        self.minutes = []       # The series of each.
        self.n_judged = 0

    def scrape(self, minutes, hosts=('h1', 'h2')):
        """The series of a host that is not named end."""
        self.minutes += [{name: value for host in hosts
                          for name, value in scrape(host).items()}] * minutes

    def scrape_calm(self, minutes, hosts):
        """The second that agents take to find each other or a server must not
        stand for minutes.  So the first scrape counts for one minute, and the
        others wait for a scrape that raises no alert."""
        self.scrape(1, hosts)
        deadline = time.monotonic() + scaled(CALM_S)
        while True:
            trial = Prometheus()
            trial.minutes = self.minutes[-2:]
            trial.scrape(LONGEST_WAIT_MINUTES, hosts)
            try:
                trial.expect()
                break
            except Mismatch:
                if time.monotonic() > deadline:
                    raise
        self.minutes += trial.minutes[-1:] * (minutes - 1)

    def scrape_growth(self, minutes, seconds):
        """The counters go on growing as fast as they do in 'seconds'."""
        self.scrape(1)
        before, since = self.minutes.pop(), time.monotonic()
        time.sleep(seconds)
        self.scrape(1)
        after, factor = self.minutes.pop(), 60 / (time.monotonic() - since)
        self.minutes += [
            {name: value + n * factor * (value - before.get(name, value))
             * ('_total{' in name) for name, value in after.items()}
            for n in range(minutes)]

    def values(self, name):
        had = [False] + [name in one for one in self.minutes]
        return ' '.join(f'{one[name]:.3f}' if name in one
                        else 'stale' if had[n] else '_'
                        for n, one in enumerate(self.minutes))

    def expect_words(self, alert, labels, **annotations):
        """'alert' fires now, with just these labels and annotations."""
        series = {name: self.values(name)
                  for name in set().union(*self.minutes)}
        promtool(make_test(series, 0, {}) | {'alert_rule_test': [{
            'alertname': 'Pvrdma' + alert,
            'eval_time': f'{len(self.minutes) - 1}m', 'exp_alerts': [
                {'exp_labels': labels, 'exp_annotations': annotations}]}]})

    def expect(self, *alerts):
        """Just these have fired since the last call, apart from the severity
        "info"."""
        last = len(self.minutes) - 1
        query = ('group by (alertname) (max_over_time(ALERTS{alertstate='
                 f'"firing",severity!="info"}}[{last - self.n_judged}m30s]))')
        self.n_judged = last + 1
        promtool(make_test(
            {name: self.values(name) for name in set().union(*self.minutes)},
            last, {query: [f'{{alertname="Pvrdma{one}"}}' for one in alerts]}))
