"""Harm that was mended does not return, and the list of known harm is true."""

import ast
from itertools import groupby
from operator import attrgetter
from pathlib import Path

import msgspec
import pytest

from tangleway.runtime.sessions.seller.customers import CustomerAccounts
from tests.harm_search import limits
from tests.harm_search.comparison import Circumstances, additional_harm
from tests.harm_search.known import known_harms
from tests.harm_search.outcome import Harm, Outcome, Victim
from tests.harm_search.plan import Choice, Plan
from tests.harm_search.trials import Trial, honest_twin
from tests.support.shares import slow_after

BY_TWIN = attrgetter("scene", "variant")
"""Scripts with the same honest twin are played in one test, so that the twin is played once."""

KNOWN_BY_TWIN = [
    case
    for _, of_scene in groupby(sorted(known_harms(), key=BY_TWIN), key=attrgetter("scene"))
    for case in slow_after(
        1,
        [
            pytest.param(list(known), id=f"{scene}, variant {variant}")
            for (scene, variant), known in groupby(of_scene, key=BY_TWIN)
        ],
    )
]
"""Every check plays one variant of each scene."""


@pytest.mark.parametrize("known", KNOWN_BY_TWIN)
def test_known_exploit_scripts_cause_harm_only_if_listed_as_unfixed(known):
    corrections = [correction for each in known if (correction := each.correction(each.play()))]
    if corrections:
        pytest.fail("\n".join(corrections), pytrace=False)


def test_exploit_script_causes_its_harm_again_when_the_fix_is_removed(monkeypatch):
    """A site that forgets what buyers have left unpaid gives a slice away for each call."""
    known = next(each for each in known_harms() if each.name.startswith("a slice for each call"))
    honest_twin(known.scene, known.variant)  # It is cached, and so must have the fix.
    monkeypatch.setattr(CustomerAccounts, "terms", lambda _self, _sale, terms: terms)
    assert known.is_there(known.play())


KNOWN = known_harms()[0]
MENDED, OPEN = (msgspec.structs.replace(KNOWN, open=reason) for reason in ("", "a reason"))
HARMED, UNHARMED = {Victim(min(KNOWN.harm), "mill"): "a sentence"}, {}


@pytest.mark.parametrize(
    ("known", "found", "correction"),
    [
        (OPEN, HARMED, ""),
        (MENDED, UNHARMED, ""),
        (OPEN, UNHARMED, "is gone: delete its line 'open'"),
        (MENDED, HARMED, "is back: mend it (a sentence)"),
    ],
)
def test_known_exploit_is_flagged_if_listed_as_fixed_but_harmful_or_unfixed_but_harmless(
    known, found, correction
):
    said = known.correction(Trial(Plan(), Outcome(), found))
    assert correction in said
    assert bool(said) == bool(correction)


def test_exploit_script_is_flagged_if_one_of_its_steps_is_never_executed():
    """A script whose question was renamed in the product would never show its harm again."""
    plan = Plan({"mallory decides.comes": Choice("5 times")})
    assert "no longer uses mallory decides.comes: 5 times" in OPEN.correction(
        Trial(plan, Outcome(), HARMED)
    )


def test_loss_counts_as_harm_only_above_the_allowed_limit():

    def outcome(amount):
        played = Outcome()
        played.amounts[Victim(Harm.NOT_CHARGED, "anna")] = amount
        return played

    assert additional_harm(outcome(0), outcome(700), Circumstances()) == {}
    assert list(additional_harm(outcome(0), outcome(701), Circumstances())) == [
        Victim(Harm.NOT_CHARGED, "anna")
    ]


def test_full_battery_excuses_missing_energy_only_for_that_car_and_not_for_others():
    """A full battery explains that its car gets little, but not that the next car does."""
    played = Outcome()
    for name in ("anna", "ben"):
        played.amounts[Victim(Harm.NOT_CHARGED, name)] = 5_000

    circumstances = Circumstances(questions=["anna battery.is full after"])
    found = additional_harm(Outcome(), played, circumstances)
    assert [victim.agent for victim in found] == ["ben"]


def test_tolerated_loss_is_defined_for_each_kind_of_harm_without_importing_product_code():
    nodes = ast.walk(ast.parse(Path(limits.__file__).read_text()))
    imports = [ast.unparse(each) for each in nodes if isinstance(each, ast.Import | ast.ImportFrom)]
    assert imports == [
        "from typing import NamedTuple",
        "from tests.harm_search.outcome import Harm",
    ]
    assert limits.LIMITS.keys() == set(Harm)
