"""A sweep gives the rows of a plain loop, or a warning that says why it does not.

The tests run as scripts, because only what `__main__` defines is copied by value.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest

PRELUDE = """
import enum, importlib, json, os, pathlib, random, sys, warnings
import numpy as np
import tangleway as tw

PRICING = {"published": True, "tariff": {"elements": [{"kind": "energy", "price": 0.35}]}}
YARD = [{"name": "yard", "position_m": [0, 0]}]

def depot(**pricing):
    charge = {"step": "charge", "energy_wh": "2 kWh", "budget": "30"}
    van = {"name": "van", "place": "yard", "funds": "50", "vary": {"delay_s": [0, "2 h"]}}
    site = {"name": "depot", "place": "yard", "site_power_w": "22 kW", "outlets": 1}
    return {"place": YARD, "vehicle": [van | {"itinerary": [charge]}],
            "charger": [site | {"pricing": PRICING | pricing}]}

def shop(seller):
    car = {"name": "car", "place": "yard", "funds": "20",
           "itinerary": [{"step": "buy", "item": "pack", "budget": "9"}]}
    return {"place": YARD, "vehicle": [car],
            "shop": [{"name": "swap", "place": "yard", "seller": seller}]}

def values(function, parameters=None, processes=1, **keys):
    rows = tw.sweep(function, parameters, rows=lambda y: {"y": y}, processes=processes, **keys)
    return [row["y"] for row in rows]

def module(name, text):
    pathlib.Path(f"{name}.py").write_text(text)
    importlib.invalidate_caches()
    return importlib.reload(sys.modules[name]) if name in sys.modules else __import__(name)

RESULTS = {}

def check(function):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        value = function()
    RESULTS[function.__name__] = value, [str(each.message) for each in caught]
"""

SEEDS = """
start = lambda run: run.sales[0]["start_h"]

@check
def first_use():
    random.seed(1)
    tw.simulate
    return random.random() == random.Random(1).random()

@check
def loop():
    return [start(tw.simulate(depot(), seed=seed)) for seed in (1, 2, 3)]

@check
def simulates():
    return values(lambda: start(tw.simulate(depot())), seeds=3)

@check
def seed_of_a_file():
    import tomlkit
    pathlib.Path("depot.toml").write_text(tomlkit.dumps(depot() | {"seed": 3}))
    table = tw.read_scenario("depot.toml")
    both = lambda: [start(tw.simulate(each)) for each in ("depot.toml", table | {"title": "x"})]
    return [*values(both, seeds=[2]), both()]

@check
def own_seed():
    return values(lambda: start(tw.simulate(depot(), seed=3)), seeds=2)

@check
def seed_in_a_table():
    return values(lambda: start(tw.simulate(depot() | {"seed": 3})), seeds=2)

from numpy.random import uniform
from random import gauss

def draw():
    return [random.random(), gauss(0, 1), np.random.uniform(), uniform()]

def draw_with(seed):
    random.seed(seed), np.random.seed(seed)
    return draw()

@check
def global_generators():
    loop = [draw_with(seed) for seed in (1, 2, 3)]
    return [values(draw, seeds=3, processes=processes) == loop for processes in (1, 2)]

@check
def callers_generators():
    expected = draw_with(9)
    random.seed(9), np.random.seed(9)
    values(draw, seeds=[2**70])
    return draw() == expected

RNG = np.random.default_rng(0)

@check
def copied_generator():
    return len(set(values(lambda: RNG.uniform(), seeds=3)))

@check
def generator_from_seed():
    return len(set(values(lambda seed: np.random.default_rng(seed).uniform(), seeds=3)))

@check
def generator_in_a_module():
    noise = module("noise", "import random\\nRNG = random.Random(0)\\ndraw = lambda: RNG.random()")
    values(lambda: noise.draw(), seeds=3, processes=2)
"""

COPIES = '''
PRICE, CAP_KW = 7, 1

class Swap(tw.Seller):
    item = "pack"
    def quote(self, request):
        return PRICE

@check
def class_after_a_sweep():
    global PRICE
    swept = tw.sweep(lambda: shop(Swap), processes=1)[0]["paid"]
    PRICE = 8
    return swept, tw.simulate(shop(Swap)).sales[0]["paid"]

class Mode(enum.Enum):
    FAST = 1

class Counter:
    calls = 0

def count(mode):
    Counter.calls += 1
    return mode, Counter.calls, mode is Mode.FAST

@check
def classes_in_cases():
    found = [values(count, {"mode": Mode}, seeds=2, processes=processes) for processes in (1, 2)]
    return found == [[(Mode.FAST, 1, True)] * 2] * 2, Counter.calls

def capped(site):
    return {car.outlet: CAP_KW * 1_000 for car in site.cars}

def with_rule(kw, rule):
    global CAP_KW
    CAP_KW = kw
    return tw.replay([{"arrival": 8, "departure": 17, "kwh": 30}], control=rule).sessions[0]["kwh"]

@check
def rule_as_parameter():
    return values(with_rule, {"kw": [1, 2, 3], "rule": [capped]})

class Rising:
    price = 0.30
    def __call__(self, request):
        self.price += 0.05
        return tw.priced(energy=self.price)

price_with = lambda hook: round(tw.simulate(depot(hook=hook)).sales[0]["price"], 2)
HOOK = Rising()

@check
def hook_once():
    return price_with(HOOK), round(HOOK.price, 2)

@check
def hook_again():
    return price_with(HOOK)

@check
def hook_in_a_sweep():
    return values(lambda: price_with(HOOK), seeds=2)

class Tiring:
    __slots__ = ("kw",)
    def __call__(self, site):
        self.kw = 0
        return {}

@check
def control_again():
    control = Tiring()
    for _ in range(2):
        tw.replay([{"arrival": 8, "departure": 9, "kwh": 1}], control=control)

@check
def hook_reset():
    HOOK.price = 0.30
    return price_with(HOOK), price_with(Rising())

def pids(**keys):
    return sorted(set(values(lambda: os.getpid(), seeds=2, processes=2, **keys)))

CONFIG = """
import functools, os, threading
LIMIT_KW, NAMES, LOCK, PID = {}, set("abcdef"), threading.Lock(), os.getpid()
class Site:
    outlets = 2
@functools.cache
def limit():
    with LOCK:
        return LIMIT_KW * Site.outlets + len(NAMES)
"""
config = module("config", CONFIG.format(22))
limits = lambda: values(lambda: config.limit(), seeds=2, processes=2)

@check
def unchanged_module():
    first = pids()
    return config.limit(), limits(), limits(), pids() == first

@check
def changed_variable():
    config.LIMIT_KW, config.Site.outlets = 1, 3
    return limits()

@check
def edited_module():
    module("config", CONFIG.format(100))
    return limits()

@check
def edited_without_reload():
    pathlib.Path("config.py").write_text(CONFIG.format(100).replace("+ len", "+ 1 + len"))
    return limits()

@check
def module_changed_by_cases():
    module("config", CONFIG.format(5))
    values(lambda kw: setattr(config, "LIMIT_KW", kw) or kw, {"kw": [1, 2]}, processes=2)
    return limits()

module("sites", "SITE = {'kw': 0, 'outlets': 1}\\ndef total(): return SITE['kw'] * SITE['outlets']")
from sites import SITE, total

def with_site(kw):
    SITE["kw"] = kw
    return total()

@check
def shared_with_a_module():
    SITE["outlets"] = 10
    return [values(with_site, {"kw": [1, 2]}, processes=each) for each in (1, 2)], total()

@check
def changed_surroundings():
    pids()
    os.environ["REGION"] = "north"
    os.mkdir("inner"), os.chdir("inner")
    return values(lambda: [os.environ["REGION"], os.getcwd()[-5:]], processes=2)
'''


def run_checks(checks: str, folder: Path) -> dict[str, list]:
    """Return the value and the warnings of each check in a script."""
    script = folder / "study.py"
    script.write_text(f"{PRELUDE}{checks}\nprint(json.dumps(RESULTS))\n", "utf-8")
    command = [sys.executable, script]
    done = subprocess.run(command, cwd=folder, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return json.loads(done.stdout)


@pytest.fixture(scope="module")
def seeds(tmp_path_factory):
    return run_checks(SEEDS, tmp_path_factory.mktemp("seeds"))


@pytest.fixture(scope="module")
def copies(tmp_path_factory):
    return run_checks(COPIES, tmp_path_factory.mktemp("copies"))


def warned(result, words):
    """Return a check's value, if it gave one warning with these words."""
    value, (warning,) = result
    assert words in warning
    return value


def test_case_seed_is_used_by_each_simulation_that_sets_no_seed_itself(seeds):
    loop = seeds["loop"][0]
    assert len(set(loop)) == 3
    assert seeds["simulates"] == [loop, []]
    assert seeds["seed_of_a_file"] == [[[loop[1]] * 2, [loop[2]] * 2], []]
    assert seeds["own_seed"] == [[loop[2]] * 2, []]
    assert warned(seeds["seed_in_a_table"], "sets its own `seed`") == [loop[2]] * 2


def test_global_generators_are_seeded_and_restored(seeds):
    assert seeds["global_generators"] == [[True, True], []]
    assert seeds["callers_generators"] == [True, []]


def test_first_access_to_simulate_does_not_consume_global_random_numbers(seeds):
    assert seeds["first_use"] == [True, []]


def test_a_generator_that_ignores_the_seed_gives_a_warning(seeds):
    assert warned(seeds["copied_generator"], "a copy of your random generator") == 1
    assert seeds["generator_from_seed"] == [3, []]
    warned(seeds["generator_in_a_module"], "each worker has its own noise.RNG")


def test_sweep_cases_cannot_change_the_callers_classes_but_return_instances_of_them(copies):
    assert copies["class_after_a_sweep"] == [[7, 8], []]
    assert copies["classes_in_cases"] == [[True, 0], []]


def test_swept_function_and_its_function_arguments_share_global_variables(copies):
    assert copies["rule_as_parameter"] == [[9, 18, 27], []]


def test_object_imported_from_a_module_keeps_its_identity_in_a_case(copies):
    assert copies["shared_with_a_module"] == [[[[10, 20], [10, 20]], 0], []]


def test_callback_object_that_keeps_state_from_an_earlier_run_gives_a_warning(copies):
    words = "the Rising object keeps the state of an earlier run (price)"
    assert copies["hook_once"] == [[0.35, 0.35], []]
    assert warned(copies["hook_again"], words) == 0.4
    assert warned(copies["hook_in_a_sweep"], words) == [0.45, 0.45]
    warned(copies["control_again"], "the Tiring object keeps the state of an earlier run (kw)")
    assert copies["hook_reset"] == [[0.35, 0.35], []]


def test_workers_are_reused_unless_their_modules_or_environment_have_changed(copies):
    assert copies["unchanged_module"] == [[50, [50, 50], [50, 50], True], []]
    assert copies["edited_module"] == [[206, 206], []]
    assert copies["module_changed_by_cases"] == [[16, 16], []]
    assert copies["changed_surroundings"] == [[["north", "inner"]], []]


def test_module_state_that_differs_between_caller_and_workers_gives_a_warning(copies):
    assert warned(copies["changed_variable"], "another config.LIMIT_KW, config.Site ") == [50, 50]
    assert warned(copies["edited_without_reload"], "another config.limit ") == [207, 207]
