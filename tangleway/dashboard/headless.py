"""The dashboard's data without its screen, for commands that print this data.

Textual is not loaded.
"""

from tangleway.dashboard.activity_lines import ChangeLines
from tangleway.dashboard.errors import RecordingError
from tangleway.dashboard.feeds import BrokerTarget, LedgerTarget, Targets, targets_of
from tangleway.dashboard.listening import ObservationHandler, Wanted, collect, listen, relate
from tangleway.dashboard.live_viewer import LiveViewer
from tangleway.dashboard.model import (
    Model,
    Owner,
    OwnSeller,
    ShownSession,
    count,
    purchase_step_words,
)
from tangleway.dashboard.model.purchase_words import PurchaseFacts, entry_words, purchase_steps
from tangleway.dashboard.observed import AgentNews, Observation, write_line
from tangleway.dashboard.plain_lines import line_of
from tangleway.dashboard.recording import Recorder, Recording
from tangleway.dashboard.replaying import ReplayViewer
from tangleway.dashboard.status import is_live, is_sound, status_of
from tangleway.dashboard.status_document import Status
from tangleway.dashboard.summary import summary
from tangleway.negotiation import quantity

__all__ = [
    "AgentNews",
    "BrokerTarget",
    "ChangeLines",
    "LedgerTarget",
    "LiveViewer",
    "Model",
    "Observation",
    "ObservationHandler",
    "OwnSeller",
    "Owner",
    "PurchaseFacts",
    "Recorder",
    "Recording",
    "RecordingError",
    "ReplayViewer",
    "ShownSession",
    "Status",
    "Targets",
    "Wanted",
    "collect",
    "count",
    "entry_words",
    "is_live",
    "is_sound",
    "line_of",
    "listen",
    "purchase_step_words",
    "purchase_steps",
    "quantity",
    "relate",
    "status_of",
    "summary",
    "targets_of",
    "write_line",
]
