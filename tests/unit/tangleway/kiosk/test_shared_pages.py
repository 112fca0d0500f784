"""A page that is rendered once for many phones is the same as one that is rendered for each."""

from itertools import product

import pytest
from aiohttp.test_utils import make_mocked_request

from tangleway.kiosk import KioskSettings, shared_pages
from tangleway.kiosk.bank.pages import BankForm
from tangleway.kiosk.layout import PageLayout
from tangleway.kiosk.quotes import ShownPrice
from tests.market.shops import tariff

SETTINGS = KioskSettings(card="", sellers=("mill",), address="http://127.0.0.1", name="A & B")


def page(layout, template, number, *, place, bank=None, language="en", at_most=10, is_shared=True):
    quote = ShownPrice(
        seller="mill", place=place, tariff=tariff(energy=400), at_most=at_most, shown_us=number
    )
    request = make_mocked_request("GET", f"/at/mill/{number}?a=b&lang={language}")
    return layout.render(
        request,
        template,
        is_shared=is_shared,
        quote=quote,
        seal=f"seal-{number}",
        bank=bank,
        address=request.path,
        prices=("0.40 a kWh",),
        hours=(1, 2),
        links=(),
        plugged_s=None,
        balance=None,
        reserved=0,
        sells_lost_tickets=True,
    ).text


@pytest.mark.parametrize("template", ["outlet", "stay"])
def test_each_phone_gets_its_own_page(template):
    layout = PageLayout(SETTINGS)
    cases = product(
        ["1", "2", "", '<b>"&%(seller)s', "{{ seal }}"],
        [None, BankForm(), BankForm("first", 10**7), BankForm("second", 10**7)],
        ["en", "de"],
        [10**7, 2 * 10**7],
    )
    for number, (place, bank, language, at_most) in enumerate(cases):
        facts = {"place": place, "bank": bank, "language": language, "at_most": at_most}
        shared = page(layout, template, number, **facts)
        assert shared == page(layout, template, number, **facts, is_shared=False)


def test_pages_about_many_places_are_rendered_once():
    layout, cache = PageLayout(SETTINGS), shared_pages._render_with_blanks
    before = cache.cache_info().misses
    for number in range(50):
        page(layout, "outlet", number, place=str(number), bank=BankForm(f"bank-{number}"))
    assert cache.cache_info().misses == before + 1


@pytest.mark.parametrize(
    ("address", "link"),
    [
        ("/at/mill/1", "/at/mill/1?lang=de"),
        ("//other.example/%22", "/other.example/%22?lang=de"),
        ("/at/mill/1?lang=en&hours=2", "/at/mill/1?hours=2&amp;lang=de"),
    ],
)
def test_a_language_link_leads_to_the_same_page(address, link):
    request = make_mocked_request("GET", f"http://127.0.0.1{address}")
    assert f'href="{link}"' in PageLayout(SETTINGS).render(request, "message", text="").text


def test_the_links_of_a_paused_page_keep_its_other_parameters():
    request = make_mocked_request("GET", "/sale/7?paused=1&a=%26%22%3F")
    text = PageLayout(SETTINGS).render(request, "message", text="", refresh_s=5).text

    assert 'href="/sale/7?a=%26%22%3F&amp;paused=1">Update now' in text
    assert 'href="/sale/7?a=%26%22%3F">Update automatically' in text


def test_a_shared_message_leads_each_phone_back_to_its_own_page():
    layout, request = PageLayout(SETTINGS), make_mocked_request("GET", "/")
    for back in ("/at/mill/1", "", '/at/mill/"2"'):
        shared = layout.render(request, "message", text="No.", back=back, is_shared=True)
        assert shared.text == layout.render(request, "message", text="No.", back=back).text
