"""The icons of the kiosk's pages: lines on a grid of 24 by 24, in the colour of their text."""

from markupsafe import Markup

_CIRCLE = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0"

_PATHS = {
    "alert": "M12 3.5 2.5 20h19zM12 10v4.5M12 17.2v.1",
    "barrier": "M3 21h6M4 21V10h4v11M8 12l13-7M12.5 9.6l1 1.8M17 7.2l1 1.8",
    "bolt": "M13.5 2.5 5 13.5h6l-.5 8 8.5-11h-6z",
    "card": "M3 6h18v12H3zM3 10h18M6.5 14.5h4",
    "check": "M4.5 12.5l5 5 10-11",
    "clock": f"{_CIRCLE}M12 7v5l3.5 2",
    "cross": "M6 6l12 12M18 6 6 18",
    "globe": f"{_CIRCLE}M3 12h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18",
    "info": f"{_CIRCLE}M12 11v5.5M12 7.7v.1",
    "link": "M7 9a5 5 0 0 1 0 6M11 6.5a9 9 0 0 1 0 11M15 4a13 13 0 0 1 0 16",
    "offline": "M3 9a14 14 0 0 1 18 0M6.5 13a9 9 0 0 1 11 0M12 18v.1M4 3l16 18",
    "parking": "M8 20V4h5.5a4.5 4.5 0 0 1 0 9H8",
    "pause": "M8.5 5v14M15.5 5v14",
    "plug": "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
    "receipt": "M6 3h12v18l-3-2-3 2-3-2-3 2zM9.5 8h5M9.5 12h5",
    "refund": "M8 4 4 8l4 4M4 8h10a6 6 0 0 1 0 12H9",
    "scan": "M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5M8 12h8",
    "spinner": "M12 3a9 9 0 1 0 9 9",
    "sun": "M8 12a4 4 0 1 0 8 0a4 4 0 1 0-8 0M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.4 1.4"
    "M17.6 17.6 19 19M5 19l1.4-1.4M17.6 6.4 19 5",
}

_ICON = Markup('<svg class="icon {}" viewBox="0 0 24 24" aria-hidden="true"><path d="{}"/></svg>')


def icon(name: str) -> Markup:
    """Return an icon as HTML. Screen readers skip it, so a text must say the same."""
    return _ICON.format(f"icon-{name}", _PATHS[name])
