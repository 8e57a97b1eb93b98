# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The commands of howto/kubernetes.rst, as the page has them."""
import re
import textwrap

from commands import scaled
from machines import output
from machines.kubernetes.cluster import kubectl
from runner import SOURCE, case, want

PAGE = SOURCE / 'Documentation/howto/kubernetes.rst'


def type_sections(namespace, *headings):
    """Returns what the literal blocks of those sections print in one shell."""
    parts = re.split(r'^(.+)\n-{4,}$', PAGE.read_text(), flags=re.M)
    script = ''.join(
        textwrap.dedent(block) for heading in headings for block in re.findall(
            r'::\n\n((?:    .*\n)+)', parts[parts.index(heading) + 1]))
    kubectl('config', 'set-context', '--current', f'--namespace={namespace}')
    try:
        return output('sh', '-ec', f'exec 2>&1; TMPDIR=$HOME; export TMPDIR\n'
                      f'{script}', cwd=SOURCE, timeout_s=scaled(300))
    finally:
        kubectl('config', 'set-context', '--current', '--namespace=default')


@case('manual', "pods - the how-to's own commands")
def test_manual(bed):
    text = type_sections(bed.namespace(), 'A first test', 'An MPI job')
    want(text.count('ping data') == 3
         and re.search(r'transmit_bytes_total.*pod="rdma",.*} [1-9]', text)
         and 'Integrity check passed' in text, text)
