"""Steers a run with real processes, through its runner's socket in the run's folder."""

import asyncio
from collections.abc import Mapping
from pathlib import Path

import msgspec

from ledger_core import InputError, UnavailableError
from tangleway.basics.whole_files import whole_file
from tangleway.dashboard.run_files import CHANGES_SOCKET, STEERED_FILE
from tangleway.dashboard.steering import Ability
from tangleway.runtime.errors import PeerUnreachableError

ANSWER_TIMEOUT_S = 30.0
"""How long a runner may take to check a change: about a second with a large map. [s]"""

SIMULATE = "use tangleway simulate --watch SCENARIO"

TIME_REFUSALS = {
    Ability.PAUSE: f"real processes cannot pause, so only the screen stands still: {SIMULATE}",
    Ability.SPEED: f"real processes keep their --speed: to change it meanwhile, {SIMULATE}",
    Ability.SEEK: f"real processes cannot go to another time: wait for the replay, or {SIMULATE}",
}

NOT_RUNNING = "the scenario is not running: it takes changes from its start until its last car"


class RunSteering:
    """The `Steering` of a live run.

    Args:
        folder: The run's folder.
    """

    def __init__(self, folder: Path) -> None:
        self._socket = folder / CHANGES_SOCKET
        self._scenario_file = folder / STEERED_FILE

    def refusal(self, ability: Ability) -> str:
        """See `Steering`."""
        if ability is Ability.CHANGE:
            return "" if self._socket.exists() else NOT_RUNNING
        if ability is Ability.SAVE:
            return "" if self._scenario_file.exists() else "nothing to save: change the town first"
        return TIME_REFUSALS[ability]

    async def change(self, row: Mapping[str, object]) -> None:
        """See `Steering`."""
        from tangleway.runtime.links import ask_agent_async  # It loads structlog; viewers do not.

        if reason := self.refusal(Ability.CHANGE):
            raise InputError(reason)
        question = msgspec.json.encode(row)
        try:
            answer = await ask_agent_async(self._socket, question, within_s=ANSWER_TIMEOUT_S)
        except PeerUnreachableError as error:
            raise UnavailableError(
                "the run has not answered: look for the change in the log before you repeat it"
            ) from error
        if reason := msgspec.json.decode(answer, type=str):
            raise InputError(reason)

    async def save(self, path: Path) -> None:
        """See `Steering`."""
        if reason := self.refusal(Ability.SAVE):
            raise InputError(reason)
        try:
            await asyncio.to_thread(self._copy_scenario, path)
        except OSError as error:
            raise InputError(
                f"{path} cannot be written ({error.strerror}): choose another file"
            ) from error

    def _copy_scenario(self, path: Path) -> None:
        with whole_file(path) as file:
            file.write(self._scenario_file.read_bytes())
