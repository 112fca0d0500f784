"""The state that a station has last reported about one connector."""

from dataclasses import dataclass

from charger_agent.drivers.contract import ConnectionState

UNAVAILABLE = "it is out of service"
"""The `fault` that stands for the status `Unavailable`. It is a code: journals contain it."""

CAR_IDLE = frozenset({"SuspendedEV", "SuspendedEVSE", "Finishing", "EVConnected", "Idle"})
"""The states, in both versions, of a car that gets no power."""


@dataclass(slots=True, kw_only=True)
class ConnectorState:
    """What a station has reported about a connector. It outlasts sessions."""

    connection: ConnectionState | None = None
    """The last state that the station has reported, or None."""
    fault: str = ""
    """The reason for a fault; empty if there is none."""
    draws_no_power: bool = False
    """Whether the station reports that no power flows although a car is connected."""
    withheld_since_us: int = 0
    """When the station started to report that it withholds power itself; 0 if it does not. [µs
    since 1970]"""
    resumed_at_us: int = 0
    """When the transaction's power last began to flow after a suspension. [µs since 1970]"""
    reported_at_us: int = 0
    """When the station reported the state; 0 if that is only assumed. [µs since 1970]"""
    plugged_at_us: int = 0
    """When the latest cable was seen to come. [µs since 1970]"""
    ev_connected_at_us: int = 0
    """When a transaction of OCPP 2, or a refused one of OCPP 1.6, last showed a connected car.
    [µs since 1970]"""
    failed_at_us: int = 0
    """When the connector was seen to go out of service; 0 if it was not. [µs since 1970]"""
    faulted_at_us: int = 0
    """When the latest fault was reported, even if it is over. [µs since 1970]"""
    is_blocked: bool = False
    """Whether it is out of service only because the station serves a neighbour."""
    begins_full: bool = False
    """Whether the station has reported that the car takes nothing, before the awaited start."""
    is_start_used: bool = False
    """Whether the connected cable is known to have had a transaction."""
    is_idle: bool = False
    """Whether the station reports that no transaction is running here. It overrules the ids of
    guests' and unpaid transactions, and has nothing to do with a car's idle time."""

    def store(self, connection: ConnectionState, *, fault: str, is_idle: bool) -> None:
        """Store what a status message says."""
        self.connection = connection
        self.fault = fault
        self.is_idle = is_idle

    def store_flow(self, *, is_charging: bool) -> None:
        """Store what a transaction's message says about its energy; a fault stays."""
        if is_charging and self.connection is not ConnectionState.FAULTED:
            self.connection = ConnectionState.CHARGING
        elif self.connection is ConnectionState.CHARGING:
            self.connection = ConnectionState.CONNECTED

    def store_car(self, at_us: int) -> None:
        """Store that a transaction has shown a connected car. [µs since 1970]"""
        self.ev_connected_at_us = at_us

    def store_used_start(self) -> None:
        """Store that the connected cable has had a transaction."""
        self.is_start_used = True

    def assume_no_transaction(self) -> None:
        """Store that a transaction is over, although the station has not reported that."""
        self.store_flow(is_charging=False)
        self.is_idle = True

    def forget(self) -> None:
        """Treat the state as unknown until the station reports it again."""
        self.connection = None
        self.fault = ""
        self.reported_at_us = 0
