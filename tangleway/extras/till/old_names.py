"""Earlier names, which programs may still import from the package."""

from tangleway.extras.till.reserves import TillReserves, till_reserves
from tangleway.extras.till.token_store import TokenStore

TokenPurse = TokenStore
Cover = TillReserves
cover_of = till_reserves
