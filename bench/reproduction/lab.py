"""Runs the jobs of this folder, caches the results, and records the best learning rates."""

import hashlib
import json
import math
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
RATES = [2e-4, 5e-4, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.3, 0.5, 0.7, 1, 1.5, 2]
BEST_RATE_LINE = re.compile(r"^# best for (.+): train\.learning_rate=(\S+)\n", re.MULTILINE)


class ExperimentError(Exception):
    """A failure with a message for the user. If a run has failed, `codes` has its error codes."""

    def __init__(self, message, codes=()):
        super().__init__(message)
        self.codes = codes


class Diverged(ExperimentError):
    """The run has diverged, because its learning rate was too high."""


def failure_codes(events):
    """The error codes in a file of events (docs/reference/events.md), which may be missing."""
    lines = events.read_text(encoding="utf-8").splitlines() if events.exists() else []
    return {event["code"] for event in map(json.loads, lines) if event["event"] == "run_failed"}


def execute(command):
    """Returns the summary, with the CPU time of all processes and the peak memory of the largest.
    """
    with tempfile.TemporaryDirectory() as folder:
        output, errors, events = (Path(folder) / name for name in ("output", "errors", "events"))
        with output.open("wb") as stdout, errors.open("wb") as stderr, subprocess.Popen(
                [*command, "--json", "--quiet", "--out", f"{folder}/run", "--events", events],
                cwd=folder, stdout=stdout, stderr=stderr) as process:
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            codes = failure_codes(events)
            kind = Diverged if "diverged" in codes else ExperimentError
            reason = errors.read_text(errors="replace").strip()
            raise kind(f"{shlex.join(command)}\n{reason}", codes)
        return json.loads(output.read_bytes()) | {"cpu_seconds": usage.ru_utime + usage.ru_stime,
                                                  "peak_mb": usage.ru_maxrss * 1024e-6}


def curve(summary, metric):
    """Returns a point (seconds, value of the metric) for each epoch that was evaluated."""
    return [(e["elapsed"], e["metrics"][metric]) for e in summary["epochs"] if e["metrics"]]


def target_reached_at(points, target, rises=False):
    """Returns the x from which the curve meets the target and never misses it again, or infinity.
    It interpolates linearly between points. `rises` means that higher values are better."""
    misses = [i for i, (_, y) in enumerate(points) if not (y >= target if rises else y <= target)]
    if not misses:
        return points[0][0]
    if misses[-1] == len(points) - 1:
        return math.inf
    (x0, y0), (x1, y1) = points[misses[-1]:][:2]
    return x0 + (x1 - x0) * (target - y0) / (y1 - y0)


def target_sort_key(points, target, rises=False):
    """Orders curves by when they reach the target, or else by their final distance from it."""
    return target_reached_at(points, target, rises), abs(points[-1][1] - target)


class Lab:
    """Runs jobs with `program`, and caches their results in `folder`.

    `data` is the folder of the data sets. `short` asks the experiments for only their decisive
    runs, and `search` for a new search of the learning rates. `ablation` is a pair (pattern,
    replacement) that is applied to the arguments of each simulated run, to switch a mechanism
    off."""

    def __init__(self, program, folder, data=None, short=False, search=False, ablation=None):
        self.program, self.folder, self.data = Path(program).resolve(), Path(folder).resolve(), data
        self.short, self.search, self.ablation = short, search, ablation
        self.version = hashlib.sha256(self.program.read_bytes()).hexdigest()
        self.folder.mkdir(parents=True, exist_ok=True)

    def file(self, name, make):
        """Returns the path of a cached file. If it is missing, make() provides its bytes."""
        path = self.folder / name
        if not path.exists():
            part = self.folder / f"{name}.part"
            part.write_bytes(make())
            part.rename(path)
        return path

    def run(self, job, args):
        """Simulates a job, with the flags on its file's `# world:` lines. Returns the summary."""
        flags = re.findall(r"^# world: (.+)", (HERE / f"{job}.toml").read_text(), re.MULTILINE)
        return self.summary("sim", job, [*" ".join(flags).split(), *self.ablated(args)])

    def ablated(self, args):
        if not self.ablation:
            return list(args)
        return list(filter(None, (re.sub(*self.ablation, arg) for arg in args)))

    def run_bench(self, name, args):
        """Returns the JSON output of the program that is built from this folder's `name`.cc."""
        program = self.program.parent / "bench" / name
        if not program.exists():
            raise ExperimentError(f"{program} is missing; run scripts/build.sh bench_{name}")
        args = self.ablated(map(str, args))
        key = hashlib.sha256(program.read_bytes() + repr(args).encode()).hexdigest()[:16]
        cached = self.file(f"{name}-{key}.json", lambda: subprocess.check_output([program, *args]))
        return json.loads(cached.read_bytes())

    def run_real(self, job, args):
        return self.summary("train", job, args)

    def summary(self, subcommand, job, args):
        path = HERE / f"{job}.toml"
        command = [str(self.program), subcommand, str(path), "--workers=1", "train.save=false",
                   *args]
        identity = repr((self.version, BEST_RATE_LINE.sub("", path.read_text()), command[1],
                         command[3:]))
        key = hashlib.sha256(identity.encode()).hexdigest()[:16]
        cached = self.file(f"{job}-{key}.json", lambda: json.dumps(execute(command)).encode())
        return json.loads(cached.read_bytes())

    def best_rate(self, job, case, cost):
        """Returns the setting with the best learning rate for a case, as the job file records it.

        With `search`, it first tries lower and higher rates than the job's own,
        for as long as cost(setting) does not rise, and records the best one in the job file."""
        path = HERE / f"{job}.toml"
        text = path.read_text()
        best = dict(BEST_RATE_LINE.findall(text))

        def cost_at(i):
            try:
                return cost(f"train.learning_rate={RATES[i]}")
            except Diverged:
                return math.inf, math.inf

        def walk(i, step):
            while 0 <= i + step < len(RATES) and cost_at(i + step) <= cost_at(i):
                i += step
            return i

        if self.search:
            first = RATES.index(float(re.search(r"(?m)^learning_rate = (\S+)", text)[1]))
            best[case] = RATES[min(walk(first, -1), walk(first, 1), key=cost_at)]
            path.write_text(BEST_RATE_LINE.sub("", text) + "".join(
                f"# best for {name}: train.learning_rate={rate}\n" for name, rate in best.items()))
        if self.ablation and re.sub(*self.ablation, case) in best:
            case = re.sub(*self.ablation, case)
        if case not in best:
            raise ExperimentError(
                f"{path} has no best rate for {case}; run bench/reproduce.py --search")
        return f"train.learning_rate={best[case]}"

    def best_rate_for_run(self, job, case, args, cost):
        """Like best_rate(), where the cost of a rate is cost(summary) of one run with that rate."""
        return self.best_rate(job, case, lambda rate: cost(self.run(job, [*args, rate])))

    def run_at_best_rate(self, job, case, args, cost):
        return self.run(job, [*args, self.best_rate_for_run(job, case, args, cost)])
