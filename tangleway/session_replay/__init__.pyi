from .balance import in_currency as in_currency, with_tariff as with_tariff
from .page import write_replay as write_replay
from .playing import PastSite as PastSite
from .summary import (
    summary_document as summary_document,
    summary_lines as summary_lines,
)
from .ways import replay as replay
