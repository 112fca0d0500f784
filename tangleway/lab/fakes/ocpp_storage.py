"""Keeps the state of a fake OCPP station in a file, so that its cars outlast its process."""

from contextlib import suppress
from pathlib import Path

import msgspec

from tangleway.basics.whole_files import write_whole
from tangleway.lab.fakes.controls import DEMAND_W
from tangleway.lab.fakes.device import FakeDevice
from tangleway.lab.fakes.ocpp_profiles import Profile
from tangleway.lab.fakes.ocpp_station import ConnectorGrant, FakeStation, FakeTransaction

FIRST_SAMPLE_S = 10.0
"""Time from a restart to the first meter value of a transaction that goes on. [simulated s]"""


class _Connector(msgspec.Struct, frozen=True, kw_only=True):
    is_plugged: bool
    energy_wh: int
    authorisation: ConnectorGrant | None
    transaction: FakeTransaction | None


class _Station(msgspec.Struct, frozen=True, kw_only=True):
    protocol: str
    connectors: dict[int, _Connector]
    profiles: list[Profile]


class StationStorage:
    """The file of a station that does not run yet; the station gets the state in it.

    The station's clock must have the same epoch in each process. A file that cannot be read counts
    as an empty one.
    """

    def __init__(self, station: FakeDevice, file: Path) -> None:
        assert isinstance(station, FakeStation), "only OCPP stations have this state"
        self._station = station
        self._file = file
        self._saved = b""
        with suppress(OSError, msgspec.DecodeError):
            self._restore(msgspec.msgpack.decode(file.read_bytes(), type=_Station))

    def save(self) -> None:
        """Write the state if it has changed."""
        station = self._station
        connectors = {
            number: _Connector(
                is_plugged=each.outlet.is_plugged,
                energy_wh=each.energy_wh(),
                authorisation=each.authorisation,
                transaction=each.transaction,
            )
            for number, each in station.connectors.items()
        }
        content = msgspec.msgpack.encode(
            _Station(protocol=station.protocol, connectors=connectors, profiles=station.profiles)
        )
        if content != self._saved:
            with suppress(OSError):  # The site reports a full disk.
                write_whole(self._file, content)
                self._saved = content

    def _restore(self, saved: _Station) -> None:
        station = self._station
        if saved.protocol != station.protocol:
            return
        station.profiles = saved.profiles
        now_s = station.clock.story_s()
        for number in saved.connectors.keys() & station.connectors.keys():
            connector = station.connectors[number]
            state = saved.connectors[number]
            connector.outlet.reset_register(state.energy_wh)
            if state.is_plugged:
                connector.outlet.plug_in(DEMAND_W)
            connector.authorisation = state.authorisation
            connector.transaction = state.transaction
            if state.transaction is not None:  # The station's clock is not set yet.
                state.transaction.next_sample_s = now_s + FIRST_SAMPLE_S
            connector.last_points = connector.points()
            connector.apply_profiles(station.profiles, now_s)
