from .client import (
    AcceptedEvent as AcceptedEvent,
    Account as Account,
    AlarmEvent as AlarmEvent,
    Answer as Answer,
    CheckpointEvent as CheckpointEvent,
    Event as Event,
    FinalEvent as FinalEvent,
    Finality as Finality,
    HoldStatus as HoldStatus,
    LedgerClient as LedgerClient,
    LostEvents as LostEvents,
    NodeInfo as NodeInfo,
    RefusedEvent as RefusedEvent,
    Transaction as Transaction,
    Watcher as Watcher,
)
from .cosigning import read_policy as read_policy, write_policy as write_policy
from .errors import (
    CheckpointMismatchError as CheckpointMismatchError,
    DivergedError as DivergedError,
    LogWriteError as LogWriteError,
    NodeClosedError as NodeClosedError,
    NodeSilentError as NodeSilentError,
    PrivateError as PrivateError,
    PrunedError as PrunedError,
    WrongClockError as WrongClockError,
)
from .protocol import (
    AcceptedHeader as AcceptedHeader,
    AlarmHeader as AlarmHeader,
    EventHeader as EventHeader,
    FinalHeader as FinalHeader,
    MetricsHeader as MetricsHeader,
    RefusedHeader as RefusedHeader,
)
from .settings import (
    FollowedNode as FollowedNode,
    NodeSettings as NodeSettings,
    PruneSettings as PruneSettings,
    ValidatorSettings as ValidatorSettings,
)
from .store import read_genesis as read_genesis, write_genesis as write_genesis
