"""Gives a station back: without the agent's profiles, and with the settings that it had before."""

from charger_agent.drivers.contract import Released
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.limits.charging_profiles import (
    DEFAULT_ID,
    GUARD_ID,
    LIMIT_ID,
    MAXIMUM_ID,
)
from charger_agent.drivers.ocpp.station import Station
from tangleway.runtime import DriverRefusedError


async def release_connector(station: Station, connector: Connector) -> Released:
    """Remove the agent's profiles from a connector; with the last one, restore the settings.

    Raises:
        DriverSilentError: The station is offline, or does not answer.
    """
    connector.is_released = True
    station.is_released = all(each.is_released for each in station.connectors.values())
    if station.is_released:
        station.provisioning.start()  # This ends a configuration that is under way.

    cleared = []
    kept = []
    for profile in (
        LIMIT_ID + connector.number,
        DEFAULT_ID + connector.number,
        GUARD_ID + connector.number,
        *station.old_profiles,
    ):
        try:
            cleared += [profile] if await station.clear_profile(profile) else []
        except DriverRefusedError:
            # Only the default stops the power, and a station without profiles has none.
            has_profiles = station.features.offers_limits or station.takes_limits
            is_default = profile == DEFAULT_ID + connector.number and has_profiles
            if is_default and not await station.limits.defaults.lift_default(connector):
                kept += [] if station.limits.profiles.are_unsupported else [profile]
    if not kept:
        connector.possible_limits.clear()
        await connector.possible_limits.save()

    originals = await station.originals.load() if station.is_released else {}
    refused = await station.change_settings(originals)
    if originals:
        await station.originals.replace({key: originals[key] for key in refused})
    return Released(
        cleared_profiles=tuple(cleared),
        kept_profiles=tuple(kept),
        restored={key: value for key, value in originals.items() if key not in refused},
        refused={key: originals[key] for key in sorted(refused)},
        is_from_earlier_release=MAXIMUM_ID in cleared,
    )
