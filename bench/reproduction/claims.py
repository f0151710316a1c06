"""One function for each of the five papers. With lab.short it does only the decisive runs."""

from collections import namedtuple
from statistics import median

from . import data
from .lab import curve, reaches, soonest
from .picture import bars, lines, svg

# tables: lists of rows, the first with the headings. holds: by claim, whether it does.
# refuted: the claims that are known not to hold, which the page discusses.
Finding = namedtuple("Finding", "picture tables holds refuted", defaults=[()])

# No epoch has 1000 steps: ssp(1000) is ssp without its bound.
BOUNDS = ["bsp", "ssp(1)", "ssp(3)", "ssp(10)", "ssp(30)", "async", "ssp(1000)"]
FAST, THIN = "10Gbit", "20Mbit"
# By job: its metric, the target, and where the picture ends.
GOALS = {"mf": ("rmse", 0.825, 0.9), "lda": ("perplexity", 2000, 2600),
         "lasso": ("objective", 0.46, 0.55)}


def computing_and_waiting(summary):
    """Seconds of the mean worker. Its own stalls count as waiting."""
    computing = summary["time"]["compute"] / summary["workers"]
    return computing, summary["seconds"] - computing


def under_bound(lab, job, network, scheme):
    """Seconds to the target, and the run. Those of mf differ most, so it is the median of five."""
    metric, target, _ = GOALS[job]
    words = [f"--bandwidth={network}", f"sync.scheme={scheme}"]
    # Another jitter changes who does which block. Another seed would also change the data.
    jitters = range(10, 15) if job == "mf" else [10]

    def lateness(run):
        return soonest(curve(run, metric), target)

    def middle(*more):
        runs = [lab.run(job, [*words, *more, f"--jitter={us}us"]) for us in jitters]
        return sorted(runs, key=lateness)[len(runs) // 2]

    if job == "lda":  # sampling has no rate
        run = middle(*data.blogs(lab))
    else:
        run = middle(lab.rate(job, f"{scheme} at {network}", lambda r: lateness(middle(r)), most=1))
    return lateness(run)[0], run


def staleness(lab):
    schemes = ["bsp", "ssp(10)", "async", "ssp(1000)"] if lab.short else BOUNDS
    panels, table, times = [], [["seconds to the target", *schemes]], {}
    for job in ["mf", "lasso"] if lab.short else GOALS:
        metric, target, top = GOALS[job]
        panels.append([])
        for network in [THIN if job == "mf" else FAST] if lab.short else [FAST, THIN]:
            seconds, runs = zip(*(under_bound(lab, job, network, scheme) for scheme in schemes))
            times[job, network] = dict(zip(schemes, seconds))
            table.append([f"`{job}`, {metric} {target}, {network}/s", *seconds])
            curves = {scheme: curve(run, metric) for scheme, run in zip(schemes, runs)}
            split = dict(zip(schemes, map(computing_and_waiting, runs)))
            panels[-1] += [
                lines(f"{job}, {network}/s", "seconds", metric, curves, target, top=top),
                bars(f"{job}, {network}/s: total seconds", split, ["computing", "waiting"])]
    mf, lasso = times["mf", THIN], times["lasso", FAST]
    of_topics = {} if lab.short else {
        "lda, slow network: async takes over 1.1 times as long as ssp(10)":
            times["lda", THIN]["async"] > 1.1 * times["lda", THIN]["ssp(10)"]}
    return Finding(svg(list(zip(*panels))), [table], {
        "mf, slow network: bsp takes over 1.5 times as long as ssp(10)":
            mf["bsp"] > 1.5 * mf["ssp(10)"],
        **of_topics,
        "lasso, fast network: ssp without a bound takes over 1.2 times as long as ssp(10)":
            lasso["ssp(1000)"] > 1.2 * lasso["ssp(10)"]})


def placement(lab):
    words = data.graph(lab)
    one = [*words, "--nodes=1"]
    rate = lab.rate_of_run("kge", "one node", one, lambda s: soonest(curve(s, "mrr"), 1, True))
    alone = lab.run("kge", [*one, rate])
    target = 0.9 * max(mrr for _, mrr in curve(alone, "mrr"))
    counts = [1, 8] if lab.short else [1, 2, 4, 8, 16]
    ways = ["static", *([] if lab.short else ["relocate", "replicate"]), "nups", "intent"]
    epoch, good, curves = {}, {}, {"one node": curve(alone, "mrr")}
    for way in ways:
        runs = {1: alone} | {n: lab.run("kge", [*words, rate, f"--nodes={n}",
                                                f"sync.placement={way}"]) for n in counts[1:]}
        epoch[way] = {n: median(e["seconds"] for e in run["epochs"]) for n, run in runs.items()}
        good[way] = {n: reaches(curve(run, "mrr"), target, True) for n, run in runs.items()}
        curves[way] = curve(runs[8], "mrr")
    curves["one node"] = curves.pop("one node")  # so that each way keeps its colour

    def over_nodes(title, times):
        return lines(title, "nodes", "seconds", {w: times[w].items() for w in ways}, log="xy")

    def gain(times, n):
        return f"{times[1] / times[n]:.2f} ×" if times[1] / times[n] else "not reached"

    head = ["speedup per epoch; to 90 % of the MRR", *(f"{n} nodes" for n in counts[1:])]
    table = [head] + [
        [f"`{w}`", *(f"{gain(epoch[w], n)}; {gain(good[w], n)}" for n in counts[1:])] for w in ways]
    panels = [over_nodes("an epoch", epoch), over_nodes("to 90 % of one node's MRR", good),
              lines("8 nodes", "seconds", "MRR", curves, target)]
    return Finding(svg([panels]), [table], {
        f"8 nodes: {way} reaches 90 % of the MRR in under half the time "
        "of static and of one node":
            2 * good[way][8] < min(good["static"][8], good[way][1]) for way in ("nups", "intent")})


def accuracy(summary):
    return summary["final"]["metrics"]["accuracy"]


def final_loss(summary):
    return (summary["final"]["metrics"]["log_loss"],)


def groups(lab):
    words = data.images(lab, "fashion")
    troubles = {"calm": [], "slow": ["--slow-node=5:6x"],
                "lost": ["--kill=5:1s", "--restart=5:2.5s", "train.epochs=24"]}
    runs = {trouble: {} for trouble in troubles}
    for scheme in ("allreduce", "groups(4)", "groups(4, 3)"):
        own = [*words, f"sync.scheme={scheme}"]
        own.append(lab.rate_of_run("groups", scheme, own + troubles["slow"], final_loss))
        for trouble, flags in troubles.items():
            # Seeds change the final accuracy by half a point, so the run is the median of three.
            repeats = [lab.run("groups", [*own, *flags, f"job.seed={seed}"]) for seed in (1, 2, 3)]
            runs[trouble][scheme] = sorted(repeats, key=accuracy)[1]
    calm, slow, lost = runs.values()

    def speed(span):
        return span["samples"] / 16 / span["seconds"]

    def accuracies(title, of):
        return lines(title, "seconds", "accuracy", {s: curve(of[s], "accuracy") for s in of})

    def speeds(title, of):
        return lines(title, "seconds", "gradients per second",
                     {s: [(e["elapsed"], speed(e)) for e in of[s]["epochs"]] for s in of})

    panels = [[draw("one of 16 is 6 times as slow", slow),
               draw("one fails at 1 s and rejoins at 2.5 s", lost)]
              for draw in (speeds, accuracies)]
    head = ["gradients per second; accuracy", "equal speeds", "one slow", "one fails and rejoins"]
    table = [head] + [
        [f"`{s}`", *(f"{speed(of[s]):.0f}; {accuracy(of[s]):.3f}" for of in runs.values())]
        for s in calm]
    ours = "groups(4)"
    return Finding(svg(panels), [table], {
        "one slow: groups(4) computes over 3 times as many gradients as allreduce, "
        "within a point of accuracy":
            speed(slow[ours]) > 3 * speed(slow["allreduce"])
            and accuracy(slow[ours]) > accuracy(slow["allreduce"]) - 0.01,
        "one fails and rejoins: groups(4) is back at 98 % of its speed, "
        "within a point of accuracy":
            lost[ours]["survived"]["nodes_lost"] == 1
            and median(map(speed, lost[ours]["epochs"][-7:])) > 0.98 * speed(calm[ours])
            and accuracy(lost[ours]) > accuracy(calm[ours]) - 0.01})


def loss_by_round(summary):
    """A worker that is alone has no rounds, but steps of two examples."""
    rounds = sum(summary["rounds"].values()) or summary["samples"] / 2
    return [(rounds * e["epoch"] / len(summary["epochs"]), e["metrics"]["log_loss"])
            for e in summary["epochs"]]


LOSS = 0.49
# By name: data, layers, the accuracy to reach.
NETS = {"Fashion-MNIST, 32 hidden": ("fashion", "model.hidden=32", 0.82),
        "MNIST, 32 hidden": ("mnist", "model.hidden=32", 0.89),
        "MNIST, CNN": ("mnist", "model.filters=8", 0.93),
        "CIFAR-10, 32 hidden": ("cifar10", "model.hidden=32", 0.39),
        "CIFAR-10, CNN": ("cifar10", "model.filters=8", 0.45)}


def backup(lab):
    losses = {}
    for n in [1, 16] if lab.short else [1, 2, 4, 8, 16]:
        words = [*data.images(lab, "fashion"), "sync.scheme=backup_workers", f"--nodes={n}"]
        losses[f"n = {n}"] = loss_by_round(
            lab.at_best("rounds", f"n = {n}", words, lambda s: soonest(loss_by_round(s), LOSS)))
    rounds = [reaches(points, LOSS) for points in losses.values()]
    panels = [lines("Fashion-MNIST, softmax: n workers", "rounds", "test loss", losses, LOSS, "x")]
    table = [["seconds to the accuracy", "`consensus`", "`backup_workers`", "speedup"]]
    for name, (kind, layers, target) in list(NETS.items())[:1 if lab.short else None]:
        curves = {}
        for scheme in ("consensus", "backup_workers"):
            words = [*data.images(lab, kind), layers, f"sync.scheme={scheme}"]
            run = lab.at_best("backup", f"{name}, {scheme}", words,
                              lambda s, goal=target: soonest(curve(s, "accuracy"), goal, True))
            curves[scheme] = curve(run, "accuracy")
        waits, goes = (reaches(points, target, True) for points in curves.values())
        panels.append(lines(name, "seconds", "accuracy", curves, target))
        table.append([f"{name}, {target}", waits, goes, waits / goes])
    needed = [["workers", *losses], [f"thousand rounds to loss {LOSS}", *(r / 1e3 for r in rounds)]]
    return Finding(svg([panels[:3], panels[3:]]), [needed, table], {
        "16 workers need less than a quarter of the rounds of one": 4 * rounds[-1] < rounds[0],
        "backup_workers reaches the accuracy over 1.2 times as fast as consensus, in the median":
            median(row[3] for row in table[1:]) > 1.2})


SCHEMES = ["bsp", "ssp(3)", "essp(3)", "async", "allreduce", "+ bf16", "+ quantise(4)",
           "+ topk(0.05)", "+ sign", "+ lowrank(2)", "merge", "local(8)", "outer(8)",
           "groups(4, 3)", "consensus", "backup_workers", "gossip", "pushsum"]


def tradeoff(lab):
    sent, time, right = {}, {}, {}
    for name in ["allreduce", "+ quantise(4)", "local(8)", "gossip"] if lab.short else SCHEMES:
        sync = (["sync.scheme=allreduce", f"sync.compress={name[2:]}"] if name[0] == "+"
                else [f"sync.scheme={name}"])
        run = lab.at_best("schemes", name, [*data.images(lab, "fashion"), *sync], final_loss)
        sent[name] = run["bytes_sent"] / run["samples"]
        time[name], right[name] = computing_and_waiting(run), accuracy(run)
    size = {"left": 100, "apart": 20}
    panels = [bars("bytes per example", {n: [sent[n]] for n in sent}, form=".0f", **size),
              bars("seconds for 4 epochs", time, ["computing", "waiting"], **size),
              bars("test error at the end, %", {n: [100 - 100 * right[n]] for n in right},
                   form=".1f", **size)]
    good = {name: right[name] > right["allreduce"] - 0.015 for name in right}
    return Finding(svg([panels], 425), [], {
        "quantise(4) sends under a quarter of allreduce's bytes, within 1.5 points of accuracy":
            4 * sent["+ quantise(4)"] < sent["allreduce"] and good["+ quantise(4)"],
        "local(8) sends under a quarter of allreduce's bytes, within 1.5 points":
            4 * sent["local(8)"] < sent["allreduce"] and good["local(8)"],
        "gossip waits under half as long as allreduce, within 1.5 points":
            2 * time["gossip"][1] < time["allreduce"][1] and good["gossip"]})


WORKS = {work.__name__: work for work in (staleness, placement, groups, backup, tradeoff)}
