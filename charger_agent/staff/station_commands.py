"""The commands for OCPP stations: `unlock`, `reset` and `messages`."""

import msgspec

from charger_agent.staff.messages import SiteCommand, SiteReply
from charger_agent.staff.running_site import RunningSite, one_of
from charger_agent.staff.sale_commands import stop
from charger_agent.staff.station_controls import StationControls
from ledger_core import InputError, RefusedError, TanglewayError, UnavailableError


async def unlock(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Ask a station to release a cable. Its sale is stopped first, as OCPP 2.0.1 requires."""
    outlet = site.outlet(command.target)
    calls = _calls_of(site, outlet.name, wanted="unlock a cable")
    _check_online(calls)
    stopped = "" if site.sale_at(outlet) is None else f"{(await stop(site, command)).text}; "
    try:
        answer = await calls.unlock()
    except TanglewayError as error:
        return SiteReply(text=f"{stopped}{error}", exit_code=error.exit_code)
    return _reply(calls, answer, done="Unlocked", before=stopped)


async def reset(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Ask a station to restart."""
    calls = _station(site, command.target, wanted="restart its device")
    _check_online(calls)
    return _reply(calls, await calls.reset(is_hard=command.hard), done="Accepted")


async def messages(site: RunningSite, command: SiteCommand) -> SiteReply:
    """Return a station's latest frames, with ids and passwords masked."""
    calls = _station(site, command.target, wanted="show OCPP messages")
    facts = {"station": calls.identity, "frames": msgspec.to_builtins(calls.frames())}
    return SiteReply(text=f"station {calls.identity}", facts=facts)


def _check_online(calls: StationControls) -> None:
    if not calls.is_online:
        raise UnavailableError(
            f"station {calls.identity!r} is offline, so nothing was done: check its power and"
            " network"
        )


def _reply(calls: StationControls, answer: str, *, done: str, before: str = "") -> SiteReply:
    return SiteReply(
        text=f"{before}station {calls.identity} answered {answer}",
        exit_code=0 if answer.startswith((done, "Scheduled")) else RefusedError.exit_code,
        facts={"station": calls.identity, "answer": answer},
    )


def _station(site: RunningSite, name: str, *, wanted: str) -> StationControls:
    """Return the station that a command names, by its own name or by one of its outlets."""
    outlets = {each.identity: outlet for outlet, each in site.stations.items()}
    if name not in outlets and name not in site.seller.site.outlets:
        advice = f"choose {one_of(list(outlets))}" if outlets else "this site has no OCPP station"
        raise InputError(f"there is no station {name!r}: {advice}")
    return _calls_of(site, outlets.get(name, name), wanted=wanted)


def _calls_of(site: RunningSite, outlet: str, *, wanted: str) -> StationControls:
    if outlet not in site.stations:
        raise RefusedError(
            f"the driver {site.settings.outlet(outlet).driver} of outlet {outlet} cannot {wanted}:"
            " only OCPP stations can, so use the device's own app or page"
        )
    return site.stations[outlet]
