from .proved import (
    proved_sales as proved_sales,
)
from .rules import (
    ACCOUNT_NOTES as ACCOUNT_NOTES,
    KEY_DIGITS as KEY_DIGITS,
    BookedSale as BookedSale,
    PaidRefund as PaidRefund,
    SaleOrigin as SaleOrigin,
    SellerAccounts as SellerAccounts,
    SellerPeriod as SellerPeriod,
    save_period as save_period,
)
from .sales_book import (
    SalesBook as SalesBook,
)
from .zones import (
    chosen_zone as chosen_zone,
    machine_zone as machine_zone,
    with_chosen_utc as with_chosen_utc,
    zone_named as zone_named,
)
