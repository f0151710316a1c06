"""Does a staleness bound beat both lockstep and no bound (Ho et al., 2013)?

ssp_lda.cc simulates one run. The target and the claims were fixed before the first one. The
runs with stragglers were added later, and their claims were also fixed before they ran.
"""

import itertools
import math
from statistics import median

from . import data
from .claims import Finding
from .lab import target_reached_at
from .picture import lines, svg

NODES = 8
SCHEMES = ["bsp", "ssp(1)", "ssp(3)", "ssp(10)", "ssp(30)", "ssp(100)", "async"]
SLOW, FAST = 100, 1000  # Mbit/s
STALL_CHANCE = 0.1  # of a step, with stragglers; as in backup.toml
TARGET_PASSES = 15  # the target is the log-likelihood of a single worker after so many passes
PATIENCE = 2  # a run may take this many times as long as bsp


def compare(lab, corpus, schemes, mbit, stall_chance, seed):
    """Returns the target, and for each scheme the points (seconds, passes, log-likelihood)."""
    def run(nodes, scheme, target, seconds):
        stalls = stall_chance if nodes > 1 else 0
        return lab.run_bench("ssp_lda",
                             [corpus, nodes, scheme, mbit, stalls, seed, target, seconds])

    pass_seconds = run(1, "bsp", 0, 0)[0][0]
    target = run(1, "bsp", 0, 1.2 * TARGET_PASSES * pass_seconds)[TARGET_PASSES - 1][2]
    runs = {"bsp": run(NODES, "bsp", target, math.inf)}
    limit = PATIENCE * runs["bsp"][-1][0]
    return target, runs | {scheme: run(NODES, scheme, target, limit) for scheme in schemes[1:]}


def staleness(lab):
    corpus = data.generated_documents(lab) if lab.short else data.blogs(lab)
    schemes = ["bsp", "ssp(3)", "async"] if lab.short else SCHEMES
    worlds = [(0, SLOW)] if lab.short else itertools.product([0, STALL_CHANCE], [SLOW, FAST])
    table, panels, claims = [["to the target", *(f"`{scheme}`" for scheme in schemes)]], [], {}
    for stall_chance, mbit in worlds:
        world = f"{mbit} Mbit/s" + (" with stragglers" if stall_chance else "")
        times, passes = [], []
        for seed in [1] if lab.short else [1, 2, 3]:
            target, runs = compare(lab, corpus, schemes, mbit, stall_chance, seed)
            curves = {s: [point[::2] for point in run] for s, run in runs.items()}
            times.append({s: target_reached_at(curves[s], target, True) for s in schemes})
            passes.append([target_reached_at([point[1:] for point in run], target, True)
                           for run in runs.values()])
            table.append([f"{world}, seed {seed}: seconds", *times[-1].values()])
            if seed == 1:
                panels.append(lines(world, "seconds", "log-likelihood", curves, target))
        table.append(["median passes", *map(median, zip(*passes))])
        if stall_chance or mbit == SLOW:
            claims |= {
                f"at {world}, {rival} takes over 1.1 times as long as ssp(3) with every seed":
                    all(seconds[rival] > 1.1 * seconds["ssp(3)"] for seconds in times)
                for rival in ("bsp", "async")}
    refuted = (f"at {SLOW} Mbit/s, bsp",
               *(f"at {mbit} Mbit/s with stragglers, async" for mbit in (SLOW, FAST)))
    return Finding(svg([panels[at:at + 2] for at in range(0, len(panels), 2)]), [table], claims,
                   refuted=[claim for claim in claims if claim.startswith(refuted)])
