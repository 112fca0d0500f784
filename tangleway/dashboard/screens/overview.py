"""The first screen: the town, one purchase in four steps, the growing Tangle, and the news."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from tangleway.dashboard.drawing.city import short_legend
from tangleway.dashboard.drawing.followed_purchase import followable, purchase_lines
from tangleway.dashboard.drawing.happenings import happenings
from tangleway.dashboard.drawing.health import health
from tangleway.dashboard.drawing.labelled_tangle import tangle_legend, tangle_lines
from tangleway.dashboard.drawing.sales_lines import sales_lines
from tangleway.dashboard.drawing.scenario_lines import recovery_line, result_lines, start_lines
from tangleway.dashboard.drawing.spans import Line, PageLink, Span, Tone
from tangleway.dashboard.model import ShownSession, sales_total
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.widgets.city_map import CityMap
from tangleway.dashboard.widgets.painted import Painted
from tangleway.dashboard.widgets.titled_frame import TitledFrame

TOWN_NOTE = "where cars pay by themselves"

TANGLE_NOTES = (
    "is the shared record of all payments. Each transaction refers to two earlier ones.",
    "records all payments; each refers to two earlier ones",
)


class OverviewPane(Pane, can_focus=True):
    """Four frames. Outside a scenario, the network's health and the owner's earnings come first."""

    NAME = "overview"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("n", "next_purchase", "Next purchase", show=False),
        Binding("2", "second_screen", "Screens", key_display="2-8"),
        Binding("right_parenthesis", "faster", "Speed", key_display="( )"),
        # These work as everywhere, but leave their space in the line of keys to the others.
        Binding("enter", "app.open", "Open", show=False),
        Binding("slash", "app.find", "Find", show=False),
    ]

    def __init__(self, dashboard: Dashboard) -> None:
        super().__init__(dashboard)
        self.picked = ""
        """The dialogue that the user has chosen to follow."""
        self._map = CityMap(self, id="small-city")
        self._map.can_focus = False
        self._town = TitledFrame(dashboard, self._map, leads_to="map", id="town-frame")
        self._purchase_frame = TitledFrame(
            dashboard, Painted(), leads_to="sessions", id="purchase-frame"
        )
        self._tangle = TitledFrame(
            dashboard, Painted(classes="from-ledger"), leads_to="tangle", id="tangle-frame"
        )
        self._news = TitledFrame(dashboard, Painted(), leads_to="log", id="news-frame")

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        yield Painted(id="health", classes="from-ledger")
        yield Painted(id="earnings")
        yield Horizontal(self._town, self._purchase_frame)
        yield self._tangle
        yield self._news

    @property
    def shows_scenario(self) -> bool:
        """Whether a scenario is shown."""
        return bool(self.model.run.began_us)

    @property
    def purchase(self) -> ShownSession | None:
        """The purchase that is followed through all frames."""
        choice = [] if self.model.run.ended_us else followable(self.model)
        return min(choice, key=lambda each: each.dialogue != self.picked, default=None)

    @property
    def subject(self) -> str:
        """The id of that purchase."""
        return purchase.dialogue if (purchase := self.purchase) else ""

    @property
    def chosen(self) -> PageLink | None:
        """The page of that purchase."""
        return PageLink("session", subject) if (subject := self.subject) else None

    def update_content(self) -> None:
        """Update everything."""
        model = self.model
        purchase = self.purchase
        positions = {agent.position_m for agent in model.agents.values()} - {None}
        self.set_class(not model.now_us, "opening")
        self.set_class(self.shows_scenario, "story")
        self.set_class(not model.city.places and len(positions) <= 1, "no-town")

        self._show_owners_lines()
        self._show_town(purchase)
        self._show_purchase(purchase)
        self._show_tangle(purchase)
        self._show_news()

    def take_focus(self) -> None:
        """Receive the keys."""
        self.focus()

    def on_city_map_chosen(self, message: CityMap.Chosen) -> None:
        """Show an agent on the large map after a click on the small one."""
        self.dashboard.locate(message.name)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether this screen offers a key now."""
        return {"faster": self.model.replayed, "second_screen": self.shows_scenario}.get(
            action, True
        )

    def action_next_purchase(self) -> None:
        """Follow another purchase."""
        if subject := self.subject:
            names = [each.dialogue for each in followable(self.model)]
            self.picked = names[(names.index(subject) + 1) % len(names)]
            self.update_content()
        else:
            self.notify("there is no purchase right now")

    async def action_second_screen(self) -> None:
        """Open the next screen, whose tabs name all others."""
        await self.run_action("app.go_to_tab(1)")

    async def action_faster(self) -> None:
        """Play a recording faster."""
        await self.run_action("app.hurry(1)")

    def _show_owners_lines(self) -> None:
        model = self.model
        signs = self.signs
        columns = self.size.width
        earnings = self.query_one("#earnings", Painted)
        has_earnings = not self.shows_scenario and model.own_sellers()
        lines = sales_lines(model, signs, columns=columns) if has_earnings else []
        earnings.set_class(not model.booked_earnings, "from-broker")
        earnings.styles.height = len(lines)
        earnings.show(lines)
        if not self.shows_scenario:
            self.query_one("#health", Painted).show([health(model, signs)])

    def _show_town(self, purchase: ShownSession | None) -> None:
        legend = short_legend(self.model, self.signs, columns=self._map.size.width - 2)
        about = self.signs.plain(self.model.run.about)
        self._town.label("The town", about or TOWN_NOTE, TOWN_NOTE, foot=legend)
        self._map.followed = purchase.buyer if purchase else ""
        self._map.draw()

    def _show_purchase(self, purchase: ShownSession | None) -> None:
        model = self.model
        signs = self.signs
        frame = self._purchase_frame
        columns, rows = frame.size
        if purchase is not None:
            frame.label("One purchase", "step by step", foot=_key_hint("n", "next"))
            lines = purchase_lines(model, purchase, signs, columns=columns, rows=rows)
        elif model.run.ended_us:
            foot = _key_hint("r", "replays the run") if self.dashboard.can_replay else ()
            frame.label("The result", foot=foot)
            lines = result_lines(model, signs, columns=columns, rows=rows)
        else:
            has_sold = sales_total(model).sales or model.earnings().sold_week
            frame.label("No purchase right now" if has_sold else "No purchase yet")
            lines = start_lines(model, signs, columns=columns) if self.shows_scenario else []
        frame.inside.show(lines)

    def _show_tangle(self, purchase: ShownSession | None) -> None:
        model = self.model
        signs = self.signs
        frame = self._tangle
        columns, rows = frame.size
        ours = (purchase.hold, *purchase.transactions) if purchase else ()
        frame.label("The Tangle", *TANGLE_NOTES, foot=tangle_legend(model, signs))
        frame.inside.show(tangle_lines(model, signs, columns=columns, rows=rows, followed=ours))

    def _show_news(self) -> None:
        model = self.model
        frame = self._news
        columns, rows = frame.size
        recovery = None if model.run.ended_us else recovery_line(model)
        lines = self.signs.show([recovery] if recovery else [])
        lines += happenings(model, self.signs, rows=max(0, rows - len(lines)), columns=columns)
        frame.label("Just now")
        frame.inside.show(lines)


def _key_hint(key: str, text: str) -> Line:
    return Span(key, Tone.MARK), Span(f" {text}", Tone.DIM)
