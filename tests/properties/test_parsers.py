"""Whatever is handed to a parser of ours is read or refused in a moment, however it is made.

Byte by byte they are tried in `tests/fuzz`, which also lists them all; here are inputs that are
right but for their measure.
"""

import gc
import json
import time
import tracemalloc
from contextlib import contextmanager, suppress
from decimal import Decimal
from random import Random

import pytest
from hypothesis import example, given, settings, strategies as st

from charger_agent.drivers.ocpp.connection import wire
from charger_agent.drivers.ocpp.meter.samples import SampledValue, power, total
from ledger_core import InputError, parse_amount
from tangleway.runtime.links.topics import parse_topic
from tangleway.settings import SettingsError, read_table
from tangleway.settings.loading import KEY_PARTS_MAX
from tangleway.settings.quantities import UNITS, quantity
from tests.fuzz.campaign import all_targets
from tests.fuzz.target import tried

MOMENT_S = 2.0
"""Processor time that any input may take. [s]"""

MEMORY_MAX = 64 << 20
"""What it may take of memory: a settings file has a megabyte at most. [bytes]"""

QUICK = settings(max_examples=60, deadline=None, derandomize=True)


@contextmanager
def in_a_moment(what=""):
    """Fail when a block takes too long. What earlier tests have left behind does not count."""
    gc.disable()
    began_s = time.thread_time()
    try:
        yield
        assert time.thread_time() - began_s < MOMENT_S, what
    finally:
        gc.enable()


@contextmanager
def in_little_memory(what=""):
    """Fail when a block takes too much memory. Tracing makes it several times slower."""
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < MEMORY_MAX, what
    finally:
        tracemalloc.stop()


@contextmanager
def frugal():
    """Check both, for a block that is quick even while it is traced."""
    with in_little_memory(), in_a_moment():
        yield


NUMBERS = st.builds(
    "{}{}e{}".format,
    st.sampled_from(["", "-"]),
    st.integers(0, 99),
    st.integers(-(10**12), 10**12),
) | st.sampled_from(["0", "NaN", "Infinity", "1e999999999", "9" * 5_000, "0.1"])
"""Numbers as JSON has them, and as some stations write them."""


@QUICK
@given(NUMBERS)
@example("1e999999999")
def test_ocpp_frame_with_any_number_is_parsed_or_refused_quickly(number):
    """The number may also be inside a string."""
    for value in (number, json.dumps(number)):
        frame = f'[2,"1","BootNotification",{{"a":{value}}}]'
        with frugal():
            try:
                call = wire.parse(frame)
            except wire.CallRefusedError:
                continue
        assert call.action == "BootNotification"


@QUICK
@given(NUMBERS, st.integers(-(10**9), 10**9))
@example("0", 5_000)
def test_any_meter_value_is_parsed_quickly_to_a_bounded_number_or_none(number, multiplier):
    value = SampledValue(number, "Power.Active.Import", multiplier=multiplier)
    with frugal():
        shown = total([value], value.measurand), power([value])
    assert all(each is None or 0 <= each <= 10**12 for each in shown)


@pytest.mark.parametrize(
    "text",
    [
        ".".join("a" * 20_000) + " = 1",
        "[" + ".".join("a" * 20_000) + "]",
        "x = { " + " . ".join(['"a"'] * 20_000) + " = 1 }",
        "a" * 300_000,
        '"' + '\\"' * 100_000,
        "a = " + "[" * 100_000,
    ],
    ids=["key", "table", "inline", "word", "quotes", "brackets"],
)
def test_pathological_settings_file_is_refused_quickly_with_little_memory(text, tmp_path):
    file = tmp_path / "settings.toml"
    file.write_text(text)
    for limit in (in_a_moment, in_little_memory):
        with limit(), pytest.raises(SettingsError) as refused:
            read_table(file)
    assert len(str(refused.value)) < 400


@QUICK
@given(st.lists(st.sampled_from(["a", "b-1", '"c d"']), min_size=1, max_size=KEY_PARTS_MAX))
def test_dotted_toml_keys_up_to_the_depth_limit_are_parsed(tmp_path_factory, parts):
    """Strings and comments with many dots do not count towards the depth."""
    file = tmp_path_factory.mktemp("settings") / "settings.toml"
    dots = ".".join("a" * 100)
    file.write_text(f'{".".join(parts)} = 1 # {dots}\nz = \'{dots}\'\ny = """\n{dots} = """\n')
    found = read_table(file)
    assert (found["z"], found["y"]) == (dots, f"{dots} = ")
    for part in parts:
        found = found[part.strip('"')]
    assert found == 1


@QUICK
@given(st.text("0123456789eE+-.,_' kWh", max_size=40) | NUMBERS)
@example("9" * 100_000)
def test_any_quantity_text_is_quickly_parsed_to_a_finite_number_or_refused(text):
    """Energy, power, time and money, as people write them."""
    for unit in UNITS.values():
        with frugal(), suppress(ValueError):
            assert Decimal(quantity(text, unit, is_whole=True)).is_finite()


@QUICK
@given(NUMBERS)
def test_any_money_amount_text_is_quickly_parsed_to_a_non_negative_number_or_refused(text):
    """Users type these amounts after `wallet send`."""
    with frugal(), suppress(InputError):
        assert parse_amount(text) >= 0


@QUICK
@given(st.text("tangleway/1+#\x00 ", max_size=60) | st.just("tangleway/1/" + "a/" * 30_000))
def test_any_mqtt_topic_is_parsed_or_ignored_quickly(topic):
    """Any client of the broker can publish on any topic."""
    with frugal():
        address = parse_topic(topic)
    assert address is None or topic.startswith("tangleway/1/")


PARTS_SIZE_MAX = 1 << 18
"""A part is repeated until the whole is about so long: more than people write by hand. [bytes]"""


def stretched(sample, random, size):
    """Return a sample in which a random part is repeated to about this size."""
    first = random.randint(0, len(sample))
    part = sample[first : first + random.choice([1, 2, random.randint(3, 200)])]
    return sample[:first] + part * (size // max(1, len(part))) + sample[first:]


def test_every_parser_handles_long_repetitive_input_quickly_with_little_memory(tmp_path):
    for parser in all_targets(tmp_path):
        random = Random(parser.name)
        tried(parser, parser.samples[0])  # Its first call may import or compile something.
        for size in (1_000, PARTS_SIZE_MAX, PARTS_SIZE_MAX):
            data = stretched(random.choice(parser.samples), random, size)
            with in_a_moment(parser.name):
                assert tried(parser, data).error is None, parser.name
            with in_little_memory(parser.name):
                tried(parser, data)
