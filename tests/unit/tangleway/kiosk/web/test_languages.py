"""The pages speak the visitor's language, and every catalogue is complete."""

import datetime as dt
import random
import re
from collections import Counter
from pathlib import Path

import pytest
from babel import Locale

from ledger_core import TOKENS, Currency, RefusedError
from tangleway.kiosk.reasons import REWORDED, Reason, reason_of
from tangleway.kiosk.settings import LANGUAGES
from tangleway.kiosk.web import languages
from tangleway.kiosk.web.languages import CATALOGUES, Wording, choose_locale, placeholders
from tangleway.kiosk.web.price_texts import price_texts
from tangleway.negotiation import Element, ElementKind, Service, StopReason, Tariff
from tests.support.kiosk.catalogues import TRANSLATED, english_texts, read_catalogue
from tests.support.town.town import Town
from tests.unit.tangleway.kiosk.web.visiting import WRONG, visiting

pytestmark = pytest.mark.heavy

EURO = Currency("EUR")


def wording(locale: str, currency: Currency = EURO) -> Wording:
    return Wording(Locale.parse(locale), currency)


def plain(text: str) -> str:
    """Return a text with usual spaces in place of those that do not break."""
    return " ".join(text.split())


@pytest.fixture(scope="module")
def texts() -> set[str]:
    return set(english_texts())


@pytest.mark.parametrize("language", TRANSLATED)
def test_each_text_is_translated_with_its_placeholders(language: str, texts: set[str]) -> None:
    """If it fails, run `make translations`, and fill in what is empty or marked `fuzzy`."""
    messages = [each for each in read_catalogue(language) if each.id]
    assert {each.id for each in messages if each.string and not each.fuzzy} == texts
    wrong = [each.id for each in messages if placeholders(each.string) != placeholders(each.id)]
    assert wrong == []


def test_no_sentence_has_the_same_translation_in_three_languages() -> None:
    """That would be one language's text in the catalogue of another."""
    catalogues = map(read_catalogue, TRANSLATED)
    counts = Counter(each.string for catalogue in catalogues for each in catalogue if each.id)
    sentences = [text for text in counts if re.search(r"[a-z]{3} [a-z]{3}", text)]
    assert [text for text in sentences if counts[text] > 2] == []


def test_every_reason_why_a_sale_ends_or_is_refused_is_in_the_translation_catalogue(
    texts: set[str],
) -> None:
    assert {REWORDED.get(each, each.value) for each in Reason} <= texts


def test_templates_contain_no_untranslated_text() -> None:
    for file in (CATALOGUES.parent / "templates").glob("*.html"):
        markup = re.sub(r"\{\{.*?\}\}|\{%.*?%\}|\{#.*?#\}", "", file.read_text(), flags=re.DOTALL)
        assert re.findall("[A-Za-z]{2,}", re.sub("<[^>]*>", "", markup)) == [], file.name


def test_a_translation_with_a_wrong_placeholder_stays_english(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An operator has corrected the installed file, where no test runs."""
    text = (CATALOGUES / "de.po").read_text("utf-8")
    (tmp_path / "de.po").write_text(text.replace("%(amount)s Token", "%(betrag)s Token"), "utf-8")
    monkeypatch.setattr(languages, "CATALOGUES", tmp_path)
    translations = languages.translations_of.__wrapped__("de")
    assert translations.gettext("%(amount)s tokens") == "%(amount)s tokens"
    assert translations.gettext("Receipt") == "Beleg"


@pytest.mark.parametrize(
    ("header", "chosen", "expected"),
    [
        ("", "", "nl"),
        ("de-DE,de;q=0.9,en;q=0.8", "", "de_DE"),
        ("en;q=0.3, FR-be ; q=0.7", "", "fr_BE"),
        ("tr,*;q=0.5", "", "nl"),
        ("de;q=0,sv;q=0.1", "", "sv"),
        ("de-XX", "", "de"),
        ("es-419", "", "es"),
        ("de-CH,en-US", "en", "en_US"),
        ("de", "../../x", "de"),
    ],
)
def test_language_is_the_users_choice_or_the_best_accept_language_match(
    header: str, chosen: str, expected: str
) -> None:
    assert str(choose_locale(header, chosen=chosen, usual="nl")) == expected


def test_any_accept_language_header_gives_a_supported_language() -> None:
    chance, parts = random.Random(1), [*LANGUAGES, *"-,; *.01ä", ";q=", "ch", "hans", "nan"]
    for _ in range(2_000):
        header = "".join(chance.choices(parts, k=chance.randrange(12)))
        assert choose_locale(header).language in LANGUAGES


@pytest.mark.parametrize(
    ("locale", "money", "price", "date"),
    [
        ("en_GB", "1,234.25 €", "0.385 €", "25 December 2026"),
        ("de", "1.234,25 €", "0,385 €", "25. Dezember 2026"),
        ("nl", "€ 1.234,25", "€ 0,385", "25 december 2026"),
        ("fr", "1 234,25 €", "0,385 €", "25 décembre 2026"),
    ],
)
def test_amounts_and_dates_are_formatted_for_the_locale(
    locale: str, money: str, price: str, date: str
) -> None:
    words = wording(locale)
    assert plain(words.money(1_234_245_000)) == money
    assert plain(words.price(385_000)) == price
    assert words.date(dt.datetime(2026, 12, 25, tzinfo=dt.UTC)) == date


def test_displayed_balance_is_rounded_down() -> None:
    assert wording("en").balance(19_479_780) == "19.47\N{NO-BREAK SPACE}€"
    assert wording("de", TOKENS).balance(19_479_780) == "19,47978 Token"


def test_each_price_is_shown_with_its_unit_and_conditions() -> None:
    elements = (
        Element(kind=ElementKind.FLAT, price=500_000),
        Element(kind=ElementKind.TIME, price=6_000_000, from_s=14_400, step=900),
        Element(kind=ElementKind.ENERGY, price=490_000),
    )
    texts = price_texts(Tariff(elements=elements, minimum=180_000), Service.CHARGE, wording("en"))
    assert tuple(map(plain, texts)) == (
        "0.49 €/kWh",
        "6.00 €/h, after 4 h, in steps of 15 min",
        "0.50 € to start",
        "at least 0.18 € for each charge",
    )


@pytest.mark.parametrize(
    ("sentence", "expected"),
    [
        ("mill: outlet '2' is faulted: no answer", Reason.OUT_OF_ORDER),
        ("mill: outlet '2' is occupied", Reason.OTHER_CAR_HERE),
        ("mill: outlet '2' is reserved for other accounts", Reason.RESERVED),
        ("square: all bays are taken", Reason.FULL),
        ("square: no car is detected at north: drive up to it", Reason.NO_CAR_AT_BARRIER),
        ("no cable was plugged in within 60 s", Reason.NO_CABLE),
        ("your card holds 0.1 tokens, too few for a charge here", Reason.LOW_CARD),
    ],
)
def test_refusal_texts_of_earlier_site_releases_are_mapped_to_reasons(
    sentence: str, expected: Reason
) -> None:
    assert reason_of(sentence) is expected


def test_reason_shown_for_a_charges_end_is_the_sites_unless_the_visitor_stopped_it() -> None:
    assert reason_of("Stecker raus", stopped=StopReason.CABLE) is Reason.CABLE_PULLED
    assert reason_of("you have stopped it", stopped=StopReason.CABLE) is Reason.STOPPED


def test_stop_reason_saved_in_an_old_wording_is_shown_reworded_and_translated() -> None:
    assert wording("en").sentence("you have stopped it") == "You stopped the charge."
    assert wording("de").sentence("you have stopped it") == "Sie haben den Ladevorgang beendet."


def test_unknown_refusal_is_replaced_because_it_may_be_meant_for_an_agent() -> None:
    error = RefusedError("order more, or choose another seller")
    assert wording("en").sentence(error).startswith("The site cannot sell this now")
    assert wording("de").sentence(error).startswith("Die Anlage kann das gerade nicht anbieten")


async def test_chosen_language_overrides_the_browser_setting_on_later_pages(
    town: Town, tmp_path: Path
) -> None:
    async with visiting(town, tmp_path) as (_, phone):
        phone.session.headers["Accept-Language"] = "de-DE,de;q=0.9"
        assert "mill, Ladepunkt left" in await phone.load("/at/mill/left")
        assert '<html lang="de">' in phone.text
        assert "Dieser Code ist hier unbekannt" in await phone.tap(code=WRONG)

        assert 'href="/at/square?lang=pl"' in await phone.load("/at/square")
        assert "reszta przy wyjeździe" in await phone.load("/at/square?lang=pl")
        assert "Nie ma tu takiego miejsca" in await phone.load("/at/mill/none")
        assert 'href="//' not in await phone.load("//elsewhere.example/page")
