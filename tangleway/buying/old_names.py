"""Earlier names, which programs may still import from the package."""

from tangleway.buying.errors import SellerUnavailableError
from tangleway.buying.trip_accounts import trip_account_group

trip_purse = trip_account_group
SellerAwayError = SellerUnavailableError
