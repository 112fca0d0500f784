from .follow import (
    Follower as Follower,
    follow_forever as follow_forever,
    follow_until_alarm as follow_until_alarm,
)
from .judge import LedgerJudge as LedgerJudge, judged_at_once as judged_at_once
from .process import run_validator as run_validator
from .takeover import (
    known_operators as known_operators,
    propose_takeover as propose_takeover,
    sign_change as sign_change,
)
from .upkeep import ValidatorUpkeep as ValidatorUpkeep
