from .agents import ShownAgent as ShownAgent, activity_of as activity_of
from .alert_rules import (
    RUNNER as RUNNER,
    may_last as may_last,
)
from .alerts import urgency as urgency
from .amounts import (
    count as count,
    money as money,
    money_in_sentence as money_in_sentence,
    price as price,
    quantity as quantity,
    tokens as tokens,
)
from .city import City as City
from .each_second import update_alerts as update_alerts
from .earnings import (
    Earnings as Earnings,
    Owner as Owner,
    OwnSeller as OwnSeller,
)
from .logbook import Level as Level, LogLine as LogLine
from .model import (
    BROKER as BROKER,
    LEDGER as LEDGER,
    RUN as RUN,
    Model as Model,
)
from .purchase_steps import (
    purchase_step_words as purchase_step_words,
)
from .reducer import (
    advance as advance,
    new_model as new_model,
    take as take,
)
from .roster import (
    OWN_CAR as OWN_CAR,
    VALIDATOR as VALIDATOR,
    WELL as WELL,
    RosterRow as RosterRow,
    roster_of as roster_of,
)
from .sessions import (
    Move as Move,
    ShownSession as ShownSession,
    stage as stage,
)
from .sources import (
    ANSWERING as ANSWERING,
    SILENT as SILENT,
    ShownSource as ShownSource,
    SourceState as SourceState,
)
from .tangle import (
    ShownCheckpoint as ShownCheckpoint,
    Tangle as Tangle,
    TransactionStage as TransactionStage,
    Tx as Tx,
)
from .totals import sales_total as sales_total, unreported_sellers as unreported_sellers
