#!/usr/bin/env python3
"""Does a second machine pay? Trains each model on 1, 2 and 4 real nodes and on 4, 16 and 64
simulated ones, and prints the table of docs/reference/results.md.

    bench/scaling/second_machine.py [--only mf,kge] [--runs 5]
    bench/scaling/second_machine.py --two      only 1 and 2 nodes
    bench/scaling/second_machine.py --short    generated data, 1 and 2 nodes
    bench/scaling/second_machine.py --long     a minute of work for one node, and 16 simulated ones
    bench/scaling/second_machine.py --cpu      the CPU of 4 processes against that of one

A real node is a process on a core of its own, as far as there are cores; nodes talk by TCP.
Simulated nodes have 10 Gbit/s and 50 us. Seconds are those of training, without reading and
measuring. "Same quality" is the best that both runs reach; between epochs it is interpolated.
Cores of a machine may slow each other, so the prediction starts from a run beside another run.
The host of a virtual machine takes cores away, most of all from nodes that wait for each other.
The kernel counts that time. The table names it, and a prediction may be too low by as much.

The bench fails if 2 simulated nodes and 2 real ones differ by more than the factor --most, or if
another scheme is a fifth faster on 2 nodes than the one that the program takes.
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
RIVALS = ["merge", "local(8)", "async"]


class Jobs:
    """The settings of each job. Data are unpacked or generated when they are first needed."""

    def __init__(self, program, data, folder):
        self.program, self.data, self.folder = program, data, folder

    def unpacked(self, path, pipe="cat"):
        if not os.path.exists(f"{self.data}/{path}"):
            sys.exit(f"{self.data}/{path} is missing; name its folder by --data, or take --short")
        to = f"{self.folder}/{os.path.basename(path)}.txt"
        tool = "bzip2" if path.endswith("bz2") else "zstd"
        subprocess.run(f"{tool} -dc '{self.data}/{path}' | {pipe} > {to}", shell=True, check=True)
        return to

    def made(self, name, examples):
        to = f"{self.folder}/{name}"
        subprocess.run([self.program, "data", name, "--examples", examples, "--out", to],
                       check=True, stdout=subprocess.DEVNULL)
        return [f"data.train={to}/train.txt", f"data.test={to}/test.txt",
                f"data.cache={self.folder}/packed"]

    def mf(self, size):
        data = (["data.examples=100000000", "data.users=500000", "data.items=20000",
                 "data.test_share=0.01"] if size == "long" else
                [*self.made("ratings", "2e6" if size == "short" else "1e7"), "data.kind=ratings"])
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
                [*self.made("clicks", "5e5" if size == "short" else "3e6"), "data.kind=libsvm"])
        return [*data, "model.kind=linear", "train.epochs=8"]

    def word2vec(self, size):
        megabytes, epochs = (100, 5) if size == "long" else (30, 3)
        # Lines, so that some can be held out.
        text = self.unpacked("wiki100m/wiki100m.bz2", f"head -c {megabytes}MB | fold -s -w 1000")
        return ["data.kind=text", f"data.train={text}", "model.kind=word2vec",
                "data.hold_out=0.02", f"train.epochs={epochs}"]

    def dense(self, size):
        more = (["model.filters=16,32", "model.hidden=128", "train.learning_rate=0.03"]
                if size == "long" else ["model.hidden=256,128", "train.learning_rate=0.1"])
        return ["data.kind=images", f"data.train={self.data}/mnist/train-images-idx3-ubyte.gz",
                f"data.test={self.data}/mnist/t10k-images-idx3-ubyte.gz", "model.kind=dense",
                "train.epochs=8", *more]


def stolen():
    """Seconds for which the host has taken the first two cores away."""
    with open("/proc/stat", encoding="ascii") as file:
        lines = {words[0]: words for words in map(str.split, file)}
    return sum(int(lines[f"cpu{core}"][8]) for core in CORES[:2]) / os.sysconf("SC_CLK_TCK")


class Run:
    """One run of the program. `cost`: it is simulated, and an example takes so many seconds."""

    def __init__(self, program, settings, nodes=1, workers=1, cost=None, patience=None,
                 cores=CORES):
        with tempfile.TemporaryDirectory() as out:
            command = self.command(program, out, settings, workers)
            if cost:
                command[1] = "sim"
                command += ["--nodes", str(nodes), "--cost-per-example", f"{1e9 * cost:.2f}ns"]
            before, begun = resource.getrusage(resource.RUSAGE_CHILDREN), time.time()
            self.stolen = -stolen()
            processes = self.start(command, out, 1 if cost else nodes,
                                   cores if workers == 1 and not cost else [])
            try:
                if any(process.wait(patience) for process in processes):
                    sys.exit(f"this failed: {' '.join(command)}")
            finally:
                for process in processes:
                    process.kill()
                for process in processes:
                    process.wait()
            self.whole = time.time() - begun
            self.stolen += stolen()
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
    def start(command, out, nodes, cores):
        places = [{}]
        if nodes > 1:
            with tempfile.NamedTemporaryFile("w", dir=out, delete=False) as secret:
                secret.write(os.urandom(16).hex())
            command = [*command, f"cluster.secret_file={secret.name}"]
            with socket.create_server(("127.0.0.1", 0)) as free:
                port = str(free.getsockname()[1])
            places = [{"RANK": str(rank), "WORLD_SIZE": str(nodes), "MASTER_ADDR": "127.0.0.1",
                       "MASTER_PORT": port} for rank in range(nodes)]
        pins = [["taskset", "-c", str(core)] for core in cores]
        return [subprocess.Popen([*(pins[rank] if nodes <= len(cores) else []), *command,
                                  "--quiet"], env={**os.environ, **place})
                for rank, place in enumerate(places)]

    def seconds_to(self, wanted):
        spent, last = 0, None
        for seconds, quality in self.curve:
            if quality >= wanted:
                return spent + seconds * (1 if last is None else (wanted - last) / (quality - last))
            spent, last = spent + seconds, quality
        raise ValueError(f"the run never reaches {wanted}")


def median(runs, what):
    return statistics.median(getattr(run, what) for run in runs)


def cost_on(nodes, program, settings, one):
    """Seconds for an example. Several nodes may take smaller steps, in which it costs more."""
    if not {"model.kind=kge", "model.kind=dense"} & set(settings):
        return median(one, "cost")
    with tempfile.TemporaryDirectory() as out:
        command = [program, "sim", *Run.command(program, out, settings)[2:], "--nodes", str(nodes),
                   "--cost-per-example", "1us"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            said = next(line for line in process.stdout if "takes steps of" in line)
            process.kill()
    batch = re.search(r"steps of (\d+)", said)[1]
    return Run(program, [*settings, f"train.batch_size={batch}", "train.epochs=1"]).cost


def side_by_side(program, settings):
    """Seconds of two runs that share nothing but the machine."""
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        runs = pool.map(lambda core: Run(program, settings, cores=[core]), CORES[:2])
        return statistics.mean(run.seconds for run in runs)


def row(*cells):
    print("| " + " | ".join(cells) + " |", flush=True)


def heading(*cells):
    row(*cells)
    print("|---" * len(cells) + "|")


def show(name, nodes, runs, one, real=True, predicted=None):
    wanted = min(run.best for run in runs + one)
    alone, there = (statistics.median(run.seconds_to(wanted) for run in r) for r in (one, runs))
    row(f"`{name}`", f"{nodes}" if real else f"{nodes} simulated",
        f"{median(runs, 'seconds'):.2f}", f"{predicted:.2f}" if predicted else "",
        f"{median(one, 'seconds') / median(runs, 'seconds'):.2f} x",
        f"{there:.2f} s, {alone / there:.2f} x",
        *(f"{median(runs, what):.1f}" if real else "" for what in ("whole", "cpu", "stolen")),
        f"{median(runs, 'megabytes'):.0f}", f"{runs[0].metric} {abs(median(runs, 'best')):.4f}")


def compare(name, settings, arguments):
    """Prints the rows of a model. Yields what is wrong."""
    program, size = arguments.program, arguments.size
    real = {nodes: [] for nodes in {"usual": (1, 2, 4), "long": (1,)}.get(size, (1, 2))}
    crowded = []
    for nodes in real if any(s.startswith("data.cache") for s in settings) else ():
        Run(program, [*settings, "train.epochs=1"], nodes)  # fills the data cache
    for _ in range(1 if size == "long" else arguments.runs):
        for nodes, runs in real.items():
            runs.append(Run(program, settings, nodes))
        if 2 in real:
            crowded.append(side_by_side(program, settings))
    one = real[1]
    for nodes, runs in real.items():
        predicted = None
        if nodes == 2:
            beside = statistics.median(crowded)
            row(f"`{name}`", "1, beside another run", f"{beside:.2f}", *[""] * 8)
            cost = cost_on(nodes, program, settings, one) * beside / median(one, "seconds")
            predicted = Run(program, settings + LOOPBACK, nodes, cost=cost).seconds
            off = predicted / median(runs, "seconds")
            undisturbed = statistics.median(run.seconds - run.stolen for run in runs)
            if max(off, undisturbed / predicted) > arguments.most:
                yield f"{name}: 2 simulated nodes take {off:.2f} times as long as real ones"
        show(name, nodes, runs, one, predicted=predicted)
    many = {"usual": (64, 16, 4), "long": (16,)}.get(size, ())
    costs = {nodes: cost_on(nodes, program, settings, one) for nodes in many}
    with concurrent.futures.ThreadPoolExecutor(len(CORES)) as pool:  # their time is virtual
        runs = {n: pool.submit(Run, program, settings, n, cost=cost) for n, cost in costs.items()}
    for nodes in sorted(runs):
        show(name, nodes, [runs[nodes].result()], one, real=False)
    for scheme in RIVALS if size == "usual" else ():
        if scheme == real[2][0].scheme:
            continue
        try:
            # Against a run just before it, since the machine's speed changes.
            Run(program, [*settings, f"sync.scheme={scheme}"], 2,
                patience=Run(program, settings, 2).whole / 1.2)
            yield f"{name}: {scheme} is faster than {real[2][0].scheme}, which config/sync.cc takes"
        except subprocess.TimeoutExpired:
            pass


def compare_cpu(jobs, arguments):
    """`epochs`: only training counts, as the difference to a run of one epoch."""
    def case(name, settings, workers, apart=(), epochs=None):
        def measure(words, *place):
            if not epochs:
                return Run(jobs.program, words, *place)
            words = [*words, "train.evaluate_every=0"]
            long, short = (Run(jobs.program, [*words, f"train.epochs={e}"], *place)
                           for e in (epochs + 1, 1))
            long.cpu -= short.cpu
            return long
        if name.split("`")[1] not in arguments.only.split(","):
            return
        sides = list(zip(*((measure(settings, 1, workers), measure([*settings, *apart], 4))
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
    arguments.only = arguments.only or ("mf,linear" if short else "mf,kge,linear,word2vec,dense")
    arguments.most = arguments.most or (1.5 if short else 1.2)
    with tempfile.TemporaryDirectory() as folder:
        jobs = Jobs(arguments.program, os.path.abspath(arguments.data), folder)
        if arguments.size == "cpu":
            return compare_cpu(jobs, arguments)
        heading("model", "nodes", "seconds", "predicted", "faster", "same quality",
                "whole program, s", "CPU s", "stolen s", "MB sent", "best quality")
        wrong = [line for name in arguments.only.split(",")
                 for line in compare(name, getattr(jobs, name)(arguments.size), arguments)]
    return "\n".join(wrong) or None


if __name__ == "__main__":
    sys.exit(main())
