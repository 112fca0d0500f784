"""Earlier names, which programs may still import from the package."""

from tangleway.extras.till.token_store import TokenStore

TokenPurse = TokenStore
