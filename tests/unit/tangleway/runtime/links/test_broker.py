"""The embedded broker's own parts; it is tried as a whole in the integration tests."""

import asyncio

from tangleway.runtime.links.broker import _SteadyDict, pass_over_slow_clients


def test_subscriptions_can_be_modified_during_iteration() -> None:
    """An iteration sees the entries that existed when it began."""
    subscriptions = _SteadyDict({"a": [], "b": []})
    seen = []
    for topic in subscriptions:
        subscriptions[topic + "/more"] = []
        seen.append(topic)
    for topic, sessions in subscriptions.items():
        assert sessions == []
        del subscriptions[topic]
    assert seen == ["a", "b"]
    assert not subscriptions


async def test_slow_client_timeout_is_not_logged_but_other_errors_are(caplog) -> None:
    loop = asyncio.get_running_loop()
    for error in (TimeoutError("no PUBACK"), ValueError("a mistake")):
        pass_over_slow_clients(loop, {"message": str(error), "exception": error})
    assert [record.getMessage() for record in caplog.records] == ["a mistake"]
