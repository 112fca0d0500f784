from . import terminal as terminal
from .drawing.streets import (
    Streets as Streets,
)
from .observed import (
    AgentNews as AgentNews,
    AlarmRaised as AlarmRaised,
    ChangeMade as ChangeMade,
    MapPoint as MapPoint,
    Observation as Observation,
    ProcessChanged as ProcessChanged,
    RunBegan as RunBegan,
    RunClockStarted as RunClockStarted,
    RunEnded as RunEnded,
    RunTotals as RunTotals,
    RunWarning as RunWarning,
    StepBegan as StepBegan,
    read_line as read_line,
    write_line as write_line,
)
from .run_files import (
    CARD_FILE as CARD_FILE,
    CHANGES_SOCKET as CHANGES_SOCKET,
    HAPPENINGS_FILE as HAPPENINGS_FILE,
    RECORDING_FILE as RECORDING_FILE,
    STEERED_FILE as STEERED_FILE,
    RunCard as RunCard,
    newest_run as newest_run,
    read_card as read_card,
    state_folder as state_folder,
    write_card as write_card,
)
from .terminal_check import (
    terminal_trouble as terminal_trouble,
)
