"""Input beyond any sensible size is refused quickly, with its limit; users' text stays text."""

import gzip
import subprocess
import sys
import threading
import warnings

import msgspec
import pytest

import tangleway as tw
from ledger_core import CheckFailedError, InputError
from tangleway.scripting import turns
from tangleway.session_replay import tables

BILLION = 10**9
PRICING = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": "0.40"}]}}
CHARGE = {"step": "charge", "energy_wh": "2 kWh", "budget": "5"}
ROW = {"arrival": 8, "departure": 17, "kwh": 12}
ODD = "\x1b[31m\u202e<img src=x>"


def town(car=(), site=(), place="yard", **more):
    depot = {"name": "site", "place": place, "outlets": 2, "site_power_w": "22 kW"}
    van = {"name": "car", "place": place, "funds": "20", "itinerary": [CHARGE]}
    return {
        "place": [{"name": place, "position_m": [0, 0]}],
        "charger": [depot | {"pricing": PRICING} | dict(site)],
        "vehicle": [van | dict(car)],
        **more,
    }


def nested(depth):
    value = {"a": 1}
    for _ in range(depth - 1):
        value = {"a": value}
    return value


TOO_LARGE = {
    "at most 2000 are allowed": lambda: tw.simulate(town({"count": BILLION})),
    "1 to 256 outlets, not 300": lambda: tw.simulate(town(site={"outlets": 300})),
    "1 to 256 outlets, not 0": lambda: tw.simulate(town(site={"outlets": 0})),
    "after 32 years, and the limit is 20": lambda: tw.simulate(
        town({"vary": {"delay_s": [0, BILLION]}})
    ),
    "scenario is nested too deeply.* 200": lambda: tw.simulate(town(must=nested(5_000))),
    "sessions is nested too deeply.* 200": lambda: tw.replay([ROW | {"more": nested(5_000)}]),
    "more than 20,000,000 rows": lambda: tw.replay(range(BILLION)),
    "more than 1,000,000 cases": lambda: tw.sweep(lambda a: a, {"a": range(BILLION)}),
}


@pytest.mark.parametrize("message", TOO_LARGE)
def test_error_for_oversized_input_names_the_size_limit(message):
    with pytest.raises(InputError, match=message):
        TOO_LARGE[message]()


def test_input_nested_to_the_documented_maximum_depth_is_accepted():
    with pytest.warns(UserWarning, match="ignoring column .more a a"):  # It ends in a number.
        assert len(tw.replay([ROW | {"more": nested(200)}]).sessions) == 1


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
@pytest.mark.parametrize("form", ["csv", "json"])
def test_file_with_more_rows_than_the_limit_is_refused(pack, form, tmp_path, monkeypatch):
    def replay(count):
        csv = b"arrival,departure,kwh\n" + b"8,17,12\n" * count
        json = msgspec.json.format(msgspec.json.encode([ROW] * count))
        (tmp_path / "rows").write_bytes(pack(csv if form == "csv" else json))
        return tw.replay(tmp_path / "rows")

    monkeypatch.setattr(tables, "TABLE_ROWS_MAX", 10)
    assert len(replay(10).sessions) == 10
    with pytest.raises(InputError, match="more than 10 rows"):
        replay(12)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it limits the address space")
def test_gzip_bomb_with_a_gigabyte_of_rows_is_refused_within_3_gb_of_memory(tmp_path):
    megabyte = gzip.compress(b"8,17,12\n" * 125_000)
    (tmp_path / "s.gz").write_bytes(gzip.compress(b"arrival,departure,kwh\n") + megabyte * 1_000)
    script = (
        "import resource, tangleway\n"
        "resource.setrlimit(resource.RLIMIT_AS, (3 * 10**9, 3 * 10**9))\n"
        "tangleway.replay('s.gz')"
    )
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert "InputError: s.gz has more than 20,000,000 rows" in done.stderr


def shopping(itinerary, **shop):
    foam = {"name": "foam", "place": "yard"} | (shop or {"item": "wash", "price": "3"})
    return town({"itinerary": itinerary}, charger=[], shop=[foam])


WASH = {"step": "buy", "item": "wash", "budget": "1"}


def test_repeatedly_refused_step_is_retried_with_backoff_and_named_first_in_the_error():
    hours = []

    def insists(car):
        hours.append(car.hour)
        return [{"step": "drive", "to": "yard"}, WASH]

    reason = r"^\w+: car gave up the step buy \d+ times \(.*budget"
    with (
        pytest.warns(UserWarning, match="repeated a refused step for a day"),
        pytest.raises(CheckFailedError, match=reason),
    ):
        tw.simulate(shopping(insists) | {"speed": 600, "time_limit_s": 34 * 6})
    assert len(hours) < 210
    assert hours[-1] - hours[-2] == pytest.approx(3, abs=0.02)


def test_error_names_the_budget_if_a_function_repeats_an_unaffordable_parking_step():
    park = {"step": "park", "duration_s": "2 min", "budget": "0.50"}
    hourly = {"tariff": {"elements": [{"kind": "time", "price": "20"}]}}
    kerb = {"name": "kerb", "place": "yard", "bays": 1, "pricing": hourly}
    scenario = town({"itinerary": lambda _: park}, charger=[], car_park=[kerb], time_limit_s=30)

    with pytest.raises(CheckFailedError, match=r"park \d+ times \(.*the budget is 0.5") as caught:
        tw.simulate(scenario)

    assert "time_limit_s" not in str(caught.value)


def test_a_car_can_wait_for_a_lower_price():
    class Cheaper(tw.Seller):
        item = "wash"

        def quote(self, request):
            return 1 if 0 <= request.at_s - 10 * 3600 < 900 else 3

    waits = shopping(lambda car: WASH if car.skipped or not car.step else None, seller=Cheaper)
    (sale,) = tw.simulate(waits | {"begins_at": "08:00"}).sales
    assert 10 <= sale["start_h"] < 10.25


def test_simulation_blocked_by_another_paused_simulation_gives_a_warning(monkeypatch):
    is_paused, may_go_on = threading.Event(), threading.Event()

    def pause(_request):
        is_paused.set()
        may_go_on.wait()
        return 0.3

    first = threading.Thread(
        target=tw.simulate, args=[town(site={"pricing": PRICING | {"hook": pause}})]
    )
    monkeypatch.setattr(turns, "PAUSED_S", 0.01)
    said = []

    def show(*facts):
        said.append(facts)
        monkeypatch.undo()  # On a busy machine, a running simulation can stand still for as long.
        may_go_on.set()

    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)  # from the garbage of earlier tests
        warnings.simplefilter("always", UserWarning)
        warnings.showwarning = show
        first.start()
        is_paused.wait()
        assert len(tw.simulate(town()).sales) == 1
        first.join()
    ((message, _, file, *_),) = said
    assert "waits for another one, which is paused" in str(message)
    assert file == __file__


def test_seed_read_from_a_scenario_file_is_a_plain_int(tmp_path):
    (tmp_path / "town.toml").write_text("seed = 7")
    assert type(tw.read_scenario(tmp_path / "town.toml")["seed"]) is int


def fail(label):
    if label != "a":
        raise ValueError(label)
    return tw.replay([ROW])


class Refusing(tw.Seller):
    item = "wash"

    def quote(self, request):
        return tw.Refusal(ODD)


def sweep(function, labels):
    return tw.sweep(function, {"label": labels}, rows="sessions", processes=1)


DATED = {"arrival": "2026-06-01 08:00", "departure": "2026-06-01 17:00", "kwh": 9, "outlet": ODD}

WITH_ESCAPES = {
    "an unknown place": lambda: tw.simulate(town({"place": "x"}, place=ODD)),
    "a site's name": lambda: tw.simulate(town(site={"name": ODD})),
    "an unknown key": lambda: tw.simulate(town(site={ODD: 1})),
    "a refusal": lambda: tw.simulate(shopping([WASH], seller=Refusing) | {"must": {"item": 1}}),
    "cells": lambda: tw.replay([DATED] * 9 + [DATED | {"kwh": ODD}, DATED | {"arrival": ODD}]),
    "headings": lambda: tw.replay([{ODD: 1, "b": 2}]),
    "a sweep's rows": lambda: sweep(lambda label: tw.replay([DATED]), [ODD]),
    "a failed case": lambda: sweep(fail, ["a", ODD]),
    "a failed sweep": lambda: sweep(fail, [ODD]),
}


@pytest.mark.parametrize("name", WITH_ESCAPES)
def test_escape_codes_never_reach_the_terminal(name):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            result = WITH_ESCAPES[name]()
            shown = [repr(result)]
            assert "<img" not in getattr(result, "_repr_html_", str)()
        except tw.TanglewayError as error:
            shown = [str(error), *getattr(error, "__notes__", ())]
    text = "".join([*shown, *(str(each.message) for each in caught)])
    assert not {"\x1b", "\u202e"} & set(text)
