"""The search plays what can be chosen, builds on what led further, and reports a cause once."""

import random

import msgspec
import pytest

from tests.harm_search.causes import Causes, Find
from tests.harm_search.growth import PlanGrowth
from tests.harm_search.known import known_harms
from tests.harm_search.outcome import Harm, Outcome, Victim, general
from tests.harm_search.plan import Choice, Plan, shortened
from tests.harm_search.search import Search
from tests.harm_search.trials import Trial, honest_twin, tried

SITE = "buyer at a site"


def trial(*choices, found=(), reasons=(), steps=()):
    """Return a play with some choices, which showed some harm."""
    plan = Plan({question: Choice("yes") for question in choices})
    for question in choices:
        plan.pick(question, False, {"yes": True})
    outcome = Outcome(reasons=frozenset(reasons), steps=frozenset(steps))
    return Trial(plan, outcome, {Victim(harm, "mill"): "a sentence" for harm in found})


def find(*choices, harm, reasons=()):
    """Return a find at a site."""
    return Find(scene=SITE, variant=0, trial=trial(*choices, found=[harm], reasons=reasons))


@pytest.fixture(autouse=True)
def _quick_twin(monkeypatch):
    """Give each scene an honest twin without any event, since these tests compare no amounts."""
    monkeypatch.setattr("tests.harm_search.causes.honest_twin", lambda *_: trial())


def test_shrinking_an_attack_keeps_only_the_steps_needed_to_cause_its_harm():
    """Superfluous choices are left out, and the others hold from the start if they can."""
    plan = Plan({"a": Choice("yes"), "b": Choice("yes", 5), "c": Choice("yes", 3)})

    def harms(less):
        return "b" in less.choices and less.choices.get("c", Choice("")).since == 3

    assert shortened(plan, harms).choices == {"b": Choice("yes"), "c": Choice("yes", 3)}


def growth_with(*questions, variants=1):
    """Return the growth of a scene in which each question has two answers."""
    growth, honest = PlanGrowth(random.Random(1)), trial(steps=["an old state"])
    for question in questions:
        honest.plan.pick(question, "", {"one": 1, "two": 2})
    for variant in range(variants):
        growth.add_variant(variant, honest)
    return growth


def test_search_tries_each_message_field_value_once_and_each_attacker_action_in_each_setup():
    decision, field = "mallory decides.comes", "mallory sends.cfp.stay"
    growth, played = growth_with(decision, field, variants=2), []
    while (drawn := growth.next_plan()) and not growth.rounds:
        variant, plan = drawn
        played += [(variant, question, each.answer) for question, each in plan.choices.items()]

    assert sorted(each for each in played if decision in each) == [
        (variant, decision, answer) for variant in (0, 1) for answer in ("one", "two")
    ]
    assert sorted(answer for _, question, answer in played if question == field) == ["one", "two"]


def test_attack_step_first_tried_together_with_a_harmful_one_is_retried_alone():
    growth = growth_with(*(f"mallory decides.{letter}" for letter in "abcdef"))
    variant, plan = next(drawn for drawn in iter(growth.next_plan, 0) if len(drawn[1].choices) == 2)
    culprit, hidden = plan.choices
    growth.learn(variant, trial(culprit, hidden, found=[Harm.UNPAID]), causes=[culprit])

    assert growth.next_plan()[1].choices == {hidden: plan.choices[hidden]}


def test_attack_that_reached_a_new_protocol_state_is_extended_with_more_steps():
    growth = growth_with("mallory decides.comes")
    further = trial("mallory decides.comes", steps=["a new state"])
    further.plan.pick("mallory decides.leaves", "", {"late": 1})
    growth.learn(0, further)

    plans = [growth.next_plan()[1].choices.keys() for _ in range(10)]
    assert {"mallory decides.comes", "mallory decides.leaves"} in plans


@pytest.mark.parametrize(
    "other",
    [
        trial("mallory decides.comes", steps=["an old state"]),
        trial("mallory decides.comes", steps=["a new state"], found=[Harm.UNPAID]),
    ],
)
def test_attacks_that_reach_no_new_state_or_already_cause_harm_are_not_extended(other):
    """Their harm would hide the effect of a further choice."""
    growth = growth_with()
    growth.learn(0, other)
    assert growth.leads == []


def test_findings_with_the_same_cause_are_reported_only_once():
    """The same choices of another car, or the same new reason for the same harm, are duplicates."""
    causes = Causes()
    cut_off = find("anna fault.restarts", harm=Harm.UNFINISHED, reasons=["no energy came"])
    assert causes.add(cut_off)
    assert not causes.add(find("ben fault.restarts", harm=Harm.UNFINISHED))
    again = find("mill fault.restarts", harm=Harm.UNFINISHED, reasons=["no energy came"])
    assert not causes.add(again)
    assert len(causes.all) == 1


def test_invalid_fields_of_one_message_are_one_finding_if_harmful_only_with_the_same_fault():
    """A single field is a cause of its own; with another choice, any invalid message will do."""
    causes = Causes()
    late, full = "mallory sends.confirm.hold", "mallory sends.confirm.place"
    assert causes.add(find(late, "anna fault.restarts", harm=Harm.DELAYED))
    assert not causes.add(find(full, "anna fault.restarts", harm=Harm.DELAYED))
    assert causes.add(find(late, harm=Harm.UNPAID))
    assert causes.add(find(full, harm=Harm.UNPAID))


def test_findings_are_not_merged_if_harm_differs_or_they_share_only_a_harmless_message():
    """A reason that harmless runs have as well does not link two findings."""
    causes = Causes()
    causes.learn(trial(reasons=["the car left"]))
    first = find("anna fault.restarts", harm=Harm.UNFINISHED, reasons=["the car left"])
    second = find("mill fault.restarts", harm=Harm.UNFINISHED, reasons=["the car left"])
    third = find("mill fault.restarts", harm=Harm.UNPAID)
    assert [causes.add(each) for each in (first, second, third)] == [True, True, True]


def test_known_unfixed_harm_is_not_reported_again():
    known = msgspec.structs.replace(known_harms()[0], open="a reason")
    plan = Plan.parse(known.choices)
    causes, harm = Causes([known]), set(known.harm)
    assert causes.unexplained(known.scene, plan, harm) == (set(), set(plan.choices))
    assert causes.unexplained(known.scene, Plan(), harm) == (harm, set())


def test_numbers_and_ids_are_masked_before_failure_messages_are_compared():
    """Ids, amounts and times differ between plays of the same cause."""
    assert general("nothing came for 301.5 s in 8b85f2") == "nothing came for … s in …"


def test_search_drives_real_agents_and_is_deterministic():
    """Messages of a dishonest buyer reach an honest gate, and a second search does the same."""

    def searched():
        search = Search("buyer at a gate", Causes(known_harms()), seed=1)
        finds = [str(each) for _ in range(4) for each in search.step()]
        return search.received, search.dialogues, finds

    received, dialogues, finds = searched()
    assert received["mallory sends.cfp"]
    assert dialogues
    assert (received, dialogues, finds) == searched()


def test_search_lists_messages_and_values_that_never_reached_the_seller():
    """A value counts once it has reached the gate; a value that its type refuses never does."""
    search = Search("buyer at a gate", Causes())
    list(search.step())
    field = "mallory sends.cfp.stay"
    assert search.missing()["mallory sends.voucher"] == ["the whole message"]
    assert search.missing()[field] == ["empty", "16 zeros", "32 zeros"]

    for answer in ("16 zeros", "32 zeros"):
        search._play(0, Plan({field: Choice(answer)}))
    assert search.missing()[field] == ["empty", "32 zeros"]
    assert "mallory sends.cfp" not in search.missing()


@pytest.mark.parametrize(
    ("scene", "variant", "choices"),
    [
        ("visitors at a site", 1, {"kiosk fault.restarts": "after 2 s"}),
        ("visitors at a car park", 0, {"kiosk fault.restarts": "after 2 s"}),
        ("car at home", 0, {"anna fault.restarts": "after 2 s"}),
        ("emulated devices", 0, {"site device.has the habit": "meter_habits.FromZero"}),
        ("emulated devices", 2, {"site fault.restarts": "after 2 s"}),
    ],
)
def test_kiosk_visitors_home_cars_and_emulated_devices_suffer_no_harm_from_faults(
    scene, variant, choices
):
    twin, played = honest_twin(scene, variant), tried(scene, variant, Plan.parse(choices))
    assert twin.outcome.dialogues
    assert played.plan.used.keys() == choices.keys()
    assert (twin.found, played.found) == ({}, {})
