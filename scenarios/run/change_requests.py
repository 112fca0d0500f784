"""Takes the changes that a run's dashboards ask for, at a socket in the run's folder.

Only the user who has started the run can open the socket. A request is a row of the scenario's list
`change` as JSON, without `at_s`. The answer is the reason for a refusal, or an empty text.
"""

import asyncio
import math
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, suppress
from pathlib import Path
from typing import Any

import msgspec
import structlog
from msgspec.structs import replace

from ledger_core import InputError
from scenarios.run.cast import Cast
from scenarios.run.live_changes import LiveChanges
from scenarios.schema.document import Must
from scenarios.schema.loading import check_live, with_change
from scenarios.schema.probable_mistakes import change_warnings
from scenarios.schema.timeline import clock_zone
from tangleway.basics.private_files import write_private
from tangleway.dashboard import CHANGES_SOCKET, STEERED_FILE
from tangleway.runtime import SystemClock
from tangleway.runtime.links import serve_operator_socket
from tangleway.settings import dump


class ChangeRequests:
    """Checks each request as the scenario's loader would, and adds it to the run.

    Args:
        file: The scenario's file, for messages and the user's own functions.
        warn: Is called with a subject and a text for each probable mistake.
    """

    def __init__(
        self, cast: Cast, changes: LiveChanges, *, file: Path, warn: Callable[[str, str], None]
    ) -> None:
        self._cast = cast
        self._changes = changes
        self._file = file
        self._warn = warn
        self._saving = asyncio.Lock()

    def serving(self) -> AbstractAsyncContextManager[None]:
        """Accept requests during an `async with` block."""
        path = self._cast.folder / CHANGES_SOCKET
        log = structlog.get_logger()
        return serve_operator_socket(path, self._answer, clock=SystemClock(), log=log)

    async def _answer(self, question: bytes, _user: int) -> bytes:
        try:
            self._add(msgspec.json.decode(question, type=dict[str, Any]))
        except (InputError, msgspec.DecodeError) as error:
            return msgspec.json.encode(str(error))
        async with self._saving:
            await asyncio.to_thread(self._save_scenario)
        return msgspec.json.encode("")

    def _add(self, keys: dict[str, Any]) -> None:
        if not self._changes.is_open:
            raise InputError("the run is ending: start it again to change it")
        before = self._cast.scenario
        row = keys | {"at_s": max(0, math.ceil(self._changes.now_s))}
        zone = clock_zone({"begins_at": before.begins_at, "time_zone": before.time_zone})
        scenario = with_change(before, row, path=self._file, zone=zone)
        check_live(scenario)

        self._cast.scenario = replace(scenario, must=Must())  # It describes the town as written.
        self._changes.plan(scenario.change[-1])
        for number, warning in enumerate(change_warnings(scenario, row), 1):
            self._warn(f"change {len(scenario.change)}, warning {number}", warning)

    def _save_scenario(self) -> None:
        with suppress(OSError):  # The run does not depend on this file.
            write_private(self._cast.folder / STEERED_FILE, dump(self._cast.scenario).encode())
