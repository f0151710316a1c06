"""Can several nodes train graph embeddings that none of them can hold?

The target and the claims below were fixed before the first run on several nodes. The runs under
essp(3), which is the default for such a job, and their claim were added afterwards.
"""

import itertools

from . import data
from .claims import Finding
from .lab import ExperimentError, target_reached_at
from .picture import lines, svg

JOB = "large_graph"
PLACEMENTS = ["static", "relocate", "replicate(1000)", "nups", "intent"]
BOUNDED, BOUNDED_PLACEMENTS = "essp(3)", ["static", "intent"]
LIMIT_MB, CACHE_MB = 350, 32  # per node; the single node of the baseline has no limit
SIMULATED_NODES, REAL_NODES = [4, 16], 4
# The target is this share of the MRR that one node has after this many epochs.
TARGET_SHARE, TARGET_EPOCHS = 0.9, 2


def training_curve(summary):
    """(seconds, MRR) after each epoch. The time leaves out the evaluations."""
    seconds = itertools.accumulate(epoch["seconds"] for epoch in summary["epochs"])
    return [(0, 0), *zip(seconds, (epoch["metrics"]["mrr"] for epoch in summary["epochs"]))]


def is_out_of_memory(lab, args):
    try:
        lab.run(JOB, args)
    except ExperimentError as failure:
        if "out_of_memory" in failure.codes:
            return True
        raise
    return False


def large_graph(lab):
    graph = data.large_graph(lab)
    limited = [*graph, f"cluster.memory_mb={LIMIT_MB}"]

    def sharded(placement, nodes, scheme="async"):
        return [*limited, f"--nodes={nodes}", f"sync.scheme={scheme}", "sync.copies=1",
                f"sync.cache_mb={CACHE_MB}", f"sync.placement={placement}"]

    baseline, real_baseline = lab.run(JOB, graph), lab.run_real(JOB, graph)
    target = TARGET_SHARE * training_curve(baseline)[TARGET_EPOCHS][1]
    simulated = {n: {p: lab.run(JOB, sharded(p, n)) for p in PLACEMENTS} for n in SIMULATED_NODES}
    bounded = {n: {p: lab.run(JOB, sharded(p, n, BOUNDED)) for p in BOUNDED_PLACEMENTS}
               for n in SIMULATED_NODES}
    real = {p: lab.run_real(JOB, sharded(p, REAL_NODES)) for p in PLACEMENTS}

    def seconds(run):
        return target_reached_at(training_curve(run), target, True)

    def row(name, run):
        total, mrr = training_curve(run)[-1]
        return [name, seconds(run), total / len(run["epochs"]), f"{mrr:.3f}",
                f"{run['bytes_sent'] / run['samples']:.0f}"]

    def real_row(name, run):
        """Leaves out the wall times, because the processes share one machine's cores."""
        return [name, *row(name, run)[3:], f"{run['cpu_seconds']:.0f}", f"{run['peak_mb']:.0f}"]

    columns = [f"seconds to MRR {target:.3f}", "seconds per epoch", "final MRR", "bytes per fact"]
    tables = [
        [["simulated", *columns], row("1 node, no limit", baseline),
         *(row(f"{n} nodes, `{p}`", run) for n in simulated for p, run in simulated[n].items()),
         *(row(f"{n} nodes, `{p}` under `{BOUNDED}`", run)
           for n in bounded for p, run in bounded[n].items())],
        [["real processes", *columns[2:], "CPU seconds", "peak MB of a node"],
         real_row("1 node, no limit", real_baseline),
         *(real_row(f"{REAL_NODES} nodes, `{p}`", run) for p, run in real.items())]]
    over_nodes = {p: [(1, seconds(baseline)), *((n, seconds(simulated[n][p])) for n in simulated)]
                  for p in PLACEMENTS}
    panels = [lines("time to the target", "nodes", "seconds", over_nodes, log="xy")] + [
        lines(f"{n} simulated nodes", "seconds", "MRR",
              {p: training_curve(run) for p, run in runs.items()}, target)
        for n, runs in simulated.items()]
    intent_wins = f"under {BOUNDED}, intent reaches the target sooner than static"
    return Finding(svg([panels]), tables, {
        f"with {LIMIT_MB} MB, one node and the replicas of `merge` are refused":
            is_out_of_memory(lab, limited)
            and is_out_of_memory(lab, [*limited, "--nodes=4", "sync.scheme=merge"]),
        f"no real node takes more than {LIMIT_MB} MB":
            all(run["peak_mb"] <= LIMIT_MB for run in real.values()),
        intent_wins:
            all(seconds(runs["intent"]) < seconds(runs["static"]) for runs in bounded.values())},
        refuted=[intent_wins])
