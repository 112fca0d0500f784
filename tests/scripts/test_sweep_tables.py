"""A sweep pickles a large table once, and sends it to each process once."""

from concurrent.futures import Future

import pytest

import tangleway as tw
from tangleway.scripting.sweeps import case
from tangleway.scripting.sweeps.workers import SweepWorker
from tests.support.shares import slow_after

LARGE = 200_000


class Table(list):
    """Counts how often it is pickled. Its copies are plain lists."""

    pickled = 0

    def __reduce__(self):
        self.pickled += 1
        return list, ([*self],)


def large_table(first=0):
    return Table([first, "x" * LARGE])


def values(function, parameters, **more):
    return [row["y"] for row in tw.sweep(function, parameters, rows=lambda y: {"y": y}, **more)]


def bytes_in(packed):
    return sum(len(part.data) for part in packed.parts)


def test_large_table_is_sent_to_each_worker_process_only_once(monkeypatch):
    sent, submit = [], SweepWorker.submit

    def record(worker, work, argument):
        sent.append(bytes_in(argument) if work is case.run_case else 0)
        return submit(worker, work, argument)

    monkeypatch.setattr(SweepWorker, "submit", record)
    common, tables = large_table(100), {"a": large_table(10), "b": large_table(20)}
    parameters = {"add": range(8), "table": tables}
    found = values(lambda add, table: common[0] + table[0] + add, parameters, processes=2)
    assert found == [100 + first + add for add in range(8) for first in (10, 20)]
    assert sum(sent) < 2 * 3 * LARGE + 16 * 5_000
    assert max(each.pickled for each in (common, *tables.values())) <= 3


def test_each_case_gets_its_own_copy_of_a_table_shared_by_function_and_arguments():
    table = [0, "x" * LARGE]

    def change(same, read, _):
        table[0] += 1
        return same is table, read()

    parameters = {"same": {"it": table}, "read": [lambda: table[0]], "_": range(3)}
    assert values(change, parameters, processes=1) == [(True, 1)] * 3


@pytest.mark.parametrize("forgets", slow_after(1, [False, True]))
def test_table_is_resent_to_an_executor_process_that_has_lost_it(forgets, monkeypatch):
    sent = []

    class Elsewhere:
        _max_workers = 1

        def submit(self, work, packed):
            sent.append(bytes_in(packed) > LARGE)
            if forgets and len(sent) == 3:
                case._PROCESS.parts.clear()
            (future := Future()).set_result(work(packed._replace(caller="another")))
            return future

    monkeypatch.setattr(case, "_PROCESS", case._Process())
    table = large_table(10)
    assert values(lambda add: table[0] + add, {"add": range(3)}, executor=Elsewhere()) == [
        10,
        11,
        12,
    ]
    assert sent == [True, False, False] + [True] * forgets
