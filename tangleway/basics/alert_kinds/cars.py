"""Trip tokens of cars."""

from tangleway.basics.alert_kinds.kind import AlertKind, Sales

OLD_TILL_JOURNAL = AlertKind(
    code="till-journal-old",
    sales=Sales.STOP,
    cause=(
        "this till pays nothing out, because its journal is an old copy that does not know which"
        " trip tokens are spent"
    ),
    remedy="stop it and restore the latest journal",
    meaning=(
        "The till's account has payments that its journal lacks, so the till might pay for a trip"
        " token twice. Cars keep their tokens meanwhile."
    ),
    steps=(
        "Stop the till, and restore its latest journal. A new till needs a key whose account has"
        " never paid."
    ),
)
UNKNOWN_TILL_SALES = OLD_TILL_JOURNAL.worded(
    "this till does not trade, because its account has money from sales that its journal may lack",
    "restore the latest journal, or start the till again if this is the latest one",
)
