from .copy_mark import (
    COPY_REASONS as COPY_REASONS,
    CopyMark as CopyMark,
    Doubt as Doubt,
    DoubtReason as DoubtReason,
    awaited_validators as awaited_validators,
    longest_ledgers as longest_ledgers,
    note_waiting as note_waiting,
    noted_doubts as noted_doubts,
)
from .data_directory import (
    UNFINISHED as UNFINISHED,
    DataDirectory as DataDirectory,
    check_finished as check_finished,
    keep_log_room as keep_log_room,
    refuse_replaced_ledger as refuse_replaced_ledger,
)
from .database import (
    FAILURES as FAILURES,
    Database as Database,
    DatabasePurpose as DatabasePurpose,
    ReadOnlyDatabase as ReadOnlyDatabase,
    disk_error as disk_error,
    let_go as let_go,
    open_database as open_database,
    opened as opened,
    reason as reason,
)
from .etcd import Etcd as Etcd, EtcdKey as EtcdKey
from .genesis import read_genesis as read_genesis, write_genesis as write_genesis
from .head import HeadWriter as HeadWriter, LedgerHead as LedgerHead, claim_head as claim_head
from .ledger_place import check_place as check_place, note_place as note_place
from .opening import (
    OpenedLedger as OpenedLedger,
    close_state as close_state,
    open_state as open_state,
)
from .port import Stores as Stores
from .postgres_copy_mark import clear_doubts as clear_doubts, read_doubts as read_doubts
from .postgres_database import (
    SERVES as SERVES,
    SILENT_S as SILENT_S,
    PostgresDatabase as PostgresDatabase,
    first_line as first_line,
    lock_holder as lock_holder,
    seize_lock as seize_lock,
    serving_name as serving_name,
)
from .postgres_deadline import connect_with_deadline as connect_with_deadline
from .postgres_opening import (
    open_beside_node as open_beside_node,
    open_for_reading as open_for_reading,
)
from .replay import JoinedEntries as JoinedEntries, join_entries as join_entries
from .standby import StandbyStores as StandbyStores, open_standby as open_standby
from .store_url import (
    StoreAddress as StoreAddress,
    has_ledger as has_ledger,
    noted_store as noted_store,
    parse_store as parse_store,
)
from .stores import open_stores as open_stores
from .tables import (
    BATCH as BATCH,
    BEGINNING as BEGINNING,
    CHECKPOINT as CHECKPOINT,
    INDEX_PAGE as INDEX_PAGE,
    PAYLOAD as PAYLOAD,
)
from .whole_files import (
    make_folder as make_folder,
    whole_file as whole_file,
    write_parts as write_parts,
    write_whole as write_whole,
)
