from .book_opening import (
    FIRST_START_NOTE as FIRST_START_NOTE,
    join_books as join_books,
    noted_books as noted_books,
    open_book as open_book,
    require_book as require_book,
)
from .documents import (
    KIOSK_REFUNDS_US as KIOSK_REFUNDS_US,
    ON_ACCOUNT as ON_ACCOUNT,
    TEST_CARD as TEST_CARD,
    CreditBooking as CreditBooking,
    SaleDocument as SaleDocument,
    after_refunds as after_refunds,
    completed_copies as completed_copies,
    credit_note as credit_note,
    joined_receipt as joined_receipt,
    receipt_id as receipt_id,
    split_number as split_number,
)
from .proved import (
    GIVEN_BACK_FILE as GIVEN_BACK_FILE,
    proved_sales as proved_sales,
)
from .receipt_book import (
    BOOK_FILE as BOOK_FILE,
    ReceiptBook as ReceiptBook,
    taxes_at as taxes_at,
)
from .rules import (
    ACCOUNT_NOTES as ACCOUNT_NOTES,
    KEY_DIGITS as KEY_DIGITS,
    PERIOD_NOTE as PERIOD_NOTE,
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
