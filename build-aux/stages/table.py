# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Reads tests/stages.ini, whose head describes the columns."""
import configparser
import dataclasses
import fnmatch
import re
from typing import Iterable, Sequence

from . import SOURCE, Error

PATH = SOURCE / 'tests/stages.ini'
CI_TIERS = ('quick', 'check', 'deep')
TIERS = (*CI_TIERS, 'full')
KINDS = ('command', 'unit', 'conformance', 'coverage', 'fuzz', 'sandbox',
         'installed', 'suite')
REST = '*'


@dataclasses.dataclass(frozen=True)
class Stage:
    name: str
    title: str
    processors: str
    tier: str = ''              # Empty for a mere prerequisite.
    needs: Sequence[str] = ()
    kind: str = 'command'
    run: str = ''
    build: str = 'gcc'
    cases: Sequence[str] = (REST,)
    long: Sequence[str] = ()
    features: Sequence[tuple[str, str]] = ()    # Each with its case.
    only: Sequence[str] = ()
    stall: str = 'no'


def matches(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns)


def parse_stage(name: str, columns: dict[str, str]) -> Stage:
    kind = columns.pop('kind', 'command')
    cases = columns.pop('cases', REST).strip()
    features = [line.partition(':') for line
                in columns.pop('features', '').strip().splitlines()]
    stage = Stage(
        name, columns.pop('title', name), columns.pop('processors', ''),
        columns.pop('tier', ''), columns.pop('needs', '').split(), kind,
        ' '.join(columns.pop('run', '').split()), columns.pop('build', 'gcc'),
        cases.split('\n' if kind in ('sandbox', 'installed') else None),
        columns.pop('long', '').split(),
        [(feature, case.strip() or REST)
         for names, _, case in features for feature in names.split()],
        columns.pop('only', '').split(), columns.pop('stall', 'no'))
    for is_wrong, problem in (
            (bool(columns), f'"{", ".join(columns)}" is no column'),
            (stage.tier not in ('', *TIERS), f'"{stage.tier}" is no tier'),
            (kind not in KINDS, f'"{kind}" is no kind'),
            (bool(stage.only) and kind != 'conformance',
             '"only" belongs to the kind conformance'),
            (stage.stall not in ('yes', 'no'), '"stall" is yes or no'),
            (bool(stage.run) != (kind in ('command', 'suite')),
             '"run" belongs to each command and suite, and to no other kind'),
            (not re.fullmatch(r'all|alone|spare|1\+|\d+', stage.processors),
             f'"{stage.processors}" is no value for processors')):
        if is_wrong:
            raise Error(f'{PATH}: [{name}]: {problem}; see the head of that '
                        'file')
    return stage


class Table:
    def __init__(self, text: str) -> None:
        parser = configparser.ConfigParser(interpolation=None, delimiters='=')
        try:
            parser.read_string(text, str(PATH))
        except configparser.Error as error:
            raise Error(str(error)) from None
        self.features = parser.get('features', 'names', fallback='').split()
        parser.remove_section('features')
        self.stages: dict[str, Stage] = {}
        for name in parser.sections():
            stage = parse_stage(name, dict(parser[name]))
            for need in set(stage.needs) - set(self.stages):
                raise Error(f'{PATH}: [{name}] needs "{need}", which is no '
                            'stage above it')
            self.stages[name] = stage

    def in_tiers(self, tiers: Sequence[str]) -> list[Stage]:
        return [one for one in self.stages.values() if one.tier in tiers]

    def with_needs(self, names: Iterable[str]) -> list[Stage]:
        """Returns those stages and their prerequisites, in order."""
        wanted = set(names)
        for name in wanted - set(self.stages):
            raise Error(f'"{name}" is no stage; there are '
                        + ', '.join(one.name for one in self.in_tiers(TIERS)))
        for stage in reversed(self.stages.values()):
            if stage.name in wanted:
                wanted.update(stage.needs)
        return [one for one in self.stages.values() if one.name in wanted]

    def cases_of(self, stage: Stage, known: Sequence[str]) -> list[str]:
        """Returns the share of 'stage' among the 'known' cases of its kind and
        build.  A case belongs to the first stage that names it."""
        for pattern in stage.cases:
            if not any(matches(case, [pattern]) for case in known):
                raise Error(f'{PATH}: [{stage.name}]: no case matches '
                            f'"{pattern}"')
        rivals = sorted((one for one in self.stages.values()
                         if (one.kind, one.build) == (stage.kind, stage.build)
                         and one.stall == stage.stall),
                        key=lambda one: REST in one.cases)
        return [case for case in known if stage is next(
            (one for one in rivals if matches(case, one.cases)), None)]

    def check_features(self, pages: Iterable[str]) -> None:
        """Each feature, and each of the how-to 'pages', needs a case in CI."""
        known = {*self.features, *pages}
        tried = {feature for stage in self.in_tiers(CI_TIERS)
                 for feature, _ in stage.features}
        if known - tried:
            raise Error(f'{PATH}: no stage of CI has a case for '
                        f'{", ".join(sorted(known - tried))}; name one in a '
                        'column "features"')
        if tried - known:
            raise Error(f'{PATH}: {", ".join(sorted(tried - known))} is no '
                        'feature; add it to [features]')


def load() -> Table:
    return Table(PATH.read_text(encoding='utf-8'))
