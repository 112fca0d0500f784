"""The pages have the operator's look, and stay readable with any colour."""

import re
import shutil
from itertools import product
from pathlib import Path

import pytest

from ledger_core import InputError
from tangleway.kiosk import KioskSettings
from tangleway.kiosk.web import languages, layout
from tangleway.kiosk.web.colours import DARK_PANEL, LIGHT_PAGE, colour_variables, contrast
from tangleway.kiosk.web.languages import CATALOGUES
from tangleway.kiosk.web.layout import LOGO_SIZE_MAX, PageLayout
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.town import GRANT, Town
from tests.unit.tangleway.kiosk.web.visiting import visiting

pytestmark = pytest.mark.heavy

USUAL = {"card": "a", "sellers": ("mill",), "address": "http://a"}

TEXT_CONTRAST = 4.5
"""What WCAG AA demands."""


def variables(css: str) -> dict[str, str]:
    return dict(re.findall("--([a-z-]+): (#[0-9a-f]{6})", css))


def test_text_has_enough_contrast_with_any_brand_colour() -> None:
    style = (CATALOGUES.parent / "templates/style.css").read_text()
    light, dark = map(variables, style.split("prefers-color-scheme: dark"))
    assert (light["page"], dark["panel"]) == (LIGHT_PAGE, DARK_PANEL)
    for mode, text, background in product(
        (light, dark), ("text", "quiet", "stop"), ("page", "panel", "note", "wrong")
    ):
        assert contrast(mode[text], mode[background]) >= TEXT_CONTRAST
    for mode, tone in product((light, dark), ("active", "waiting", "done")):
        assert contrast(mode[tone], mode[f"{tone}-soft"]) >= TEXT_CONTRAST

    for channels in product(range(0, 256, 51), repeat=3):
        own = variables(colour_variables("#" + bytes(channels).hex()))
        assert contrast(own["on-brand"], own["brand"]) >= TEXT_CONTRAST
        for background in ("page", "panel"):
            assert contrast(own["accent-light"], light[background]) >= TEXT_CONTRAST
            assert contrast(own["accent-dark"], dark[background]) >= TEXT_CONTRAST


async def test_pages_have_the_operators_name_logo_and_colour(town: Town, tmp_path: Path) -> None:
    logo = tmp_path / "logo.svg"
    logo.write_text('<svg xmlns="http://www.w3.org/2000/svg"/>')
    look = {"name": "Gas & <Wasser>", "logo": str(logo), "colour": "#ffd500", "language": "de"}
    async with (
        town.playing(limit_s=100_000),
        town_kiosk(town, "mill") as at,
        at.phones(tmp_path, **look) as settings,
        phone_of(settings) as phone,
    ):
        assert "Gas &amp; &lt;Wasser&gt;" in await phone.load("/")
        assert "Scannen Sie den Code" in phone.text
        assert '<img src="/logo"' in phone.text
        assert "--brand: #ffd500; --on-brand: #000000" in await phone.load("/style.css")
        async with phone.session.get(settings.address + "/logo") as answer:
            assert (answer.content_type, await answer.text()) == ("image/svg+xml", logo.read_text())
            assert "sandbox" in answer.headers["Content-Security-Policy"]


async def test_a_visitor_can_keep_a_page_from_reloading(town: Town, tmp_path: Path) -> None:
    async with visiting(town, tmp_path) as (at, phone):
        await phone.load("/at/mill/left")
        assert '?paused=1">Pause' in await phone.tap(code=await at.cards.issue(GRANT))
        for query, refreshes in (("", ["5", "5"]), ("?paused=1", [])):
            async with phone.session.get(phone.address + query) as answer:
                page = await answer.text()
            assert re.findall('(?:data-refresh|"refresh" content)="([0-9]+)"', page) == refreshes
            assert ('id="age">This page was last updated at' in page) != bool(refreshes)


@pytest.mark.parametrize(
    ("key", "value"), [("colour", "red; }"), ("language", "no"), ("logo", "kiosk.key")]
)
def test_invalid_colour_language_or_logo_setting_is_refused(key: str, value: str) -> None:
    with pytest.raises(ValueError, match=f"^{key} must be"):
        KioskSettings(**USUAL, **{key: value})


def test_a_missing_or_huge_logo_is_reported_at_the_start(tmp_path: Path) -> None:
    settings = KioskSettings(**USUAL, logo=str(tmp_path / "logo.png"))
    with pytest.raises(InputError, match="correct the key logo"):
        PageLayout(settings)
    Path(settings.logo).write_bytes(bytes(LOGO_SIZE_MAX + 1))
    with pytest.raises(InputError, match="larger than the limit"):
        PageLayout(settings)


@pytest.mark.parametrize("new_text", ["{{ a_value_of_the_next_release }}", None])
async def test_the_page_survives_an_upgrade_that_replaces_or_deletes_its_files(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, new_text: str | None
) -> None:
    templates = shutil.copytree(layout.TEMPLATES, tmp_path / "templates")
    catalogues = shutil.copytree(CATALOGUES, tmp_path / "locales")
    monkeypatch.setattr(layout, "TEMPLATES", templates)
    monkeypatch.setattr(layout, "CATALOGUES", catalogues)
    monkeypatch.setattr(languages, "CATALOGUES", catalogues)

    async with visiting(town, tmp_path) as (_, phone):
        for file in (*templates.iterdir(), *catalogues.glob("*.po")):
            file.unlink()
            if new_text:
                file.write_text(new_text)

        assert 'name="code"' in await phone.load("/at/mill/left")
    assert languages.translations_of.__wrapped__("de").gettext("Receipt") == "Beleg"
