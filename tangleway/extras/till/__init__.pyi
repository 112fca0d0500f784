from .errors import (
    ForgedTokenError as ForgedTokenError,
    SpentTokenError as SpentTokenError,
)
from .old_names import TokenPurse as TokenPurse
from .reserves import (
    Cover as Cover,
    TillReserves as TillReserves,
    cover_of as cover_of,
    till_reserves as till_reserves,
)
from .spent_tokens import (
    SpentTokens as SpentTokens,
)
from .till import (
    TILL_ROLE as TILL_ROLE,
    TillAgent as TillAgent,
    TillSettings as TillSettings,
)
from .token_store import (
    TokenStore as TokenStore,
)
