"""The forms that change a town. Each makes one row of its scenario's list `change`."""

import math
import os
import re
from collections.abc import Callable, Iterator, Mapping
from itertools import count
from pathlib import Path
from typing import Any

from ledger_core import InputError, TanglewayError
from ledger_core.units import W_PER_KW
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.drawing.figure_rows import CAR_PARK, CHARGER, price_text, price_unit
from tangleway.dashboard.model import LEDGER, SILENT, Model, ShownAgent
from tangleway.dashboard.model.amounts import exact, money_unit
from tangleway.dashboard.screens.form import Form, FormChoice, FormField
from tangleway.dashboard.steering import Steering
from tangleway.negotiation import SELLERS

CHANGEABLE = (CHARGER, CAR_PARK, "toll", "shop")
"""The roles of the sellers that take a new price, or close."""

NODE = "node"

ACROSS = "across the town"

_ROW_NAME = re.compile(r".*?\bchange\[\d+\](?:\.|: )?", re.DOTALL)
"""The start of an error that names the scenario's file and the row."""

Values = Mapping[str, str]


class ChangeForms:
    """Makes the forms for a town as it is now; a method raises `InputError` if it has no choice."""

    def __init__(self, model: Model, steering: Steering) -> None:
        self._model = model
        self._steering = steering

    def price(self) -> Form:
        """Return the form for a new list price."""

        async def send(name: str, values: Values) -> str:
            typed = values["price"].replace(",", ".")
            await self._change({"set": name, "price": typed})
            asked = f"{typed} {money_unit()}" if typed[-1:].isdigit() else typed
            return f"{name} now asks {asked} per {price_unit(self._role(name))}"

        choices = self._choices(
            CHANGEABLE,
            note=lambda it: price_text(it.price, it.role, has_currency=True),
            values=lambda it: {"price": "" if it.price is None else exact(it.price)},
        )
        note = "It replaces prices that vary with the time. Agreed sales keep their price."
        return Form("Change a price", send, [FormField("price", "New price")], choices, note)

    def limit(self) -> Form:
        """Return the form for a site's power limit."""

        async def send(name: str, values: Values) -> str:
            limit = _with_unit(values["limit"], "kW")
            await self._change({"set": name, "limit_w": limit})
            return f"{name} may now draw {limit}"

        def limit_kw(site: ShownAgent) -> str:
            return "" if site.own_limit_w is None else f"{site.own_limit_w / W_PER_KW:g}"

        choices = self._choices(
            (CHARGER,),
            note=lambda it: f"draws {kw_text(it.power_w)} of {limit_kw(it) or '?'} kW",
            values=lambda it: {"limit": limit_kw(it)},
        )
        note = "It acts at once, also on running charges."
        return Form("Limit a site's power", send, [FormField("limit", "Limit [kW]")], choices, note)

    def closure(self) -> Form:
        """Return the form that closes an open seller, and opens a closed one."""

        async def send(name: str, _: Values) -> str:
            is_closed = not self._model.agents[name].is_closed
            await self._change({"set": name, "closed": is_closed})
            return f"{name} is now {'closed' if is_closed else 'open'}"

        choices = self._choices(
            CHANGEABLE,
            note=lambda it: "closed: Enter opens it" if it.is_closed else "open: Enter closes it",
        )
        note = "A closed seller refuses new customers. Agreed sales go on."
        return Form("Close or open a seller", send, (), choices, note)

    def failure(self) -> Form:
        """Return the form that cuts the power of the node, a seller or a validator."""

        async def send(name: str, values: Values) -> str:
            duration = _with_unit(values["duration"], "min")
            await self._change({"fail": name, "for_s": duration})
            return f"{name} fails for {duration}"

        model = self._model
        state = "offline" if model.state(LEDGER) in SILENT else "online"
        choices = [
            FormChoice(NODE, f"keeps the ledger; {state}"),
            *self._choices(
                tuple(SELLERS), note=lambda it: f"{SELLERS[it.role].seller_name}; online", least=0
            ),
            *(FormChoice(name, "validator") for name in model.ledger.validators),
        ]
        note = "It loses its power supply, and then restarts from its journal."
        return Form(
            "Cause a failure", send, [FormField("duration", "For", "20 min")], choices, note
        )

    def cars(self) -> Form:
        """Return the form that adds cars."""
        tasks = dict(self._tasks())
        if not tasks:
            raise InputError("this town has no site, car park or road for further cars")

        async def send(name: str, values: Values) -> str:
            if not values["count"].isdecimal():
                raise InputError("write the number of cars in digits, such as 5")
            cars = int(values["count"])
            await self._change({"add": {"count": cars, **tasks[name][1](values["amount"])}})
            return "a car joins the town" if cars == 1 else f"{cars} cars join the town"

        return Form(
            "Add cars",
            send,
            [FormField("count", "Number of cars", "5"), FormField("amount", "Energy or time")],
            [choice for choice, _ in tasks.values()],
            "They start at this place with a battery at 20 %, and choose their seller themselves.",
        )

    def saving(self, *, saved: set[Path]) -> Form:
        """Return the form that saves the scenario.

        Args:
            saved: The files that this dashboard has written. It replaces no others.
        """

        async def send(_: str, values: Values) -> str:
            path = _checked_file(values["file"], replaceable=saved)
            await self._steering.save(path)
            saved.add(path)
            return f"saved: {path.absolute()}"

        stem = f"{Path(self._model.run.story).stem or 'town'}-steered"
        paths = (Path(f"{stem}-{it}.toml" if it > 1 else f"{stem}.toml") for it in count(1))
        free = next(path for path in paths if path in saved or not path.exists())
        note = "The file has the scenario, its seed and all changes."
        return Form("Save the scenario", send, [FormField("file", "File", str(free))], (), note)

    async def _change(self, row: Mapping[str, object]) -> None:
        try:
            await self._steering.change(row)
        except TanglewayError as error:
            raise InputError(_ROW_NAME.sub("", str(error), count=1)) from error

    def _role(self, name: str) -> str:
        return self._model.agents[name].role

    def _choices(
        self,
        roles: tuple[str, ...],
        *,
        note: Callable[[ShownAgent], str],
        values: Callable[[ShownAgent], Values] = lambda _: {},
        least: int = 1,
    ) -> list[FormChoice]:
        model = self._model
        choices = [
            FormChoice(it.name, "offline" if model.is_away(it) else note(it), values(it))
            for role in roles
            for it in model.agents.values()
            if it.role == role and not it.owner
        ]
        if len(choices) < least:
            raise InputError(f"this town has no {'charging site' if len(roles) == 1 else 'seller'}")
        return choices

    def _tasks(self) -> Iterator[tuple[str, tuple[FormChoice, Callable[[str], dict[str, Any]]]]]:
        """Yield what added cars can do, each with a function that returns their table."""
        for agent in self._model.agents.values():
            if agent.role in {CHARGER, CAR_PARK} and not agent.owner:
                is_site = agent.role == CHARGER
                note = f"{'charge' if is_site else 'park'}; {agent.doing}"
                choice = FormChoice(agent.name, note, {"amount": "20 kWh" if is_site else "2 h"})
                yield agent.name, (choice, self._visit_table(agent))

        places = sorted(self._model.city.places, key=lambda each: each.x_m)
        if len(places) > 1:
            drive = {"step": "drive", "to": places[-1].name}
            table = {"place": places[0].name, "charge_percent": 20, "itinerary": [drive]}
            choice = FormChoice(ACROSS, "drive from west to east", {"amount": ""})
            yield ACROSS, (choice, lambda _: table)

    def _visit_table(self, seller: ShownAgent) -> Callable[[str], dict[str, Any]]:
        position_m = seller.position_m or (0, 0)
        nearest = min(
            self._model.city.places,
            key=lambda each: math.dist((each.x_m, each.y_m), position_m),
            default=None,
        )
        start = {} if nearest is None else {"place": nearest.name}

        def table(amount: str) -> dict[str, Any]:
            if seller.role == CHARGER:
                step = {"step": "charge", "energy_wh": _with_unit(amount, "kWh")}
            else:
                step = {"step": "park", "duration_s": _with_unit(amount, "h")}
            return {**start, "charge_percent": 20, "itinerary": [step]}

        return table


def _checked_file(name: str, *, replaceable: set[Path]) -> Path:
    path = Path(os.path.expanduser(name))  # noqa: PTH111 (that of `Path` raises for unknown users)
    if path.suffix != ".toml":
        raise InputError("a scenario's file ends with .toml: choose such a name")
    if os.path.lexists(path) and path not in replaceable:
        raise InputError(f"{path} already exists: choose another name")
    return path


def _with_unit(text: str, unit: str) -> str:
    """Return a typed quantity; a plain number gets the unit that the form suggests."""
    return f"{text.replace(',', '.')} {unit}" if re.fullmatch(r"\d+([.,]\d\d?)?", text) else text
