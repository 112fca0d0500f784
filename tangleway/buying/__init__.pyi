from .buyer import (
    CardBuyer as CardBuyer,
)
from .cards import (
    PrepaidCard as PrepaidCard,
    read_card as read_card,
    write_card as write_card,
)
from .endings import NOT_OUR_CAR as NOT_OUR_CAR, Ending as Ending, ending_of as ending_of
from .errors import (
    EmptyCardError as EmptyCardError,
    OfferRefusedError as OfferRefusedError,
    OverLimitError as OverLimitError,
    PrepaymentError as PrepaymentError,
    SellerNameError as SellerNameError,
    SellerUnavailableError as SellerUnavailableError,
)
from .orders import (
    InterruptedPurchase as InterruptedPurchase,
    PricedOffer as PricedOffer,
    PurchaseOrder as PurchaseOrder,
    PurchaseResult as PurchaseResult,
    price_lines as price_lines,
)
from .purchase import (
    PurchaseProgress as PurchaseProgress,
    RunningPurchase as RunningPurchase,
)
from .seller_keys import follow_seller as follow_seller, successor_keys as successor_keys
from .sellers import (
    KEY_DIGITS as KEY_DIGITS,
    SOLD_BY as SOLD_BY,
    find_sellers as find_sellers,
)
from .stay_queries import (
    StayAnswer as StayAnswer,
    StayQuery as StayQuery,
    query_stay as query_stay,
)
from .trip_accounts import (
    TripAccounts as TripAccounts,
    trip_account_group as trip_account_group,
)
from .visits import (
    BOOKING_MAX_S as BOOKING_MAX_S,
    CarParkStay as CarParkStay,
    Visit as Visit,
    VisitRecord as VisitRecord,
    cost_of as cost_of,
    end_dialogues as end_dialogues,
)
