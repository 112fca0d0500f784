"""The table of topics: what is written can be read, nothing else can, and all is documented."""

import pytest

from tangleway.negotiation.services import SERVICES
from tangleway.runtime import Address, TopicKind, subscription
from tangleway.runtime.links import parse_topic
from tangleway.runtime.links.link import matches
from tangleway.runtime.links.topics import PUBLISH_OPTIONS
from tests.support.project import ROOT

ADDRESS = Address("test", "charger", "north-1")


@pytest.mark.parametrize("kind", TopicKind)
def test_topic_parses_back_and_matches_only_its_own_subscriptions(kind: TopicKind) -> None:
    topic = ADDRESS.topic(kind)
    assert topic == f"tangleway/1/test/charger/north-1/{kind}"
    assert parse_topic(topic) == (ADDRESS, kind)
    assert matches(subscription("test", kind), topic)
    assert matches(subscription("test", kind, role="charger"), topic)
    assert not matches(subscription("test", kind, role="toll"), topic)
    assert not matches(subscription("other", kind), topic)


@pytest.mark.parametrize(
    "topic",
    [
        "",
        "tangleway/1/test/charger/north-1",
        "tangleway/1/test/charger/north-1/advert/more",
        "tangleway/2/test/charger/north-1/advert",
        "other/1/test/charger/north-1/advert",
        "tangleway/1/test/charger/north-1/command",
    ],
)
def test_malformed_or_foreign_topic_parses_to_none(topic: str) -> None:
    assert parse_topic(topic) is None


def test_only_adverts_online_states_and_monitoring_results_are_retained_mqtt_messages() -> None:
    """There is no topic for commands."""
    retained = {kind for kind, manner in PUBLISH_OPTIONS.items() if manner.retained}
    assert retained == {TopicKind.ADVERT, TopicKind.STATE, TopicKind.FINDINGS}
    assert set(PUBLISH_OPTIONS) == set(TopicKind)


@pytest.mark.parametrize("kind", TopicKind)
def test_topics_are_documented(kind: TopicKind) -> None:
    """Each topic has its heading in the document."""
    text = (ROOT / "docs" / "formats/discovery.md").read_text("utf-8")
    assert f"### `tangleway/1/<network>/<role>/<agent>/{kind}`" in text


def test_each_service_and_its_role_are_documented() -> None:
    text = (ROOT / "docs" / "formats/discovery.md").read_text("utf-8")
    names = [*SERVICES, *(each.seller for each in SERVICES.values())]
    assert [name for name in names if f"`{name}`" not in text] == []


def test_hash_at_the_end_of_a_filter_matches_its_parent_and_all_levels_below() -> None:
    topics = ("a", "a/b", "a/b/c", "ab", "b/b")
    assert [topic for topic in topics if matches("a/#", topic)] == ["a", "a/b", "a/b/c"]
    assert [topic for topic in topics if matches("+/b/#", topic)] == ["a/b", "a/b/c", "b/b"]
    assert all(matches("#", topic) for topic in topics)
