"""Performs the handshakes of new connections, and logs why one has failed.

If asyncio's server does TLS itself, it drops failed handshakes silently, and keeps one certificate
forever. So the listener accepts plain connections, and each one starts TLS here.
"""

import asyncio
import logging
import ssl
import sys
from typing import Any, cast

from websockets.asyncio.server import ServerConnection
from websockets.exceptions import WebSocketException

from charger_agent.drivers.ocpp.connection.certificate import ServerCertificate
from tangleway.basics.sparse_log import SparseLog
from tangleway.basics.visible_text import visible

HANDSHAKE_S = 10.0
"""The time limit for each of the two handshakes, TLS and WebSocket. [real s]"""

REASON_LENGTH_MAX = 300
"""A reason may quote what a stranger has sent. [characters]"""

TLS_HELLO = b"\x16\x03"
"""The first bytes of every TLS connection."""

_DISTRUST = "the station does not trust the certificate: install its root certificate there"
_NO_TLS = "the station does not use TLS: begin its CSMS address with wss://"
_OLD_TLS = "the station does not support TLS 1.2: update its firmware"
_NO_CIPHER = "there is no common cipher suite: try a certificate of the other type, RSA or ECDSA"
_REJECTED = "the station rejects the certificate: check its host name, its chain and its dates"

TLS_CAUSES = {
    "UNKNOWN_CA": _DISTRUST,
    "CERTIFICATE_EXPIRED": "the station finds the certificate expired: renew it, or set its clock",
    "CERTIFICATE": _REJECTED,
    "HTTP_REQUEST": _NO_TLS,
    "WRONG_VERSION_NUMBER": _NO_TLS,
    "PROTOCOL": _OLD_TLS,
    "VERSION_TOO_LOW": _OLD_TLS,
    "NO_SHARED": _NO_CIPHER,
}
"""Explanations by a part of OpenSSL's code for the reason. The first match counts."""


class HandshakeLog(logging.LoggerAdapter[logging.Logger]):
    """The log of the WebSocket library. A failed handshake is one sentence, not an error.

    Only warnings and errors pass. Below that level, the library writes a line for each request of
    a stranger, and the headers with a station's password.
    """

    def __init__(self, refusals: SparseLog) -> None:
        super().__init__(logging.getLogger("charger_agent.stations"))
        self._refusals = refusals

    def log(self, level: int, msg: object, *args: object, **options: Any) -> None:  # noqa: ANN401  (as in `logging`)
        error = sys.exception() if options.get("exc_info") else None
        is_handled = isinstance(error, WebSocketException | OSError | EOFError)  # See `handshake`.
        if level >= logging.WARNING and not is_handled:
            super().log(level, msg, *args, **options)

    def failed(self, reason: str, *, peer: object) -> None:
        """Log a failed handshake, within the limit for strangers' lines."""
        reason = f"{visible(reason[:REASON_LENGTH_MAX])} (from {peer})"
        self._refusals.write(self._warn, "a handshake failed", reason=reason)

    def _warn(self, event: str, *, reason: object, left_out: int = 0) -> None:
        self.warning("%s: %s%s", event, reason, f" ({left_out} more left out)" if left_out else "")


class IncomingConnection(ServerConnection):
    """A WebSocket connection that starts TLS first, if there is a certificate.

    Args:
        starting: The listener's unfinished TLS handshakes, which it ends when it closes.
    """

    def __init__(
        self,
        *args: Any,  # noqa: ANN401 (passed on to the library)
        certificate: ServerCertificate | None,
        log: HandshakeLog,
        starting: dict[asyncio.Task[None], asyncio.Transport],
        **options: Any,  # noqa: ANN401 (as above)
    ) -> None:
        super().__init__(*args, **options)
        self._certificate = certificate
        self._log = log
        self._starting = starting
        self._peer = ""
        self._first_bytes = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._peer = (transport.get_extra_info("peername") or ("an unknown address",))[0]
        if self._certificate is None:
            super().connection_made(transport)
            return
        plain = cast("asyncio.Transport", transport)
        plain.set_protocol(early := _EarlyEvents())
        task = asyncio.create_task(self._start_tls(plain, early, self._certificate.context()))
        self._starting[task] = plain
        task.add_done_callback(self._starting.pop)

    def data_received(self, data: bytes) -> None:
        self._first_bytes = self._first_bytes or data[: len(TLS_HELLO)]
        if self._first_bytes == TLS_HELLO:
            self.transport.abort()
        else:
            super().data_received(data)

    async def handshake(self, *args: Any, **options: Any) -> None:  # noqa: ANN401 (as above)
        try:
            await super().handshake(*args, **options)
        except asyncio.CancelledError:
            self._log.failed("it was not completed in time: check the network", peer=self._peer)
            raise
        finally:
            if isinstance(error := self.protocol.handshake_exc, WebSocketException | EOFError):
                self._log.failed(self._explained(error), peer=self._peer)

    def _explained(self, error: Exception) -> str:
        if self._first_bytes == TLS_HELLO:
            return "the station uses TLS, but listen does not: use ws:// or wss:// on both sides"
        if self._certificate and not self._first_bytes:
            return "the station hung up after TLS: check that it accepts the certificate's name"
        return str(error)

    async def _start_tls(
        self, plain: asyncio.Transport, early: "_EarlyEvents", context: ssl.SSLContext
    ) -> None:
        try:
            secure = await self.loop.start_tls(
                plain,
                early,
                context,
                server_side=True,
                ssl_handshake_timeout=HANDSHAKE_S,
                ssl_shutdown_timeout=self.close_timeout,
            )
        except OSError as error:
            self._log.failed(_tls_cause(error), peer=self._peer)
            return
        if secure is None or early.has_ended:
            self._log.failed(_tls_cause(ConnectionResetError()), peer=self._peer)
            return

        secure.set_protocol(self)
        super().connection_made(secure)
        if early.data:
            self.data_received(early.data)


class _EarlyEvents(asyncio.Protocol):
    """Keeps what arrives together with the end of the TLS handshake."""

    data = b""
    has_ended = False

    def data_received(self, data: bytes) -> None:
        self.data += data

    def eof_received(self) -> None:
        self.has_ended = True

    def connection_lost(self, exc: Exception | None) -> None:
        self.has_ended = True


def _tls_cause(error: OSError) -> str:
    if isinstance(error, ssl.SSLError):
        code = error.reason or type(error).__name__
        causes = (cause for part, cause in TLS_CAUSES.items() if part in code)
        return (
            f"{next(causes, 'TLS has failed: check the security settings of the station')} [{code}]"
        )
    if isinstance(error, ConnectionAbortedError):  # This is how asyncio reports its time limit.
        return "TLS was not completed in time: check the network"
    return "the station hung up during TLS: check that it trusts the certificate"
