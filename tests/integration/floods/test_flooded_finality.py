"""Payments become final during a flood of questions, although validators prove no account."""

import asyncio
import os
import signal
import time
from contextlib import ExitStack

import numpy as np
import pytest

from tests.integration.support.flood import TREASURY_PAIR
from tests.integration.support.validator_processes import policy_of, put_policy, validators
from tests.support.patience import PATIENCE_S
from tests.support.processes.forked_process import template
from tests.support.processes.node_process import ANN, NODE_PAIR, running_node

HISTORY = 300
"""Payments before the flood, so that it gets full pages."""

FINAL_MAX_S = 5.0
"""A checkpoint's interval, and the validator's requests for records, proofs and its signature."""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("habit", "connections"),
    [("histories", 17), ("histories", 1_000), ("questions", 1_000), ("varied_questions", 1_000)],
)
async def test_payments_become_final_during_a_flood(tmp_path, habit, connections):
    policy_file = put_policy(tmp_path, policy_of(["city"], quorum=1))
    async with (
        running_node(tmp_path, policy_file=policy_file) as site,
        validators(site, ["city"]),
        site.client() as client,
    ):
        history = [site.pay(ANN, TREASURY_PAIR, sequence=number) for number in range(HISTORY)]
        await client.submit(np.stack(history))
        await client.final(HISTORY, timeout_s=PATIENCE_S)

        port, seconds = site.ready["endpoint"].rpartition(":")[2], os.environ.get("FLOOD_S", "60")
        arguments = port, NODE_PAIR.public_key.hex(), str(connections), seconds, habit
        with (tmp_path / "flood.log").open("w") as errors, ExitStack() as stack:
            flood = template().fork("tests.integration.support.flood", *arguments, errors=errors)
            stack.callback(flood.communicate, timeout=PATIENCE_S)
            stack.callback(flood.send_signal, signal.SIGKILL)
            assert await asyncio.to_thread(flood.stdout.readline)

            times_s = []
            while flood.poll() is None:
                began_s = time.monotonic()
                payment = site.pay(ANN, TREASURY_PAIR, sequence=HISTORY + len(times_s))
                (answer,) = await client.submit(payment)
                await client.final(answer.position, timeout_s=PATIENCE_S)
                times_s.append(time.monotonic() - began_s)

    print(f"\n{habit}: {len(times_s)} payments, slowest {max(times_s):.2f} s")  # noqa: T201
    assert flood.returncode == 0
    assert max(times_s) < FINAL_MAX_S
