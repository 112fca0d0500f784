"""The controls of fake devices, and the commands that people type to use them.

`charger_controls` are common to all chargers; devices add their own.
"""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence

from tangleway.lab.fakes.device import Control, Reporter
from tangleway.lab.fakes.errors import FakeOptionError
from tangleway.lab.fakes.outlet_physics import OutletPhysics

DEMAND_W = 11_000
"""Power that a car asks for by default. [W]"""

Link = Callable[[bool], None]
"""Cuts the device's connection, or lets it reconnect."""


def charger_controls(
    outlet: OutletPhysics, *, changed: Callable[[], None], link: Link
) -> dict[str, Control]:
    """Return the controls that all fake chargers have.

    Args:
        outlet: The simulated outlet.
        changed: Is called after each change, so that the device reports it.
        link: Cuts the device's connection, or lets it reconnect.
    """

    async def plug(words: Sequence[str]) -> None:
        outlet.plug_in(_parse_watts(words), needs_wh=_parse_needed_wh(words))
        changed()

    async def unplug(words: Sequence[str]) -> None:
        _refuse_arguments(words)
        outlet.unplug()
        changed()

    async def fault(words: Sequence[str]) -> None:
        outlet.break_down(" ".join(words) or "ground failure")
        changed()

    async def repair(words: Sequence[str]) -> None:
        _refuse_arguments(words)
        outlet.repair()
        changed()

    return {
        "plug": Control("plug [WATTS [WATT-HOURS]]", plug),
        "unplug": Control("unplug", unplug),
        "fault": Control("fault [REASON]", fault),
        "repair": Control("repair", repair),
        **link_controls(link),
    }


def link_controls(link: Link) -> dict[str, Control]:
    """Return the controls that cut and restore a fake device's connection."""

    async def cut(words: Sequence[str]) -> None:
        _refuse_arguments(words)
        link(False)

    async def join(words: Sequence[str]) -> None:
        _refuse_arguments(words)
        link(True)

    return {"cut": Control("cut", cut), "join": Control("join", join)}


def usage(controls: Mapping[str, Control]) -> str:
    """Return all commands in one line."""
    return ", ".join(control.usage for control in controls.values())


async def obey(line: str, controls: Mapping[str, Control]) -> None:
    """Run the command in one line; ignore an empty one.

    Raises:
        FakeOptionError: The device does not know the command.
    """
    first, *words = line.split() or [""]
    if not first:
        return
    control = controls.get(first)
    if control is None:
        raise FakeOptionError(f"{first!r} is not a command: type {usage(controls)}")
    await control.act(words)


async def obey_lines(
    lines: AsyncIterator[str], controls: Mapping[str, Control], tell: Reporter
) -> None:
    """Run commands line by line, and report errors.

    Args:
        lines: The typed lines.
        controls: The device's controls.
        tell: Is called with each error message.
    """
    async for line in lines:
        try:
            await obey(line, controls)
        except FakeOptionError as error:
            tell(str(error))


def whole_number(word: str, what: str) -> int:
    """Parse a word as a whole number that is 0 or more.

    Raises:
        FakeOptionError: The word is not a number.
    """
    if not word.isascii() or not word.isdigit():
        raise FakeOptionError(f"{word!r} is not a {what}: type a whole number")
    return int(word)


def _parse_watts(words: Sequence[str]) -> int:
    return whole_number(words[0], "number of watts") if words else DEMAND_W


def _parse_needed_wh(words: Sequence[str]) -> int | None:
    return whole_number(words[1], "number of watt-hours") if len(words) > 1 else None


def _refuse_arguments(words: Sequence[str]) -> None:
    if words:
        raise FakeOptionError(
            f"this command needs nothing else: type it again without {' '.join(words)!r}"
        )
