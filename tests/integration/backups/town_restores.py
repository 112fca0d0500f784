"""Loses a town with three validators and a gate, and restores it by the printed steps alone."""

import asyncio
import random
import re
import shlex
import shutil
import sqlite3
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path

from tangleway.runtime import SystemClock
from tests.integration.support.town_machines import Machines
from tests.integration.support.town_payments import RECORD_BYTES, Payer
from tests.support.patience import PATIENCE_S, beside, until
from tests.support.processes.running_command import read_until, run_command, running_command

VALIDATORS = ("north", "east", "south")

SHUT_S = 4.0
"""How long a serving node must accept nothing: twice as long as one without a mark waits. [s]"""


@dataclass(frozen=True, kw_only=True)
class RestorePlan:
    is_old: bool
    """Whether the town accepts payments after its backup."""
    moves: bool
    """Whether the new machines have other addresses."""
    fates: tuple[str, ...] = ("kept", "kept", "kept")
    """What happens to each validator's folder; `restored` ones come from the backup's time."""
    names_validators: bool = False
    """Whether `restore` finds the validators' folders, so that its command has `--newer`."""
    lost_while_waiting: int = 0
    """How often the serving machine loses its power before the validators start."""
    is_last_late: bool = False
    """Whether the last validator starts only after an alert has named it."""

    @classmethod
    def draw(cls, seed):
        chance = random.Random(seed)
        fates = [chance.choice(("kept", "moved")), chance.choice(("kept", "moved", "restored"))]
        fates.append(chance.choice(("kept", "moved", "lost")))
        chance.shuffle(fates)
        return cls(
            is_old=chance.random() < 0.7,
            moves=chance.random() < 0.5,
            fates=tuple(fates),
            names_validators=chance.random() < 0.3,
            lost_while_waiting=chance.randrange(3),
        )


async def do(*words):
    done = await asyncio.to_thread(run_command, *map(str, words))
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def printed(text, after):
    """Return the words of the last command that follows a pattern."""
    return shlex.split(re.findall(f"{after} tangleway (.*)", text)[-1])


def size_at(validator):
    """Return how many transactions a validator has stored."""
    with closing(sqlite3.connect(f"file:{validator}/data/log.sqlite?mode=ro", uri=True)) as log:
        [(size,)] = log.execute("SELECT sum(length(records)) FROM batch")
    return (size or 0) // RECORD_BYTES


class RestoredTown:
    """Plays a plan in the current folder, which stands for all members' computers.

    Args:
        new_store: Returns the URL of an empty database; None lets the machines run their own.
    """

    def __init__(self, plan, stack: ExitStack, *, new_store=None):
        self._plan, self._stack, self._new_store = plan, stack, new_store
        self._members = {}
        self.machines = stack.enter_context(Machines(Path("street").absolute(), engine="sodium"))
        self._payer = Payer(self.machines)

    async def play(self):
        await self._found_and_back_up()
        self._lose_everything()
        await self._restore_validators()
        said = await self._restore_machines()
        await self._check_that_nothing_is_accepted()

        await self._start_validators(said)
        if self._plan.is_old and not self._plan.names_validators:
            await self._start_validators(await self._continue_from_validator())
        if "lost" in self._plan.fates:
            await self._give_up_lost_validator()
        await until(lambda: "is open" in self.machines.said(), "the opening")
        await self._pay()
        await self._pay_toll()
        await self._check_payments()

    def _start(self, name, *words):
        if name in self._members:
            self._stop(name)
        self._members[name] = self._stack.enter_context(running_command(*words))
        return self._members[name]

    def _stop(self, name):
        self._members[name].terminate()
        self._members.pop(name).wait(PATIENCE_S)

    async def _pay(self):
        async with beside(self._payer.keep_paying()):
            await self._payer.has_paid()

    async def _pay_toll(self):
        words = ("buy", "bridge", "--yes", "--card", "anna.toml")
        await until(lambda: asyncio.to_thread(lambda: not run_command(*words).returncode), "a toll")

    async def _found_and_back_up(self):
        words = ["ledger", "new", "street", "--currency", "EUR", *self.machines.options.split()]
        words += [word for name in VALIDATORS for word in ("--validator", name)]
        await do(*words, *(("--store", self._new_store()) if self._new_store else ()))
        self.machines.start(*self.machines.numbers)
        for name in VALIDATORS:
            shutil.move(f"street/{name}", name)
            self._start(name, "validator", f"{name}/validator.toml")
        await until(lambda: "is open" in self.machines.said(), "the start")
        gate = "toll --name bridge --price 0.01 --location 48.1,11.5 --join street/invitation.toml"
        await asyncio.to_thread(read_until, self._start("bridge", *gate.split()), '"ready"')
        await do("ledger", "card", "street", "5", "-o", "anna.toml")
        await self._pay()
        if not self._plan.is_old:  # An abandoned payment must not arrive after the backup.
            await self._wait_for_validators()

        for name, fate in zip(VALIDATORS, self._plan.fates, strict=True):
            if fate == "restored":
                await do("backup", f"{name}/validator.toml", "-o", f"backup-{name}")
        await do("backup", self.machines.folder(self.machines.brokers()[0]), "-o", "backup")
        if self._plan.is_old:
            await self._pay()
            await self._pay_toll()
            await self._wait_for_validators()

    async def _wait_for_validators(self):
        def have_all():
            sizes = [len(self._log()) // RECORD_BYTES, *map(size_at, VALIDATORS)]
            return len(set(sizes)) == 1

        await until(have_all, "the validators' copies")

    def _log(self):
        return self.machines.log(self.machines.primary())

    def _lose_everything(self):
        for name in list(self._members):
            self._stop(name)
        self._lost_log = self._log()
        self._remove_machines()

    def _remove_machines(self):
        for number in self.machines.running:
            self.machines.kill(number)
        for number in self.machines.numbers:
            shutil.rmtree(self.machines.folder(number))
            (self.machines.town / f"{number}.out").rename(self.machines.town / f"{number}.before")

    async def _restore_validators(self):
        for name, fate in zip(VALIDATORS, self._plan.fates, strict=True):
            if fate != "kept":
                Path(name).rename(f"lost-{name}")
                if fate == "moved":
                    shutil.copytree(f"lost-{name}", name)
                shutil.rmtree(f"lost-{name}")
            if fate == "restored":
                assert "add --accept-copy" in await do("restore", f"backup-{name}", "--to", name)

    async def _restore_machines(self):
        place = Path("." if self._plan.names_validators else "elsewhere", "restored")
        command = printed(await do("restore", "backup", "--to", place), "make the new folders:")
        if self._plan.moves:
            former = self.machines.options.split()
            self.machines.move()
            hosts = dict(zip(former, self.machines.options.split(), strict=True))
            command = [hosts.get(word, word) for word in command]
        said = await self._make_folders(command)

        if self._plan.moves:
            await do(*[w.replace("CARD", "anna.toml") for w in printed(said, "a card:")])
            for file in re.search(r"the treasurer: copy (\S+) and (\S+)", said).groups():
                shutil.copy(file, "street")
            gate = [word.replace("NAME", "bridge") for word in printed(said, "a gate:")]
        else:
            gate = ["toll", "bridge/toll.toml"]
        self._start("bridge", *gate)
        return said

    async def _make_folders(self, command):
        said = await do(*(self._new_store() if word == "URL" else word for word in command))
        if self.machines.running:
            self._remove_machines()
        for number, folder in enumerate(re.findall(r"copy (\S+) to .* ledger run", said), 1):
            shutil.move(folder, self.machines.folder(number))
        self.machines.start(*self.machines.numbers)
        return said

    async def _check_that_nothing_is_accepted(self):
        machines, payer = self.machines, self._payer
        paid = len(payer.acknowledged)
        await until(lambda: machines.said().count("node runs") >= 3, "all nodes")
        async with beside(payer.keep_paying()):
            for _ in range(self._plan.lost_while_waiting):
                await until(machines.brokers, "a serving machine")
                if not self._new_store:
                    await until(machines.has_replicas, "replication")
                machines.kill(lost := machines.brokers()[0])
                await until(machines.brokers, "the next serving machine")
                await SystemClock().sleep(SHUT_S)
                machines.start(lost)
            await until(machines.brokers, "a serving machine")
            await SystemClock().sleep(SHUT_S)
        assert len(payer.acknowledged) == paid, "a payment was accepted without the validators"
        assert "is open" not in machines.said()

    async def _start_validators(self, said):
        """Start them as printed; only copies that could never sign get the option."""
        needs_option = self._plan.fates.count("kept") < 2 and "--accept-copy" in said
        for name, fate in zip(VALIDATORS, self._plan.fates, strict=True):
            if name == VALIDATORS[-1] and self._plan.is_last_late:
                await self._until_alert_names(name)
            if fate != "lost":
                options = ["--accept-copy"] if needs_option and fate != "kept" else []
                self._start(name, *printed(said, f"{name}:"), *options)

    async def _until_alert_names(self, missing):
        machines = self.machines
        await until(lambda: f"waits for its validators: {missing}\n" in machines.said(), missing)
        alert = rf"alert: .*missing: [^)]*{missing}.*--accept-copy"
        await until(lambda: bool(re.search(alert, machines.said())), "the alert")
        assert "is open" not in machines.said()

    async def _give_up_lost_validator(self):
        await self._until_alert_names(VALIDATORS[self._plan.fates.index("lost")])
        standby = min(set(self.machines.numbers) - {*self.machines.brokers()})
        self.machines.kill(standby)
        self.machines.start(standby, options=["--accept-copy"])

    async def _continue_from_validator(self):
        alert = r"alert: .* validator (\w+): it has a longer ledger.*"
        await until(lambda: bool(re.search(alert, self.machines.said())), "the alert")
        found = re.search(alert, self.machines.said())
        assert size_at(found[1]) == len(self._lost_log) // RECORD_BYTES
        assert self._lost_log.startswith(self._log()), "the old ledger has grown"

        shutil.copytree(found[1], re.search(r"copy its folder to (\S+),", found[0])[1])
        return await self._make_folders(printed(found[0], "continue from it with"))

    async def _check_payments(self):
        assert self._log().startswith(self._lost_log)
        await self._payer.check(among=[self.machines.primary()])
