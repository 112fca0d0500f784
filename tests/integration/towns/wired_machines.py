"""A town's machines in network namespaces, with disks that lose unsynced data in a power cut.

`python -m tests.integration.towns.wired_machines SEED...` plays a random sequence of troubles for
each seed, in one town. It needs root, and namespaces of its own around it: see `ISOLATED`.
"""

import asyncio
import fcntl
import os
import random
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from itertools import permutations
from pathlib import Path

from tangleway.runtime import SystemClock
from tests.integration.support.town_machines import NOT_AS_ROOT, Machines
from tests.integration.support.town_payments import Payer
from tests.integration.support.whole_site import wait_for
from tests.support.patience import beside, until
from tests.support.processes.running_command import run_here

ISOLATED = (
    *("unshare", "--net", "--mount", "--ipc", "--pid", "--mount-proc", "--fork", "--kill-child"),
    *("sh", "-c", '"$@"; exit $?', "-"),  # The first process must collect orphans.
)
"""The words before the command. Its links, mounts and processes then end with it."""

STEPS = 6

WAITS_S = (1, 3, 8, 15, 25, 35)
"""Around the timeouts of the node, PostgreSQL, etcd and Patroni."""

SHUT_DOWN_UNFLUSHED = 0x8004587D, struct.pack("I", 2)
"""`EXT4_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`, of linux/ext4.h."""


def run(line):
    return subprocess.run(line, shell=True, check=True, capture_output=True, text=True).stdout


class WiredMachines(Machines):
    def __init__(self, town):
        super().__init__(town, engine="sodium")
        self.options = " ".join(f"--host 10.77.0.{number}" for number in self.numbers)
        run("ip link add switch type bridge; ip addr add 10.77.0.10/24 dev switch")
        run("ip link set switch up; mkdir -p /run/netns")
        run("mount -t tmpfs none /run/netns; mount -t tmpfs none /dev/shm")
        for n in self.numbers:
            run(f"ip netns add m{n}; ip link add to{n} type veth peer name eth0 netns m{n}")
            run(f"ip link set to{n} master switch up; ip -n m{n} link set lo up")
            run(f"ip -n m{n} addr add 10.77.0.{n}/24 dev eth0; ip -n m{n} link set eth0 up")

    def make_disks(self):
        for number in self.numbers:
            folder = self.folder(number)
            run(f"mkfs.ext4 -q -d {folder} {folder}.img 3G; mount -o loop {folder}.img {folder}")

    def launcher(self, number):
        return ("nsenter", f"--net=/run/netns/m{number}", *NOT_AS_ROOT)

    def processes(self, number):
        return list(map(int, run(f"ip netns pids m{number}").split()))

    def hang(self, number):
        """Pause a virtual machine: unlike stopped processes, it answers no packet."""
        self.unplug(number)
        self.pause(number)

    def unplug(self, number):
        run(f"ip link set to{number} down")

    def separate(self, number, other):
        """Lose only the link between two machines."""
        for one, two in permutations((number, other)):
            run(f"ip -n m{one} route replace blackhole 10.77.0.{two}")

    def cut_power(self, number):
        folder = self.folder(number)
        self.hang(number)
        disk = os.open(folder, os.O_RDONLY)
        fcntl.ioctl(disk, *SHUT_DOWN_UNFLUSHED)
        os.close(disk)
        self.kill(number)
        wait_for(lambda: not self.processes(number), "the end of its processes")
        wait_for(lambda: not subprocess.run(["umount", folder], check=False).returncode, "umount")
        run(f"nsenter --net=/run/netns/m{number} ss -K; mount -o loop {folder}.img {folder}")

    def repair(self, number):
        for other in self.numbers:
            for one, two in permutations((number, other)):
                run(f"ip -n m{one} route flush type blackhole to 10.77.0.{two}")
        run(f"ip link set to{number} up")
        self.resume(number)
        if number not in self.running:
            self.start(number)


def say(*words):
    print(time.strftime("%H:%M:%S"), *words, flush=True)  # noqa: T201


def disturb(machines, chance, troubled):
    """Take one random step: a new trouble, mostly at the primary, or the end of one."""
    healthy = [number for number in machines.numbers if number not in troubled]
    draws = [chance.random() for _ in range(4)]  # Always as many, whatever the town has done.

    def pick(choices):
        return choices[int(draws.pop() * len(choices))]

    if draws.pop() < (0, 0.3, 0.8, 1)[len(troubled)]:
        troubled.remove(number := pick(troubled))
        machines.repair(number)
        return f"machine {number} is repaired"

    primary = machines.primary(among=healthy) if draws.pop() < 0.7 else None
    troubled.append(number := primary or pick(healthy))
    kind = pick(("hang", "hang", "cut_power", "cut_power", "unplug", "separate"))
    getattr(machines, kind)(number, *([number % 3 + 1] if kind == "separate" else []))
    return f"{kind}: machine {number}{', the primary' if primary else ''}"


async def play_all(machines, seeds):
    await until(lambda: "is open" in machines.said(), "the start")
    await until(machines.has_replicas, "replication")
    payer = Payer(machines)
    for seed in seeds:
        say(f"seed {seed}")
        await play(machines, payer, random.Random(seed))


async def play(machines, payer, chance):
    troubled = []
    async with beside(payer.keep_paying()):
        await payer.has_paid()
        for _ in range(STEPS):
            step = await asyncio.to_thread(disturb, machines, chance, troubled)
            say(f"{step} ({len(payer.acknowledged)} payments so far)")
            await SystemClock().sleep(chance.choice(WAITS_S))
        for number in troubled:
            machines.repair(number)
        repaired_s = time.monotonic()
        await payer.has_paid()
        say(f"the town pays {time.monotonic() - repaired_s:.0f} s after the last repair")
        await until(lambda: asyncio.to_thread(machines.has_replicas), "replication")
    await payer.check(among=machines.numbers)
    say(f"all {len(payer.acknowledged)} acknowledged payments are on all machines, once")


def main(seeds):
    assert os.getppid() == 1, "this changes links and mounts: start it with ISOLATED"
    with tempfile.TemporaryDirectory() as name, WiredMachines(Path(name, "street")) as machines:
        Path(name).chmod(0o755)
        made = run_here(
            "ledger", "new", "street", "--folder", machines.town, *machines.options.split()
        )
        assert made.returncode == 0, made.stderr
        machines.make_disks()
        try:
            machines.start(*machines.numbers)
            run("sync -f " + " ".join(str(machines.folder(each)) for each in machines.numbers))
            asyncio.run(play_all(machines, seeds))
        except BaseException:
            for number in machines.numbers:
                with suppress(OSError):
                    log = machines.folder(number) / "logs/patroni.log"
                    say(f"machine {number}:\n{machines.said(number)}{log.read_text()[-6_000:]}")
            raise
        finally:
            for number in machines.running:
                machines.kill(number)
            run("umount -l " + " ".join(str(machines.folder(each)) for each in machines.numbers))


def is_possible():
    """Return whether this user may create namespaces and mount disk images."""
    programs = all(map(shutil.which, ("unshare", "nsenter", "ip", "ss", "mkfs.ext4", "losetup")))
    probe = [*ISOLATED, "losetup", "--find"]
    return programs and not subprocess.run(probe, capture_output=True, check=False).returncode


if __name__ == "__main__":
    main(list(map(int, sys.argv[1:])))
