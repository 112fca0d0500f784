"""A browser of a phone's size, and what a visitor does in it."""

import pytest

from tests.support.patience import until
from tests.support.processes.browser import PROGRAM
from tests.support.project import ON_CI

PHONE = {"width": 360, "height": 640}

needs_browser = pytest.mark.skipif(
    PROGRAM is None and not ON_CI, reason="chromium is not installed"
)
"""On CI, these tests fail without it."""


async def text_of(page):
    """Return what a page shows; nothing while it loads."""
    try:
        return await page.run("document.body ? document.body.innerText : ''")
    except AssertionError as error:
        if "navigated" in str(error):
            return ""
        raise


async def until_shown(page, text):
    """Wait until a page shows a text, and return all of it; the page loads itself again."""

    async def is_shown():
        return text in await text_of(page)

    await until(is_shown, text)
    return await text_of(page)


async def tap(page, button):
    """Tap the button that a selector finds."""
    await page.run(f"document.querySelector('{button}').click()")
