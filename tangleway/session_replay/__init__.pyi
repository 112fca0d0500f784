from .balance import (
    best_strategy as best_strategy,
    gain_of as gain_of,
    in_currency as in_currency,
    with_tariff as with_tariff,
)
from .page import (
    replay_page as replay_page,
    write_replay as write_replay,
)
from .playing import (
    PastSite as PastSite,
    WayOutcome as WayOutcome,
)
from .summary import (
    summary_document as summary_document,
    summary_lines as summary_lines,
)
from .ways import (
    WAYS as WAYS,
    PlayedPast as PlayedPast,
    replay as replay,
)
