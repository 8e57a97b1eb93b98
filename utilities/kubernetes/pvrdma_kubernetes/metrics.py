# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Serves the agent's metrics by HTTP.  It serves one client at a time, so
that clients cannot use up the plugin's threads or descriptors."""
import http.server
import socket
import socketserver
from typing import Any

from . import TIMEOUT_S, Problem, start_thread
from .agent import Agent


def serve(agent: Agent, address: str, port: int) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = TIMEOUT_S

        def do_GET(self) -> None:
            if self.path.partition('?')[0] != '/metrics':
                self.send_error(404, 'The metrics are at /metrics')
                return
            try:
                text = agent.appctl('pvrdma/metrics')
            except Problem:
                text = 'pvrdma_up 0\n'
            self.send_response(200)
            self.send_header('Content-Type', 'text/plain; version=0.0.4')
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, format: str, *args: Any) -> None:
            """Requests are not logged."""

    class Server(socketserver.TCPServer):
        address_family = socket.AF_INET6 if ':' in address else socket.AF_INET
        allow_reuse_address = True

    try:
        start_thread(Server((address, port), Handler).serve_forever)
    except OSError as error:
        raise Problem(f'metrics-port {port}: {error.strerror}; choose '
                      'another port') from None
