"""Renders a price page or a message once for all phones that the kiosk does not know.

A new visitor cannot be told from a flood at the same address, and so waits for all of its first
pages. Their templates would take more than a third of that time. But these pages differ only in a
few texts, so a template is rendered with *blanks* for those, which are then filled in for each
request. All other values are a part of the cache's key, so no page is ever out of date.
"""

import secrets
from collections.abc import Hashable, Mapping
from functools import lru_cache
from typing import Any

from jinja2 import Template
from markupsafe import escape
from msgspec.structs import replace

MARK = secrets.token_hex(16)
"""Surrounds the name of a blank. It is random, so that no other text of a page contains it."""

OWN_TEXTS = ("seal", "address", "back", "language_links")
"""The values that differ for each phone or place, besides those in `quote` and `bank`."""


def render_shared(template: Template, values: Mapping[str, Any]) -> str:
    """Return the same as `template.render`, for a page with hashable values."""
    texts: dict[str, str] = {}

    def blank(name: str, text: str) -> str:
        if not text:  # Templates may ask whether a text is empty.
            return text
        texts[name] = escape(text)
        return f"{MARK}{name}{MARK}"

    shared = {**values, **{name: blank(name, values[name]) for name in OWN_TEXTS if name in values}}
    if quote := values.get("quote"):
        shared["quote"] = replace(quote, place=blank("place", quote.place), shown_us=0)
    if bank := values.get("bank"):
        shared["bank"] = bank._replace(seal=blank("bank seal", bank.seal))

    parts = list(_render_with_blanks(template, tuple(shared.items())))
    parts[1::2] = [texts[name] for name in parts[1::2]]
    return "".join(parts)


@lru_cache
def _render_with_blanks(
    template: Template, values: tuple[tuple[str, Hashable], ...]
) -> tuple[str, ...]:
    """Return a page's fixed texts, with the names of the blanks between them."""
    return tuple(template.render(values).split(MARK))
