"""The report's page: well formed, on its own, harmless, and it says what there is to see."""

import math
import re
from html.parser import HTMLParser

import msgspec

from scenarios.reporting import page_of
from scenarios.reporting.picture import Incident, SessionPicture
from tests.unit.scenarios.reporting.pictures import BEGAN_US, S, picture, session

VOID = {"meta", "br"}
"""Elements that have no end."""

NUMBERS = {"x", "y", "x1", "x2", "y1", "y2", "width", "height", "cx", "cy", "r", "points"}
"""Attributes of SVG that hold numbers."""

HOSTILE = "<script>alert(1)</script>\"' onload=x \N{RIGHT-TO-LEFT OVERRIDE}\x00"


class Reader(HTMLParser):
    """Reads a page as a browser does, and insists on elements that are closed in order."""

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []
        self.found: set[str] = set()
        self.attributes: list[tuple[str, str]] = []
        self.words: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.found.add(tag)
        self.attributes += [(name, value or "") for name, value in attrs]
        if tag not in VOID:
            self.open.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.found.add(tag)
        self.attributes += [(name, value or "") for name, value in attrs]

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        if "style" not in self.open:
            self.words.append(data)


def read(page: str) -> Reader:
    """Return what is in a page."""
    reader = Reader()
    reader.feed(page)
    reader.close()
    assert not reader.open
    return reader


def everything() -> tuple[SessionPicture, ...]:
    """Return a session of each kind, one of which went wrong."""
    failed = session("charge", state="unpaid", reason="no voucher came")
    return (session("charge"), session("park"), session("toll"), failed)


def test_page_has_no_scripts_or_external_resources_and_only_finite_coordinates() -> None:
    incident = Incident(
        kind="fault",
        whom="node",
        words="killed by the scenario",
        from_us=BEGAN_US + 2 * S,
        until_us=BEGAN_US + 4 * S,
    )
    reader = read(page_of(picture(*everything(), moments=(incident,))))
    assert not reader.found & {"script", "link", "img", "iframe", "object", "image", "use", "form"}
    names = {name for name, _ in reader.attributes}
    assert not names & {"src", "href", "onload", "onclick", "xlink:href"}
    for name, value in reader.attributes:
        if name in NUMBERS:
            assert all(math.isfinite(float(each)) for each in re.split(r"[ ,]", value) if each)


def test_page_shows_all_plots_checks_faults_and_failed_sessions() -> None:
    alarm = Incident(kind="alarm", whom="node", words="alarm about toll-op", from_us=BEGAN_US + S)
    words = " ".join(read(page_of(picture(*everything(), moments=(alarm,)))).words)
    for title in (
        "All 1 checks passed",
        "Faults and alarms",
        "Sessions by seller",
        "Sessions in progress",
        "Power delivered [kW]",
        "Price of a charge [tokens a kWh]",
        "Price of parking [tokens an hour]",
        "Price of a crossing [tokens]",
        "Delivered but not paid [% of one slice]",
        "one slice",
        "Waiting times [ms]",
        "Stored to final [ms]",
        "Transactions on the ledger [1/s]",
        "supply conserved",
        "Sessions that went wrong",
        "no voucher came",
        "sent, not received",
        "2 rejected",
    ):
        assert title in words, title


def test_failed_checks_appear_at_the_top_of_the_page() -> None:
    words = " ".join(read(page_of(picture(session(), ok=False))).words)
    assert words.index("1 of 1 check failed") < words.index("Who earned what")
    assert "✗" in words
    assert "✓ All" not in words


def test_empty_run_still_gets_a_page() -> None:
    empty = msgspec.structs.replace(picture(), records_us=(), finals=(), findings=())
    words = " ".join(read(page_of(empty)).words)
    assert "No faults, no alarms" in words
    assert "Sessions in progress" not in words


def test_untrusted_names_and_messages_are_escaped() -> None:
    hostile = session("charge", state="failed", reason=HOSTILE, buyer=HOSTILE)
    moment = Incident(kind="alarm", whom=HOSTILE, words=HOSTILE, from_us=BEGAN_US)
    page = page_of(
        msgspec.structs.replace(picture(hostile, moments=(moment,)), title=HOSTILE, about=HOSTILE)
    )
    reader = read(page)
    assert "script" not in reader.found
    assert "onload" not in {name for name, _ in reader.attributes}
    assert not set(page) & {"\x00", "\N{RIGHT-TO-LEFT OVERRIDE}"}
    assert "<script>alert(1)</script>" in "".join(reader.words)


def test_messages_are_not_marked_lost_if_only_one_sides_journal_was_read() -> None:
    wrong = session("charge", state="unpaid", reason="the meter fell")
    (said,) = wrong.transcript
    answer = msgspec.structs.replace(said, sender="seller", sent=False, heard=True)
    alone = msgspec.structs.replace(wrong, transcript=(said, answer))
    page = page_of(picture(alone))
    assert "not received" not in page
    assert "not sent" not in page
    both = msgspec.structs.replace(said, heard=True)
    known = msgspec.structs.replace(wrong, transcript=(said, answer, both))
    assert "sent, not received" in page_of(picture(known))
