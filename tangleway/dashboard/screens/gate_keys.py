"""The keys with which staff command a car park or a toll gate, like `tangleway gate`."""

from abc import abstractmethod
from typing import ClassVar

from textual.binding import Binding, BindingType

from charger_agent.staff import moment_text
from ledger_core import TanglewayError
from parking_agent.gate_view import CarView, CheckView, GateView, LaneView, card_text
from parking_agent.operator_commands import ALL_BARRIERS, EVERYBODY, SiteStanding
from tangleway.basics.visible_text import visible
from tangleway.dashboard.drawing import gate_lines
from tangleway.dashboard.drawing.gate_columns import UnpaidRow
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import count, money
from tangleway.dashboard.past_sales import BookedSession, JournalSales
from tangleway.dashboard.screens.confirm import OUTCOME_SHOWN_S, ConfirmScreen
from tangleway.dashboard.screens.pane import Dashboard, Pane
from tangleway.dashboard.screens.sale_page import ask_for_refund

COMMAND_KEYS = {
    "o": ("Open", "open_barrier"),
    "l": ("Let out", "let_out"),
    "g": ("Gone", "mark_gone"),
    "G": ("All gone", "mark_all_gone"),
    "b": ("Refund", "refund"),
    "c": ("Close", "close_or_resume"),
    "O": ("Open all", "open_all"),
}

CAR_KEYS = ("l", "g", "G")

BARRIER_KEYS = ("o", "O")

UNNAMED_EXIT = (
    "If the site cannot tell which car leaves, no session ends. To name the car, press Esc,"
    " select it among the cars inside, and press l."
)

FIND_CAR = (
    "If you know the car, press Esc, find it with / by its card's number or its plate, and press g."
)

RESUMES = "If it is inside after all, its session resumes."

UNPAID_ENTRY = "The car gets a bay, and owes for its time like any other."

SELECT_CAR = "select the car first: the arrow keys lead to the cars inside, and / finds one"

NO_VIEW = GateView()


class GateKeysPane(Pane):
    """A screen on which keys send commands to a car park or a toll gate."""

    # With priority, because a table uses some of these letters too.
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding(key, action, name, show=False, priority=True)
        for key, (name, action) in COMMAND_KEYS.items()
    ]

    def __init__(self, dashboard: Dashboard, link: GateLink, past: JournalSales | None) -> None:
        super().__init__(dashboard)
        self.link = link
        self.past = past

    @property
    def gate_view(self) -> GateView:
        """The seller's latest answer; an empty one if there is none."""
        return self.link.view or NO_VIEW

    @property
    @abstractmethod
    def selected(self) -> object:
        """The row to which commands apply."""

    @property
    def keys_like(self) -> str:
        """The screen whose keys this one has, for the help."""
        return "barriers"

    @property
    def key_names(self) -> dict[str, str]:
        """The command keys that this seller has, with their names."""
        missing = [] if self.link.is_car_park else [*CAR_KEYS]
        if self.link.view is not None and not self.link.view.lanes:  # A gantry.
            missing += BARRIER_KEYS
        names = {key: name for key, (name, _) in COMMAND_KEYS.items() if key not in missing}
        if self.gate_view.standing is not SiteStanding.OPEN:
            names["c"] = "Resume"
        return names

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Return whether this seller has a key's command."""
        missing = COMMAND_KEYS.keys() - self.key_names.keys()
        return all(COMMAND_KEYS[key][1] != action for key in missing)

    def action_open_barrier(self) -> None:
        """Open the selected barrier, the only one, or the exit for the selected car."""
        lanes = self.gate_view.lanes
        row = lanes[0] if len(lanes) == 1 else self.selected
        if isinstance(row, LaneView):
            self._ask_to_open(row)
        elif self._selected_car() is not None:
            self.action_let_out()
        else:
            self._refuse("select a barrier first, with the arrow keys")

    def action_let_out(self) -> None:
        """Open the exit for the selected car, whatever it owes."""
        row = self.selected
        if (car := self._selected_car()) is not None:
            question = f"Open the exit for {_car_name(car)}?"
            self._ask(
                question, self._car_details(car), verb="open", barrier="exit", who=car.session
            )
        elif isinstance(row, LaneView) and row.is_exit:
            self._ask_to_open(row)
        else:
            self._refuse(SELECT_CAR)

    def action_mark_gone(self) -> None:
        """Record that the selected car has left, or dismiss a warning that names no car."""
        if (car := self._selected_car()) is not None:
            question = f"Mark {_car_name(car)} as gone? No barrier opens."
            self._ask(question, f"{self._car_details(car)} {RESUMES}", verb="left", who=car.session)
        elif isinstance(row := self.selected, CheckView):
            details = f"{moment_text(row.at_us, now_us=self.gate_view.as_of_us)}: {row.text}."
            self._ask(
                "Dismiss this warning? No session ends.",
                f"{details} {FIND_CAR}",
                verb="dismiss",
                who=str(row.at_us),
            )
        else:
            self._refuse(SELECT_CAR)

    def action_mark_all_gone(self) -> None:
        """Record that the car park is empty, which also clears the list for staff."""
        cars = self.gate_view.inside
        owed = money(sum(each.owed for each in cars))
        details = f"This ends the parking sessions of {count(len(cars), 'car')}, and waives {owed}."
        self._ask(
            "Is the car park empty? Mark ALL cars as gone?", details, verb="left", who=EVERYBODY
        )

    def action_refund(self) -> None:
        """Ask for an amount and a reason, then refund the selected sale."""
        row = self.selected
        if self.past is not None and isinstance(row, BookedSession):
            ask_for_refund(self, self.past, row)
        elif isinstance(row, UnpaidRow) and row.is_unmatched:
            question = f"Refund the {money(row.amount)} of session {row.session[:8]}?"
            self._ask(question, f"{row.why}.", verb="refund", who=row.session)
        else:
            self._refuse("select a sale first: the arrow keys lead to the last list")

    def action_close_or_resume(self) -> None:
        """Stop selling, or sell again after a closure or after opening all barriers."""
        name = self.link.name
        standing = self.gate_view.standing
        if standing is SiteStanding.OPEN:
            leaving = "; cars inside can still leave" if self.link.is_car_park else ""
            self._ask(f"Close {name}?", f"No new car is admitted{leaving}.", verb="close")
        else:
            self._ask(f"Resume selling at {name}?", f"It is {standing} now.", verb="resume")

    def action_open_all(self) -> None:
        """Open every barrier after a confirmation. In a fire, nobody needs to type a reason."""
        question = f"Open ALL barriers of {self.link.name}, as in a fire?"
        details = "They stay open, and nothing is sold, until you resume with c."

        def send(is_confirmed: bool | None) -> None:
            if is_confirmed:
                self.app.run_worker(self._open_all())

        self.app.push_screen(ConfirmScreen(question, details, is_far_reaching=True), send)

    async def _open_all(self) -> None:
        try:
            outcome = await self._send(verb="open", barrier=ALL_BARRIERS)
        except TanglewayError as error:
            text = self.signs.plain(visible(str(error)))
            self.notify(text, severity="error", timeout=OUTCOME_SHOWN_S, markup=False)
        else:
            self.notify(outcome, timeout=OUTCOME_SHOWN_S, markup=False)

    def _ask_to_open(self, lane: LaneView) -> None:
        view = self.gate_view
        state = gate_lines.lane_problem(view, lane) or gate_lines.lane_state(view, lane).text
        effect = "The crossing is free."
        if self.link.is_car_park:
            effect = UNNAMED_EXIT if lane.is_exit else UNPAID_ENTRY
        details = f"Now {state}; {gate_lines.lane_car(view, lane).text}. {effect}"
        self._ask(f"Open {lane.name} for one car?", details, verb="open", barrier=lane.name)

    def _ask(self, question: str, details: str, **command: str) -> None:
        async def send(fields: dict[str, str]) -> str:
            return await self._send(**command, **fields)

        is_for_all = command["verb"] in {"close", "resume"} or command.get("who") == EVERYBODY
        self.app.push_screen(
            ConfirmScreen(question, details, send=send, is_far_reaching=is_for_all)
        )

    async def _send(self, **fields: str) -> str:
        """Send a command, and show its effect together with its outcome."""
        outcome = await self.link.command(**fields)
        await self.link.refresh()
        if self.is_seen:
            self.update_content()
        return outcome

    def _selected_car(self) -> CarView | CheckView | None:
        row = self.selected
        return row if isinstance(row, CarView | CheckView) and row.session else None

    def _car_details(self, car: CarView | CheckView) -> str:
        waived = f"It owes {money(car.owed)}, which is waived." if car.owed else "It owes nothing."
        now_us = self.gate_view.as_of_us
        card = f" with {card_text(car.card)}" if car.card else ""
        entered = f"It entered at {moment_text(car.since_us, now_us=now_us)}{card}"
        if isinstance(car, CheckView):
            line = f"{moment_text(car.at_us, now_us=now_us)}: {car.text}."
            return f"{line} {entered}. {waived}" if car.since_us else f"{line} {waived}"
        return f"{entered}, and has paid {money(car.paid)}. {waived}"

    def _refuse(self, text: str) -> None:
        reason = self.link.trouble if self.link.view is None else ""
        self.notify(reason or text, severity="warning", markup=False)


def _car_name(car: CarView | CheckView) -> str:
    return f"the car of {car.bay}" if car.bay else f"the car of session {car.session[:8]}"
