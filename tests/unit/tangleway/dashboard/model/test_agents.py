"""Agents, as they tell of themselves."""

import pytest

from tangleway.dashboard.model import ShownAgent, SourceState, activity_of, advance, take
from tangleway.dashboard.model.agents import AGENTS_KEPT, KINDS_KEPT, LOST_AFTER_S, STALE_AFTER_S
from tangleway.dashboard.observed import AdvertSeen
from tests.support.dashboard.received import at, key, model_of, news, presence


@pytest.mark.parametrize(
    ("age_s", "state"),
    [
        (STALE_AFTER_S, SourceState.LIVE),
        (STALE_AFTER_S + 0.1, SourceState.STALE),
        (LOST_AFTER_S, SourceState.STALE),
        (LOST_AFTER_S + 0.1, SourceState.LOST),
    ],
)
def test_silent_agent_becomes_stale_and_then_lost(age_s: float, state: SourceState) -> None:
    """Only the agent's own messages count, not the broker's."""
    agent = model_of(news(0, "anna", "vehicle")).agents["anna"]
    assert agent.state(at(age_s)) is state


def test_mqtt_last_will_from_an_earlier_start_is_ignored() -> None:
    """A broker may publish the will of an old connection after the agent is back."""
    model = model_of(
        news(0, "anna", "vehicle"),
        presence(1, "anna", online=True, boot=2),
        presence(2, "anna", online=False, boot=1),
    )
    assert model.agents["anna"].state(at(2)) is SourceState.LIVE
    late = model_of(presence(0, "anna", online=True), presence(1, "anna", online=False))
    assert late.agents["anna"].state(at(1)) is SourceState.LOST


def test_agent_that_publishes_after_its_last_will_is_live_again() -> None:
    model = model_of(presence(0, "anna", online=True), presence(5, "anna", online=False))
    assert model.agents["anna"].state(at(6)) is SourceState.LOST
    take(model, news(6.5, "anna", "vehicle"))
    assert model.agents["anna"].state(at(7)) is SourceState.LIVE


def test_online_count_leaves_out_finished_agents_and_counts_silent_ones_as_offline() -> None:
    model = model_of(
        news(0, "anna", "vehicle", doing="done"),
        news(0, "berta", "seller"),
        presence(0, "carla", online=True),
    )
    assert model.online() == (1, 2)
    advance(model, at(9))
    assert model.online() == (0, 2)


def test_vehicle_telemetry_with_invalid_values_keeps_position_and_activity() -> None:
    model = model_of(
        news(
            0, "anna", "vehicle", doing="charging at mill", position_m=[1, 2.5], charge_percent=40
        ),
        news(1, "anna", "vehicle", position_m=["x"], charge_percent=None, speed_kmh="fast"),
    )
    agent = model.agents["anna"]
    assert (agent.position_m, agent.charge_percent, agent.speed_kmh) == ((1.0, 2.5), 0.0, 0.0)
    assert activity_of(agent).name == "charge"
    assert agent.charges.window(at(2) // 1_000_000, 2) == [40, 0]


@pytest.mark.parametrize(
    ("role", "fields", "words", "activity"),
    [
        (
            "charger",
            {"outlets": {"1": "occupied", "2": "free"}, "power_w": {"1": 11_000, "2": 0}},
            "1 of 2 outlets taken",
            "serve",
        ),
        ("charger", {"outlets": {"1": "free"}, "faults": {"1": "hot"}}, "0 of 1", "trouble"),
        ("car_park", {"bays": {"7": "occupied"}, "bays_total": 9}, "1 of 9 bays taken", "serve"),
        ("toll", {"opened": 3, "at_us": 5, "story_s": 1.5}, "3 crossings", "idle"),
    ],
)
def test_each_seller_kind_gets_a_status_line_and_an_activity(
    role: str, fields: dict[str, object], words: str, activity: str
) -> None:
    agent = model_of(news(0, "mill", "seller", topic=role, **fields)).agents["mill"]
    assert words in agent.doing
    assert activity_of(agent).name == activity


def test_advert_maps_the_sellers_account_key_to_its_name() -> None:
    advert = AdvertSeen(
        at_us=at(0), role="charger", agent="mill", key=key("mill"), position_m=(5.0, 6.0)
    )
    model = model_of(advert)
    assert model.name_of(key("mill")) == "mill"
    assert model.agents["mill"].position_m == (5.0, 6.0)
    assert model.name_of("ab" * 32) == "abababab…"
    assert model.name_of("") == "-"


def test_same_name_in_two_roles_is_shown_as_two_agents() -> None:
    model = model_of(news(0, "anna", "vehicle"), news(0, "anna", "seller", topic="charger"))
    assert set(model.agents) == {"anna", "anna (charger)"}


def test_number_of_agents_and_of_their_message_kinds_is_bounded() -> None:
    model = model_of(*(news(0, f"a{n}", "vehicle") for n in range(AGENTS_KEPT + 3)))
    assert (len(model.agents), model.evictions()["agents"]) == (AGENTS_KEPT, 3)
    busy = model_of(*(news(0, "anna", f"k{n}") for n in range(2 * KINDS_KEPT))).agents["anna"]
    assert len(busy.news) == KINDS_KEPT


def test_control_characters_in_agent_names_and_status_become_spaces() -> None:
    model = model_of(news(0, "ev\x1b]52;il\u202e", "vehicle", doing="\r\nok\x00"))
    [agent] = model.agents.values()
    assert agent.name == "ev ]52;il "
    assert agent.doing == "  ok "
    assert ShownAgent(name="a", role="vehicle").doing == ""


@pytest.mark.parametrize(
    ("code", "kind"), [("charging", "charge"), ("of a later version", "wait"), (None, "park")]
)
def test_car_activity_is_derived_from_status_text_only_if_its_code_is_missing(code, kind):
    model = model_of(news(0, "anna", "vehicle", doing="parking at mill", activity=code))
    assert activity_of(model.agents["anna"]).name == kind
