#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Prints the TLS versions that the agent speaks.

usage: tls-versions.py AGENT [OPTION...]

The agent dials a database server of this script, which offers one version at
a time.  key.pem and cert.pem in the current directory serve both sides.
"""
import socket
import ssl
import subprocess
import sys
import warnings

from commands import scaled

CIPHERS = 'ALL:@SECLEVEL=0'     # OpenSSL's default level forbids TLS 1.1.
TIMEOUT_S = scaled(60)
N_TRIES = 4


def is_greeted(listener, context):
    """Raises SSLError for a refusal.  On a slow machine the agent may instead
    give up its first attempts, and dial again."""
    connection = listener.accept()[0]
    connection.settimeout(TIMEOUT_S)
    try:
        with context.wrap_socket(connection, server_side=True) as tls:
            return tls.recv(1) == b'{'
    except (ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError):
        return False


def speaks(agent, version):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain('cert.pem', 'key.pem')
    context.set_ciphers(CIPHERS)
    context.minimum_version = context.maximum_version = version
    with socket.create_server(('127.0.0.1', 0)) as listener:
        listener.settimeout(TIMEOUT_S)
        with subprocess.Popen(agent + [
                '-p', 'key.pem', '-c', 'cert.pem', '-C', 'cert.pem',
                '--ssl-ciphers=' + CIPHERS, '--unixctl=none', '-vsyslog:off',
                'ssl:127.0.0.1:%d' % listener.getsockname()[1]]) as process:
            try:
                return any(is_greeted(listener, context)
                           for _ in range(N_TRIES))
            except ssl.SSLError:
                return False
            finally:
                process.kill()


warnings.simplefilter('ignore', DeprecationWarning)
print(*(name for name in ('TLSv1', 'TLSv1_1', 'TLSv1_2', 'TLSv1_3')
        if speaks(sys.argv[1:], ssl.TLSVersion[name])))
