from .bank.records import (
    stored_bank_payments as stored_bank_payments,
)
from .card_book import (
    CardBook as CardBook,
    ListedCard as ListedCard,
    stored_card_book as stored_card_book,
)
from .card_cover import (
    CardCover as CardCover,
)
from .desk import (
    BlockCard as BlockCard,
    CheckBook as CheckBook,
    CloseCard as CloseCard,
    CorrectBook as CorrectBook,
    DeskAnswer as DeskAnswer,
    FindCard as FindCard,
    FreeId as FreeId,
    JoinCards as JoinCards,
    NewCard as NewCard,
    PayOutCard as PayOutCard,
    desk_socket as desk_socket,
)
from .errors import (
    PaymentServiceAwayError as PaymentServiceAwayError,
    ReservationDeclinedError as ReservationDeclinedError,
)
from .kiosk import (
    Kiosk as Kiosk,
)
from .linked_ids import (
    LinkedIds as LinkedIds,
)
from .old_copy import stored_gaps as stored_gaps
from .payments import (
    ForgettingPayments as ForgettingPayments,
    Payments as Payments,
    RefundingPayments as RefundingPayments,
)
from .prepaid import (
    PrepaidCards as PrepaidCards,
)
from .presented_ids import (
    PresentedId as PresentedId,
)
from .printed import (
    card_svg as card_svg,
    sticker_svg as sticker_svg,
)
from .process import (
    run_kiosk as run_kiosk,
)
from .quotes import (
    ShownPrice as ShownPrice,
)
from .readers import (
    CardReaders as CardReaders,
)
from .sales import (
    SaleStage as SaleStage,
    VisitorSale as VisitorSale,
)
from .settings import (
    KioskSettings as KioskSettings,
)
