# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Gives hosts their keys, signed by an authority on this machine.

Each host makes its private key itself, and sends a request.  The authority
keeps each certificate under the host's system-id, and signs no second key for
that id.  So neither a cloned host nor a lying one gets another's identity."""
import base64
import json
import os
import re
import shlex
import tempfile
import time
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from tool import Unavailable
from tool.ssh import localize

from . import KEY_DIR, Error, output, replace_file, sizes

AUTHORITY = KEY_DIR / 'authority'
VERSION = '1\n'                 # Of that directory.
HOST_DAYS = 3650
AUTHORITY_DAYS = 3 * HOST_DAYS
CLOCK_ERROR_S = 24 * 3600       # A host's clock may be behind by so much.
MAX_NAME_SIZE = 64              # Of X.509's common name.
NEW_KEY = 'openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256'

# Only "openssl ca" can choose a certificate's start, before OpenSSL 3.4.
CONFIG = """[ca]
default_ca = ca
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = critical, CA:true
keyUsage = critical, keyCertSign
[host]
basicConstraints = critical, CA:false
"""

# These scripts run on a host.
ENTER = """umask 077; dir=${OVS_SYSCONFDIR:-/etc}/pvrdma
mkdir -p "$dir"; cd "$dir"
"""
DESCRIBE = f"""get='ovs-vsctl --timeout=30 --if-exists get'
id=$($get Open_vSwitch . external_ids:system-id)
echo "system-id $id"
used=$($get Open_vSwitch . external_ids:pvrdma-certificate | tr -d '"')
case $used/$($get Open_vSwitch . external_ids:pvrdma-remote) in
/ssl:* | /?ssl:*) used=$($get SSL . certificate | tr -d '"')
esac
[ -z "$used" ] || [ "$used" -ef cert.pem ] || echo "other-keys $used"
large=$(find -L . -maxdepth 1 -size +{sizes.KEY.size}c \\
    \\( -name ca.pem -o -name key.pem \\))
[ -z "$large" ] || exec echo "too-large $PWD${{large#.}}"
[ ! -e ca.pem ] || cat ca.pem
[ -s key.pem ] || {NEW_KEY} -out key.pem
openssl req -new -key key.pem -passin pass: -subj /CN=host
"""
REKEY = f"""{NEW_KEY} -out key.pem.new; sync key.pem.new
openssl req -new -key key.pem.new -subj /CN=host
"""
INSTALL = """store() {{ printf %s "$2" >$1.new; sync $1.new; mv $1.new $1; }}
[ -s ca.pem ] || store ca.pem {authority}
store cert.pem {certificate}
"""


class Host(NamedTuple):
    destination: str            # For ssh; empty for this machine.
    system_id: str
    request: str
    public_key: str


def label(destination: str) -> str:
    return destination or 'this host'


def run_on(destination: str, script: str,
           remedy: str = 'the command needs root and a running Open vSwitch '
           'on each host') -> str:
    try:
        return output('sh', '-e', text_in=ENTER + script, host=destination)
    except Unavailable as error:
        raise Error(f'{destination}: {error}') from None
    except Error as error:
        raise Error(f'{label(destination)}: {error}; {remedy}') from None


def find_pem(kind: str, text: str) -> list[str]:
    return re.findall(rf'-----BEGIN {kind}-----[\w\s+/=]*'
                      rf'-----END {kind}-----\n', text)


def find_field(name: str, text: str) -> str:
    """ovs-vsctl quotes a value that is no plain word."""
    found = re.search(rf'^{name} (.*)', text, re.M)
    value = found[1] if found else ''
    try:
        return str(json.loads(value)) if value.startswith('"') else value
    except ValueError:
        return ''


def read_authority() -> str:
    """Returns the authority's certificate, or '' if there is no authority."""
    if not AUTHORITY.exists():
        return ''
    if (AUTHORITY / 'version').read_text() != VERSION:
        raise Error(f'{AUTHORITY} is of a later release; upgrade ovs-pvrdma')
    return (AUTHORITY / 'ca.pem').read_text()


def ask(destination: str) -> Host:
    """Refuses a host that cannot take keys of this authority."""
    text = run_on(destination, DESCRIBE)
    name = label(destination)
    system_id = find_field('system-id', text)
    other_keys = find_field('other-keys', text)
    trusted = find_pem('CERTIFICATE', text)
    request = ''.join(find_pem('CERTIFICATE REQUEST', text)[:1])
    if large := find_field('too-large', text):
        raise Error(f'{name}: {large!r} is larger than {sizes.KEY.text}, so '
                    'it is no key or certificate; move it away')
    if other_keys:
        raise Error(f'{name} has keys already ({other_keys!r}), with which it '
                    'joined its cluster; renew them at their authority, or '
                    'run "pvrdma-ctl host-leave" there first')
    if trusted and read_authority() not in trusted:
        raise Error(f'{name} has keys of another authority; give this command '
                    "on that authority's machine, or move ca.pem out of "
                    '/etc/pvrdma on the host')

    # Open vSwitch cuts a certificate's name at " id:".
    if not re.fullmatch(f'[!-~]{{1,{MAX_NAME_SIZE}}}', system_id):
        raise Error(f'{name}: a certificate cannot have the system-id '
                    f'{system_id!r}; set external_ids:system-id to a word of '
                    f'at most {MAX_NAME_SIZE} ASCII characters')
    return Host(destination, system_id, request, output(
        'openssl', 'req', '-noout', '-pubkey', text_in=request))


def record_of(host: Host) -> Path:
    return AUTHORITY / 'hosts' / (quote(host.system_id, safe='') + '.pem')


def has_key(record: Path, host: Host) -> bool:
    """A certificate contains the bytes of its public key."""
    key, certificate = (base64.b64decode(re.sub('-----.*', '', pem))
                        for pem in (host.public_key, record.read_text()))
    return key in certificate


def check_identity(host: Host, first: Host) -> None:
    """'first' is this command's first host with that system-id."""
    record = record_of(host)
    problem = (f'{label(host.destination)}: another host has the system-id '
               f'{host.system_id} too; give a cloned host an id of its own')
    if host.public_key != first.public_key:
        raise Error(problem)
    if record.exists() and not has_key(record, host):
        raise Error(f'{problem}, or delete {record} if the host has a new key')


def sign(request: str, name: str, *options: object) -> str:
    start = time.strftime('%Y%m%d%H%M%SZ',
                          time.gmtime(time.time() - CLOCK_ERROR_S))
    with tempfile.TemporaryDirectory() as scratch:
        for file, text in ('config', CONFIG), ('index', ''), ('in', request):
            Path(scratch, file).write_text(text)
        return output('env', '-C', scratch, 'openssl', 'ca', '-batch',
                      '-notext', '-config', 'config', '-in', 'in', '-subj',
                      '/CN=' + re.sub(r'\W', r'\\\g<0>', name), '-startdate',
                      start, *options)


def make_authority() -> None:
    with tempfile.TemporaryDirectory(dir=KEY_DIR) as scratch:
        folder = Path(scratch, 'authority').absolute()
        key = folder / 'key.pem'
        (folder / 'hosts').mkdir(parents=True)
        replace_file(folder / 'version', VERSION.encode())
        replace_file(key, output(*NEW_KEY.split()).encode())
        replace_file(folder / 'ca.pem', sign(
            output('openssl', 'req', '-new', '-key', key, '-subj', '/CN=ca'),
            f'ovs-pvrdma authority {os.urandom(4).hex()}', '-selfsign',
            '-keyfile', key, '-extensions', 'authority', '-days',
            AUTHORITY_DAYS).encode())
        folder.rename(AUTHORITY)
    print(f'Made an authority in {AUTHORITY}.  Make the keys of all hosts on '
          'this machine, and keep a copy of that directory.')


def issue(host: Host) -> None:
    folder = AUTHORITY.absolute()
    request, install = host.request, INSTALL
    if any(record != record_of(host) and has_key(record, host)
           for record in AUTHORITY.glob('hosts/*.pem')):
        print(f'{label(host.destination)} gets a new private key, because '
              'its old one was signed for another system-id too.')
        request = run_on(host.destination, REKEY)
        install += 'mv key.pem.new key.pem\n'
    certificate = sign(request, host.system_id, '-keyfile',
                       folder / 'key.pem', '-cert', folder / 'ca.pem',
                       '-extensions', 'host', '-days', HOST_DAYS)
    replace_file(record_of(host), certificate.encode())
    run_on(host.destination, install.format(
        authority=shlex.quote(read_authority()),
        certificate=shlex.quote(certificate)))
    print(f'Made the keys of {label(host.destination)}, for the system-id '
          f'{host.system_id}.')


def make(destinations: list[str]) -> None:
    """Signs nothing unless each host can take its keys."""
    os.umask(0o077)
    KEY_DIR.mkdir(exist_ok=True)
    by_id: dict[str, Host] = {}
    for destination in destinations or ['']:
        host = ask(localize(destination))
        check_identity(host, by_id.setdefault(host.system_id, host))
    if not read_authority():
        make_authority()
    for host in by_id.values():
        issue(host)
