# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The exit status of rping.

Debian 12's rping frees its event channel at exit while its event thread may be
about to read it.  That thread then ends the process with status 255, after all
data was compared.  The kernel's rdma_cm has the same result."""
import re

EXIT_RACE = 'rdma_get_cm_event: Bad file descriptor'


def succeeded(status: int, text: str) -> bool:
    """'text' has the standard output and the standard error."""
    return not status or (status == 255 and EXIT_RACE in text
                          and 'DISCONNECT EVENT' in text
                          and not re.search(r'rping \w+ failed', text))
