#!/usr/bin/env python3
"""Does an added machine make a job faster, or at least no slower?

    python bench/scaling/added_machine.py [CASE...] [SETTING...]

Each case trains on some machines, adds others with `hemiola join`, and compares the steps before
the join with those after the job's verdict. With `cluster.admit=all` it shows what the machines
would cost. The pause is the longest time between two steps in which no machine trained.

The processes and TCP are real, but the links are emulated and micro-batches only sleep. Most cases
shrink the model and speed up the clock, and scale the links to match; the printed seconds are those
of the full-size job. It needs root, PyTorch and two idle cores, and takes a minute for each case.
With sync.compress, the gradients are a sample of those of distilgpt2, which needs transformers.
"""

import contextlib
import functools
import json
import os
import secrets
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
from scaling.emulated_sites import SUBNET, Network, Queue, Site


class Job(NamedTuple):
    parameters: float
    micro_batch_seconds: float
    micro_batches: int


LORA, GPT2, SD = Job(40e6, 0.8, 32), Job(124e6, 0.11, 40), Job(3e6, 0.3, 8)
NO_BYTES = Job(1000, 0.11, 40)
# Mbit/s down and up, and the site's part of a round trip in seconds.
SITES = {"lab": (1000, 1000, 0.02), "cloud": (1000, 1000, 0.02), "office": (1000, 1000, 0.02),
         "far": (1000, 1000, 0.13), "home": (100, 20, 0.02), "branch": (300, 300, 0.02)}
LAN_MEGABITS, QUEUE_SECONDS = 1000, 0.1


class Machine(NamedTuple):
    site: str
    nodes: int = 1
    is_behind_nat: bool = False
    slowdown: float = 1
    optimizer_seconds: float = 0


class Case(NamedTuple):
    job: Job
    first: list[Machine]  # the first has the launcher
    added: list[Machine]
    haste: float = 10  # how much faster than real time
    values: int = 400_000  # the size of the shrunk model
    steps: int = 5  # that are measured after the verdict
    settings: tuple[str, ...] = ()


LAB, HOME, CLOUD = Machine("lab"), Machine("home", is_behind_nat=True), Machine("cloud")
HIDDEN = [Machine("lab", is_behind_nat=True)], [Machine("cloud", is_behind_nat=True)]
DILOCO = ("sync.scheme=diloco", "sync.warm_start=0", "checkpoint.every=20 s")
COMPRESS = ("sync.compress=quantise(8)",)
CASES = {
    "control": Case(LORA, [LAB, LAB], [LAB]),
    "gigabit": Case(GPT2, [LAB], [LAB], haste=2),
    "gigabit_8_bits": Case(GPT2, [LAB], [LAB], haste=2, settings=COMPRESS),
    "home": Case(LORA, [LAB, LAB], [HOME]),
    "desk": Case(LORA, [Machine("home")], [CLOUD, CLOUD], haste=20),
    "sites": Case(LORA, [LAB, LAB], [Machine("branch")] * 2, haste=5),
    "sites_8_bits": Case(LORA, [LAB, LAB], [Machine("branch")] * 2, haste=5,
                         settings=COMPRESS),
    "relay": Case(LORA, [Machine("home", nodes=0), *HIDDEN[0]], HIDDEN[1], haste=20),
    "fast_relay": Case(SD, [Machine("office", nodes=0), *HIDDEN[0]], HIDDEN[1], haste=1,
                       values=3_000_000),
    "far": Case(SD, [LAB, LAB], [Machine("far")], haste=1, values=3_000_000),
    "far_no_bytes": Case(NO_BYTES, [LAB], [Machine("far")], haste=1, values=1000),
    "cpu": Case(SD, [LAB, LAB], [Machine("lab", slowdown=30)], haste=4, values=200_000, steps=30),
    "slow_optimizer": Case(SD, [LAB, LAB], [Machine("lab", optimizer_seconds=2.5)], haste=4,
                           values=200_000, steps=20),
    "home_warm_start": Case(LORA, [LAB, LAB], [HOME], settings=("sync.scheme=diloco",)),
    "home_diloco": Case(LORA, [LAB, LAB], [HOME], haste=30, values=100_000, steps=60,
                        settings=DILOCO),
    "cpu_diloco": Case(LORA, [LAB, LAB], [Machine("lab", slowdown=30)], haste=30, values=100_000,
                       steps=60, settings=DILOCO),
}


@functools.cache
def real_gradients(values: int, count: int = 64):
    """For each of `count` texts, the same evenly spaced blocks of distilgpt2's gradient."""
    import torch
    import transformers

    name, block, tokens = "distilbert/distilgpt2", 64, 32
    model = transformers.AutoModelForCausalLM.from_pretrained(name).train()
    words = Path("/usr/share/common-licenses/GPL-3").read_text().split()  # any fixed English text
    text = transformers.AutoTokenizer.from_pretrained(name)(" ".join(words))
    samples = []
    for texts in torch.tensor(text.input_ids[:count * tokens]).view(count, 1, tokens):
        gradients = torch.autograd.grad(model(texts, labels=texts).loss, list(model.parameters()))
        stride = model.num_parameters() // values
        samples.append(torch.cat([part.view(-1, block)[::stride] for part in gradients]))
    return torch.stack(samples).flatten(1)[:, :values].clone()


def train(values: int, micro_batches: int) -> None:
    """The job's program. Its machine's folder is in that of the case."""
    import hemiola.torch
    import torch

    micro_batch_seconds, optimizer_seconds = json.loads(os.environ["SECONDS_TO_SLEEP"])
    torch.manual_seed(0)
    model = torch.nn.Linear(values, 1, bias=False)
    optimizer = torch.optim.AdamW(model.parameters(), fused=True)
    is_real = Path("../gradients").exists()
    gradients = torch.load("../gradients", mmap=True) if is_real else torch.randn(1, values)
    Path("ready").touch()
    wait_until(Path("go").exists)
    run = hemiola.torch.join(model, optimizer)
    for step in run.loader(torch.arange(10_000 * micro_batches), micro_batches, 1):
        began = None
        for x in step:
            began = began or time.monotonic()
            end = time.monotonic() + micro_batch_seconds
            model.weight.grad = gradients[x % len(gradients)]
            time.sleep(max(0, end - time.monotonic()))
        optimizer.step()
        optimizer.zero_grad()
        time.sleep(optimizer_seconds)
        if began:
            with open("../steps", "a") as file:
                print(json.dumps([step.number, began, time.monotonic()]), file=file)


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("the job makes no progress")
        time.sleep(0.1)


def json_lines(path: Path) -> list:
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


class Trial:
    def __init__(self, case: Case, folder: Path, network: Network, settings: list[str]) -> None:
        self._case, self._folder, self._network, self._settings = case, folder, network, settings
        self._token, self._machines = secrets.token_hex(), 0
        self._sites = {name: Site(self._queue(up, trip / 2), self._queue(down, trip / 2))
                       for name, (down, up, trip) in SITES.items()}

    def _queue(self, megabits: float, delay: float = 0) -> Queue:
        case = self._case
        return Queue(125e3 * megabits * case.haste * case.values / case.job.parameters,
                     QUEUE_SECONDS / case.haste, delay / case.haste)

    def start(self, machines: list[Machine]) -> list[Path]:
        """Returns their folders once their programs are about to join."""
        case, folders = self._case, []
        for machine in machines:
            words = ["join", f"{SUBNET}.1:7070"] if self._machines else [
                "run", "--listen=7070", f"--events={self._folder}/events", *case.settings,
                *self._settings, f"--min-nodes={sum(m.nodes for m in case.first)}"]
            self._machines += 1
            (folder := self._folder / f"{machine.site}{self._machines}").mkdir()
            sleeps = [case.job.micro_batch_seconds * machine.slowdown, machine.optimizer_seconds]
            self._network.start(
                folder, ["hemiola", *words, "-n", str(machine.nodes), sys.executable, __file__,
                         "--train", str(case.values), str(case.job.micro_batches)],
                os.environ | {"HEMIOLA_TOKEN": self._token,
                              "SECONDS_TO_SLEEP": json.dumps([s / case.haste for s in sleeps])},
                self._sites[machine.site], self._queue(LAN_MEGABITS), machine.is_behind_nat)
            folders += [folder] * (machine.nodes > 0)
        wait_until(lambda: all((folder / "ready").exists() for folder in folders))
        for folder in folders:
            (folder / "go").touch()
        return folders

    def steps(self) -> dict[int, tuple[float, float]]:
        """When each step first began and first ended, in the seconds of the full-size job."""
        steps: dict[int, tuple[float, float]] = {}
        for number, *times in json_lines(self._folder / "steps"):
            began, ended = (self._case.haste * moment for moment in times)
            known = steps.get(number, (began, ended))
            steps[number] = min(known[0], began), min(known[1], ended)
        return steps

    def wait_for_steps(self, count: int) -> int:
        goal = max(self.steps(), default=0) + count
        wait_until(lambda: goal in self.steps())
        return goal

    def verdicts(self, folders: list[Path]) -> dict[str, str]:
        return {event["machine"]: event["text"] for event in json_lines(self._folder / "events")
                if event["event"] == "machine_judged"
                and event["machine"] in [folder.name for folder in folders]}


def measure(name: str, case: Case, settings: list[str]) -> float:
    """Returns the pause, beyond the added machine's update, which any trial has to wait for."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if any(word.startswith("sync.compress") for word in (*case.settings, *settings)):
            import torch
            torch.save(real_gradients(case.values), folder / "gradients")
        trial = Trial(case, folder, network := Network(stack), settings)
        with network.running():
            trial.start(case.first)
            asked = trial.wait_for_steps(3 + case.steps)
            added = trial.start(case.added)
            wait_until(lambda: len(trial.verdicts(added)) == len(added))
            settled = trial.wait_for_steps(2)
            last = trial.wait_for_steps(case.steps)
        steps, verdicts = trial.steps(), trial.verdicts(added)
    before = (steps[asked][1] - steps[3][1]) / (asked - 3)
    after = (steps[last][1] - steps[settled][1]) / (last - settled)
    gaps = [steps[n + 1][0] - steps[n][1] for n in range(3, settled)]
    pause = max(gaps[asked - 3:]) - median(gaps[:asked - 3])
    print(f"{name}: a step took {before:.1f} s, and then {after:.1f} s", *verdicts.values(),
          sep="\n  ")
    print(f"RESULT {name}_throughput {before / after:.3f} x")
    print(f"RESULT {name}_pause {pause:.2f} s")
    return pause - case.added[0].optimizer_seconds


def main(words: list[str]) -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the machines end too
    settings = [word for word in words if "=" in word]
    names = [word for word in words if word not in settings] or list(CASES)
    if unknown := set(names) - set(CASES):
        sys.exit(f"there is no case {unknown.pop()}; choose among {', '.join(CASES)}")
    pauses = {name: measure(name, CASES[name], settings) for name in names}
    if exact := [pauses[name] for name in names if CASES[name].settings != DILOCO]:
        print(f"RESULT longest_pause_of_exact_steps {max(exact):.2f} s")
    return 0


if __name__ == "__main__":
    if sys.argv[1:2] == ["--train"]:
        train(*map(int, sys.argv[2:]))
    else:
        sys.exit(main(sys.argv[1:]))
