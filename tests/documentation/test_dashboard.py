"""The page that `?` opens in the dashboard has all keys."""

import re

import pytest
from textual.binding import Binding
from textual.keys import key_to_character

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.run_window import RunWindowApp
from tangleway.dashboard.screens.alerts import AlertsPane
from tangleway.dashboard.screens.booked_sessions import BookedSessionsPane
from tangleway.dashboard.screens.gate_keys import GateKeysPane
from tangleway.dashboard.screens.gates import GatePane
from tangleway.dashboard.screens.help import (
    CHANGE_LINE,
    GATE_KEYS,
    KEYS,
    SALES_KEYS,
    SITE_KEYS,
    TIME_KEYS,
)
from tangleway.dashboard.screens.map import MapPane
from tangleway.dashboard.screens.outlets import OutletsPane
from tangleway.dashboard.screens.overview import OverviewPane
from tangleway.dashboard.screens.page import PagePane
from tangleway.dashboard.screens.sale_page import SalePagePane
from tangleway.dashboard.screens.sessions import SessionsPane
from tangleway.dashboard.screens.site_keys import SitePane
from tangleway.dashboard.screens.tangle import TanglePane
from tangleway.dashboard.steering_app import SteeringApp
from tangleway.dashboard.view_app import ViewApp
from tangleway.dashboard.widgets.alert_list import AlertList
from tangleway.dashboard.widgets.city_map import CityMap
from tangleway.dashboard.widgets.linked_text import LinkedText
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.tangle_view import TangleView

ALL_KEYS = (*KEYS, *SITE_KEYS.values(), *GATE_KEYS, SALES_KEYS, *TIME_KEYS.items(), CHANGE_LINE)

WITH_KEYS = (
    AlertsPane,
    AlertList,
    BookedSessionsPane,
    SalePagePane,
    GateKeysPane,
    GatePane,
    OutletsPane,
    OverviewPane,
    SessionsPane,
    SitePane,
    DashboardApp,
    SteeringApp,
    ViewApp,
    RunWindowApp,
    MapPane,
    PagePane,
    TanglePane,
    CityMap,
    LinkedText,
    LiveTable,
    TangleView,
)

NAMES = {
    "escape": "Esc",
    "tab": "Tab",
    "slash": "/",
    "enter": "Enter",
    "space": "Space",
    "pageup": "PgUp",
    "pagedown": "PgDn",
    "home": "Home",
    "end": "End",
    "ctrl+end": "Ctrl+End",
    "ctrl+c": "Ctrl+C",
    "ctrl+p": "Ctrl+P",
    "minus": "-",
    **dict.fromkeys(("plus", "equals_sign"), "+"),  # one key of many keyboards
    **dict.fromkeys(("up", "down", "left", "right"), "arrows"),
}
"""How the page calls keys that textual calls by no character."""


def keys_of(screen: type) -> set[str]:
    """Return the keys to which something listens, as the page writes them."""
    bindings = [each for each in screen.BINDINGS if isinstance(each, Binding)]
    keys = {key for binding in bindings for key in binding.key.split(",")}
    return {NAMES.get(key) or key_to_character(key) or key for key in keys}


@pytest.mark.parametrize("screen", WITH_KEYS, ids=lambda screen: screen.__name__)
def test_help_page_explains_every_key_binding(screen: type) -> None:
    """`?` is shown at the bottom of every screen."""
    explained = {word.rstrip(",:") or word for _, text in ALL_KEYS for word in text.split()} | {
        ":",
        "?",
    }
    assert keys_of(screen)
    assert keys_of(screen) <= explained


def test_every_key_on_the_help_page_is_bound() -> None:
    reported = re.sub(
        r"\b\d+ s\b", "", " ".join(text for _, text in ALL_KEYS)
    )  # seconds are no key
    keys = {word.rstrip(",:") or word for word in reported.split()}
    assert {key for key in keys if len(key) == 1} <= set().union(*map(keys_of, WITH_KEYS))
