# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""gRPC on Unix sockets.  The image's build compiles ../proto."""
import contextlib
import importlib
from pathlib import Path
from typing import Any, Iterator

import grpc  # type: ignore[import]

from . import Problem


def load(proto: str) -> tuple[Any, Any]:
    """Returns the modules with the messages and with the services."""
    return (importlib.import_module(f'{proto}_pb2'),
            importlib.import_module(f'{proto}_pb2_grpc'))


@contextlib.contextmanager
def connect(party: str, path: Path) -> Iterator[Any]:
    """Yields a channel of its own, which no earlier failure delays."""
    options = [('grpc.default_authority', 'localhost'),
               ('grpc.max_receive_message_length', -1),
               ('grpc.use_local_subchannel_pool', 1)]
    try:
        with grpc.insecure_channel(f'unix://{path}', options) as channel:
            yield channel
    except grpc.RpcError as error:
        raise Problem(f'{party}: {error.details()}') from None
