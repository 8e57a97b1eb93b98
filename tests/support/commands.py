# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Commands, waits and time limits of the Python tests.

A 'host' is a host of the sandbox, such as 'h2', or '' for the caller's own
namespaces and environment.  vsctl() and appctl() default to h1 in a sandbox
with hosts, and to '' in any other.
"""
import contextlib
import math
import os
import re
import shlex
import signal
import subprocess
import sys
import time


def read_factor():
    text = os.environ.get('PVRDMA_TIME_FACTOR', '1')
    if not re.fullmatch(r'[0-9]+(\.[0-9]+)?', text) or float(text) < 1:
        sys.exit(f'PVRDMA_TIME_FACTOR: "{text}" is not a decimal number of at '
                 'least 1; give one such as 2.5, or unset it')
    return float(text)


FACTOR = read_factor()
LONG_PAUSE_S = 0.25


def scaled(seconds):
    """Returns a time limit multiplied by the factor, in whole seconds."""
    return math.ceil(seconds * FACTOR)


# The time limit of pvrdma-ctl and of Open vSwitch's utilities.
TIMEOUT = f'--timeout={scaled(150)}'

# Stands before a command that runs rping; see pv_cm_status in pair.sh.
RPING_STATUS = ['sh', '-c', '. "$PVRDMA_TESTDIR/support/pair.sh"; '
                '"$@" 2>rping.$$; status=$?; cat rping.$$ >&2; '
                'pv_cm_status $status rping.$$', 'sh']


def wait_for(what, condition, seconds=60, scale=True, pause_s=0.02):
    """Returns the first true value of condition().  'scale' is False if
    'seconds' is a limit that the product must keep.  Most conditions start
    programs, so the pause grows with the wait."""
    started = time.monotonic()
    deadline = started + (scaled(seconds) if scale else seconds)
    while not (value := condition()):
        assert time.monotonic() < deadline, 'waited in vain for ' + what
        time.sleep(max(pause_s, min((time.monotonic() - started) / 10,
                                    LONG_PAUSE_S)))
    return value


def attempt(*command, host='', data=b'', env=None):
    """Runs 'command' with the input 'data', text or bytes.  Returns its
    CompletedProcess with the outputs as text, whatever its status."""
    done = subprocess.run(
        ('on', host, *command) if host else command, env=env, check=False,
        input=data.encode() if isinstance(data, str) else data,
        capture_output=True, timeout=scaled(200))
    done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
    return done


def output_of(done, check=True):
    assert not (check and done.returncode), done
    return done.stdout


def on(host, *command, check=True):
    """Returns the output of 'command', which must succeed if 'check'."""
    return output_of(attempt(*command, host=host), check)


def default_host():
    sandbox = os.environ.get('PVRDMA_SANDBOX')
    return 'h1' if sandbox and os.path.isdir(sandbox + '/h1') else ''


def split(words):
    """A single word is a line, which is split as a shell would."""
    return shlex.split(words[0]) if len(words) == 1 else words


def vsctl(*words, host=None):
    """Returns the stripped output.  Warnings go to standard error."""
    done = attempt('ovs-vsctl', TIMEOUT, *split(words),
                   host=default_host() if host is None else host)
    sys.stderr.write(done.stderr)
    return output_of(done).strip()


def appctl(*words, host=None, daemon='ovs-pvrdmad', check=True):
    return on(default_host() if host is None else host,
              'ovs-appctl', '-t', daemon, *words, check=check)


def try_ctl(*words, data=b''):
    """Runs pvrdma-ctl as attempt() does."""
    return attempt('pvrdma-ctl', TIMEOUT, *split(words), data=data)


def ctl(*words, data=b''):
    return output_of(try_ctl(*words, data=data))


def process_state(pid):
    """Returns the letter that ps shows, and Z also for a process that is gone.
    """
    try:
        with open(f'/proc/{pid}/stat', encoding='utf-8') as file:
            return file.read().rpartition(') ')[2][0]
    except (FileNotFoundError, ProcessLookupError):
        return 'Z'


def resume(pid):
    with contextlib.suppress(ProcessLookupError):   # It may have been ended.
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def stopped(*pids):
    """Stops the processes one after the other, for the time of the block."""
    with contextlib.ExitStack() as stack:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
            stack.callback(resume, pid)
            wait_for('the stop', lambda pid=pid: process_state(pid) == 'T')
        yield


def run_tests(functions, names, prefix='test_'):
    """Calls each of 'names', with 'prefix', in a module's 'functions'."""
    for name in names:
        functions[prefix + name]()
