"""The settings of a station and its connectors."""

from collections.abc import Mapping
from typing import Annotated, Any, Literal

import msgspec
from structlog.typing import FilteringBoundLogger

from charger_agent.drivers.ocpp.connection.certificate import ServerCertificate
from tangleway.runtime import UnknownDriverError, driver_options
from tangleway.settings import SettingsError, read_password

IDENTITY_LENGTH_MAX = 48
"""Maximum length of a station's identity in OCPP 2.0.1. [characters]"""


class OcppOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of an outlet whose station uses OCPP.

    Raises:
        ValueError: Two of the settings contradict each other.
    """

    station: Annotated[str, msgspec.Meta(min_length=1, max_length=IDENTITY_LENGTH_MAX)]
    """The station's identity, the last part of the address to which it connects."""
    connector: Annotated[int, msgspec.Meta(ge=1, le=100)] = 1
    """The number of the outlet's connector (2.0.1: its EVSE) in the station."""
    listen: str
    """The address to which stations connect, without the identity: `ws://host:port/path`, or
    `wss://` with TLS. If it is left out, it is `ws://127.0.0.1:9016/ocpp` for `ocpp16`, and
    `ws://127.0.0.1:9201/ocpp` for `ocpp201`."""
    password: str = ""
    """The station's password (HTTP Basic), its `AuthorizationKey`."""
    password_file: str = ""
    """The file that contains the password, instead of `password`."""
    certificate: str = ""
    """For `wss`: the file with the certificate and its chain."""
    certificate_key: str = ""
    """For `wss`: the file with the certificate's key."""
    phases: Literal[0, 1, 3, "dc"] = 0
    """The number of connected phases, 1 or 3. An outlet below 11 kW needs it, unless `site_phases`
    is 1. `dc` is for direct current, which all outlets above 44 kW give."""
    rate_unit: Literal["", "A", "W"] = ""
    """The unit of limits; empty for the unit that the station supports, or amperes if it supports
    both."""
    limits: Literal["", "default", "none"] = ""
    """How power limits are sent. By default, in a way that the station accepts. With `none`, no
    limits are sent, and the power is only switched on and off. `default` is for stations that
    accept a `TxProfile`, but follow only a `TxDefaultProfile`."""
    id_tag: Annotated[str, msgspec.Meta(max_length=20)] = ""
    """The tag with which the station is asked to start, if it only accepts registered ones; empty
    to use a new token for each session."""
    plug_in_s: Annotated[float, msgspec.Meta(ge=0, le=1_800)] = 0.0
    """How long a session waits for the cable after the station has agreed to start; 0 for the time
    that the station reports, or one minute. [s]"""
    sample_s: Annotated[int, msgspec.Meta(ge=1, le=900)] = 10
    """The wanted interval of meter values. [s]"""
    meter_step_wh: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 1
    """The step of the station's energy register. With 1, the agent measures the real step during
    sales. [Wh]"""
    heartbeat_s: Annotated[int, msgspec.Meta(ge=1, le=86_400)] = 300
    """The wanted interval of heartbeats. [s]"""
    forward: str = ""
    """The operator's own back end, `ws://` or `wss://` without the identity. It gets all messages,
    and decides about tags that are not Tangleway's. Empty for none."""
    forward_password: str = ""
    """The station's password at the back end."""
    forward_password_file: str = ""
    """The file that contains this password, instead of `forward_password`."""
    forward_read_only: bool = True
    """Whether the back end only receives messages. Its requests to the station are then refused."""
    forward_id_tag: Annotated[str, msgspec.Meta(max_length=20)] = ""
    """The tag under which the back end sees all of Tangleway's sessions. If it is empty, the back
    end sees each session's own token."""
    kiosk: str = ""
    """The socket of the site's kiosk, which buys for holders of RFID cards and for cars that
    identify themselves. Empty for none."""
    starts_once: bool = False
    """Whether the station starts no second transaction until the cable is unplugged. The end of a
    sale then only pauses the transaction, so that another payer can take over. If that is not
    possible, the next sale takes the connector out of service and back. Without this option, the
    site learns it from the first start that fails."""
    contact_after_s: Annotated[float, msgspec.Meta(ge=0, le=3_600)] = 5.0
    """How long to wait after a station has connected before reading its configuration, unless a
    session needs it earlier. [s]"""

    def __post_init__(self) -> None:
        if ":" in self.station:
            raise ValueError("a station's identity must not contain a colon")
        if not self.listen.startswith(("ws://", "wss://")):
            raise ValueError("listen must be ws://host:port/path, or wss:// with a certificate")
        if self.forward and not self.forward.startswith(("ws://", "wss://")):
            raise ValueError("forward must be ws://host:port/path or wss://host:port/path")
        if self.listen.startswith("wss://") != bool(self.certificate):
            raise ValueError("wss:// needs a certificate, and ws:// must not have one")

    def secret(self) -> str:
        """Return the password, or an empty text if there is none.

        Raises:
            UnknownDriverError: The password's file cannot be read.
        """
        return _read_secret(self.password_file) if self.password_file else self.password

    def forward_secret(self) -> str:
        """Return the password for the back end, or an empty text if there is none.

        Raises:
            UnknownDriverError: The password's file cannot be read.
        """
        file = self.forward_password_file
        return _read_secret(file) if file else self.forward_password

    def tls(self, log: FilteringBoundLogger) -> ServerCertificate | None:
        """Return the certificate, or None for `ws`."""
        if not self.certificate:
            return None
        return ServerCertificate(self.certificate, self.certificate_key or self.certificate, log)


def _read_secret(file: str) -> str:
    try:
        return read_password(file)
    except SettingsError as error:
        raise UnknownDriverError("ocpp", reason=str(error), known=()) from error


def read_options(driver: str, options: Mapping[str, Any], *, listen: str) -> OcppOptions:
    """Return an outlet's settings.

    Args:
        driver: The driver's name, for the error message.
        options: The table in the settings.
        listen: The default address to which stations connect.

    Raises:
        UnknownDriverError: The settings are invalid.
    """
    return driver_options({"listen": listen} | dict(options), OcppOptions, driver=driver)
