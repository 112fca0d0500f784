from .catalogue import measured as measured
from .options import (
    RUNS as RUNS,
    RUNS_QUICK as RUNS_QUICK,
    Options as Options,
)
from .page import (
    write_page as write_page,
)
from .report import Document as Document, as_json as as_json, encode as encode, table as table
