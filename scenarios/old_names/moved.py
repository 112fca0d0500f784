"""Names that this package offers, and that lower packages define now."""

from tangleway.basics.private_files import FOLDER_MODE
from tangleway.supervision.child import Part
from tangleway.supervision.errors import ProcessFailedError, ScenarioPortError
from tangleway.supervision.events import (
    LieFound,
    NodeTookOver,
    ProcessDied,
    ProcessEnded,
    ProcessReady,
    ProcessRestarts,
)
from tangleway.supervision.keeper import Keeper
from tangleway.supervision.ports import choose_ports
from tangleway.wallet.funding import FundingError, Grant, fund

__all__ = [
    "FOLDER_MODE",
    "FundingError",
    "Grant",
    "Keeper",
    "LieFound",
    "NodeTookOver",
    "Part",
    "ProcessDied",
    "ProcessEnded",
    "ProcessFailedError",
    "ProcessReady",
    "ProcessRestarts",
    "ScenarioPortError",
    "choose_ports",
    "fund",
]
