from . import rules as rules
from .amounts import (
    SUPPLY_MAX as SUPPLY_MAX,
    TOKEN as TOKEN,
    format_amount as format_amount,
    format_price as format_price,
    parse_amount as parse_amount,
)
from .currencies import (
    TOKENS as TOKENS,
    Currency as Currency,
    currency_called as currency_called,
)
from .engine_choice import (
    RECHECK_EVERY as RECHECK_EVERY,
    TABLE_BYTES as TABLE_BYTES,
    EngineChoice as EngineChoice,
    EngineName as EngineName,
    engine_in_use as engine_in_use,
    judging_in_use as judging_in_use,
    remembered_signatures as remembered_signatures,
    use_engine as use_engine,
    use_judging as use_judging,
)
from .engines.plain_batch import SMALL_BATCH_MAX as SMALL_BATCH_MAX
from .errors import (
    AmountError as AmountError,
    CheckFailedError as CheckFailedError,
    CheckpointFormatError as CheckpointFormatError,
    DamagedError as DamagedError,
    DamagedFrontierError as DamagedFrontierError,
    EngineError as EngineError,
    EngineMissingError as EngineMissingError,
    GenesisError as GenesisError,
    InclusionError as InclusionError,
    InputError as InputError,
    KeyFormatError as KeyFormatError,
    MalformedRecordError as MalformedRecordError,
    NoteFormatError as NoteFormatError,
    NoteSignatureError as NoteSignatureError,
    PolicyError as PolicyError,
    ReceiptError as ReceiptError,
    ReceiptFormatError as ReceiptFormatError,
    RefusedError as RefusedError,
    SnapshotFormatError as SnapshotFormatError,
    TanglewayError as TanglewayError,
    UnavailableError as UnavailableError,
    UntrustedLogError as UntrustedLogError,
)
from .holds import Hold as Hold
from .keys import (
    KeyPair as KeyPair,
    accounts_of_curve_key as accounts_of_curve_key,
    curve_public_key as curve_public_key,
    is_account_key as is_account_key,
    verify_signature as verify_signature,
)
from .ledger import Ledger as Ledger
from .limits import BATCH_MAX as BATCH_MAX, CLOCK_SKEW_MAX_US as CLOCK_SKEW_MAX_US, WINDOW as WINDOW
from .money_texts import (
    currency_in_use as currency_in_use,
    format_cost as format_cost,
    format_money as format_money,
    format_sum as format_sum,
    money_noun as money_noun,
    use_currency as use_currency,
    using_currency as using_currency,
)
from .proofs.checkpoints import (
    Checkpoint as Checkpoint,
    cosign as cosign,
    cosigned_at_s as cosigned_at_s,
    log_key as log_key,
    network_origin as network_origin,
    open_checkpoint as open_checkpoint,
    sign_checkpoint as sign_checkpoint,
    validator_key as validator_key,
    verify_cosignature as verify_cosignature,
)
from .proofs.merkle import Frontier as Frontier, node_hash as node_hash
from .proofs.merkle_proofs import (
    inclusion_proof as inclusion_proof,
    root_at as root_at,
    verify_inclusion as verify_inclusion,
)
from .proofs.notes import (
    SIGNATURES_MAX as SIGNATURES_MAX,
    Note as Note,
    NoteSignature as NoteSignature,
    VerifierKey as VerifierKey,
    base64_text as base64_text,
    from_base64 as from_base64,
    from_decimal as from_decimal,
)
from .proofs.policies import (
    SNAPSHOT_EVERY as SNAPSHOT_EVERY,
    CosignedCheckpoint as CosignedCheckpoint,
    Policy as Policy,
    check_checkpoint as check_checkpoint,
    quorum_size as quorum_size,
    verify_checkpoint as verify_checkpoint,
)
from .proofs.policy_changes import (
    PolicyChange as PolicyChange,
    PolicyTerm as PolicyTerm,
    check_by_terms as check_by_terms,
    has_signed_change as has_signed_change,
    policy_terms as policy_terms,
    sign_policy_change as sign_policy_change,
)
from .proofs.receipts import (
    Receipt as Receipt,
    VerifiedReceipt as VerifiedReceipt,
    verify_receipt as verify_receipt,
)
from .proofs.snapshot_notes import (
    SnapshotHead as SnapshotHead,
    has_signed_snapshot as has_signed_snapshot,
    sign_snapshot as sign_snapshot,
    snapshot_signatures as snapshot_signatures,
    verify_snapshot_note as verify_snapshot_note,
)
from .proofs.snapshots import (
    Snapshot as Snapshot,
    snapshot_size_max as snapshot_size_max,
)
from .proofs.tiles import (
    CHECKPOINT_PATH as CHECKPOINT_PATH,
    TILE_HEIGHT as TILE_HEIGHT,
    TILE_WIDTH as TILE_WIDTH,
    Tile as Tile,
    entry_bundle as entry_bundle,
    parse_entry_bundle as parse_entry_bundle,
    read_from_tiles as read_from_tiles,
)
from .record_form import (
    EMPTY_ROOT as EMPTY_ROOT,
    HASH_SIZE as HASH_SIZE,
    ID_SIZE as ID_SIZE,
    RECORD_SIZE as RECORD_SIZE,
    SIGNED_SIZE as SIGNED_SIZE,
    VERSION as VERSION,
    ZERO as ZERO,
    Kind as Kind,
    id_of_record as id_of_record,
)
from .records import (
    RECORD as RECORD,
    Bytes as Bytes,
    Records as Records,
    parse_records as parse_records,
    record_ids as record_ids,
    signed_parts as signed_parts,
)
from .rules import apply_one as apply_one
from .signatures import verify_batch as verify_batch
from .sodium_check import check_libsodium as check_libsodium
from .state import PlainLedger as PlainLedger
from .tips import Chance as Chance, TipPool as TipPool
from .transactions import (
    data as data,
    genesis as genesis,
    hold as hold,
    reclaim as reclaim,
    release as release,
    settle as settle,
    transfer as transfer,
)
from .verdicts import Verdict as Verdict
