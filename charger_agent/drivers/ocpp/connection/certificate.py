"""The certificate for `wss://`, which is loaded again whenever its files change."""

import base64
import datetime as dt
import re
import ssl
from pathlib import Path

from structlog.typing import FilteringBoundLogger

from ledger_core.units import US_PER_S
from tangleway.alerts.kinds.outlets import CERTIFICATE_EXPIRES, CERTIFICATE_UNUSABLE
from tangleway.alerts.problem import Problem
from tangleway.runtime import UnknownDriverError

RSA_CIPHER_SUITES = "AES128-GCM-SHA256:AES256-GCM-SHA384"
"""Cipher suites with plain RSA: some stations support only these, so a central system accepts them
(security whitepaper and 2.0.1, A00.FR.317 and 318). Python does not enable them by default."""

ALERT_BEFORE_EXPIRY = dt.timedelta(days=14)
"""The earliest alert, for a certificate with a long lifetime."""

ALERT_SHARE = 0.25
"""A short-lived certificate alerts in this last share of its lifetime. ACME clients renew when a
half or a third is left, so the alert means that a renewal has failed."""

_PEM = re.compile(rb"-----BEGIN (?:\w+ )?CERTIFICATE-----([^-]+)")
_VERSION_TAG = 0xA0
_UTC_TIME_TAG = 0x17
_LONG_LENGTH = 0x80


class ServerCertificate:
    """A certificate with its chain, and its key. If new files are unusable, the old ones stay.

    Raises:
        UnknownDriverError: The files cannot be used.
    """

    def __init__(self, certificate: str, key: str, log: FilteringBoundLogger) -> None:
        self._file = Path(certificate)
        self._key_file = Path(key)
        self._log = log
        self._stamp = self._read_stamp()
        self._problem = ""
        try:
            self._context, (self._begins, self._expires) = self._load()
        except (OSError, ValueError) as error:
            reason = f"cannot use certificate and key: {_cause(error)}"
            raise UnknownDriverError("ocpp", reason=reason, known=()) from error

    def context(self) -> ssl.SSLContext:
        """Return the TLS context for a new connection of security profile 2."""
        self._refresh()
        return self._context

    def has_expired(self, now_us: int) -> bool:
        return self._expires.timestamp() * US_PER_S <= now_us

    def alert(self, now_us: int) -> Problem | None:
        """Return what is wrong with the certificate, if anything."""
        self._refresh()
        left = self._expires - dt.datetime.fromtimestamp(now_us / US_PER_S, dt.UTC)
        verb = "expires" if left.total_seconds() > 0 else "expired"
        expiry = f"{verb} on {self._expires:%Y-%m-%d}"
        if self._problem:
            return CERTIFICATE_UNUSABLE(file=self._file.name, reason=self._problem, expiry=expiry)
        if left <= min(ALERT_BEFORE_EXPIRY, (self._expires - self._begins) * ALERT_SHARE):
            return CERTIFICATE_EXPIRES(file=self._file.name, expiry=expiry)
        return None

    def _refresh(self) -> None:
        if (stamp := self._read_stamp()) == self._stamp:
            return
        self._stamp = stamp
        try:
            self._context, (self._begins, self._expires) = self._load()
        except (OSError, ValueError) as error:
            self._problem = _cause(error)
            self._log.warning("cannot load the new certificate", reason=self._problem)
        else:
            self._problem = ""
            self._log.info("loaded a new certificate", expires=f"{self._expires:%Y-%m-%d}")

    def _read_stamp(self) -> list[tuple[int, ...]]:
        """Return a value that changes with the files' contents, permissions or link targets."""
        try:
            found = [self._file.stat(), self._key_file.stat()]
        except OSError:
            return []
        return [(each.st_ino, each.st_size, each.st_mtime_ns, each.st_ctime_ns) for each in found]

    def _load(self) -> tuple[ssl.SSLContext, tuple[dt.datetime, dt.datetime]]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        usual = ":".join(str(each["name"]) for each in context.get_ciphers())
        context.set_ciphers(f"{usual}:{RSA_CIPHER_SUITES}")
        # A key with a password is refused, since nobody is there to type it.
        context.load_cert_chain(self._file, self._key_file, password="")
        return context, validity_of(self._file.read_bytes())


def _cause(error: OSError | ValueError) -> str:
    if not isinstance(error, ssl.SSLError):
        return str(getattr(error, "strerror", None) or error).lower()
    if error.reason in {"KEY_VALUES_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}:
        return "the key belongs to another certificate"
    return (error.reason or "").replace("_", " ").lower() or "both must be PEM, without a password"


def validity_of(pem: bytes) -> tuple[dt.datetime, dt.datetime]:
    """Return when the first certificate in a file begins and expires (RFC 5280, 4.1).

    The module `ssl` only reveals this for a peer's certificate.

    Raises:
        ValueError: There is no certificate, or it is damaged.
    """
    if (found := _PEM.search(pem)) is None:
        raise ValueError("the file has no certificate")
    (_, certificate), *_ = _der_values(base64.b64decode(found[1]))
    (_, signed), *_ = _der_values(certificate)
    fields = [content for tag, content in _der_values(signed) if tag != _VERSION_TAG]
    _serial, _algorithm, _issuer, validity, *_ = fields
    not_before, not_after = _der_values(validity)
    return _der_time(*not_before), _der_time(*not_after)


def _der_time(tag: int, content: bytes) -> dt.datetime:
    year = "%y" if tag == _UTC_TIME_TAG else "%Y"
    return dt.datetime.strptime(content.decode(), f"{year}%m%d%H%M%S%z")


def _der_values(data: bytes) -> list[tuple[int, bytes]]:
    """Return the tags and contents of consecutive DER values."""
    values = []
    while data:
        tag, length = data[:2]
        start = 2
        if length >= _LONG_LENGTH:  # It counts the bytes that hold the length.
            start += length - _LONG_LENGTH
            length = int.from_bytes(data[2:start])
        values.append((tag, data[start : start + length]))
        data = data[start + length :]
    return values
