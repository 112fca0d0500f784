from .reserves import (
    TillReserves as TillReserves,
    till_reserves as till_reserves,
)
from .spent_tokens import (
    SpentTokens as SpentTokens,
)
from .till import TILL_ROLE as TILL_ROLE, TillAgent as TillAgent
from .token_store import (
    TokenStore as TokenStore,
)
