"""Does a staleness bound beat both lockstep and no bound (Ho et al., 2013)?

ssp_lda.cc simulates one run. The target and the claims were fixed before the first one.
"""

import math
from statistics import median

from . import data
from .claims import Finding
from .lab import target_reached_at
from .picture import lines, svg

NODES = 8
SCHEMES = ["bsp", "ssp(1)", "ssp(3)", "ssp(10)", "ssp(30)", "ssp(100)", "async"]
SLOW, FAST = 100, 1000  # Mbit/s
TARGET_PASSES = 15  # the target is the log-likelihood of a single worker after so many passes
PATIENCE = 2  # a run may take this many times as long as bsp


def compare(lab, corpus, schemes, mbit, seed):
    """Returns the target, and for each scheme the points (seconds, passes, log-likelihood)."""
    def run(nodes, scheme, target, seconds):
        return lab.run_bench("ssp_lda", [corpus, nodes, scheme, mbit, seed, target, seconds])

    pass_seconds = run(1, "bsp", 0, 0)[0][0]
    target = run(1, "bsp", 0, 1.2 * TARGET_PASSES * pass_seconds)[TARGET_PASSES - 1][2]
    runs = {"bsp": run(NODES, "bsp", target, math.inf)}
    limit = PATIENCE * runs["bsp"][-1][0]
    return target, runs | {scheme: run(NODES, scheme, target, limit) for scheme in schemes[1:]}


def staleness(lab):
    corpus = data.generated_documents(lab) if lab.short else data.blogs(lab)
    schemes = ["bsp", "ssp(3)", "async"] if lab.short else SCHEMES
    table, panels, times = [["to the target", *(f"`{scheme}`" for scheme in schemes)]], [], {}
    for mbit in [SLOW] if lab.short else [SLOW, FAST]:
        times[mbit], passes = [], []
        for seed in [1] if lab.short else [1, 2, 3]:
            target, runs = compare(lab, corpus, schemes, mbit, seed)
            curves = {s: [point[::2] for point in run] for s, run in runs.items()}
            times[mbit].append({s: target_reached_at(curves[s], target, True) for s in schemes})
            passes.append([target_reached_at([point[1:] for point in run], target, True)
                           for run in runs.values()])
            table.append([f"{mbit} Mbit/s, seed {seed}: seconds", *times[mbit][-1].values()])
            if seed == 1:
                panels.append(lines(f"{mbit} Mbit/s", "seconds", "log-likelihood", curves, target))
        table.append(["median passes", *map(median, zip(*passes))])
    claims = {
        f"at {SLOW} Mbit/s, {rival} takes over 1.1 times as long as ssp(3) with every seed":
            all(seconds[rival] > 1.1 * seconds["ssp(3)"] for seconds in times[SLOW])
        for rival in ("bsp", "async")}
    return Finding(svg([panels]), [table], claims, refuted=[c for c in claims if "bsp takes" in c])
