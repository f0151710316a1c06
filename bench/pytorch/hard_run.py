#!/usr/bin/env python3
"""Does a real fine-tune survive everything at once, and how much of its machines' time does it use?

    python bench/pytorch/hard_run.py [solo] [hemiola] [torchrun] [--steps 130]

The job (hard_run_job/) fine-tunes all 23 M parameters of MiniLM on Wikipedia text, with gradients
of 8 bits. Its four machines (PLACES) are namespaces with their own disks, CPU quotas and links, and
two are behind NAT. They join with the launcher's address alone. Every 60 to 120 s one of the three
rented ones loses its power without notice, and 10 s later a new one with an empty disk takes its
place. The launcher is killed once, and repeated 20 s later. A machine with a link of 5 Mbit/s and
one with stale data try to join.

As on GPUs, each process needs 30 s more for its first micro-batch. The fastest machine once hangs
in every micro-batch, and is replaced only after five minutes. Later all rented machines lose their
power at once.

    solo      `python train.py`, for the bits that the job must end with. It takes half an hour.
    hemiola   the run above, which takes 45 minutes.
    torchrun  35 minutes of torchrun's elastic DDP, on the same machines and under the same faults.
              It sends bf16, has short timeouts, and saves after every step. It gets what it needs:
              no NAT, a shared disk, and batches that are split by speed. Its rendezvous is not
              killed, and no bad machine joins.

The links have no added latency. A machine's time counts from when its first process has loaded the
model until it is lost or hangs, and is weighted by its quota. (torchrun starts that process only
once it admits the machine, so its wait does not count, and Hemiola's does.) The *useful* share of
that time is spent on steps that count, each at the cost of the system's own undisturbed step. The
*computing* share has only the forward and backward passes of those steps, and so compares the two
systems.

It needs root, iproute2, nftables, 12 GB of memory and, except for `solo`, two idle cores. The logs
go to bench-results/hard_run/.
"""

import bz2
import contextlib
import functools
import hashlib
import heapq
import itertools
import json
import os
import random
import secrets
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import fmean, median
from typing import NamedTuple

import torch
import transformers
from hard_run_job.task import MICRO_BATCHES, MODEL, PAIRS, TOKENS
from hemiola._base.program import PROGRAM
from jobs import ROOT, Event
from quotas import Quotas
from report import Report
from text_cases import parse_arguments

sys.path.append(str(ROOT / "python/tests"))
from network import Machine, Network  # noqa: E402


class Place(NamedTuple):
    cores: float
    megabits: int
    is_behind_nat: bool = False


PLACES = {"desk": Place(0.45, 1000), "large": Place(0.7, 1000), "medium": Place(0.35, 500, True),
          "small": Place(0.3, 300, True), "home": Place(0.2, 5, True), "stale": Place(0.2, 1000)}
RENTED = ["large", "medium", "small"]
WARM_UP_SECONDS, HUNG_SECONDS, REPLACEMENT_SECONDS, CALM_SECONDS = 30, 300, 10, 300
RESULTS = ROOT / "bench-results/hard_run"
JOB = Path(__file__).with_name("hard_run_job")
PORT = 7070


class Fleet:
    """The machines of one run. A subclass starts its system on them."""

    has_nat: bool

    def __init__(self, folder: Path, steps: int, network: Network, quotas: Quotas) -> None:
        self.folder, self.steps, self._network, self._quotas = folder, steps, network, quotas
        # The solo run's CPU time places the faults, so that a faster computer meets them all too.
        self.planned = sum(sum(event.get("computed", []))
                           for event in lines_of(folder.parent / "solo/events.jsonl"))
        self.machines: dict[str, Machine] = {}  # by place
        self.lost_at: dict[str, float] = {}  # by name
        self.main: subprocess.Popen | None = None  # whose end is the job's
        self._numbers = {place: itertools.count(1) for place in RENTED}
        self._began = time.monotonic()
        self._plan: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()
        self._environment = environment_for(folder) | {
            "HEMIOLA_TOKEN": secrets.token_hex(),
            "WARM_UP_SECONDS": str(WARM_UP_SECONDS)}

    def boot(self, place: str, has_job: bool) -> None:
        name = f"{place}{next(self._numbers[place])}" if place in RENTED else place
        is_hidden = self.has_nat and PLACES[place].is_behind_nat
        machine = (self._network.behind_nat if is_hidden else self._network.public)(name)
        machine.limit(PLACES[place].megabits)
        if has_job:
            shutil.copytree(self.folder.parent / "job", machine.disk, dirs_exist_ok=True)
        self.machines[place] = machine

    def start(self, place: str, *words: object) -> subprocess.Popen:
        machine = self.machines[place]
        with open(self.folder / f"{machine.name}.log", "a") as log:
            return subprocess.Popen(
                [*machine.enter, *map(str, words)], stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=self._environment | {"SPEED": str(PLACES[place].cores)},
                preexec_fn=functools.partial(self._quotas.enter, list(PLACES).index(place)))

    def at(self, seconds: float, action: Callable[..., None], *arguments: object) -> None:
        heapq.heappush(self._plan, (self._began + seconds, next(self._order),
                                    functools.partial(action, *arguments)))

    def begin(self) -> None:
        raise NotImplementedError

    def add(self, place: str) -> None:
        raise NotImplementedError

    def preempt(self, place: str) -> None:
        machine = self.machines.pop(place)
        self.lost_at.setdefault(machine.name, time.monotonic())
        machine.vanish()
        shutil.rmtree(machine.disk)

    def hang(self, place: str) -> None:
        name = self.machines[place].name
        self.lost_at[name] = time.monotonic()
        (self.folder / f"{name}.hangs").touch()

    def plan_faults(self, limit: float) -> None:
        schedule, seconds, losses = random.Random(0), 0.0, []
        while (seconds := seconds + schedule.uniform(60, 120)) < limit:
            losses.append((seconds, schedule.choice(RENTED)))

        def replace_losses(place: str, since: float, at: float) -> None:
            losses[:] = [(moment, lost) for moment, lost in losses if lost != place or not (
                since - 2 * REPLACEMENT_SECONDS < moment < at + 2 * REPLACEMENT_SECONDS)]
            losses.append((at, place))

        hang_at, outage_at = 0.35 * self.planned, 0.9 * self.planned
        self.at(hang_at, self.hang, "large")
        replace_losses("large", hang_at, hang_at + HUNG_SECONDS)
        for place in RENTED:
            replace_losses(place, outage_at, outage_at)
        for seconds, place in losses:
            self.at(seconds, self.preempt, place)
            self.at(seconds + REPLACEMENT_SECONDS, self.add, place)

    def run(self, limit: float) -> float:
        """Returns the seconds until the job has ended, or `limit`."""
        self.begin()
        for place in RENTED:
            self.at(0, self.add, place)
        self.plan_faults(limit)
        while time.monotonic() < self._began + limit and not (
                self.main and self.main.poll() is not None):
            if self._plan and self._plan[0][0] <= time.monotonic():
                heapq.heappop(self._plan)[2]()
            else:
                time.sleep(0.1)
        return time.monotonic() - self._began


class HemiolaFleet(Fleet):
    has_nat = True

    def begin(self) -> None:
        self.boot("desk", has_job=True)
        self.launch()
        self.at(0.1 * self.planned, self.add, "home")
        self.at(0.3 * self.planned, self.add_stale_machine)
        self.at(0.6 * self.planned, self.kill_launcher)
        self.at(0.6 * self.planned + 20, self.launch, "--resume")

    def launch(self, *options: str) -> None:
        # The folder is in bench-results/, which git ignores, and so would --share.
        self.main = self.start("desk", PROGRAM, "run", f"--listen={PORT}", "--share", "--include=.",
                               "--out=run", *options, sys.executable, "train.py", self.steps)

    def kill_launcher(self) -> None:
        assert self.main
        self.main.kill()
        self.main.wait()
        self.main = None

    def add(self, place: str) -> None:
        self.boot(place, has_job=False)
        self.start(place, PROGRAM, "join", f"{self.machines['desk'].address}:{PORT}", "--yes")

    def add_stale_machine(self) -> None:
        self.boot("stale", has_job=True)
        path = self.machines["stale"].disk / "tokens.pt"
        tokens = torch.load(path)
        torch.save(tokens.roll(2 * TOKENS), path)  # the same size, from another export
        self.start("stale", PROGRAM, "join", f"{self.machines['desk'].address}:{PORT}",
                   sys.executable, "train.py", self.steps)


class TorchrunFleet(Fleet):
    has_nat = False

    def begin(self) -> None:
        self.add("desk")

    def add(self, place: str) -> None:
        self.boot(place, has_job=True)
        agent = self.start(
            place, "env", "GLOO_SOCKET_IFNAME=own", "TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1",
            sys.executable, "-m", "torch.distributed.run", "--nnodes=1:4", "--max-restarts=1000",
            "--rdzv-backend=c10d", f"--rdzv-endpoint={self.machines['desk'].address}:{PORT}",
            "--rdzv-id=job", f"--local-addr={self.machines[place].address}",
            f"--rdzv-conf=is_host={int(place == 'desk')},last_call_timeout=5,keep_alive_interval=2",
            "train_ddp.py", self.steps)
        self.main = self.main or agent


def environment_for(folder: Path) -> dict[str, str]:
    return os.environ | {"OMP_NUM_THREADS": "1", "HF_HUB_OFFLINE": "1",
                         "EVENTS": str(folder / "events.jsonl")}


def lines_of(path: Path) -> list[Event]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def empty_folder(path: Path) -> Path:
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


def prepare_job(results: Path, text: Path, steps: int) -> None:
    """Also downloads the model, which the machines cannot."""
    transformers.logging.set_verbosity_error()
    transformers.logging.disable_progress_bar()
    transformers.AutoModel.from_pretrained(MODEL)
    pairs = steps * MICRO_BATCHES * PAIRS
    with bz2.open(text, "rt") as file:
        words = file.read(8 * 2 * TOKENS * pairs)
    tokens = torch.tensor(transformers.AutoTokenizer.from_pretrained(MODEL)(words).input_ids)
    tokens = tokens[:2 * TOKENS * pairs].view(pairs, -1).short()
    order = torch.randperm(pairs, generator=torch.Generator().manual_seed(0))
    shutil.copytree(JOB, results / "job", dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("__pycache__"))
    torch.save(tokens[order].flatten(), results / "job/tokens.pt")


@contextlib.contextmanager
def fleet_in(kind: type[Fleet], folder: Path, steps: int) -> Iterator[Fleet]:
    with (contextlib.chdir(empty_folder(folder)), contextlib.closing(Network()) as network,
          Quotas([place.cores for place in PLACES.values()]) as quotas):
        yield kind(folder, steps, network, quotas)


def report_time(report: Report, system: str, fleet: Fleet, seconds: float) -> None:
    def cores(machine: str) -> float:
        return PLACES[machine.rstrip("0123456789")].cores

    events = [event for event in lines_of(fleet.folder / "events.jsonl")
              if event["machine"] not in ("home", "stale")]
    steps = [event for event in events if event["kind"] == "step"]
    if not steps:
        return report.result(f"{system}_steps_per_minute", 0, "1/min")
    ready_at = {event["machine"]: event["time"] for event in reversed(events)}
    end = steps[-1]["time"] if fleet.main and fleet.main.poll() == 0 else time.monotonic()
    offered = sum(cores(machine) * max(0, min(fleet.lost_at.get(machine, end), end) - began)
                  for machine, began in ready_at.items())

    # A step is undisturbed if the same processes have taken it and both of its neighbours.
    takers: dict[int, dict[int, Event]] = {}
    for event in steps:
        takers.setdefault(event["number"], {})[event["pid"]] = event
    undisturbed = [sum(cores(event["machine"]) * (event["time"] - takers[number - 1][pid]["time"])
                       for pid, event in step.items())
                   for number, step in takers.items()
                   if takers.get(number - 1, {}).keys() == step.keys()
                   == takers.get(number + 1, {}).keys()]
    count = max(takers) - min(takers) + 1
    micro_batch = fmean(cpu for event in steps for cpu in event["computed"])
    print(f"{system}: {count} steps in {seconds / 60:.1f} min, with {len(fleet.lost_at)} "
          f"preemptions; {len(undisturbed)} steps were undisturbed, and a step had "
          f"{fmean(map(len, takers.values())):.1f} machines on average")
    report.result(f"{system}_steps_per_minute", 60 * count / seconds, "1/min")
    report.result(f"{system}_computing", 100 * count * MICRO_BATCHES * micro_batch / offered, "%")
    if not undisturbed:
        return print(f"{system} has taken no undisturbed step, so its useful time is not defined")
    report.result(f"{system}_useful", 100 * count * median(undisturbed) / offered, "%")


def hash_of_model(folder: Path) -> str:
    return hashlib.sha256((folder / "model.safetensors").read_bytes()).hexdigest()[:16]


def solo(report: Report, results: Path, steps: int) -> None:
    folder = empty_folder(results / "solo")
    with open(folder / "solo.log", "w") as log:
        subprocess.run([sys.executable, results / "job/train.py", str(steps)], cwd=folder,
                       env=environment_for(folder), stdout=log, stderr=log, check=True)
    print(f"solo: the model's hash is {hash_of_model(folder)}")


def hemiola(report: Report, results: Path, steps: int) -> None:
    with fleet_in(HemiolaFleet, results / "hemiola", steps) as fleet:
        seconds = fleet.run(limit=3 * fleet.planned)
        report_time(report, "hemiola", fleet, seconds)
        if not fleet.main or fleet.main.poll() != 0:
            return report.fail(f"the job has not succeeded; see {fleet.folder}/desk.log")
    told = (fleet.folder / "desk.log").read_text().splitlines()
    for words in ("home waits as a standby", "refused stale"):
        lines = [line for line in told if words in line]
        print(lines[0]) if lines else report.fail(f"the launcher has not said `{words}`")
    ours = hash_of_model(fleet.machines["desk"].disk)
    print(f"hemiola: the model's hash is {ours}")
    if ours != hash_of_model(results / "solo"):
        report.fail("that is not the solo run's hash")


def torchrun(report: Report, results: Path, steps: int) -> None:
    with fleet_in(TorchrunFleet, results / "torchrun", steps) as fleet:
        seconds = fleet.run(limit=1.2 * fleet.planned)
        report_time(report, "torchrun", fleet, seconds)
        if fleet.main and fleet.main.poll():
            return report.fail(f"torchrun has given up; see {fleet.folder}/desk.log")
        # On a slow host, a fault may cut every restart short. Then it must work once they stop.
        calm_since = time.monotonic()
        while not any(event["kind"] == "step" for event in lines_of(fleet.folder / "events.jsonl")):
            if time.monotonic() > calm_since + CALM_SECONDS:
                return report.fail(f"torchrun takes no step without faults; see {fleet.folder}")
            time.sleep(1)


def main() -> int:
    cases = {"solo": solo, "hemiola": hemiola, "torchrun": torchrun}
    args = parse_arguments(__doc__, cases, steps=130)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the machines are removed
    results = RESULTS / f"{args.steps}-steps"
    prepare_job(results, args.text, args.steps)
    report = Report()
    if "solo" not in args.cases and not (results / "solo/model.safetensors").exists():
        solo(report, results, args.steps)
    for name in args.cases:
        cases[name](report, results, args.steps)
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
