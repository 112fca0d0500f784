"""The colours of the kiosk's pages, derived from the operator's colour so that all stay readable.

Colours are written as `#rrggbb`. *Contrast* is the ratio of WCAG 2.2, from 1 to 21.
"""

BLACK = "#000000"
WHITE = "#ffffff"

# The backgrounds in `style.css` on which links have the least contrast, in light and dark mode.
LIGHT_PAGE = "#f1f3f5"
DARK_PANEL = "#1e2329"

LINK_CONTRAST = 7.0
"""WCAG AA demands 4.5. Phones at a charger are read in the sun, so this is the ratio of AAA."""

MIX_STEPS = 50
"""In how many steps a colour is darkened or lightened; neighbouring steps look the same."""


def colour_variables(colour: str) -> str:
    """Return the CSS variables that `style.css` needs for an operator's colour.

    The header and buttons have exactly that colour, with black or white text: one of the two always
    has a contrast above 4.5. Links and borders have a darker or lighter shade of it.
    """
    return (
        f":root {{ --brand: {colour}; --on-brand: {text_colour(colour)};"
        f" --accent-light: {readable_shade(colour, on=LIGHT_PAGE)};"
        f" --accent-dark: {readable_shade(colour, on=DARK_PANEL)}; }}\n"
    )


def text_colour(background: str) -> str:
    """Return black or white, whichever is easier to read on a background."""
    return max(WHITE, BLACK, key=lambda each: contrast(each, background))


def readable_shade(colour: str, *, on: str) -> str:
    """Return the shade nearest to a colour that has enough contrast to a background."""
    pairs = list(zip(_channels(colour), _channels(text_colour(on)), strict=True))
    for step in range(MIX_STEPS):
        shade = "#" + bytes(own + (far - own) * step // MIX_STEPS for own, far in pairs).hex()
        if contrast(shade, on) >= LINK_CONTRAST:
            return shade
    return text_colour(on)


def contrast(one: str, other: str) -> float:
    """Return the contrast of two colours.

    >>> round(contrast("#767676", WHITE), 2)
    4.54
    """
    darker, lighter = sorted((_luminance(one), _luminance(other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: str) -> float:
    """Return the relative luminance, as WCAG defines it."""
    red, green, blue = (
        share / 12.92 if share <= 0.04045 else ((share + 0.055) / 1.055) ** 2.4
        for share in (channel / 255 for channel in _channels(colour))
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def _channels(colour: str) -> bytes:
    return bytes.fromhex(colour.removeprefix("#"))
