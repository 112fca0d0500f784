from .bank.records import (
    stored_bank_payments as stored_bank_payments,
)
from .bank.unbooked import (
    stored_unbooked_changes as stored_unbooked_changes,
)
from .card_cover import (
    CardCover as CardCover,
)
from .cards.book import (
    CardBook as CardBook,
    ListedCard as ListedCard,
    stored_card_book as stored_card_book,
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
from .moved_ledger import has_open_business as has_open_business
from .old_copy import stored_gaps as stored_gaps
from .process import (
    run_kiosk as run_kiosk,
)
from .settings import (
    KioskSettings as KioskSettings,
)
from .web.printed import (
    card_svg as card_svg,
    sticker_svg as sticker_svg,
)
