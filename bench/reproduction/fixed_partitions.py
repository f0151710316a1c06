"""Does a staleness bound beat both lockstep and no bound, when data stay with their workers?

The target, the schemes, the controls and the claims below were fixed before the first run.
fixed_partitions.cc simulates one run, and defines the model and the machines.
"""

import hashlib
import json
import math
import subprocess
from statistics import median

from . import data
from .claims import Finding
from .lab import ExperimentError, target_reached_at, target_sort_key
from .picture import lines, svg

EXAMPLES = 3200
TOLERANCE = 0.01  # the target is the optimum of the training objective plus this share of it
SECONDS = 20  # the time limit of a run
RATES = [0.125, 0.18, 0.25, 0.35, 0.5, 0.7, 1, 1.4, 2, 2.8, 4, 5.6, 8, 11, 16, 22, 32]
TUNING_SEEDS, SEEDS = range(101, 104), range(1, 11)

BOUNDS = {f"essp({s})": s for s in (1, 3, 10, 30, 100)}
# The program's arguments for each scheme. Owners push changes eagerly under all of them but bsp.
SCHEMES = {"bsp": ["bsp"], **{name: [name] for name in BOUNDS}, "async": ["async"],
           "async, scaled": ["async", "scaled=1"], "bsp, 3 batches": ["bsp", "batches=3"],
           "bsp, 10 batches": ["bsp", "batches=10"]}
MAIN, KEY_SCHEMES = "by label", ["bsp", "essp(3)", "essp(30)", "async"]
# For each scenario: further arguments, and the schemes to compare.
SCENARIOS = {MAIN: (["data=by_label"], SCHEMES),
             "shuffled": (["data=shuffled"], KEY_SCHEMES),
             "by label, equal speeds": (["data=by_label", "slowdown=1"], KEY_SCHEMES),
             "assigned blocks": (["data=blocks"], ["bsp", "essp(3)", "async"])}


class Experiment:
    def __init__(self, lab):
        self.lab, self.program = lab, lab.program.parent / "bench/reproduction/fixed_partitions"
        if not self.program.exists():
            raise ExperimentError(
                f"{self.program} is missing; run scripts/build.sh bench_fixed_partitions")
        self.version = hashlib.sha256(self.program.read_bytes()).hexdigest()
        self.examples = data.pooled_digits(lab, EXAMPLES)
        self.optimum = self.output(["optimum"])["optimum"]
        self.target = self.optimum * (1 + TOLERANCE)

    def output(self, args):
        def simulate():
            done = subprocess.run([self.program, self.examples, *args], capture_output=True,
                                  check=False)
            if done.returncode != 0:
                raise ExperimentError(f"{' '.join(args)}: {done.stderr.decode().strip()}")
            return done.stdout

        key = hashlib.sha256(repr((self.version, args)).encode()).hexdigest()[:16]
        return json.loads(self.lab.file(f"fixed-{key}.json", simulate).read_bytes())

    def sort_key(self, run):
        return target_sort_key(run["curve"], self.target)

    def seconds_to_target(self, run):
        """Returns the time t from which the run stays at the target, or infinity if the time limit
        is before 2t. A run that keeps crossing the target may meet it at the limit by chance."""
        seconds = target_reached_at(run["curve"], self.target)
        return seconds if 2 * seconds <= SECONDS else math.inf

    def runs(self, args, rate, seeds):
        """Returns one run for each seed, sorted from the best to the worst."""
        fixed = [f"rate={rate}", f"target={self.target:.6f}", f"seconds={SECONDS}"]
        return sorted((self.output([*args, *fixed, f"seed={seed}"]) for seed in seeds),
                      key=self.sort_key)

    def best_rate(self, args):
        """Tries lower and higher learning rates, starting from 2, for as long as the median run of
        the tuning seeds improves."""
        def cost(i):
            return self.sort_key(self.runs(args, RATES[i], TUNING_SEEDS)[len(TUNING_SEEDS) // 2])

        def walk(i, step):
            while 0 <= i + step < len(RATES) and cost(i + step) < cost(i):
                i += step
            return i

        return RATES[min((walk(RATES.index(2), step) for step in (-1, 1)), key=cost)]

    def measure(self, args):
        rate = self.best_rate(args)
        runs = self.runs(args, rate, SEEDS)
        times = [self.seconds_to_target(run) for run in runs]
        excess = [[(t, 100 * (y / self.optimum - 1)) for t, y in run["curve"]] for run in runs]
        return {"rate": rate, "seconds": median(times), "times": times,
                "excess": median(points[-1][1] for points in excess),
                "slow_share": median(run["slow_share"] for run in runs),
                "curve": excess[len(runs) // 2]}


def time_and_rate(cell):
    seconds = f"{cell['seconds']:.2f}" if math.isfinite(cell["seconds"]) else "not reached"
    return f"{seconds} ({cell['rate']:g})"


def detail_row(name, cell):
    reached = [t for t in cell["times"] if math.isfinite(t)]
    scheme, comma, variant = name.partition(", ")
    return [f"`{scheme}`{comma}{variant}", cell["seconds"],
            f"{reached[0]:.2f} to {reached[-1]:.2f}" if reached else "",
            f"{len(reached)} of {len(SEEDS)}", f"{cell['rate']:g}",
            f"{100 * cell['slow_share']:.0f} %", f"{cell['excess']:.1f} %"]


def fixed_partitions(lab):
    experiment = Experiment(lab)
    cells = {scenario: {name: experiment.measure([*SCHEMES[name], *args]) for name in names}
             for scenario, (args, names) in SCENARIOS.items()}
    times = {scenario: {name: cell["seconds"] for name, cell in row.items()}
             for scenario, row in cells.items()}
    main = [["by label", "seconds to the target", "range", "seeds that reach it", "best rate",
             "slow workers' updates", "above the optimum at the end"],
            *(detail_row(name, cell) for name, cell in cells[MAIN].items())]
    controls = [["seconds to the target (best rate)", *(f"`{name}`" for name in KEY_SCHEMES)],
                *([scenario, *(time_and_rate(row[name]) if name in row else ""
                               for name in KEY_SCHEMES)]
                  for scenario, row in cells.items())]
    by_bound = {scenario: [(s + 1, row[name]) for name, s in {"bsp": 0, **BOUNDS}.items()
                           if name in row] for scenario, row in list(times.items())[:3]}
    panels = [lines("time to the target", "bound + 1", "seconds", by_bound, log="x")] + [
        lines(f"{scenario}: the median run", "seconds", "% above the optimum",
              {name: cells[scenario][name]["curve"] for name in KEY_SCHEMES}, 100 * TOLERANCE,
              top=10)
        for scenario in (MAIN, "shuffled")]

    def bound_wins(scenario, rival):
        return 1.1 * times[scenario]["essp(3)"] < times[scenario][rival]

    beats_lockstep = "by label: bsp takes over 1.1 times as long as essp(3)"
    return Finding(svg([panels]), [main, controls], {
        beats_lockstep: bound_wins(MAIN, "bsp"),
        "by label: async takes over 1.1 times as long as essp(3)": bound_wins(MAIN, "async"),
        "shuffled: async does not take over 1.1 times as long as essp(3)":
            not bound_wins("shuffled", "async")}, refuted=[beats_lockstep])
