"""Which edits of the outlets take a sale's socket away."""

import pytest

from charger_agent import OutletSettings
from charger_agent.outlet_changes import OutletChanges, is_displaced, sockets_in
from tangleway.runtime import Entry, MemoryJournal
from tests.support.town.shops import charger


def site(driver, *options):
    outlets = (
        OutletSettings(name=str(number), driver=driver, options=each)
        for number, each in enumerate(options, 1)
    )
    return charger(outlets=tuple(outlets))


A1, A2, B1 = {"station": "A"}, {"station": "A", "connector": 2}, {"station": "B"}
HERE, THERE = {"address": "tcp://10.0.0.1"}, {"address": "tcp://10.0.0.2"}
GOE = {"broker": "mqtt://me:secret@10.0.0.1", "serial": "012345"}
OTHER_GOE = {"broker": "mqtt://10.0.0.2", "serial": "543210"}
KEBA = HERE | {"map": "keba"}


@pytest.mark.parametrize(
    ("driver", "before", "now", "is_ended"),
    [
        ("ocpp16", [A1], [A1 | {"connector": 1, "sample_s": 5}], False),
        ("ocpp16", [A1], [A1, B1], False),
        ("ocpp16", [A1], [B1], False),  # The station decides.
        ("ocpp16", [A1], [A2], True),
        ("ocpp16", [A1, B1], [B1, A1], True),
        ("ocpp16", [A1, B1 | {"connector": 2}], [B1], True),
        ("modbus", [HERE], [THERE], False),
        ("modbus", [HERE], [THERE, HERE], True),
        ("modbus", [HERE | {"unit": 1}], [HERE | {"unit": 2}], True),
        ("goe", [GOE], [GOE | {"broker": "mqtt://me:other@10.0.0.9"}], False),
        ("modbus", [KEBA], [KEBA | {"unit": 255}], False),  # That is the unit of its map.
        ("modbus", [KEBA], [KEBA | {"unit": 2}], True),
        ("goe", [GOE, OTHER_GOE], [GOE | {"broker": OTHER_GOE["broker"]}, OTHER_GOE], False),
        ("goe", [GOE], [GOE | {"serial": "012346"}], True),
        ("evcc", [{"loadpoint": 1}, {"loadpoint": 2}], [{"loadpoint": 2}, {}], True),
        ("own:Box", [{"port": 1}, {"port": 2}], [{"port": 1, "speed": 9}, {"port": 2}], False),
        ("own:Box", [{"speed": 1}, {"speed": 1}], [{"speed": 9}, {"speed": 1}], False),
        ("own:Box", [{"port": 1}, {"port": 2}], [{"port": 2}, {"port": 1}], True),
    ],
)
def test_sale_ends_only_if_its_outlet_leads_to_another_socket(driver, before, now, is_ended):
    saved = sockets_in(site(driver, *before))
    assert is_displaced("1", site(driver, *now), before=saved) is is_ended


async def test_running_charge_has_the_first_claim_to_a_device_that_two_outlets_name():
    journal = MemoryJournal()
    for number, state in enumerate(["closing", "agreed", "delivering", "delivering"], 1):
        sale = {"role": "seller", "service": "charge", "partner": "", "state": state}
        times = {"opened_at_us": number, "changed_at_us": number}
        await journal.save(
            Entry(dialogue=f"0{number}", agreed={"place": str(number)}, **sale, **times)
        )

    changes = OutletChanges(site("modbus", *[HERE] * 4))
    await changes.load(journal, now_us=5)
    assert changes.sold == ["3", "4", "2", "1"]


def test_saved_socket_has_no_password():
    assert "secret" not in repr(sockets_in(site("goe", GOE)))
