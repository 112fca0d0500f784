"""Cards and stickers to print: a QR code with its text, as SVG in the size that it has on paper.

All lengths are millimetres. The texts are in the kiosk's language.
"""

import segno
from babel import Locale
from markupsafe import Markup

from ledger_core import currency_in_use
from tangleway.kiosk.settings import KioskSettings
from tangleway.kiosk.web.languages import Wording

CARD_SIZE = (85.6, 54.0)
"""The size of a bank card (ISO/IEC 7810 ID-1)."""

STICKER_SIZE = (74.0, 105.0)
"""The size A7."""

MARGIN = 4.0

LETTER_WIDTH = 0.62
"""The average width of a letter for a font size of 1; a long text gets a smaller font."""


def card_svg(settings: KioskSettings, *, code: str, number: str, amount: int) -> str:
    """Return a prepaid card: its QR code on the left, and its value and code beside it."""
    words = Wording(Locale(settings.language), currency_in_use())
    whole = (MARGIN, CARD_SIZE[0] - MARGIN)
    beside = (40.0, CARD_SIZE[0] - MARGIN)
    warning = words.gettext("Anybody who has this code can spend the money.")
    return _svg(
        CARD_SIZE,
        _text(settings.name or settings.host, whole, y=8, size=4, is_bold=True),
        _qr_code(f"{settings.origin}/card/{code}", x=MARGIN - 2, y=9.5, side=37),
        _text(words.gettext("Prepaid card"), beside, y=17, size=3.5),
        _text(words.money(amount), beside, y=25, size=7, is_bold=True),
        Markup('<g font-family="monospace">{}</g>').format(  # Wide letters must fit, too.
            _text(code, beside, y=34, size=4.8, is_bold=True)
        ),
        _text(f"# {number}", beside, y=41, size=3),
        _text(warning, whole, y=50, size=2.6),
    )


def sticker_svg(settings: KioskSettings, *, place: str, address: str, barrier: str = "") -> str:
    """Return the sticker for an outlet, a bay or a car park, whose page has an address.

    Args:
        barrier: The name of a car park's barrier, to follow `place`. Default names are translated.
    """
    words = Wording(Locale(settings.language))
    whole = (MARGIN, STICKER_SIZE[0] - MARGIN)
    usual_names = {"entry": words.gettext("entry"), "exit": words.gettext("exit")}
    place = f"{place} {usual_names.get(barrier, barrier)}".strip()
    # A bank card is typed on the provider's page, which has another address.
    advice = words.gettext("The code must lead to this address:")
    return _svg(
        STICKER_SIZE,
        _text(words.gettext("Scan and pay"), whole, y=10, size=6, is_bold=True),
        _text(place, whole, y=21, size=9, is_bold=True),
        _qr_code(address, x=7, y=24, side=60),
        _text(advice, whole, y=88, size=3),
        _text(settings.host, whole, y=94, size=4.5, is_bold=True),
        _text(settings.name, whole, y=101, size=3),
    )


def _svg(size: tuple[float, float], *parts: Markup) -> str:
    """Return a white sheet with a line along which to cut."""
    sheet = Markup(
        '<svg xmlns="http://www.w3.org/2000/svg" width="{0}mm" height="{1}mm"'
        ' viewBox="0 0 {0} {1}" font-family="sans-serif" text-anchor="middle">'
        '<rect width="{0}" height="{1}" rx="3" fill="#fff" stroke="#999" stroke-width="0.2"/>'
        "{2}</svg>\n"
    )
    return str(sheet.format(*size, Markup().join(parts)))


def _text(
    text: str, between: tuple[float, float], *, y: float, size: float, is_bold: bool = False
) -> Markup:
    """Return a line that is centred between a left and a right edge."""
    left, right = between
    size = min(size, (right - left) / (LETTER_WIDTH * max(1, len(text))))
    return Markup('<text x="{:.1f}" y="{}" font-size="{:.2f}" font-weight="{}">{}</text>').format(
        (left + right) / 2, y, size, "bold" if is_bold else "normal", text
    )


def _qr_code(address: str, *, x: float, y: float, side: float) -> Markup:
    """Return a QR code with the white border that scanners need."""
    rows = list(segno.make(address, error="m", micro=False).matrix_iter())
    squares = "".join(
        f"M{column} {row}h1v1h-1z"
        for row, line in enumerate(rows)
        for column, is_dark in enumerate(line)
        if is_dark
    )
    return Markup('<path transform="translate({} {}) scale({:.4f})" d="{}"/>').format(
        x, y, side / len(rows), squares
    )
