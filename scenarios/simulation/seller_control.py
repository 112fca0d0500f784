"""Changes the sellers of a simulation, and reads their conditions, also while they are offline."""

from contextlib import suppress

from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.empty_world import EmptyWorld
from scenarios.simulation.errors import PowerLostError
from tangleway.runtime.seller_changes import (
    Conditions,
    SellerChange,
    SellerControl,
    save_change,
)


async def change_seller(world: EmptyWorld, process: AgentProcess, change: SellerChange) -> None:
    """Change a seller at once; one that is offline finds the change in its journal later.

    Raises:
        InputError: The seller cannot make this change.
    """
    world.contacts[process.name] += 1  # Checks skip a site that nobody has contacted.
    if (control := _control_of(process)) is not None:
        with suppress(PowerLostError):  # It has crashed meanwhile, but the change is saved.
            await control.change(change)
    else:
        await save_change(process.journal, process.settings, change)


def conditions_of(process: AgentProcess) -> Conditions | None:
    """Return a seller's present price, limit and closure; None while it is offline."""
    control = _control_of(process)
    return None if control is None or process.is_failing else control.conditions


def saved_change(process: AgentProcess) -> SellerChange:
    """Return the sum of a seller's changes so far."""
    return process.journal.seller_change


def _control_of(process: AgentProcess) -> SellerControl | None:
    runtime = process.runtime
    if runtime is None or process.has_crashed or not runtime.seller_control.is_attached:
        return None
    return runtime.seller_control
