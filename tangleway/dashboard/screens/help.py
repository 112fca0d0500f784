"""Help for all keys and signs, those of the present screen first, on one page of 80 x 24."""

from collections.abc import Mapping
from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from tangleway.dashboard.drawing.signs import ACTIVITIES, ROLES, SOURCES, Sign, Signs
from tangleway.dashboard.drawing.spans import Line, Span, Tone
from tangleway.dashboard.model import SourceState
from tangleway.dashboard.widgets.painted import Painted
from tangleway.negotiation import SELLERS

KEYS = (
    ("Screens", "1 overview 2 agents 3 sessions 4 tangle 5 ledger 6 map 7 log 8 charts"),
    ("Move", "arrows h j k l PgUp PgDn Home End   Tab next table   click a row"),
    ("Pages", "Enter opens the selected item, Esc goes back but does not quit"),
    ("Tangle", "arrows select   End newest   v only the table   T forge a copy"),
    ("Map", "z Z zoom  f follow  arrows select or move  m finds  5: five cars"),
    ("Sort", "< > other column   r reverse   click a title   f follow the row"),
    ("Find", "/ text   !without   column:text"),
    ("Sessions", "v shows or hides quotes   Enter opens the whole diagram"),
    ("Time", "Space freezes the screen   t charts of 1, 5 or 15 minutes"),
    ("Replay", "r again  [ ] 1 s  { } 10 s  ( ) slower, faster  Ctrl+End end"),
    ("Data", "8 the town's charts   y copy the id   e export XLSX, CSV, JSON"),
    ("Alerts", "9 list  Enter its place  a clear an alarm  d forget a seller"),
    ("Palette", ": or Ctrl+P: all of this by name, and other colours"),
    ("Leave", "q, Ctrl+C: the run continues (beside a run Ctrl+C stops it)"),
    ("Run", "n next purchase   x kills its seller, or the selected agent"),
)
"""The keys by subject, one line for each."""

SITE_KEYS = {
    "Screens": ("Screens", "1 to 7 as the tabs show   8 outlets   9 alerts"),
    "Replay": ("Outlets", "Enter history  s stop  f free charge  c close, resume  b refund"),
    "Run": ("Devices", "OCPP: u unlock  R reset   o messages   p report   n next sale"),
}
"""The lines that a charging site's dashboard has instead of some of those."""

GATE_KEYS = (
    ("Screens", "1 to 9 as the tabs show   0 car park or toll gate, in turn"),
    ("Barriers", "o open  O all  l let out  g gone  G all gone  c close  b refund"),
)
"""The lines of a dashboard that can command a car park or a toll gate."""

TIME_KEYS = {
    "Time": "Space pause   . , a minute on, back   ( ) speed   [ ] { } skip",
    "Replay": "g go to a time   N next sale   F next fault or change   r again",
}
"""The lines of a watched town or a recording, instead of some of those."""

CHANGE_LINE = ("Change", "p price  w limit  c close, open  X fail  + add cars  s save")
"""The line of a town that keys can change."""

SALES_KEYS = ("Sessions", "arrows browse  d day  w week  m month  t today  b refund v quotes")
"""The line of a dashboard that reads its owner's journals."""

TABLE_SUBJECTS = ("Move", "Sort", "Find", "Pages")

OWN_SUBJECTS = {
    "overview": ("Run", "Replay", "Time", "Change"),
    "charts": ("Replay", "Time", "Change", "Move"),
    "sessions": ("Sessions", "Find"),
    "tangle": ("Tangle",),
    "map": ("Map",),
    "outlets": ("Outlets", "Stations"),
    "barriers": ("Barriers", "Move", "Find"),
    "alerts": ("Alerts", "Move"),
    "page": ("Pages", "Move", "Find"),
    "sale": ("Pages", "Sessions"),
}
"""The lines with a screen's own keys, by `Pane.keys_like`. Other screens are tables."""

SELLERS_IN_A_LINE = 5


class HelpScreen(ModalScreen[None]):
    """The help page, which shows the lines of `help_lines`."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,question_mark,q,enter", "dismiss", "Close")
    ]

    def __init__(self, lines: list[Line]) -> None:
        super().__init__()
        self._lines = lines

    def compose(self) -> ComposeResult:
        """Create the widget."""
        yield Painted(id="help")

    def on_mount(self) -> None:
        """Write the page."""
        page = self.query_one(Painted)
        page.border_title = "Keys of this screen, then all others"
        page.border_subtitle = "Esc closes"
        page.styles.height = len(self._lines) + 2
        page.show(self._lines)


def help_lines(
    signs: Signs,
    screen: str = "",
    *,
    has_site: bool = False,
    has_sales: bool = False,
    has_gates: bool = False,
    has_time: bool = False,
    has_changes: bool = False,
    replaced: Mapping[str, str] | None = None,
) -> list[Line]:
    """Return the lines of the page, beginning with the keys of one screen.

    Args:
        replaced: Other lines by their subject; an empty one is left out.
    """
    keys = dict(SITE_KEYS.get(each[0], each) if has_site else each for each in KEYS)
    keys |= [SALES_KEYS] if has_sales else []
    keys |= TIME_KEYS if has_time and not has_site else {}
    keys |= [CHANGE_LINE] if has_changes else []
    keys = {name: text for name, text in {**keys, **(replaced or {})}.items() if text}
    subjects = OWN_SUBJECTS.get(screen, TABLE_SUBJECTS)
    if has_gates:  # The page has no room for another line.
        keys |= GATE_KEYS
        spare = (name for name in ("Replay", "Map", "Tangle") if name not in subjects)
        del keys[next(name for name in spare if name in keys)]
    own = [name for name in subjects if name in keys]
    lines: list[Line] = [(Span(f"{name:9}", Tone.MARK), Span(keys.pop(name))) for name in own]
    lines.append(())
    lines += [(Span(f"{name:9}", Tone.STRONG), Span(text)) for name, text in keys.items()]
    lines.append(_sign_line("Agents", list(ACTIVITIES.items())[:5], signs))
    lines.append(_sign_line("", list(ACTIVITIES.items())[5:], signs))

    sellers = [(SELLERS[role].seller_name, sign) for role, sign in ROLES.items()]
    for first in range(0, len(sellers), SELLERS_IN_A_LINE):
        name = "" if first else "Sellers"
        lines.append(_sign_line(name, sellers[first : first + SELLERS_IN_A_LINE], signs))

    shown = [state for state in SOURCES if state is not SourceState.REPLAY]
    states = [(str(state), SOURCES[state]) for state in shown]
    lines.append(_sign_line("Sources", states, signs))
    if not has_changes:  # Their line needs the room.
        explanation = "STALE: silent for 2.5 s   LOST: 6 s   quiet: no events"
        lines.append((Span(f"         {explanation}", Tone.DIM),))
    return lines


def _sign_line(name: str, entries: list[tuple[str, Sign]], signs: Signs) -> Line:
    """Return a line of signs with their meanings."""
    spans = [Span(f"{name:9}", Tone.STRONG)]
    for word, sign in entries:
        spans.extend((Span(signs.of(sign), sign.tone), Span(f" {word.replace('_', ' ')}  ")))
    return tuple(spans)
