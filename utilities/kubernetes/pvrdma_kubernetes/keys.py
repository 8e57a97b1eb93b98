# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""Keys and certificates, all in PEM."""
import base64
import datetime
from typing import Any, NamedTuple

from cryptography import exceptions, x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from . import Json, Problem, replace_file
from .settings import KEY_FILES, KEYS, host_name

SIGNER = 'ovs-pvrdma.internal/host'
NODE_OF_TOKEN = 'authentication.kubernetes.io/node-name'
LIFETIME = datetime.timedelta(days=3650)
CLOCK_ERROR = datetime.timedelta(days=1)
PEM = serialization.Encoding.PEM


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def make_key() -> bytes:
    return ec.generate_private_key(ec.SECP256R1()).private_bytes(
        PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def load_key(key: bytes) -> Any:
    return serialization.load_pem_private_key(key, None)


def subject(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])


def make_request(key: bytes, name: str) -> bytes:
    return x509.CertificateSigningRequestBuilder(subject(name)).sign(
        load_key(key), hashes.SHA256()).public_bytes(PEM)


def make_certificate(name: str, public_key: Any, issuer: x509.Name,
                     issuer_key: bytes, is_authority: bool = False) -> bytes:
    now = datetime.datetime.now(datetime.timezone.utc)
    return (x509.CertificateBuilder(issuer, subject(name), public_key,
                                    x509.random_serial_number())
            .not_valid_before(now - CLOCK_ERROR)
            .not_valid_after(now + LIFETIME)
            .add_extension(x509.BasicConstraints(is_authority, None), True)
            .sign(load_key(issuer_key), hashes.SHA256()).public_bytes(PEM))


def save(*contents: bytes) -> None:
    """Stores a key, its certificate and the authority's certificate."""
    for name, data in zip(KEY_FILES, contents):
        replace_file(KEYS / name, data, 0o600)


class Authority(NamedTuple):
    key: bytes
    certificate: bytes

    @classmethod
    def make(cls) -> 'Authority':
        key, name = make_key(), 'ovs-pvrdma authority'
        return cls(key, make_certificate(name, load_key(key).public_key(),
                                         subject(name), key, True))

    def sign(self, name: str, public_key: Any) -> tuple[bytes, bytes]:
        """Returns a certificate for 'name', and the authority's own."""
        try:
            own = x509.load_pem_x509_certificate(self.certificate)
            return (make_certificate(name, public_key, own.subject, self.key),
                    own.public_bytes(PEM))
        except (TypeError, ValueError) as error:
            raise Problem(f'the authority cannot sign ({error}); its Secret '
                          'needs a certificate and a key without a password, '
                          'in PEM') from None

    def issue(self, name: str) -> tuple[bytes, bytes, bytes]:
        """Returns the arguments of save() for a new key."""
        key = make_key()
        certificate, own = self.sign(name, load_key(key).public_key())
        return key, certificate, own

    def answer(self, spec: Json, account: str) -> bytes:
        """Returns the chain for the 'spec' of a CertificateSigningRequest.

        All nodes share 'account'.  The certificate names the node that the API
        server found in the sender's token, whatever the request says."""
        if spec.get('username') != account:
            raise Problem(f'only {account} gets certificates of hosts')
        nodes = spec.get('extra', {}).get(NODE_OF_TOKEN, [])
        if len(nodes) != 1:
            raise Problem("the sender's token names no node; use Kubernetes "
                          '1.30 or later')
        try:
            request = x509.load_pem_x509_csr(base64.b64decode(spec['request']))
            public_key = request.public_key()
        except (ValueError, x509.InvalidVersion,
                exceptions.UnsupportedAlgorithm) as error:
            raise Problem(f'the request has no usable key: {error}') from None
        return b''.join(self.sign(host_name(nodes[0]), public_key))
