"""Does a staleness bound beat both lockstep and no bound (Ho et al., 2013)?

The paper's three models run on 32 nodes. Each gets the bandwidth at which bsp waits about six times
as long as it computes, as in the paper. That and the claims were fixed before another scheme ran.
"""

import itertools
import math
from collections import namedtuple
from statistics import median

from . import data
from .claims import Finding
from .lab import target_reached_at
from .picture import lines, svg

NODES = 32
SCHEMES = ["bsp", "ssp(3)", "ssp(10)", "essp(3)", "async"]
PATIENCE = 1.5  # a run may take this many times as long as bsp
MF_RATES = [0.02, 0.01, 0.005, 0.0025]

# `run` returns points (seconds, passes, quality), where a higher quality is better. The target is
# the quality of one worker after `passes`.
Model = namedtuple("Model", "run passes quality")


def run_lda(lab, nodes, scheme, mbit, seed, target, limit):
    corpus = (data.generated_documents(lab) if lab.short
              else data.unpacked(lab, "nips", "docword.nips.txt*"))
    return lab.run_bench("ssp_lda", [corpus, nodes, scheme, mbit, seed, target, limit])


def run_mf(lab, nodes, scheme, mbit, seed, target, limit):
    """Several nodes take the highest rate that reaches the target; lower ones need more passes."""
    ratings = (data.matrix(lab, 2000, 400, 100_000)[0] if lab.short
               else data.unpacked(lab, "ml-1m", "ratings.tsv*"))
    for rate in MF_RATES if nodes > 1 else [0.01]:
        points = lab.run_bench("sgd_mf", [ratings, nodes, mbit, 1000, 0, rate, seed, -target,
                                          45 if nodes > 1 else 10, f"sync.scheme={scheme}"])
        if -points[-1][2] >= target:
            break
    return [(seconds, passes, -rmse) for seconds, passes, rmse in points]


def run_lasso(lab, nodes, scheme, mbit, seed, target, limit):
    summary = lab.run("lasso", [f"--nodes={nodes}", f"--bandwidth={mbit}Mbit", f"job.seed={seed}",
                                f"sync.scheme={scheme}", "sync.copies=1", "train.epochs=30"])
    epochs = summary["epochs"]
    return [(seconds, e["epoch"], -e["metrics"]["objective"])
            for seconds, e in zip(itertools.accumulate(e["seconds"] for e in epochs), epochs)]


MODELS = {"LDA": Model(run_lda, 15, "log-likelihood"), "MF": Model(run_mf, 10, "-RMSE"),
          "Lasso": Model(run_lasso, 3, "-objective")}
SLOW_WORLDS = [("LDA", 250), ("MF", 500), ("Lasso", 250)]  # Mbit/s
FAST_WORLD = ("LDA", 10_000)
SHORT_NODES = 16


def compare(lab, model, nodes, schemes, mbit, seed):
    """Returns the target, each scheme's points, and bsp's waiting relative to its computing."""
    pass_seconds = model.run(lab, 1, "bsp", 1000, seed, 0, 0)[0][0]
    alone = model.run(lab, 1, "bsp", 1000, seed, 0, 1.05 * model.passes * pass_seconds)
    target = alone[model.passes - 1][2]
    runs = {"bsp": model.run(lab, nodes, "bsp", mbit, seed, target, math.inf)}
    seconds, passes, _ = runs["bsp"][-1]
    runs |= {scheme: model.run(lab, nodes, scheme, mbit, seed, target, PATIENCE * seconds)
             for scheme in schemes[1:]}
    return target, runs, seconds / passes / (pass_seconds / nodes) - 1


def seconds_text(times):
    if not math.isfinite(median(times)):
        return "not reached"
    return f"{median(times):.3g} ({min(times):.3g} to {max(times):.3g})".replace("inf", "never")


def staleness(lab):
    schemes = ["bsp", "ssp(3)", "async"] if lab.short else SCHEMES
    table = [["seconds to the target", "`bsp` waits", *(f"`{scheme}`" for scheme in schemes)]]
    panels, claims = [], {}
    for world in SLOW_WORLDS[:2] if lab.short else [*SLOW_WORLDS, FAST_WORLD]:
        name, mbit = world
        model, times = MODELS[name], {scheme: [] for scheme in schemes}
        for seed in [1] if lab.short else [1, 2, 3]:
            target, runs, waits = compare(lab, model, SHORT_NODES if lab.short else NODES, schemes,
                                          mbit, seed)
            curves = {scheme: [point[::2] for point in run] for scheme, run in runs.items()}
            for scheme, curve in curves.items():
                times[scheme].append(target_reached_at(curve, target, True))
            if seed == 1:
                drawn = {s: [point for point in c if point[0] < 1e9] for s, c in curves.items()}
                panels.append(lines(f"{name}, {mbit} Mbit/s", "seconds", model.quality, drawn,
                                    target))
        table.append([f"{name}, {mbit} Mbit/s", f"{waits:.1f} times",
                      *map(seconds_text, times.values())])
        if world != FAST_WORLD:
            claims |= {
                f"{name}: {rival} takes over 1.1 times as long as ssp(3) with every seed":
                    all(t > 1.1 * own for t, own in zip(times[rival], times["ssp(3)"]))
                for rival in ("bsp", "async")}
    refuted = ("LDA: async", "MF: bsp", "Lasso")
    refuted = [claim for claim in claims if claim.startswith(refuted)]
    if lab.short:
        claims = {claim: holds for claim, holds in claims.items() if claim not in refuted}
    return Finding(svg([panels[at:at + 2] for at in range(0, len(panels), 2)]), [table], claims,
                   refuted)
