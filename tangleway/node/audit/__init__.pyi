from .auditor import audit as audit
from .balances import stored_balances as stored_balances
from .checkpoints import (
    AuditFinding as AuditFinding,
    check_root as check_root,
    check_signatures as check_signatures,
)
from .inspection import Inspector as Inspector, engine_for as engine_for
from .receipts import (
    find_ledger as find_ledger,
    stored_receipt as stored_receipt,
    stored_root as stored_root,
)
from .stored_ledger import (
    open_log as open_log,
    read_checkpoints as read_checkpoints,
    stored_facts as stored_facts,
)
