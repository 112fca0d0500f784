"""Keeps old names importable from the modules that defined them, or whose signatures had them.

An import hook gives these modules a `__getattr__`, so that their source only has today's names.
"""

import sys
from collections.abc import Callable, Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

MODULES = {
    "parking_agent.agent:RefundingAgent as AgentWithHand": "parking_agent.agent",
    "parking_agent:BayState": "parking_agent.car_parks.bays",
    "parking_agent:BayTakenError": "parking_agent.errors",
    "scenarios:BrokerAwayError": "scenarios.errors",
    "tangleway.runtime:BuyerDesk": """
        tangleway.extras.channels.bay_data tangleway.runtime.sessions.buying
        vehicle_agent.simulated.market.bargaining vehicle_agent.simulated.roads.tolls
        vehicle_agent.simulated.trip
    """,
    "tangleway.runtime:CarWords": "tangleway.runtime.places",
    "charger_agent.trade:ChargingTrade": """
        charger_agent.agent charger_agent.sale.charging_seller charger_agent.staff.closures
        charger_agent.staff.running_site tangleway.extras.channels.operator_record
        tangleway.extras.community.sun tangleway.extras.grid.booking
    """,
    "vehicle_agent:COUNTERS_MAX": "vehicle_agent.simulated.market.policy",
    "scenarios:DatabaseStruck": "scenarios.run.events",
    "tangleway.runtime:Deal": """
        tangleway.buying.buyer tangleway.buying.orders tangleway.buying.visits
        tangleway.extras.channels.reading tangleway.kiosk.sales.buying
        tangleway.runtime.sessions.buying vehicle_agent.simulated.market.bargaining
        vehicle_agent.budget vehicle_agent.simulated.progress vehicle_agent.simulated.steps.stays
        vehicle_agent.simulated.roads.tolls
    """,
    "tangleway.runtime:DeviceTurns": """
        tangleway.runtime.sessions.session tangleway.runtime.sessions.tolls
    """,
    "charger_agent.drivers.agent_ports:DeviceListener as Door": "charger_agent.drivers.agent_ports",
    "tangleway.negotiation:Fact": "tangleway.negotiation.buyer tangleway.runtime.ledger.checks",
    "parking_agent.agent:GateDeviceHost as GateHousehold": "parking_agent.toll",
    "charger_agent.drivers:GuestHost": """
        charger_agent.power.power_sharing charger_agent.power_sharing
    """,
    "tangleway.runtime:Hearer": """
        tangleway.extras.channels.subscriber tangleway.lab.benchmarks.channel_tape
        tangleway.runtime.links.link
    """,
    "vehicle_agent:HomeWish": """
        vehicle_agent.real.car vehicle_agent.real.spending vehicle_agent.settings
    """,
    "parking_agent:Inside": "parking_agent.car_parks.stays parking_agent.car_parks.whereabouts",
    "tangleway.runtime:LedgerAwayError": "tangleway.runtime.errors",
    "tangleway.negotiation:Memory": """
        charger_agent.sale.charging_seller charger_agent.sale.device_commands
        charger_agent.sale.outages charger_agent.sale.readings charger_agent.staff.monitor
        charger_agent.staff.outlet_states charger_agent.staff.running_site charger_agent.visit
        parking_agent.car_parks.bays parking_agent.car_parks.parking_offers
        parking_agent.parking_seller scenarios.reporting.books tangleway.buying.endings
        tangleway.buying.orders tangleway.buying.visits tangleway.extras.channels.agents
        tangleway.extras.channels.data_seller tangleway.extras.channels.reading
        tangleway.extras.grid.buyer tangleway.kiosk.offers.own_debts tangleway.negotiation.deposits
        tangleway.negotiation.dialogue tangleway.negotiation.exposure tangleway.negotiation.memory
        tangleway.negotiation.seller tangleway.records.finished tangleway.runtime.accounts.rules
        tangleway.runtime.accounts.sales_book tangleway.runtime.discovery.message_telemetry
        tangleway.runtime.journal tangleway.runtime.journal.journal tangleway.runtime.places
        tangleway.runtime.places.places tangleway.runtime.sessions.base_seller
        tangleway.runtime.sessions.buying tangleway.runtime.sessions.crowds
        tangleway.runtime.sessions.customers tangleway.runtime.sessions.interruptions
        tangleway.runtime.sessions.offers tangleway.runtime.sessions.payment_line
        tangleway.runtime.sessions.payment_recovery tangleway.runtime.sessions.receipts
        tangleway.runtime.sessions.refunds tangleway.runtime.sessions.sale_messages
        tangleway.runtime.sessions.selling tangleway.runtime.sessions.shop
        vehicle_agent.simulated.market.appraisal vehicle_agent.simulated.progress
    """,
    "parking_agent.operator_console:OperatorConsole as OperatorHand": "parking_agent.agent",
    "charger_agent:Outlet": "charger_agent.power.site_power",
    "charger_agent:OutletTakenError": "charger_agent.errors",
    "parking_agent.trade:ParkingTrade": """
        parking_agent.agent parking_agent.operator_console parking_agent.parking_seller
    """,
    "vehicle_agent:Passage": """
        vehicle_agent.simulated.roads.journey vehicle_agent.simulated.needs
        vehicle_agent.simulated.roads.road vehicle_agent.simulated.roads.tolls
    """,
    "tangleway.table_readers.errors:PastFileError": "tangleway.records.errors",
    "tangleway.kiosk:PaymentServiceAwayError": """
        tangleway.kiosk.bank.provider tangleway.kiosk.bank.stripe tangleway.kiosk.errors
    """,
    "scenarios.reporting.picture:PlotPoint as Point": """
        scenarios.reporting.books scenarios.reporting.picture
    """,
    "scenarios:ProcessStruck": "scenarios.run.events",
    "tangleway.wallet:Purse": "tangleway.buying.trip_accounts tangleway.cli.wallet.report",
    "vehicle_agent:Purse": "vehicle_agent.settings",
    "tangleway.runtime:SeenCars": "tangleway.runtime.places",
    "tangleway.buying:SellerAwayError": "tangleway.buying.errors",
    "tangleway.runtime:SellerBackend": """
        tangleway.runtime.sessions.base_seller tangleway.runtime.sessions.offers
        tangleway.runtime.sessions.sale tangleway.runtime.sessions.seller_status
        tangleway.runtime.sessions.tolls
    """,
    "tangleway.runtime:SellerDesk": "tangleway.runtime.sessions.selling",
    "tangleway.negotiation:SignedValue": "charger_agent.drivers.ocpp.connection.payloads",
    "tangleway.runtime:SiteDoor": """
        charger_agent.settings parking_agent.settings vehicle_agent.settings
    """,
    "tangleway.runtime:Speaker": """
        tangleway.extras.channels.commitments tangleway.extras.channels.publisher
        tangleway.extras.channels.publishing tangleway.runtime.links.link
    """,
    "scenarios:Story": """
        scenarios.reporting.city scenarios.reporting.collecting scenarios.run.cast
        scenarios.run.operators scenarios.run.runner scenarios.simulation.alerts
        scenarios.simulation.empty_world scenarios.simulation.play scenarios.simulation.studies
        scenarios.simulation.waiting_watch scenarios.simulation.world
    """,
    "scenarios:StoryBegan": "scenarios.run.cast scenarios.run.events",
    "scenarios:StoryError": "scenarios.errors",
    "scenarios:StoryPortError": "scenarios.errors tangleway.supervision.errors",
    "scenarios:StoryStepBegan": "scenarios.run.events",
    "tangleway.runtime:Trade": """
        tangleway.runtime.sessions.base_seller tangleway.runtime.sessions.selling
        tangleway.runtime.sessions.tolls
    """,
    "parking_agent:UnknownPassageError": "parking_agent.errors",
    "vehicle_agent:Wish": """
        vehicle_agent.simulated.market.bargaining vehicle_agent.simulated.market.policy
    """,
    "tangleway.runtime:ZmqHearer": "tangleway.runtime.links.zmq_link",
    "tangleway.runtime:ZmqSpeaker": """
        tangleway.extras.channels.publishing tangleway.extras.channels.sources
        tangleway.runtime.links.zmq_link
    """,
}
"""For each class, as `MODULE:NAME` or `MODULE:NAME as OLD`, the modules that had its old name."""

ALIASES = {
    "charger_agent.agent": {"ChargerHousehold": "ChargerDeviceHost"},
    "charger_agent.drivers.contract": {"DiesBy": "LimitExpiry"},
    "charger_agent.drivers.simulated": {
        "BAD_MOMENTS": "REJECTED_SHARE",
        "SimulatedOptions": "SimulatedChargerOptions",
        "Meter": "EnergyRegister",
    },
    "charger_agent.site": {"OutletState": "PlaceState", "WHOLE": "SIXTHS_IN_WHOLE"},
    "parking_agent.agent": {
        "GateHousehold": "GateDeviceHost",
        "parking_household": "parking_device_host",
    },
    "parking_agent.drivers.contract": {"DriverSetup": "GateDriverSetup"},
    "parking_agent.drivers.sensing": {"Presence": "VehiclePresence"},
    "tangleway.capacity.operator_limits": {"OperatorWord": "OperatorLimitState"},
    "tangleway.dashboard.observed": {"Place": "MapPoint"},
    "tangleway.devices.device_link": {"Message": "DeviceMessage"},
    "tangleway.extras.till.reserves": {"Cover": "TillReserves", "cover_of": "till_reserves"},
    "tangleway.scripting.simulating": {"read_story": "read_scenario"},
    "tangleway.wallet.account_statement": {"Entry": "StatementLine"},
    "tangleway.wallet.errors": {
        "NetworkMismatchError": "ForeignLedgerError",
        "PaymentRefusedError": "PaymentDeclinedError",
    },
    "tangleway.wallet.ledger_port": {"LedgerPort": "WalletLedger"},
    "vehicle_agent.simulated.market.policy": {"Policy": "BuyingPolicy"},
}
"""For each module, the old names of what it still has, each with its new name."""


def keep_renamed_classes() -> None:
    """Install the hook. It applies to the modules that are imported afterwards."""
    sys.meta_path.insert(0, _Finder())


class _Finder:
    def __init__(self) -> None:
        self._modules = {*" ".join(MODULES.values()).split(), *ALIASES}

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target) if name in self._modules else None
        if spec is None or type(spec.loader) is not SourceFileLoader:
            return None
        spec.loader = _Loader(name, spec.loader.path)
        return spec


class _Loader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        for old, new in ALIASES.get(self.name, {}).items():
            setattr(module, old, getattr(module, new))  # `import *` asks no `__getattr__`.
        own = vars(module).get("__getattr__")
        vars(module)["__getattr__"] = partial(_renamed_class, self.name, own)


def _renamed_class(module: str, otherwise: Callable[[str], object] | None, name: str) -> object:
    endings = (f":{name}", f" as {name}")
    for key, modules in MODULES.items():
        if key.endswith(endings) and module in modules.split():
            home, _, there = key.partition(" ")[0].partition(":")
            return getattr(import_module(home), there)
    if otherwise is not None:
        return otherwise(name)
    raise AttributeError(f"module {module!r} has no attribute {name!r}")
