#!/usr/bin/env python3
"""Does a second machine help? Trains each model on 1, 2 and 4 real nodes and on 4, 16 and 64
simulated ones, and prints a table.

    bench/scaling/second_machine.py [--only mf,kge] [--runs 5]
    bench/scaling/second_machine.py --two      only 1 and 2 nodes
    bench/scaling/second_machine.py --short    generated data, 1 and 2 nodes
    bench/scaling/second_machine.py --long     a minute of work for one node, and 16 simulated ones
    bench/scaling/second_machine.py --cpu      the CPU time of 4 processes against that of one

A real node is a process with a core of its own, if there are enough cores, and the nodes
communicate over TCP. Simulated nodes have 10 Gbit/s and 50 us. "Seconds" is the training time,
without loading and evaluation. "Same quality" is the time to the best quality that all compared
runs reach, interpolated between epochs.

The cores of a machine may slow each other down, so the prediction for 2 nodes is based on a run
that has a second, independent run beside it. The host of a virtual machine steals CPU time, most of
all from nodes that wait for each other. The table shows the stolen time as the kernel counts it,
and a prediction may be too low by that much.

The benchmark fails if the times of 2 simulated and 2 real nodes differ by more than the factor
--most, or if another scheme is 1.2 times as fast on 2 nodes as the default scheme.
"""
import argparse
import concurrent.futures
import json
import os
import re
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
CORES = sorted(os.sched_getaffinity(0))
LOOPBACK = ["--latency", "20us", "--bandwidth", "40Gbit"]
MODELS = ["mf", "kge", "linear", "word2vec", "dense"]
OTHER_SCHEMES = ["merge", "local(8)", "async"]


class Jobs:
    """The settings of each job. Data are unpacked or generated when they are first needed."""

    def __init__(self, program, data, folder):
        self.program, self.data, self.folder = program, data, folder

    def unpacked(self, path, pipe="cat"):
        if not os.path.exists(f"{self.data}/{path}"):
            sys.exit(f"{self.data}/{path} is missing; give its folder with --data, or use --short")
        output = f"{self.folder}/{os.path.basename(path)}.txt"
        tool = "bzip2" if path.endswith("bz2") else "zstd"
        subprocess.run(f"{tool} -dc '{self.data}/{path}' | {pipe} > {output}", shell=True,
                       check=True)
        return output

    def generated(self, name, examples):
        output = f"{self.folder}/{name}"
        subprocess.run([self.program, "data", name, "--examples", examples, "--out", output],
                       check=True, stdout=subprocess.DEVNULL)
        return [f"data.train={output}/train.txt", f"data.test={output}/test.txt",
                f"data.cache={self.folder}/packed"]

    def mf(self, size):
        data = (["data.examples=100000000", "data.users=500000", "data.items=20000",
                 "data.test_share=0.01"] if size == "long" else
                [*self.generated("ratings", "2e6" if size == "short" else "1e7"),
                 "data.kind=ratings"])
        return [*data, "model.dim=32", "train.epochs=20"]

    def kge(self, size):
        more = (["model.negatives=2000", "train.epochs=4"] if size == "long" else
                ["model.negatives=200", "train.epochs=3"])
        return ["data.kind=triples", f"data.train={self.unpacked('fb15k-237/train.txt.zst')}",
                f"data.test={self.unpacked('fb15k-237/valid.txt.zst', 'head -n 2000')}",
                "model.kind=kge", "model.dim=128", "model.n3=0.1", "model.dropout=0",
                "train.learning_rate=0.2", *more]

    def linear(self, size):
        data = (["data.generator=clicks", "data.examples=25000000", "data.test_share=0.01"]
                if size == "long" else
                [*self.generated("clicks", "5e5" if size == "short" else "3e6"),
                 "data.kind=libsvm"])
        return [*data, "model.kind=linear", "train.epochs=8"]

    def word2vec(self, size):
        megabytes, epochs = (100, 5) if size == "long" else (30, 3)
        # The text is split into lines, so that some of them can be held out.
        text = self.unpacked("wiki100m/wiki100m.bz2", f"head -c {megabytes}MB | fold -s -w 1000")
        return ["data.kind=text", f"data.train={text}", "model.kind=word2vec",
                "data.hold_out=0.02", f"train.epochs={epochs}"]

    def dense(self, size):
        more = (["model.filters=16,32", "model.hidden=128", "train.learning_rate=0.03"]
                if size == "long" else ["model.hidden=256,128", "train.learning_rate=0.1"])
        return ["data.kind=images", f"data.train={self.data}/mnist/train-images-idx3-ubyte.gz",
                f"data.test={self.data}/mnist/t10k-images-idx3-ubyte.gz", "model.kind=dense",
                "train.epochs=8", *more]


def stolen_seconds():
    """Returns the total seconds that the host has stolen from the first two cores."""
    with open("/proc/stat", encoding="ascii") as file:
        lines = {fields[0]: fields for fields in map(str.split, file)}
    return sum(int(lines[f"cpu{core}"][8]) for core in CORES[:2]) / os.sysconf("SC_CLK_TCK")


class Run:
    """With `cost`, the seconds per example, the run is simulated. It may raise TimeoutExpired."""

    def __init__(self, program, settings, nodes=1, workers=1, cost=None, timeout=None,
                 cores=CORES):
        with tempfile.TemporaryDirectory() as out:
            command = self.command(program, out, settings, workers)
            if cost:
                command[1] = "sim"
                command += ["--nodes", str(nodes), "--cost-per-example", f"{1e9 * cost:.2f}ns"]
            before, begun = resource.getrusage(resource.RUSAGE_CHILDREN), time.time()
            self.stolen = -stolen_seconds()
            processes = self.start(command, 1 if cost else nodes,
                                   cores if workers == 1 and not cost else [])
            try:
                if any(process.wait(timeout) for process in processes):
                    sys.exit(f"this failed: {' '.join(command)}")
            finally:
                for process in processes:
                    process.kill()
                for process in processes:
                    process.wait()
            self.whole = time.time() - begun
            self.stolen += stolen_seconds()
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            self.cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
            with open(f"{out}/run/summary.json", encoding="utf-8") as file:
                summary = json.load(file)
        self.scheme, self.megabytes = summary["sync"], summary["bytes_sent"] / 1e6
        self.metric = next(iter(summary["final"]["metrics"]))
        sign = 1 if self.metric in ("mrr", "accuracy") else -1
        self.curve = [(e["seconds"], sign * e["metrics"][self.metric]) for e in summary["epochs"]
                      if e.get("metrics")]
        self.best = max(quality for _, quality in self.curve)
        self.seconds = sum(e["seconds"] for e in summary["epochs"])
        self.cost = self.seconds / summary["samples"]

    @staticmethod
    def command(program, out, settings, workers=1):
        open(f"{out}/job.toml", "w", encoding="utf-8").close()
        return [program, "train", f"{out}/job.toml", "--out", f"{out}/run", "--workers",
                str(workers), "train.save=false", "checkpoint.every=none", *settings]

    @staticmethod
    def start(command, nodes, cores):
        """As under torchrun, each node has a task of its own, which can be pinned."""
        environments = [{}]
        if nodes > 1:
            with socket.create_server(("127.0.0.1", 0)) as free:
                port = free.getsockname()[1]
            job = {"WORLD_SIZE": str(nodes), "MASTER_ADDR": "127.0.0.1",
                   "MASTER_PORT": str(port - 1), "HEMIOLA_TOKEN": os.urandom(32).hex()}
            environments = [job | {"RANK": str(rank)} for rank in range(nodes)]
        pins = [["taskset", "-c", str(core)] for core in cores]
        return [subprocess.Popen([*(pins[rank] if nodes <= len(cores) else []), *command,
                                  "--quiet"], env={**os.environ, **environment})
                for rank, environment in enumerate(environments)]

    def seconds_to(self, target):
        spent, last = 0, None
        for seconds, quality in self.curve:
            if quality >= target:
                return spent + seconds * (1 if last is None else (target - last) / (quality - last))
            spent, last = spent + seconds, quality
        raise ValueError(f"the run never reaches {target}")


def median(runs, field):
    return statistics.median(getattr(run, field) for run in runs)


def cost_per_example(nodes, program, settings, one):
    """Returns the seconds per example on `nodes` nodes. Several nodes may use smaller batches than
    one, which makes an example more expensive, so the cost is measured at their batch size."""
    if not {"model.kind=kge", "model.kind=dense"} & set(settings):
        return median(one, "cost")
    with tempfile.TemporaryDirectory() as out:
        command = [program, "sim", *Run.command(program, out, settings)[2:], "--nodes", str(nodes),
                   "--cost-per-example", "1us"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            scaling_line = next(line for line in process.stdout if "takes steps of" in line)
            process.kill()
    batch = re.search(r"steps of (\d+)", scaling_line)[1]
    return Run(program, [*settings, f"train.batch_size={batch}", "train.epochs=1"]).cost


def side_by_side(program, settings):
    """Returns the mean seconds of two independent runs on two cores at the same time."""
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        runs = pool.map(lambda core: Run(program, settings, cores=[core]), CORES[:2])
        return statistics.mean(run.seconds for run in runs)


def row(*cells):
    print("| " + " | ".join(cells) + " |", flush=True)


def heading(*cells):
    row(*cells)
    print("|---" * len(cells) + "|")


def show(name, nodes, runs, one, real=True, predicted=None):
    target = min(run.best for run in runs + one)
    one_time, run_time = (statistics.median(run.seconds_to(target) for run in r)
                          for r in (one, runs))
    row(f"`{name}`", f"{nodes}" if real else f"{nodes} simulated",
        f"{median(runs, 'seconds'):.2f}", f"{predicted:.2f}" if predicted else "",
        f"{median(one, 'seconds') / median(runs, 'seconds'):.2f} x",
        f"{run_time:.2f} s, {one_time / run_time:.2f} x",
        *(f"{median(runs, field):.1f}" if real else "" for field in ("whole", "cpu", "stolen")),
        f"{median(runs, 'megabytes'):.0f}", f"{runs[0].metric} {abs(median(runs, 'best')):.4f}")


def compare(name, settings, arguments):
    """Prints the table's rows for a model, and yields a message for each check that fails."""
    program, size = arguments.program, arguments.size
    real = {nodes: [] for nodes in {"usual": (1, 2, 4), "long": (1,)}.get(size, (1, 2))}
    paired_times = []
    for nodes in real if any(s.startswith("data.cache") for s in settings) else ():
        Run(program, [*settings, "train.epochs=1"], nodes)  # fills the data cache
    for _ in range(1 if size == "long" else arguments.runs):
        for nodes, runs in real.items():
            runs.append(Run(program, settings, nodes))
        if 2 in real:
            paired_times.append(side_by_side(program, settings))
    one = real[1]
    for nodes, runs in real.items():
        predicted = None
        if nodes == 2:
            paired = statistics.median(paired_times)
            row(f"`{name}`", "1, beside another run", f"{paired:.2f}", *[""] * 8)
            cost = cost_per_example(nodes, program, settings, one) * paired / median(one, "seconds")
            predicted = Run(program, settings + LOOPBACK, nodes, cost=cost).seconds
            ratio = predicted / median(runs, "seconds")
            undisturbed = statistics.median(run.seconds - run.stolen for run in runs)
            if max(ratio, undisturbed / predicted) > arguments.most:
                yield f"{name}: 2 simulated nodes take {ratio:.2f} times as long as real ones"
        show(name, nodes, runs, one, predicted=predicted)
    simulated_nodes = {"usual": (64, 16, 4), "long": (16,)}.get(size, ())
    costs = {nodes: cost_per_example(nodes, program, settings, one) for nodes in simulated_nodes}
    with concurrent.futures.ThreadPoolExecutor(len(CORES)) as pool:  # their time is virtual
        runs = {n: pool.submit(Run, program, settings, n, cost=cost) for n, cost in costs.items()}
    for nodes in sorted(runs):
        show(name, nodes, [runs[nodes].result()], one, real=False)
    for scheme in OTHER_SCHEMES if size == "usual" else ():
        if scheme == real[2][0].scheme:
            continue
        try:
            # The timeout comes from a run just before, because the machine's speed drifts.
            Run(program, [*settings, f"sync.scheme={scheme}"], 2,
                timeout=Run(program, settings, 2).whole / 1.2)
            yield f"{name}: {scheme} is faster than {real[2][0].scheme}, which is the default"
        except subprocess.TimeoutExpired:
            pass


def compare_cpu(jobs, arguments):
    """Compares the CPU time of four processes with that of one. In a case with `epochs`, only that
    many epochs of training count: a run of one epoch is subtracted from a longer run."""
    def case(name, settings, workers, distributed=(), epochs=None):
        def measure(args, *layout):
            if not epochs:
                return Run(jobs.program, args, *layout)
            args = [*args, "train.evaluate_every=0"]
            long, short = (Run(jobs.program, [*args, f"train.epochs={e}"], *layout)
                           for e in (epochs + 1, 1))
            long.cpu -= short.cpu
            return long
        if name.split("`")[1] not in arguments.only.split(","):
            return
        sides = list(zip(*((measure(settings, 1, workers), measure([*settings, *distributed], 4))
                           for _ in range(arguments.runs))))
        one, four = (median(side, "cpu") for side in sides)
        row(name, f"1 x {workers}", f"{one:.2f}", f"{four:.2f}", f"{four / one:.2f}",
            sides[0][0].metric + ",".join(f" {abs(median(side, 'best')):.4f}" for side in sides))

    heading("job", "against", "its CPU s", "CPU s of 4 x 1", "times", "quality of both")
    case("`mf`, ml-1m", [f"data.train={jobs.unpacked('ml-1m/ratings.tsv.zst')}",
                         "data.kind=ratings", "data.fold_column=4", "data.test_fold=5",
                         f"data.cache={jobs.folder}/packed", "model.dim=32",
                         "train.epochs=20"], 4)
    for negatives in (200, 1000):
        case(f"`kge`, {negatives} negatives",
             [*jobs.kge("usual"), f"model.negatives={negatives}"], 4)
    case("`linear`, 1 M x 1 M", ["model.kind=linear"], 1, epochs=30)
    case("`linear`, a9a", ["model.kind=linear", f"data.train={jobs.unpacked('a9a/a9a.zst')}",
                           f"data.test={jobs.unpacked('a9a/a9a.t.zst')}"], 1, epochs=40)
    net = [*jobs.dense("usual"), "train.epochs=3"]
    for scheme in ("merge", "local(8)", "allreduce"):
        case(f"`dense`, `{scheme}`", net, 4, [f"sync.scheme={scheme}"])
    for scheme in ("local(8)", "allreduce"):
        case(f"`dense`, `{scheme}`, steps of 64", net, 4,
             [f"sync.scheme={scheme}", "train.scaling=none", "train.learning_rate=0.4"])


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", default=f"{ROOT}/build/hemiola")
    parser.add_argument("--data", default=f"{ROOT}/../shared/data")
    parser.add_argument("--only")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--most", type=float)
    for size in ("two", "short", "long", "cpu"):
        parser.add_argument(f"--{size}", dest="size", action="store_const", const=size,
                            default="usual")
    arguments = parser.parse_args()
    short = arguments.size == "short"
    arguments.only = arguments.only or ("mf,linear" if short else ",".join(MODELS))
    if not set(arguments.only.split(",")) <= set(MODELS):
        parser.error(f"the models are {', '.join(MODELS)}")
    arguments.most = arguments.most or (1.5 if short else 1.2)
    with tempfile.TemporaryDirectory() as folder:
        jobs = Jobs(arguments.program, os.path.abspath(arguments.data), folder)
        if arguments.size == "cpu":
            return compare_cpu(jobs, arguments)
        heading("model", "nodes", "seconds", "predicted", "faster", "same quality",
                "whole program, s", "CPU s", "stolen s", "MB sent", "best quality")
        failures = [line for name in arguments.only.split(",")
                    for line in compare(name, getattr(jobs, name)(arguments.size), arguments)]
    return "\n".join(failures) or None


if __name__ == "__main__":
    sys.exit(main())
