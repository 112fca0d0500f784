"""The examples and the guide of stepped replays do what they say."""

import re
import runpy

import gymnasium as gym
import numpy as np
import pytest
from gymnasium.utils.env_checker import check_env

import tangleway as tw
from tests.support.project import ROOT

EXAMPLES = ROOT / "examples/scenarios"


def run_guide(words):
    """Run the block of the guide that has these words; return its names and its last comment."""
    page = (ROOT / "docs/start/stepping.md").read_text("utf-8")
    [code] = (each for each in re.findall(r"```python\n(.*?)```", page, re.DOTALL) if words in each)
    names = {}
    exec(code, names)
    return names, code.rpartition("# ")[2]


def printed_numbers(capsys):
    lines = capsys.readouterr().out.splitlines()
    return [[float(each) for each in re.findall(r"\d+\.\d+", line)] for line in lines]


@pytest.mark.parametrize("words", ['"left"', "stored_kwh"])
def test_guide_code_prints_the_documented_output(words, capsys):
    _, comment = run_guide(words)
    assert capsys.readouterr().out == comment


def test_both_example_environments_pass_gymnasiums_check_env():
    for names in run_guide("gym.Env")[0], runpy.run_path(str(EXAMPLES / "learning.py")):
        check_env(names["Charging"](), skip_render_check=True)


def test_guides_control_function_keeps_a_delta_networks_line_currents_within_limits():
    names, _ = run_guide("def line_amps")
    assert names["line_amps"](dict.fromkeys("012", 2_080)) == pytest.approx(10 * 3**0.5)

    def peak_kw(outlets):
        cars = [{"arrival": 8, "departure": 9, "kwh": 10, "outlet": each} for each in outlets]
        return tw.replay(cars, control=names["within_lines"]).power[0]["kw"]

    assert peak_kw(range(0, 12, 3)) == 208 * 80 / 1_000  # All are between the same two lines.
    assert 208 * 80 / 1_000 < peak_kw(range(12)) <= 3**0.5 * 208 * 80 / 1_000


@pytest.mark.heavy
def test_gymnasium_environment_gives_the_same_rewards_in_subprocesses():
    charging = runpy.run_path(str(EXAMPLES / "learning.py"))["Charging"]

    def rewards(envs):
        try:
            envs.reset(seed=[1, 2])
            return np.array([envs.step(np.full((2, 4), 0.2))[1] for _ in range(120)])
        finally:
            envs.close()

    in_processes = rewards(gym.vector.AsyncVectorEnv([charging] * 2, context="spawn"))

    assert (in_processes == rewards(gym.vector.SyncVectorEnv([charging] * 2))).all()
    assert (in_processes.sum(axis=0) < -10).all()


@pytest.mark.heavy
def test_the_learned_policy_beats_uncontrolled_charging_on_new_days(capsys):
    runpy.run_path(str(EXAMPLES / "learning.py"), run_name="__main__")
    [uncontrolled], [learned] = printed_numbers(capsys)
    assert learned < 0.7 * uncontrolled


def test_a_battery_stores_solar_power_for_the_evening(capsys):
    runpy.run_path(str(EXAMPLES / "site_battery.py"))
    without, small, large = printed_numbers(capsys)
    assert without[1] > small[1] == large[1] == 0
    assert without[0] > small[0] > large[0]
