# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""The driver of vm-nvme, which simulates QEMU and a guest with NVMe.

tests/programs/vm-nvme*.c list the commands.  Each has one line as its answer,
and the program prints one line when it has started."""
import re
import select
import subprocess
from pathlib import Path

from commands import scaled

ANSWER_S = 150                  # Beyond the guest's own time limits.


def fields(answer):
    """Returns the KEY=VALUE words of 'answer' as a dictionary."""
    return {key: int(value) if value.isdigit() else value
            for key, value in re.findall(r'(\w+)=(\S+)', answer)}


class Driver:
    """A subclass has send(line) and receive(), which returns a line or ''."""

    Failure = AssertionError

    def context(self):
        """Returns what a failure is to show besides the answer."""
        return ''

    def want(self, condition, problem):
        if not condition:
            raise self.Failure(f'vm-nvme: {problem}\n{self.context()}')

    def any_answer(self):
        answer = self.receive()
        self.want(answer and 'fatal' not in answer, answer or 'no answer')
        return answer

    def answer(self, fails=False, **wanted):
        """The answer must have the 'wanted' values.  Unless those say
        otherwise it has no bad block, and an error only if it 'fails'."""
        answer = self.any_answer()
        found = {'error': 'none', 'bad': 0, **fields(answer)}
        self.want(all(found.get(key) == value
                      for key, value in {'bad': 0, **wanted}.items())
                  and ('error' in wanted
                       or (found['error'] != 'none') == fails),
                  f'{answer.strip()}, instead of '
                  f'{wanted or ("an error" if fails else "success")}')
        return answer

    def run(self, line, fails=False, **wanted):
        self.send(line)
        return self.answer(fails, **wanted)

    def attempt(self, line):
        """Returns the fields of the answer, which may be an error."""
        self.send(line)
        return fields(self.any_answer())


class Child(Driver):
    """A vm-nvme that is a child of this process."""

    guest = None                # The process, while it runs.
    dump = 'disk'               # A file that the process may write.

    def launch(self, *argv):
        self.guest = subprocess.Popen(argv, stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, bufsize=0)
        self.answer()

    def kill_guest(self):
        if self.guest:
            self.guest.kill()
            self.guest.communicate()
            self.guest = None

    def send(self, line):
        self.guest.stdin.write(line.encode() + b'\n')

    def receive(self):
        ready = select.select([self.guest.stdout], [], [], scaled(ANSWER_S))[0]
        return self.guest.stdout.readline().decode() if ready else ''

    def disk(self):
        """Returns the target's disk, or what the initiator has written."""
        self.run('dump path=' + self.dump)
        return Path(self.dump).read_bytes()
