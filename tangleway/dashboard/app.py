"""The dashboard in a terminal: the frame around its screens.

Events do not redraw anything. Instead, the visible parts read the model twice a second. Hidden
screens take no processor time.
"""

import contextlib
import math
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from rich.text import Text
from textual.app import ComposeResult, SystemCommand
from textual.binding import Binding, BindingType
from textual.css.query import NoMatches
from textual.events import Key
from textual.screen import Screen
from textual.widgets import ContentSwitcher

from tangleway.alerts.alert import Alert
from tangleway.dashboard import attention
from tangleway.dashboard.crash import crash_words
from tangleway.dashboard.drawing.alert_texts import heading
from tangleway.dashboard.drawing.bar import ALERTS_KEY, SiteBar, screen_key
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.model.amounts import hide_tokens
from tangleway.dashboard.screens.agents import AgentsPane
from tangleway.dashboard.screens.alerts import AlertsPane
from tangleway.dashboard.screens.charts import ChartsPane
from tangleway.dashboard.screens.find import FindLine
from tangleway.dashboard.screens.frame import GATE_SCREENS, Frame
from tangleway.dashboard.screens.help import HelpScreen, help_lines
from tangleway.dashboard.screens.ledger import LedgerPane
from tangleway.dashboard.screens.log import LogPane
from tangleway.dashboard.screens.map import MapPane
from tangleway.dashboard.screens.overview import OverviewPane
from tangleway.dashboard.screens.page import PagePane
from tangleway.dashboard.screens.palette import SteadyPalette, Things
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.screens.sessions import SessionsPane
from tangleway.dashboard.screens.tangle import TanglePane
from tangleway.dashboard.steering_app import CHANGE_KEYS, SteeringApp
from tangleway.dashboard.themes import THEMES
from tangleway.dashboard.viewer import Viewer
from tangleway.dashboard.widgets.alert_list import AlertList
from tangleway.dashboard.widgets.key_line import KeyLine
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.timeline_bar import TimelineBar

if TYPE_CHECKING:
    from tangleway.dashboard.gate_link import GateLink
    from tangleway.dashboard.past_sales import JournalSales
    from tangleway.dashboard.site_link import SiteLink

OUTLETS = "outlets"
"""The screen that only the dashboard of a charging site has."""

ALERTS = "alerts"
"""The screen with all alerts in full. The dashboard of a town or a fleet opens on it."""

PANES: tuple[type[Pane], ...] = (
    OverviewPane,
    AgentsPane,
    SessionsPane,
    TanglePane,
    LedgerPane,
    MapPane,
    LogPane,
)
"""The screens that every dashboard has."""

SCREENS = (*(pane.NAME for pane in PANES), OUTLETS, ALERTS, *GATE_SCREENS)
"""The names of the screens, in the order of their keys. The charts share that of the outlets."""

SCREENS_WITH_ALERTS = frozenset({OverviewPane.NAME, LogPane.NAME, OUTLETS, ALERTS, *GATE_SCREENS})
"""The screens of a site that list the alerts themselves."""

WIDTHS: list[tuple[int, str]] | None = [(0, "-narrow"), (100, "-wide")]
"""Style classes of the dashboard by the terminal's width: each applies from this number of columns
on."""

HEIGHTS: list[tuple[int, str]] | None = [(0, "-tiny"), (20, "-short"), (32, "-tall")]
"""Style classes of the dashboard. Each applies if the terminal has at least this number of
lines."""

# Names of the folder for exports and of the crash report, in the state folder.
EXPORTS = "exports"
CRASH_LOG = "dashboard-crash.log"

UNKNOWN_KEY_S = 2.0
"""How long the notice about a key without a function stays; pasted text gets only one. [s]"""

UPDATES_PER_S = 2.0
"""How often the visible parts are updated. More would take time without showing more, because
agents publish once a second. [1/s]"""


class DashboardApp(SteeringApp):
    """The frame around the screens.

    Args:
        viewer: The source of all data.
        start: Name of the first screen; empty: the default one.
        ascii: Whether to use only ASCII characters.
        theme: Name of a theme.
        state: The folder for exports and crash reports; None writes none.
        newer: Returns a viewer for a newer run to show instead, or None.
        site: A charging site, which adds the outlets screen; a named one also has its own overview.
        gates: The owner's car park and toll gate, each of which adds its screen.
        past: The owner's journals, from which the sessions screen lists finished sales.
        on_call: Whether to open on the alerts, above everybody who should be there.
        forget: Removes a silent seller from the town, for that screen.
        bell: Whether a new urgent alert rings the terminal's bell.

    Raises:
        ScreenError: There is no such screen.
        ThemeError: There is no such theme.
    """

    TITLE = "tangleway"
    CSS_PATH = "dashboard.tcss"
    COMMANDS = SteeringApp.COMMANDS | {Things}
    AUTO_FOCUS = None
    HORIZONTAL_BREAKPOINTS = WIDTHS
    VERTICAL_BREAKPOINTS = HEIGHTS
    BINDINGS: ClassVar[list[BindingType]] = [
        *(
            Binding(str(index + 1), f"go_to_tab({index})", "Screen", show=False)
            for index in range(ALERTS_KEY)
        ),
        Binding("0", "go_to_gate", "Screen", show=False),
        Binding("enter", "open", "Open", key_display="Enter"),
        Binding("slash", "find", "Find"),
        Binding("y", "copy_id", "Copy", show=False),
        Binding("a", "acknowledge", "Acknowledge", show=False),
        Binding("m", "locate", "Map", show=False),
        Binding("T", "tamper", "Tamper", show=False),
        Binding("colon", "command_palette", "Palette", show=False),
        Binding("question_mark", "help", "Help"),
        Binding("q", "quit", "Quit"),
        Binding("ctrl+c", "quit", "Quit", show=False, priority=True),
        Binding("escape", "back", "Back", show=False),
    ]

    OWN_HELP: ClassVar[dict[str, str]] = {}
    """Lines of the help page that differ in this kind of dashboard; an empty one is left out."""

    def __init__(
        self,
        viewer: Viewer,
        *,
        start: str = "",
        ascii: bool = False,  # noqa: A002 (that is its name)
        theme: str = THEMES[0].name,
        state: Path | None = None,
        newer: Callable[[], Viewer | None] | None = None,
        site: "SiteLink | None" = None,
        gates: "Sequence[GateLink]" = (),
        past: "JournalSales | None" = None,
        on_call: bool = False,
        forget: Callable[[str], str] | None = None,
        bell: bool = True,
    ) -> None:
        exports = None if state is None else state / EXPORTS
        super().__init__(viewer, exports=exports, newer=newer)
        self.signs = Signs(has_colour=not self.no_color, ascii=ascii)
        self._site = site
        self._past = past
        self._forget = forget
        self._has_bell = bell
        self._new_alerts = attention.NewAlerts()
        self._window_title = ""
        self.is_on_call = on_call or start == ALERTS
        self._gates = gates
        missing = set(GATE_SCREENS).difference(each.screen for each in gates)
        if site is None:
            missing.add(OUTLETS)
        self._tabs = [name for name in (*SCREENS, ChartsPane.NAME) if name not in missing]
        self.has_staff_keys = bool(gates) or site is not None
        self._unknown_key_s = -math.inf
        self._has_only_gates = bool(gates) and site is None and not on_call
        self._only_site = site if site and site.name and not on_call else None
        home = ALERTS if self.is_on_call else OUTLETS if site else OverviewPane.NAME
        self._home = OverviewPane.NAME if self._only_site else home
        self._first_screen = _start_screen_name(start or self._home, self._tabs)
        for own in THEMES:
            self.register_theme(own)
        if theme not in self.available_themes:
            from tangleway.dashboard.errors import ThemeError

            themes = ", ".join(sorted(self.available_themes))
            raise ThemeError(f"There is no theme {theme!r}: choose one of {themes}.")
        self._wanted_theme = theme
        self._crash_log = None if state is None else state / CRASH_LOG

    def compose(self) -> ComposeResult:
        """Create the frame and its screens."""
        yield Frame(self, SCREENS, missing=set(SCREENS) - set(self._tabs))
        with ContentSwitcher(initial=self._first_screen, id="panes"):
            yield self._new_overview()
            yield from (pane(self) for pane in PANES if pane not in {OverviewPane, SessionsPane})
            if self._past is None:
                yield SessionsPane(self)
            else:
                from tangleway.dashboard.screens.booked_sessions import BookedSessionsPane
                from tangleway.dashboard.screens.sale_page import SalePagePane

                yield BookedSessionsPane(self, self._past)
                yield SalePagePane(self, self._past)
            yield PagePane(self)
            yield AlertsPane(self, self._forget)
            if self._site is not None:  # Scenarios start sooner without these modules.
                from tangleway.dashboard.screens.outlet_page import OutletPagePane
                from tangleway.dashboard.screens.outlets import OutletsPane

                yield OutletsPane(self, self._site)
                yield OutletPagePane(self, self._site)
            for link in self._gates:
                from tangleway.dashboard.screens.gates import ParkingPane, TollPane

                pane_type = ParkingPane if link.is_car_park else TollPane
                yield pane_type(self, link, self._past)
            yield ChartsPane(self)
        yield FindLine(self)
        yield TimelineBar()
        yield KeyLine(self._listed_keys, lambda: self.spare_keys, self._renamed_keys)

    def _new_overview(self) -> Pane:
        """Return the first screen that fits what is watched."""
        if self._only_site is not None:
            from tangleway.dashboard.screens.site_overview import SiteOverviewPane

            return SiteOverviewPane(self, self._only_site, self._past, gates=self._gates)
        if self._has_only_gates:
            from tangleway.dashboard.screens.gate_overview import GateOverviewPane

            return GateOverviewPane(self, self._gates, self._past)
        return OverviewPane(self)

    def on_mount(self) -> None:
        """Start the updates."""
        self.theme = self._wanted_theme
        self.set_class(self.signs.is_ascii, "-ascii")
        hide_tokens(not self.viewer.shown.knows_currency)
        self.set_interval(1 / UPDATES_PER_S, self.update_content)
        self.action_go(self._first_screen)
        if self._site is not None:
            self.run_worker(self._site.keep_updating(lambda: self.viewer), group="site")
        for link in self._gates:
            self.run_worker(link.keep_updating(self._show_new_data), group="gates")
        if self._past is not None:
            updating = self._past.keep_updating(lambda: self.viewer, self._show_new_data)
            self.run_worker(updating, group="sales")

    async def on_unmount(self) -> None:
        """Let other output of this process name its tokens again, and restore the title."""
        hide_tokens(False)
        if self._window_title:
            self._control_terminal(attention.SET_TITLE.format("") + attention.RESTORE_TITLE)

    @property
    def pane(self) -> Pane:
        """The visible screen."""
        switcher = self.screen_stack[0].query_one("#panes", ContentSwitcher)
        return switcher.query_one(f"#{switcher.current}", Pane)

    def update_content(self) -> None:
        """Advance the model's time, and update the visible parts."""
        if self.is_running:  # the clock continues while the screens are removed
            self.viewer.tick()
            for link in (self._site, *self._gates):
                if link is not None and not self.viewer.is_paused:
                    link.inform(self.viewer.shown)
            hide_tokens(not self.viewer.shown.knows_currency)
            # Some parts are already gone when the terminal closes.
            with contextlib.suppress(NoMatches):
                self._show_notices()
                self._update_frame()
                if not self.viewer.is_paused:
                    self.pane.update_content()
                self._call_attention()

    def _call_attention(self) -> None:
        """Ring for a new urgent alert, except in a recording, and count the alerts in the title."""
        model = self.viewer.shown
        is_live = not self.viewer.playback_state
        if is_live and self._new_alerts.has_any(model) and self._has_bell:
            self.bell()
        site = self.site_bar()
        title = attention.window_title(model, site.name if site else "")
        if title != self._window_title:
            saving = "" if self._window_title else attention.SAVE_TITLE
            self._control_terminal(saving + attention.SET_TITLE.format(title))
            self._window_title = title

    def _control_terminal(self, sequence: str) -> None:
        if self._driver is not None and not self.is_headless:
            self._driver.write(sequence)

    def action_toggle_bell(self) -> None:
        """Switch the bell off, or on again."""
        self._has_bell = not self._has_bell
        self.notify("new urgent alerts ring the bell" if self._has_bell else "the bell is off")

    def action_go(self, name: str) -> None:
        """Show another screen."""
        base = self.screen_stack[0]
        base.query_one("#panes", ContentSwitcher).current = name
        self.pane.update_content()
        self._update_frame()
        self.pane.take_focus()

    @property
    def is_busy(self) -> bool:
        """Whether a simulation in this process needs all the time that drawing can spare."""
        return False

    @property
    def is_about_one_site(self) -> bool:
        """Whether the dashboard was opened for a single site."""
        return self._only_site is not None or self._has_only_gates

    def site_bar(self) -> SiteBar | None:
        """Return what the status bar shows of the site, if the dashboard is about one."""
        if not self.is_about_one_site:
            return None
        model = self.viewer.shown
        alerts = model.shown_alerts()
        lists_alerts = self.pane.NAME in SCREENS_WITH_ALERTS
        worst = heading(model, alerts[0]) if alerts and not lists_alerts else ""
        if self._only_site is None:
            return SiteBar(self._gates[0].site_name, None, worst)
        view = self._only_site.view(model)
        return SiteBar(view.name, view.is_kiosk_up, worst)

    def key_of(self, name: str) -> int:
        """Return the number that opens a screen."""
        return screen_key(SCREENS.index(name))

    def action_go_to_tab(self, index: int) -> None:
        """Show the screen with a key's number. In a town, outlets and charts take turns."""
        name = SCREENS[index]
        is_town_at_outlets = self.is_on_call and self.pane.NAME == OUTLETS
        if name == OUTLETS and (self._site is None or is_town_at_outlets):
            name = ChartsPane.NAME
        self.action_go(name)

    def action_go_to_gate(self) -> None:
        """Show the screen of the car park or the toll gate; with both, the other one."""
        names = [each.screen for each in self._gates]
        others = [name for name in names if name != self.pane.NAME]
        if others:
            self.action_go(others[0])
        elif not names:
            self.notify("0 shows your own car park or toll gate: open the dashboard on its folder")

    def on_key(self, event: Key) -> None:
        """Say that a key has no function here."""
        is_unknown = event.is_printable and event.key not in self.active_bindings
        is_due = time.monotonic() - self._unknown_key_s >= UNKNOWN_KEY_S
        if is_unknown and is_due and len(self.screen_stack) == 1:
            self._unknown_key_s = time.monotonic()
            text = self.signs.plain(f"{event.character} does nothing here: ? lists the keys")
            self.notify(text, timeout=UNKNOWN_KEY_S, markup=False)

    def action_open(self) -> None:
        """Open the page of the selected item."""
        if not self.pane.open_chosen():
            self.notify("select something that has a page first")

    def action_open_page(self, page: str, name: str) -> None:
        """Open the page of an item."""
        self.open(PageLink(page, name))

    def open(self, link: PageLink) -> None:
        """Open the page of a link; Escape leads back."""
        self.screen_stack[0].query_one(PagePane).enter(link, self.pane.NAME)
        self.action_go(PagePane.NAME)

    def update_view(self) -> None:
        """Update the visible parts, even while the display is frozen."""
        self._show_notices()
        self.pane.update_content()
        self._update_frame()

    def action_acknowledge(self) -> None:
        """Clear evidence of a wrong ledger: the selected alert, or all."""
        row = self.focused.table.chosen if isinstance(self.focused, LiveTable) else None
        closed = self.viewer.acknowledge(row.id if isinstance(row, Alert) else None)
        self.notify(
            f"{closed} cleared" if closed else "alerts end by themselves when their cause is gone"
        )
        self.update_content()

    def action_command_palette(self) -> None:
        """Open the command palette."""
        if not isinstance(self.screen, SteadyPalette):
            self.push_screen(SteadyPalette(id="--command-palette"))

    def action_find(self) -> None:
        """Open the search line."""
        self.query_one(FindLine).open()

    async def action_back(self) -> None:
        """Clear the filter.

        If there is none, go back to the previous or first screen. Never quit.
        """
        if not self.query_one(FindLine).forget():
            pane = self.pane
            above = self._home if pane.tab == pane.NAME else pane.tab
            self.action_go(pane.leave() if isinstance(pane, PagePane) else above)

    def action_copy_id(self) -> None:
        """Copy the whole id or name of the selected item."""
        subject = self.pane.subject
        if session := self.viewer.shown.sessions.get(subject):
            subject = session.receipt or subject
        if subject:
            self.copy_to_clipboard(subject)
        # Nothing tells whether the terminal takes it; tmux does not by default.
        sent = f"sent to the terminal's clipboard: {subject}"
        self.notify(sent if subject else "select something first", markup=False)

    def action_locate(self) -> None:
        """Show the selected agent, or the selected session's buyer, on the map."""
        if self.pane.agent:
            self.locate(self.pane.agent)
        else:
            self.notify("select an agent first")

    def locate(self, name: str) -> None:
        """Show an agent on the map."""
        self.action_go(MapPane.NAME)
        self.screen_stack[0].query_one(MapPane).point_at(name)

    def action_tamper(self) -> None:
        """Show which checks a forged copy of the selected transaction fails."""
        # The overview follows a purchase by itself, so that is no selection.
        subject = "" if isinstance(self.pane, OverviewPane) else self.pane.subject
        if self.screen_stack[0].query_one(TanglePane).forge(subject):
            self.action_go(TanglePane.NAME)
        elif self.viewer.shown.ledger.is_restricted:
            self.notify("this ledger shows its transactions only to their parties and its auditors")
        else:
            self.notify("there is no transaction to copy yet")

    def action_help(self) -> None:
        """Show help on all keys and symbols."""
        lines = help_lines(
            self.signs,
            self.pane.keys_like,
            has_site=self._site is not None,
            has_sales=self._past is not None,
            has_gates=bool(self._gates),
            has_time=self.playback is not None,
            has_changes=self.can_change,
            replaced=self.OWN_HELP,
        )
        self.push_screen(HelpScreen(lines))

    async def action_quit(self) -> None:
        """Close the dashboard; the run continues."""
        self.exit(0)

    def get_system_commands(self, screen: Screen[Any]) -> Iterable[SystemCommand]:
        """Return the commands of the palette."""
        return _palette_commands(self, self._tabs)

    def _show_new_data(self) -> None:
        with contextlib.suppress(NoMatches):  # The terminal is closing.
            if self.is_running:
                self.update_view()

    def _show_notices(self) -> None:
        """Show what a watched town or a recording tells, and follow the sale that it has found."""
        notices = self.playback.notices if self.playback else []
        while notices:
            text, dialogue = notices.pop(0)
            if dialogue:
                self.clear_notifications()
                for overview in self.screen_stack[0].query(OverviewPane):
                    overview.picked = dialogue
            self.notify(self.signs.plain(text), markup=False)

    def _listed_keys(self) -> dict[str, str]:
        with contextlib.suppress(NoMatches):  # The screens are still being added, or are gone.
            is_at_site = self.is_about_one_site and isinstance(self.focused, LiveTable | Pane)
            if is_at_site or isinstance(self.focused, AlertList):
                return self.pane.listed_keys
        return {}

    def _renamed_keys(self) -> dict[str, str]:
        return {"space": "Play"} if "PAUSED" in self.viewer.playback_state else {}

    def _update_frame(self) -> None:
        """Update the lines above and below the screens."""
        self.screen_stack[0].query_one(Frame).update_content()
        timeline = self.playback.timeline if self.playback else None
        self.screen_stack[0].query_one(TimelineBar).update_content(timeline, self.signs)
        self.screen_stack[0].query_one(KeyLine).update_content()

    def _fatal_error(self) -> None:
        """Report the crash without local variables, because some of them are keys.

        Textual calls this method after a crash. Its own version would print all local variables.
        """
        self._exit_renderables.append(Text(crash_words(self._crash_log)))
        self._close_messages_no_wait()


def _start_screen_name(name: str, names: Sequence[str]) -> str:
    """Return the name of the screen to start with.

    Raises:
        ScreenError: There is no screen with this name.
    """
    if name not in names:
        from tangleway.dashboard.errors import ScreenError

        raise ScreenError(f"There is no screen {name!r}: choose one of {', '.join(names)}.")
    return name


def _palette_commands(dashboard: DashboardApp, names: Sequence[str]) -> Iterator[SystemCommand]:
    """Yield the commands of the palette.

    Args:
        dashboard: Runs the commands.
        names: Names of the screens.
    """
    for name in names:
        yield SystemCommand(f"Go to {name}", f"screen {name}", partial(dashboard.action_go, name))
    yield SystemCommand("Pause or continue", "freeze the screen", dashboard.action_pause)
    if dashboard.playback is not None:
        yield SystemCommand("Time of day", "go to any time", dashboard.action_ask_time)
        yield SystemCommand("Next sale", "go to its agreement", dashboard.action_next_sale)
        yield SystemCommand("Next event", "go to a fault or change", dashboard.action_next_mark)
    if dashboard.can_change:
        for form, name in CHANGE_KEYS.values():
            yield SystemCommand(name, "change the town", partial(dashboard.action_change, form))
        yield SystemCommand("Save", "the scenario with its changes", dashboard.action_save)
    yield SystemCommand("Time range of charts", "1, 5 or 15 minutes", dashboard.action_window)
    yield SystemCommand(
        "Export", "the table on the screen, as a workbook, CSV and JSON", dashboard.action_export
    )
    yield SystemCommand("Acknowledge", "a ledger alarm", dashboard.action_acknowledge)
    yield SystemCommand("Bell", "switch it off or on", dashboard.action_toggle_bell)
    yield SystemCommand("Find", "rows that contain a text", dashboard.action_find)
    yield SystemCommand("Copy id", "of the selected item", dashboard.action_copy_id)
    yield SystemCommand("Show on the map", "the selected agent", dashboard.action_locate)
    yield SystemCommand("Tamper", "check a forged copy of a payment", dashboard.action_tamper)
    yield SystemCommand("Theme", "choose other colours", dashboard.action_change_theme)
    yield SystemCommand("Help", "all keys and signs", dashboard.action_help)
    yield SystemCommand(
        "Quit", "close the dashboard; the run continues", partial(dashboard.exit, 0)
    )
