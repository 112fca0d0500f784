from .changes import (
    PACKED_SIZE_MAX as PACKED_SIZE_MAX,
    follow_changes as follow_changes,
    former_logs as former_logs,
    is_same_policy as is_same_policy,
    pack_changes as pack_changes,
    read_change as read_change,
    read_changes as read_changes,
    save_change as save_change,
    unpack_changes as unpack_changes,
)
from .checkpoint_store import (
    CheckpointRole as CheckpointRole,
    CheckpointStore as CheckpointStore,
    notes_in_file as notes_in_file,
    read_notes as read_notes,
    stored_notes as stored_notes,
)
from .evidence import CLOSING as CLOSING, EvidenceQuery as EvidenceQuery, LogEvidence as LogEvidence
from .known_policies import known_policy as known_policy
from .notary import (
    CHECKPOINT_EVERY_S as CHECKPOINT_EVERY_S,
    HEARTBEAT_EVERY_S as HEARTBEAT_EVERY_S,
    CheckpointDraft as CheckpointDraft,
    Notary as Notary,
    Pending as Pending,
)
from .policies import (
    PolicySettings as PolicySettings,
    policy_from as policy_from,
    policy_settings as policy_settings,
    read_policy as read_policy,
    write_policy as write_policy,
)
from .restore_guard import ALL_WITHIN_US as ALL_WITHIN_US, OldCopyGuard as OldCopyGuard
from .start_proofs import START_ID_SIZE as START_ID_SIZE, sign_start as sign_start
from .tree import Tree as Tree
