"""Reads a meter at the grid connection by HTTP, for example from HomeWizard or Shelly."""

import asyncio
from collections.abc import Callable
from http.client import HTTPException
from typing import Annotated

import msgspec

from ledger_core import RefusedError, UnavailableError
from tangleway.capacity.building_load import MeterPower
from tangleway.capacity.drivers import ConnectionSetup
from tangleway.capacity.reported_power import PowerOptions, ReportedPower
from tangleway.devices import HttpClient
from tangleway.runtime import driver_options
from tangleway.settings import without_secrets


class HttpMeterOptions(PowerOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The meter's own options."""

    url: Annotated[str, msgspec.Meta(pattern=r"^https?://")]
    """The URL at which the meter reports its values."""
    every_s: Annotated[float, msgspec.Meta(ge=1, le=60)] = 5.0
    """The interval between two readings. [real s]"""


class HttpMeter:
    """A meter that is read by HTTP.

    Args:
        setup: The driver's setup; its options are `HttpMeterOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: ConnectionSetup) -> None:
        self._options = driver_options(setup.options, HttpMeterOptions, driver="http")
        self._clock = setup.clock
        self._log = setup.log
        self._client = HttpClient(setup.clock)
        self._reported = ReportedPower(self._options, setup.log)
        self.reported_phases = len(set(self._options.phase_paths))
        """The number of phases that it reads; 0 if it reads only their sum."""

    async def run(self, receive: Callable[[MeterPower], None]) -> None:
        """Report each value until cancelled."""
        logged = ""
        while True:
            try:
                report = await asyncio.to_thread(self._client.read, self._options.url)
            except (OSError, HTTPException, UnavailableError, RefusedError) as error:
                reason = without_secrets(str(error) or repr(error))
                if reason != logged:
                    self._log.warning("the meter does not answer", reason=reason)
                logged = reason
            else:
                logged = ""
                power_w = self._reported.power_w(report)
                if power_w is not None:
                    receive(power_w)
            await self._clock.sleep(self._options.every_s)
