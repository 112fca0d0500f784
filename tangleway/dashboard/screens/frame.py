"""The lines at the top of every screen: the status of the data sources, tabs, and problems."""

from collections.abc import Sequence
from functools import partial

from textual import events
from textual.app import ComposeResult
from textual.containers import Vertical

from tangleway.dashboard.drawing.bar import banner, ending, filtering, status_bar, tab_at, tabs
from tangleway.dashboard.drawing.city import VEHICLE
from tangleway.dashboard.drawing.scenario_lines import scenario_bar
from tangleway.dashboard.drawing.spans import Line
from tangleway.dashboard.model import BROKER, LEDGER, SILENT
from tangleway.dashboard.screens.pane import Dashboard
from tangleway.dashboard.widgets.painted import Painted

SCREENS_OF_AGENTS = ("agents", "map")
"""The screens that show one item at a site without other agents."""

GATE_SCREENS = ("parking", "toll")
"""The screens of an owner's car park and toll gate. The key 0 opens one after the other."""


class Frame(Vertical):
    """Status bar, names of the screens, and a warning if there is a problem.

    Args:
        dashboard: The dashboard that it belongs to.
        names: Names of the screens, in the order of their keys.
        missing: The screens that this dashboard does not have.
    """

    def __init__(self, dashboard: Dashboard, names: Sequence[str], *, missing: set[str]) -> None:
        super().__init__(id="frame")
        self._dashboard = dashboard
        self._all_names = names
        self._missing = missing

    @property
    def _names(self) -> list[str]:
        """The screens in the order of their keys; the charts share theirs with the outlets."""
        has_charts = "outlets" in self._missing or self._dashboard.pane.tab == "charts"
        return ["charts" if it == "outlets" and has_charts else it for it in self._all_names]

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="bar")
        yield Painted(id="tabs")
        yield Painted(id="banner")

    def update_content(self) -> None:
        """Update the lines."""
        viewer = self._dashboard.viewer
        signs = self._dashboard.signs
        columns = self._dashboard.size.width
        pane = self._dashboard.pane
        site = self._dashboard.site_bar()
        draw_bar = scenario_bar if pane.shows_scenario else partial(status_bar, site=site)
        own = pane.own_bar(playback_state=viewer.playback_state, columns=columns)
        bar = own or draw_bar(
            viewer.shown, signs, playback_state=viewer.playback_state, columns=columns
        )
        self.query_one("#bar", Painted).show([bar])
        self.query_one("#tabs", Painted).show([self._tabs_line()])
        self.query_one("#tabs").display = not (own or pane.shows_scenario)  # Frames show the keys.

        trouble = None if own else banner(viewer.shown, signs)
        message = trouble or (None if pane.shows_scenario else ending(viewer.shown, signs))
        if trouble is None and pane.wanted:
            message = filtering(pane.wanted, pane.matches)

        field = self.query_one("#banner", Painted)
        field.display = message is not None
        field.show([] if message is None else [message])
        self._dim_stale_values()

    def _dim_stale_values(self) -> None:
        """Dim the widgets whose source is silent, or all of them while the display is frozen."""
        viewer = self._dashboard.viewer
        model = viewer.shown
        is_frozen = viewer.is_paused and not model.replayed
        is_stale = {name: model.state(name) in SILENT for name in (LEDGER, BROKER)}
        is_stale |= {"site": model.site.is_stale(model.now_us), "journal": False}
        for source in is_stale:
            self.screen.set_class(is_frozen or is_stale[source], f"stale-{source}")

    def on_click(self, event: events.Click) -> None:
        """Open the screen whose name was clicked."""
        if event.widget is self.query_one("#tabs"):
            index = tab_at(self._tabs_line(), event.screen_x)
            if index is not None:
                self._dashboard.action_go(self._names[index])

    def _tabs_line(self) -> Line:
        """Return the names of the screens."""
        dashboard = self._dashboard
        model = dashboard.viewer.shown
        kiosks = model.owner.kiosks if model.owner else ()
        sellers = len(model.owner.sellers) if model.owner else 1
        is_alone = dashboard.is_about_one_site and len(model.agents.keys() - kiosks) <= sellers
        hidden = self._missing.union(SCREENS_OF_AGENTS if is_alone else ())
        if dashboard.is_about_one_site and all(it.role != VEHICLE for it in model.agents.values()):
            hidden.add("map")
        if not (dashboard.is_about_one_site or dashboard.is_on_call or model.shown_alerts()):
            hidden.add("alerts")
        if dashboard.is_about_one_site:
            hidden.add("charts")
        has_gates = not self._missing.issuperset(GATE_SCREENS)
        return tabs(
            self._names,
            dashboard.pane.tab,
            columns=dashboard.size.width,
            hidden=hidden,
            optional=("charts", "map", "tangle", "agents", "ledger") if has_gates else (),
        )
