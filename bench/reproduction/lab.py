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
BEST = re.compile(r"^# best for (.+): train\.learning_rate=(\S+)\n", re.MULTILINE)


class Failed(Exception):
    """With a sentence for the user, and the error codes of the run if one has failed."""

    def __init__(self, sentence, codes=()):
        super().__init__(sentence)
        self.codes = codes


class Diverged(Failed):
    """The rate was too high."""


def failure_codes(events):
    """The error codes in a file of events (docs/reference/events.md), which may be missing."""
    lines = events.read_text(encoding="utf-8").splitlines() if events.exists() else []
    return {event["code"] for event in map(json.loads, lines) if event["event"] == "run_failed"}


def execute(command):
    """The run's summary, with the CPU time of all its processes and the memory of the largest."""
    with tempfile.TemporaryDirectory() as folder:
        output, errors, events = (Path(folder) / name for name in ("output", "errors", "events"))
        with output.open("wb") as stdout, errors.open("wb") as stderr, subprocess.Popen(
                [*command, "--json", "--quiet", "--out", f"{folder}/run", "--events", events],
                cwd=folder, stdout=stdout, stderr=stderr) as process:
            _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            codes = failure_codes(events)
            kind = Diverged if "diverged" in codes else Failed
            reason = errors.read_text(errors="replace").strip()
            raise kind(f"{shlex.join(command)}\n{reason}", codes)
        return json.loads(output.read_bytes()) | {"cpu_seconds": usage.ru_utime + usage.ru_stime,
                                                  "peak_mb": usage.ru_maxrss * 1024e-6}


def curve(summary, metric):
    """(seconds, value) after each epoch that was evaluated."""
    return [(e["elapsed"], e["metrics"][metric]) for e in summary["epochs"] if e["metrics"]]


def reaches(points, target, rises=False):
    """From where on a curve has the target, by a straight line between points; else infinity."""
    misses = [i for i, (_, y) in enumerate(points) if not (y >= target if rises else y <= target)]
    if not misses:
        return points[0][0]
    if misses[-1] == len(points) - 1:
        return math.inf
    (x0, y0), (x1, y1) = points[misses[-1]:][:2]
    return x0 + (x1 - x0) * (target - y0) / (y1 - y0)


def soonest(points, target, rises=False):
    """Less is better. Of curves that miss the target the one that ends nearer wins."""
    return reaches(points, target, rises), abs(points[-1][1] - target)


class Lab:
    """`without`: (pattern, replacement) for the words of each run, to switch a mechanism off."""

    def __init__(self, program, folder, data=None, short=False, search=False, without=None):
        self.program, self.folder, self.data = Path(program).resolve(), Path(folder).resolve(), data
        self.short, self.search, self.without = short, search, without
        self.version = hashlib.sha256(self.program.read_bytes()).hexdigest()
        self.folder.mkdir(parents=True, exist_ok=True)

    def file(self, name, make):
        """The path of a file with the bytes of make(), which is called only if it is not there."""
        path = self.folder / name
        if not path.exists():
            part = self.folder / f"{name}.part"
            part.write_bytes(make())
            part.rename(path)
        return path

    def run(self, job, words):
        """The summary. The job file's lines `# world:` have the flags of the simulator."""
        world = re.findall(r"^# world: (.+)", (HERE / f"{job}.toml").read_text(), re.MULTILINE)
        if self.without:
            words = filter(None, (re.sub(*self.without, word) for word in words))
        return self.summary("sim", job, [*" ".join(world).split(), *words])

    def run_real(self, job, words):
        """The summary of a run with real processes."""
        return self.summary("train", job, words)

    def summary(self, verb, job, words):
        path = HERE / f"{job}.toml"
        command = [str(self.program), verb, str(path), "--workers=1", "train.save=false", *words]
        identity = repr((self.version, BEST.sub("", path.read_text()), command[1], command[3:]))
        key = hashlib.sha256(identity.encode()).hexdigest()[:16]
        cached = self.file(f"{job}-{key}.json", lambda: json.dumps(execute(command)).encode())
        return json.loads(cached.read_bytes())

    def rate(self, job, case, badness, most=math.inf):
        """The setting with the best rate for a case. A search walks from the job's rate both ways,
        as long as badness(setting) falls, and writes what it finds into the job file."""
        path = HERE / f"{job}.toml"
        text = path.read_text()
        best = dict(BEST.findall(text))

        def tried(i):
            try:
                return badness(f"train.learning_rate={RATES[i]}")
            except Diverged:
                return math.inf, math.inf

        def walk(i, by):
            while 0 <= i + by < len(RATES) and RATES[i + by] <= most and tried(i + by) <= tried(i):
                i += by
            return i

        if self.search:
            first = RATES.index(float(re.search(r"(?m)^learning_rate = (\S+)", text)[1]))
            best[case] = RATES[min(walk(first, -1), walk(first, 1), key=tried)]
            path.write_text(BEST.sub("", text) + "".join(
                f"# best for {name}: train.learning_rate={rate}\n" for name, rate in best.items()))
        if self.without and re.sub(*self.without, case) in best:
            case = re.sub(*self.without, case)
        if case not in best:
            raise Failed(f"{path} has no best rate for {case}; run bench/reproduce.py --search")
        return f"train.learning_rate={best[case]}"

    def rate_of_run(self, job, case, words, badness):
        """For the least badness(summary) of one run."""
        return self.rate(job, case, lambda rate: badness(self.run(job, [*words, rate])))

    def at_best(self, job, case, words, badness):
        return self.run(job, [*words, self.rate_of_run(job, case, words, badness)])
