"""A car wash, added to a copy of the project as CONTRIBUTING.md says: one price, then a door opens.

`python -m tests.integration.car_wash FOLDER` makes the copy, to try it by hand:
`cd FOLDER; PYTHONPATH=. python -m tangleway simulate wash.toml`.
"""

import os
import shutil
import sys
from pathlib import Path

from tests.architecture.project import PACKAGES, ROOT

EDITS = {
    "tangleway/negotiation/services.py": {
        '    CAPACITY = "capacity"\n\n\nclass ServiceDescription(': """\
    CAPACITY = "capacity"
    WASH = "wash"


class ServiceDescription(""",
        '            price_unit="a kW and hour",\n        ),\n': """\
            price_unit="a kW and hour",
        ),
        Service.WASH: ServiceDescription(
            seller="car_wash",
            seller_name="car wash",
            sign="W",
            noun="wash",
            goods="a wash",
            unit="wash",
            paid_at_once=True,
        ),
""",
    },
    "tangleway/agent_programs.py": {
        '    "vehicle": AgentCommand(\n': """\
    "wash": AgentCommand(
        "parking_agent.wash", "Run a car wash: it opens when the wash is paid.", "wash.toml"
    ),
    "vehicle": AgentCommand(
""",
    },
    "vehicle_agent/needs.py": {
        "class Leave(\n": """\
class Wash(
    msgspec.Struct,
    frozen=True,
    kw_only=True,
    forbid_unknown_fields=True,
    tag_field="step",
    tag="wash",
):
    budget: Amount


class Leave(
""",
        "Step = Drive | Charge | Park | Leave\n": "Step = Drive | Charge | Park | Leave | Wash\n",
    },
    "vehicle_agent/trip.py": {
        "    Step,\n": "    Step,\n    Wash,\n",
        "stay=CarParkStay()))\n\n": """\
stay=CarParkStay()))
            case Wash() if not self._progress.now.spent:  # else it was paid before a restart
                await self._wash(step, index)

    async def _wash(self, step: Wash, index: int) -> None:
        request = PurchaseRequest(
            service=Service.WASH,
            needs=Needs(vehicle_class=self._settings.vehicle_class),
            near=self._car.place,
            within_m=10_000,
            onward=self._next_destination(index),
            wish=Wish(budget=await self._budget.make_available(step.budget)),
        )
        bargain = await self._make_agreement(request, NO_SELLERS)
        if await self._drive_to_seller(bargain.deal):
            await self._progress.write(dialogue=bargain.deal.memory.dialogue.hex())
            await bargain.deal.pay()
            await self._wait_for_end(bargain.deal)

""",
    },
}
"""What is written into existing files: each text in place of another one that is there once."""

NEW = {
    "parking_agent/wash.py": '''\
"""A car wash: `python -m parking_agent.wash --config wash.toml`."""

import sys

from parking_agent.toll import gate_kind
from tangleway.negotiation import Service

KIND = gate_kind(Service.WASH)
main = KIND.run

if __name__ == "__main__":
    sys.exit(main())
''',
    "wash.toml": """\
title = "Clean"
speed = 90.0
time_limit_s = 60.0
place = [{ name = "home", position_m = [0, 0] }, { name = "yard", position_m = [900, 0] }]
road = [{ ends = ["home", "yard"] }]
must = { charge = 1, wash = 1 }

[[charger]]
name = "mill"
place = "yard"
site_power_w = 22_000
outlets = [{ name = "1", power_w_max = 22_000 }]
pricing = { tariff = { elements = [{ kind = "energy", price = 400_000 }] } }

[[car_wash]]
name = "foam"
place = "yard"
pricing = { classes = { car = 8_000_000 } }

[[vehicle]]
name = "eva"
place = "home"
funds = 40_000_000
charge_percent = 30
itinerary = [
    { step = "charge", energy_wh = 1_000, budget = 6_000_000 },
    { step = "wash", budget = 9_000_000 },
    { step = "drive", to = "home" },
]
""",
}
"""New files."""


def copy_with_car_wash(folder: Path) -> Path:
    """Return a folder with the project's packages as links, and a car wash among them."""
    for name in sorted({package.split(".")[0] for package in PACKAGES}):
        shutil.copytree(ROOT / name, folder / name, copy_function=os.symlink)
    for name, edits in EDITS.items():
        text = (ROOT / name).read_text("utf-8")
        for old, new in edits.items():
            assert text.count(old) == 1, f"{name} has changed: bring this recipe up to date"
            text = text.replace(old, new)
        (folder / name).unlink()
        (folder / name).write_text(text, "utf-8")
    for name, text in NEW.items():
        (folder / name).write_text(text, "utf-8")
    return folder


if __name__ == "__main__":
    copy_with_car_wash(Path(sys.argv[1]))
