"""The experiments on averaging schemes. With lab.short, they make only the decisive runs."""

from collections import namedtuple
from statistics import median

from . import data
from .lab import curve, target_reached_at, target_sort_key
from .picture import bars, lines, svg

# The first row of each of the `tables` has the headings. `refuted` lists the claims that are known
# not to hold, which docs/reference/reproduction.md discusses.
Finding = namedtuple("Finding", "picture tables holds refuted", defaults=[()])


def computing_and_waiting(summary):
    """Returns the mean seconds per worker. Its own stalls count as waiting."""
    computing = summary["time"]["compute"] / summary["workers"]
    return computing, summary["seconds"] - computing


def accuracy(summary):
    return summary["final"]["metrics"]["accuracy"]


def final_loss(summary):
    return (summary["final"]["metrics"]["log_loss"],)


def groups(lab):
    args = data.images(lab, "fashion")
    scenarios = {"fault_free": [], "slow": ["--slow-node=5:6x"],
                 "lost": ["--kill=5:1s", "--restart=5:2.5s", "train.epochs=24"]}
    runs = {scenario: {} for scenario in scenarios}
    grouped = "groups(4)"
    for scheme in ["allreduce", grouped] if lab.short else ["allreduce", grouped, "groups(4, 3)"]:
        scheme_args = [*args, f"sync.scheme={scheme}"]
        scheme_args.append(
            lab.best_rate_for_run("groups", scheme, scheme_args + scenarios["slow"], final_loss))
        for scenario, flags in scenarios.items():
            if lab.short and scheme == "allreduce" and scenario != "slow":
                continue  # no claim uses these runs
            # Seeds change the final accuracy by half a point, so the run is the median of three.
            repeats = [lab.run("groups", [*scheme_args, *flags, f"job.seed={seed}"])
                       for seed in (1, 2, 3)]
            runs[scenario][scheme] = sorted(repeats, key=accuracy)[1]
    fault_free, slow, failure = runs.values()

    def speed(span):
        return span["samples"] / 16 / span["seconds"]

    def accuracies(title, results):
        return lines(title, "seconds", "accuracy",
                     {s: curve(results[s], "accuracy") for s in results})

    def speeds(title, results):
        return lines(title, "seconds", "gradients per second",
                     {s: [(e["elapsed"], speed(e)) for e in results[s]["epochs"]] for s in results})

    panels = [[draw("one of 16 is 6 times as slow", slow),
               draw("one fails at 1 s and rejoins at 2.5 s", failure)]
              for draw in (speeds, accuracies)]
    head = ["gradients per second; accuracy", "equal speeds, 12 epochs", "one slow, 12 epochs",
            "one fails and rejoins, 24 epochs"]
    table = [head] + [
        [f"`{s}`", *(f"{speed(results[s]):.0f}; {accuracy(results[s]):.3f}"
                     if s in results else "" for results in runs.values())]
        for s in slow]
    return Finding(svg(panels), [table], {
        "one slow: groups(4) computes over 3 times as many gradients as allreduce, "
        "within a point of accuracy":
            speed(slow[grouped]) > 3 * speed(slow["allreduce"])
            and accuracy(slow[grouped]) > accuracy(slow["allreduce"]) - 0.01,
        "one fails and rejoins: groups(4) is back at 98 % of its speed, and its accuracy after "
        "24 epochs is at most a point below that after 12 epochs without a failure":
            failure[grouped]["survived"]["nodes_lost"] == 1
            and median(map(speed, failure[grouped]["epochs"][-7:]))
            > 0.98 * speed(fault_free[grouped])
            and accuracy(failure[grouped]) > accuracy(fault_free[grouped]) - 0.01})


def loss_by_gradient(summary, batch=2):
    """Returns points (gradients of a worker, test loss). Rounds would be no measure of work,
    because one closes before most workers have a gradient."""
    gradients = summary["samples"] / batch / summary["workers"]
    return [(gradients * e["epoch"] / len(summary["epochs"]), e["metrics"]["log_loss"])
            for e in summary["epochs"]]


TARGET_LOSS = 0.49
# For each network: the data set, the setting of its layers, and the target accuracy.
NETS = {"Fashion-MNIST, 32 hidden": ("fashion", "model.hidden=32", 0.82),
        "MNIST, 32 hidden": ("mnist", "model.hidden=32", 0.89),
        "MNIST, CNN": ("mnist", "model.filters=8", 0.93),
        "CIFAR-10, 32 hidden": ("cifar10", "model.hidden=32", 0.39),
        "CIFAR-10, CNN": ("cifar10", "model.filters=8", 0.45)}


def loss_curve(lab, case, args, batch=2):
    def cost(summary):
        return target_sort_key(loss_by_gradient(summary, batch), TARGET_LOSS)

    args = [*data.images(lab, "fashion"), *args, f"train.batch_size={batch}"]
    return loss_by_gradient(lab.run_at_best_rate("rounds", case, args, cost), batch)


def backup(lab):
    sizes = [1, 16] if lab.short else [1, 2, 4, 8, 16, 32]
    losses = {f"n = {n}": loss_curve(lab, f"n = {n}",
                                     ["sync.scheme=backup_workers", f"--nodes={n}"])
              for n in sizes}
    gradients = {n: target_reached_at(points, TARGET_LOSS)
                 for n, points in zip(sizes, losses.values())}
    # The ideal is one worker with the batches of all n.
    ideal = [target_reached_at(loss_curve(lab, f"ideal, n = {n}", [], 2 * n), TARGET_LOSS)
             for n in sizes if not lab.short]
    panels = [lines("Fashion-MNIST, softmax: n workers", "gradients per worker", "test loss",
                    losses, TARGET_LOSS, "x")]
    table = [["seconds to the accuracy", "`consensus`", "`backup_workers`", "speedup"]]
    for name, (kind, layers, target) in list(NETS.items())[:1 if lab.short else None]:
        curves = {}
        for scheme in ("consensus", "backup_workers"):
            args = [*data.images(lab, kind), layers, f"sync.scheme={scheme}"]
            run = lab.run_at_best_rate(
                "backup", f"{name}, {scheme}", args,
                lambda s, goal=target: target_sort_key(curve(s, "accuracy"), goal, True))
            curves[scheme] = curve(run, "accuracy")
        consensus_time, backup_time = (target_reached_at(points, target, True)
                                       for points in curves.values())
        panels.append(lines(name, "seconds", "accuracy", curves, target))
        table.append([f"{name}, {target}", consensus_time, backup_time,
                      consensus_time / backup_time])
    scaling = [[f"thousand gradients per worker to loss {TARGET_LOSS}", *losses],
               ["`backup_workers`", *(count / 1e3 for count in gradients.values())],
               ["ideal: one worker with n times the batch", *(count / 1e3 for count in ideal)]]
    claims = {f"each of {n} workers needs under 2/{n} of the gradients of one":
              n * gradients[n] < 2 * gradients[1] for n in sizes if n >= 16}
    return Finding(svg([panels[:3], panels[3:]]), [scaling, table], claims | {
        "backup_workers reaches the accuracy over 1.2 times as fast as consensus, in the median":
            median(row[3] for row in table[1:]) > 1.2},
        refuted=[claim for claim in claims if claim.startswith("each of 32")])


SCHEMES = ["bsp", "ssp(3)", "essp(3)", "async", "allreduce", "+ bf16", "+ quantise(4)",
           "+ topk(0.05)", "+ sign", "merge", "local(8)", "outer(8)",
           "groups(4, 3)", "consensus", "backup_workers", "gossip"]


def tradeoff(lab):
    sent, time, accuracies = {}, {}, {}
    for name in ["allreduce", "+ quantise(4)", "local(8)", "gossip"] if lab.short else SCHEMES:
        sync = (["sync.scheme=allreduce", f"sync.compress={name[2:]}"] if name[0] == "+"
                else [f"sync.scheme={name}"])
        run = lab.run_at_best_rate("schemes", name, [*data.images(lab, "fashion"), *sync],
                                   final_loss)
        sent[name] = run["bytes_sent"] / run["samples"]
        time[name], accuracies[name] = computing_and_waiting(run), accuracy(run)
    layout = {"left": 100, "spacing": 20}
    panels = [bars("bytes per example", {n: [sent[n]] for n in sent},
                   number_format=".0f", **layout),
              bars("seconds for 4 epochs", time, ["computing", "waiting"], **layout),
              bars("test error at the end, %", {n: [100 - 100 * accuracies[n]] for n in accuracies},
                   number_format=".1f", **layout)]
    is_accurate = {name: accuracies[name] > accuracies["allreduce"] - 0.015 for name in accuracies}
    return Finding(svg([panels], 385), [], {
        "quantise(4) sends under a quarter of allreduce's bytes, within 1.5 points of accuracy":
            4 * sent["+ quantise(4)"] < sent["allreduce"] and is_accurate["+ quantise(4)"],
        "local(8) sends under a quarter of allreduce's bytes, within 1.5 points":
            4 * sent["local(8)"] < sent["allreduce"] and is_accurate["local(8)"],
        "gossip waits under half as long as allreduce, within 1.5 points":
            2 * time["gossip"][1] < time["allreduce"][1] and is_accurate["gossip"]})
