"""An owner's function may fail or hang, and is called again afterwards."""

import asyncio
import signal
import sqlite3
import sys
import threading
from contextlib import closing, suppress
from functools import cache
from unittest.mock import Mock

import pytest

from tangleway.basics import interrupting, own_calls
from tangleway.basics.own_calls import LATE_CALLS_FREE, WINDOW_S, OwnCaller
from tangleway.basics.own_code import OwnFunctionError, failures_to


@pytest.fixture
def hang():
    released = threading.Event()
    yield released.wait
    released.set()


def caller_of(**options):
    return OwnCaller("price", key="prices", **{"log": Mock(), "timeout_s": 0.05} | options)


def test_user_function_is_suspended_for_a_while_after_many_slow_calls():
    passed_s = []

    def slow():
        passed_s.append(0.8)
        return 5

    caller = caller_of(now_s=lambda: sum(passed_s), timeout_s=5)
    assert [caller.call(slow) for _ in range(4)] == [5] * 4
    assert "took 3 s" in str(caller.call(slow))
    passed_s.append(WINDOW_S)
    assert caller.call(slow) == 5


def test_user_function_works_again_after_earlier_calls_hung(hang):
    caller = caller_of(log=(log := Mock()), default="the list price holds")
    for _ in range(3):
        assert isinstance(caller.call(hang), OwnFunctionError)
    alert = "the list price holds, because price did not return within 0.05 s: make it faster"
    assert (caller.alerts, log.call_count) == ({"prices": alert}, 1)
    call = caller.start(lambda: 5, wait_s=30)
    assert (caller.finish(call, 30), caller.alerts) == (5, {})


def test_hanging_user_function_is_called_less_and_less_often(hang):
    now_s, work = [0.0], Mock(side_effect=hang)
    caller = caller_of(now_s=lambda: now_s[0], timeout_s=0.0001)
    for now_s[0] in range(600):
        caller.call(work)
    assert LATE_CALLS_FREE < work.call_count < LATE_CALLS_FREE + 40
    assert "have never returned" in caller.alert


@pytest.mark.parametrize("moves_devices", [False, True])
def test_endless_user_function_is_interrupted_unless_it_controls_devices(
    monkeypatch, moves_devices
):
    monkeypatch.setattr(own_calls, "GRACE_S", 0)
    released, ended = threading.Event(), threading.Event()

    def endless():
        try:
            while not released.is_set():
                pass
        finally:
            ended.set()

    caller_of(moves_devices=moves_devices).call(endless)
    has_ended = ended.wait(0.1 if moves_devices else 30)
    released.set()
    assert has_ended != moves_devices


async def exit_later():
    sys.exit()


@pytest.mark.parametrize("work", [sys.exit, lambda: next(iter(())), exit_later])
async def test_system_exit_or_stop_iteration_in_a_user_function_becomes_an_alert(work):
    caller = caller_of(timeout_s=30)
    await caller.call_async(work, time_limit=asyncio.timeout, check=bool)
    assert caller.alert.startswith("price failed with ")


async def test_async_function_that_ignores_cancellation_is_reported_as_timed_out():
    released, check = asyncio.Event(), Mock()

    async def stubborn():
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            await released.wait()

    caller = caller_of()
    await caller.call_async(stubborn, time_limit=asyncio.timeout, check=check)
    released.set()
    await asyncio.sleep(0)
    assert ("did not return" in caller.alert, check.called) == (True, False)


async def test_in_a_simulation_functions_run_on_the_calling_thread_and_failures_are_reported():
    caller, failures = caller_of(timeout_s=1e-9), []
    with failures_to(failures.append):
        assert caller.call(threading.get_ident) == threading.get_ident()
        found = await caller.call_async(threading.get_ident, time_limit=None, check=int)
        assert found == threading.get_ident()
        assert [caller.call(lambda: 1 / 0)] == failures


@pytest.mark.parametrize("opens_at_first_call", [False, True])
async def test_sync_and_async_calls_of_user_functions_can_share_an_sqlite_connection(
    monkeypatch, opens_at_first_call
):
    monkeypatch.setattr(own_calls, "_SHARED_THREAD", own_calls._SharedThread())
    connection = cache(lambda: sqlite3.connect(":memory:"))
    if not opens_at_first_call:
        connection()

    def price():
        return connection().execute("select 5").fetchone()[0]

    waited, awaited = caller_of(timeout_s=30), caller_of(timeout_s=30)
    for _ in range(2):
        assert waited.call(price) == 5
        assert await awaited.call_async(price, time_limit=asyncio.timeout, check=int) == 5
    assert waited.call(lambda: connection().close()) is None


def test_function_run_on_the_event_loops_thread_still_times_out_and_recovers(hang):
    caller, handler = caller_of(timeout_s=0.3), signal.getsignal(signal.SIGINT)

    def stuck():
        while True:
            with suppress(Exception):
                hang()

    with closing(sqlite3.connect(":memory:")) as db:
        caller.call(db.commit)
        assert "did not return within 0.3 s" in str(caller.call(stuck))
        assert (caller.call(db.commit), caller.alert) == (None, "")
    assert signal.getsignal(signal.SIGINT) is handler


async def test_failed_user_function_that_controls_devices_raises_an_alert_and_is_not_retried():
    work = Mock(side_effect=asyncio.get_running_loop)
    caller = caller_of(timeout_s=30, moves_devices=True)
    await caller.call_async(work, time_limit=asyncio.timeout, check=bool)
    assert ("no running event loop" in caller.alert, work.call_count) == (True, 1)


@pytest.mark.parametrize("is_stopped", [False, True])
async def test_blocking_async_function_is_interrupted_by_its_timeout_or_ctrl_c(
    monkeypatch, hang, is_stopped
):
    monkeypatch.setattr(interrupting, "LAST_CHANCE_S", 0.01)

    async def deliver():
        await asyncio.sleep(0)
        if is_stopped:
            signal.raise_signal(signal.SIGINT)
        hang()

    caller, check = caller_of(timeout_s=600 if is_stopped else 0.2, moves_devices=True), Mock()
    before = signal.signal(signal.SIGINT, stop := Mock())
    try:
        await caller.call_async(deliver, time_limit=asyncio.timeout, check=check)
    finally:
        signal.signal(signal.SIGINT, before)
    assert ("did not return" in caller.alert, check.called) == (True, False)
    assert stop.called == is_stopped
