"""Does NuPS beat a classic parameter server and pure relocation (Renz-Wieland et al., 2022)?

The jobs are small, but keep the paper's ratio of computing to traffic. A node's one worker stands
for the paper's 8 threads. Rows have 1/31 of the paper's bytes, so 400 Mbit/s stand for 12.5 Gbit/s.
The target and the claims were fixed before any run of more than one epoch on several nodes.
The placement `intent` was added afterwards, and is part of no claim. So was the random order of
`mf`, when an audit had shown that the grid leaves no conflicts for replicas to remove.
"""

import itertools
from collections import namedtuple
from statistics import median

from . import data
from .claims import Finding
from .lab import target_reached_at
from .picture import lines, svg

NODES, THREADS = 8, 8
EPOCHS, TARGET_EPOCHS = 6, 3  # the target is the quality of one node after TARGET_EPOCHS
# The authors' program took 6.2 ms on our machine for a fact: 201 updates of 3 rows of 8 kB.
SECONDS_PER_BYTE = 6.2e-3 / (201 * 3 * 8000)
# The simulator runs the real tables but charges no time for them, so we charge these seconds for
# each row that is read, each byte and each message. They are fitted to the CPU time of all systems
# below, within a factor of two. Measuring it anew would let the machine's load decide verdicts.
SECONDS_PER_READ, SECONDS_PER_SENT_BYTE, SECONDS_PER_MESSAGE = 0.4e-6, 2e-9, 1e-6

# `row_bytes` is the size in the paper, and `rows` counts the rows of all updates of an example.
Task = namedtuple("Task", "metric row_bytes rows seeds data")
TASKS = {
    "kge": Task("mrr", 8000, 21 * 3, [1, 2, 3],
                lambda lab: data.graph(lab, 4000 if lab.short else 20_000)),
    "word2vec": Task("held_out_loss", 4000, 6 * 5, [1], lambda lab: data.sentences(lab, 12_000)),
    "mf": Task("rmse", 8000, 2, [1, 2, 3],
               lambda lab: list(map("data.{}={}".format, ("train", "test"), data.matrix(lab))))}
RANDOM_ORDER = "mf in random order"

CLASSIC, RELOCATION, NUPS, LOCAL = "classic", "relocation", "nups", "nups + local"
# `baseline` is the curve of one node, and `speedup` is 0 if the target was missed. `bytes` are per
# example.
Result = namedtuple("Result", "curve baseline speedup bytes")


def systems(job):
    def placed(placement, *more):
        return ["sync.scheme=async", f"sync.placement={placement}", *more]

    # Each thread fetches the rows of one example, and nothing is cached. Unlike async, a bound that
    # is never reached makes owners send only what was asked for.
    classic = ["sync.scheme=ssp(1000000)", "sync.placement=static", "sync.cache_mb=0",
               f"train.batch_size={THREADS}"]
    if job == "mf":  # it draws no samples, and always looks one step ahead
        return {CLASSIC: classic, RELOCATION: placed("relocate"), NUPS: placed("nups"),
                "intent": placed("intent")}
    return {CLASSIC: [*classic, "sync.sampling=independent", "train.lookahead=0"],
            RELOCATION: placed("relocate", "sync.sampling=independent"),
            "nups + indep.": placed("nups", "sync.sampling=independent"),
            NUPS: placed("nups"),  # the default sampling is a pool, as in the paper's untuned runs
            LOCAL: placed("nups", "sync.sampling=local"),
            "intent": placed("intent")}


def look_up_seconds(summary):
    """What the tables of all nodes have cost for an example."""
    reads = summary["rows"]["local"] + summary["rows"]["remote"]
    return (SECONDS_PER_READ * reads + SECONDS_PER_SENT_BYTE * summary["bytes_sent"]
            + SECONDS_PER_MESSAGE * summary["messages"]) / summary["samples"]


def measure(lab, job, inputs, settings):
    """Returns a Result for each seed."""
    task = TASKS[job]
    cluster = [f"--nodes={NODES}", "--bandwidth=400Mbit", "sync.copies=1", *settings]

    def run(args, epochs, seed=1, look_up=0):
        cost = (SECONDS_PER_BYTE * task.row_bytes * task.rows + look_up) / THREADS
        return lab.run(job, [*inputs, *args, f"train.epochs={epochs}", f"job.seed={seed}",
                             f"--cost-per-example={cost * 1e9:.0f}ns"])

    def training_curve(summary):
        return list(zip(itertools.accumulate(epoch["seconds"] for epoch in summary["epochs"]),
                        (epoch["metrics"][task.metric] for epoch in summary["epochs"])))

    look_up = look_up_seconds(run(cluster, 1))

    def result(seed):
        summary = run(cluster, EPOCHS, seed, look_up)
        baseline, points = training_curve(run([], EPOCHS, seed)), training_curve(summary)
        seconds, target = baseline[TARGET_EPOCHS - 1]
        speedup = seconds / target_reached_at(points, target, task.metric == "mrr")
        return Result(points, baseline, speedup, summary["bytes_sent"] / summary["samples"])

    return [result(seed) for seed in task.seeds[:1 if lab.short else None]]


def measure_random_order(lab, settings):
    """Like measure(), for sgd_mf.cc, which has no grid. It charges nothing for look-ups."""
    task = TASKS["mf"]
    cost = SECONDS_PER_BYTE * task.row_bytes * task.rows / THREADS

    def curve(nodes, seed, slowdown=1, settings=()):
        arguments = [data.matrix(lab)[0], nodes, 400, round(1e9 * cost), 256, 0.02 / slowdown, seed,
                     0, slowdown * EPOCHS, *(key for key in settings if key.startswith("sync."))]
        return [point[::2] for point in lab.run_bench("sgd_mf", arguments)]

    def result(seed):
        """As in staleness.py, the rate is halved until a run reaches the target."""
        baseline = curve(1, seed)
        seconds, target = baseline[TARGET_EPOCHS - 1]
        for slowdown in (1, 2, 4):
            points = curve(NODES, seed, slowdown, settings)
            if speedup := seconds / target_reached_at(points, target):
                break
        return Result(points, baseline, speedup, None)

    return [result(seed) for seed in task.seeds]


def table_row(name, results):
    return [name,
            median(r.baseline[-1][0] / EPOCHS * len(r.curve) / r.curve[-1][0] for r in results),
            ", ".join(f"{r.speedup:.2f}" if r.speedup else "not reached" for r in results),
            f"{median(r.curve[-1][1] for r in results):.3f}",
            f"{median(r.bytes for r in results):.0f}" if results[0].bytes else ""]


def placement(lab):
    table = [["8 nodes", "speedup per epoch", "to the target", "final quality",
              "bytes per example"]]
    panels, speedups = [], {}
    for job in ["kge"] if lab.short else [*TASKS, RANDOM_ORDER]:
        kind = job.split()[0]
        inputs, metric = TASKS[kind].data(lab), TASKS[kind].metric
        results = {name: measure_random_order(lab, settings) if job == RANDOM_ORDER
                   else measure(lab, job, inputs, settings)
                   for name, settings in systems(kind).items()
                   if not lab.short or name in (CLASSIC, RELOCATION, LOCAL)}
        baselines = [r.baseline for r in results[CLASSIC]]
        table += [[f"**{job}**, one node", "1", "1",
                   f"{metric} {median(points[-1][1] for points in baselines):.3f}", ""],
                  *itertools.starmap(table_row, results.items())]
        curves = {"one node": baselines[0]} | {name: r[0].curve for name, r in results.items()}
        target = baselines[0][TARGET_EPOCHS - 1][1]
        panels.append(lines(job, "seconds", metric, curves, target, log="x"))
        speedups[job] = {name: median(r.speedup for r in results[name]) for name in results}
    claims = {
        f"{job}: {name} is over 1.1 times as fast as classic, relocation and one node":
            speedup[name] > 1.1 * max(speedup[CLASSIC], speedup[RELOCATION], 1)
        for job, speedup in speedups.items() for name in (NUPS, LOCAL) if name in speedup}
    if not lab.short:
        claims["in some task, a form of nups is at least 6 times as fast as one node"] = any(
            speedup[name] >= 6 for speedup in speedups.values() for name in speedup if NUPS in name)
        claims["in some task, classic is slower than one node"] = any(
            speedup[CLASSIC] < 1 for speedup in speedups.values())
    refuted = (f"word2vec: {LOCAL}", f"mf: {NUPS}")
    return Finding(svg([panels[at:at + 2] for at in range(0, len(panels), 2)]), [table], claims,
                   refuted=[claim for claim in claims if claim.startswith(refuted)])
