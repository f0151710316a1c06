#!/usr/bin/env python3
"""Measures the speed and the quality of topic models.

It needs zstd, and `peer` also needs `pip install tomotopy numpy`.

    bench/models/lda.py [--data ../shared/data] [--topics K] [peer] [stale] [cores]

peer    the CPU seconds in which one thread reaches a held-out perplexity on NIPS, against tomotopy
stale   the likelihood on NIPS with 4 processes under ssp(3), against that with one thread
cores   the speedup on 20news of two processes with a core each over one; needs an idle machine
"""
import argparse
import json
import lzma
import os
import pathlib
import secrets
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from compare import ROOT, result  # noqa: E402

ALPHA, BETA, HELD_OUT = 0.1, 0.01, 150
# For each number of topics: the target perplexity, the maximum number of epochs, and the budget.
TARGETS = {100: (1610, 150, "<=1"), 1000: (1298, 60, "<=0.6")}
EVAL_EVERY = 5  # epochs between two evaluations


def split_nips(data):
    """Writes the training and held-out docword files. Returns their tokens and vocabulary size."""
    compressed = data / "nips/docword.nips.txt.zst"
    lines = subprocess.check_output(["zstd", "-dc", compressed]).splitlines()
    bags, words = [[] for _ in range(int(lines[0]))], int(lines[1])
    for line in lines[3:]:
        document, word, count = map(int, line.split())
        bags[document - 1].append((word, count))
    for name, part in (("nips", bags[HELD_OUT:]), ("held", bags[:HELD_OUT])):
        rows = [f"{d} {w} {n}\n" for d, bag in enumerate(part, 1) for w, n in bag]
        pathlib.Path(name).write_text(f"{len(part)}\n{words}\n{len(rows)}\n" + "".join(rows))
    tokens = [[w - 1 for w, n in bag for _ in range(n)] for bag in bags]
    return tokens[HELD_OUT:], tokens[:HELD_OUT], words


def command(topics, epochs, *more):
    return [ROOT / "build/hemiola", "train", "job.toml", "--out=out", "--quiet", "--workers=1",
            "model.kind=lda", f"model.topics={topics}", f"train.epochs={epochs}",
            "train.evaluate_every=0", "train.save=false", "checkpoint.every=none", *more]


def take_summary():
    """Returns the summary of the last run, and removes its folder for the next run."""
    text = pathlib.Path("out/summary.json").read_text()
    shutil.rmtree("out")
    return json.loads(text)


def on_nips(topics, epochs, *more):
    subprocess.run(command(topics, epochs, "data.train=nips", "data.test=held",
                           f"model.alpha={ALPHA}", f"model.beta={BETA}", *more), check=True)
    return take_summary()


def tomotopy_seconds(target, topics, train, test, words):
    """Returns the CPU seconds that tomotopy samples until it reaches the target perplexity."""
    os.environ["OPENBLAS_NUM_THREADS"] = "1"
    import numpy as np
    import tomotopy

    model = tomotopy.LDAModel(k=topics, alpha=ALPHA, eta=BETA, seed=1)
    model.optim_interval = 0
    for document in train:
        model.add_doc([str(w) for w in document])
    model.train(0, workers=1)
    used = [int(w) for w in model.used_vocabs]

    def perplexity():
        word_probs = np.full((words, topics), BETA, np.float32)
        word_probs[used] = np.array([model.get_topic_word_dist(k, False)
                                     for k in range(topics)]).T
        word_probs /= word_probs.sum(0, dtype=np.float64)
        logs = []
        for document in test:
            seen, counts = np.unique(document[::2], return_counts=True)
            rows, counts = word_probs[seen], counts.astype(np.float32)
            shares = np.ones(topics, np.float32)
            for _ in range(50):
                shares = shares * (counts / (rows @ shares) @ rows) + ALPHA
            logs.extend(np.log(word_probs[document[1::2]] @ shares / shares.sum()))
        return np.exp(-np.mean(logs, dtype=np.float64))

    seconds = 0
    for epochs in range(EVAL_EVERY, 1000, EVAL_EVERY):
        start = time.process_time()
        model.train(EVAL_EVERY, workers=1)
        seconds += time.process_time() - start
        if perplexity() <= target:
            print(f"  tomotopy {tomotopy.__version__}: {epochs} epochs, {seconds:.1f} s")
            return seconds
    sys.exit(f"tomotopy did not reach {target}")


def peer(data, topics):
    target, max_epochs, budget = TARGETS[topics]
    nips = split_nips(data)
    curve = on_nips(topics, max_epochs,
                    f"train.evaluate_every={EVAL_EVERY}")["epochs"][EVAL_EVERY - 1::EVAL_EVERY]
    reached = [e["epoch"] for e in curve if e["metrics"]["perplexity"] <= target]
    if not reached:
        sys.exit(f"hemiola did not reach {target} in {max_epochs} epochs")
    # Time the same run without intermediate evaluations. The time includes reading the file.
    start = sum(os.times()[2:4])
    assert on_nips(topics, reached[0])["final"]["metrics"]["perplexity"] <= target
    seconds = sum(os.times()[2:4]) - start
    print(f"{topics} topics to {target}\n  hemiola: {reached[0]} epochs, {seconds:.1f} s")
    ratio = seconds / tomotopy_seconds(target, topics, *nips)
    return result(f"lda_time_{topics}", ratio, "x", budget)


def stale(data, topics):
    split_nips(data)
    one, four = (on_nips(topics, 100, *more)["final"]["metrics"]
                 for more in ([], ["--nodes=4", "sync.scheme=ssp(3)"]))
    print(f"one thread: {one}\n4 nodes: {four}")
    return result(f"lda_ssp_{topics}", four["log_loss"] / one["log_loss"], "x", "0.995..1.005")


def on_cores(topics, nodes):
    """Trains with one core for each node, and returns the seconds that the training took."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    arguments = command(topics, 40, "data.train=20news")
    # As under torchrun, each node has a task of its own, which can be pinned.
    job = {"WORLD_SIZE": str(nodes), "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port - 1),
           "HEMIOLA_TOKEN": secrets.token_hex()}
    runs = [subprocess.Popen(["taskset", "-c", str(core), *arguments],
                             env={**os.environ, **job, "RANK": str(n)} if nodes > 1 else None)
            for n, core in enumerate(sorted(os.sched_getaffinity(0))[:nodes])]
    if any([run.wait() for run in runs]):
        sys.exit("a node failed")
    run = take_summary()
    print(f"  {nodes} x 1: {run['seconds']:.2f} s, {run['cpu_seconds']:.2f} s of CPU, "
          f"{run['bytes_sent'] / 1e6:.0f} MB sent, {run['final']['metrics']}")
    return run["seconds"]


def cores(data, topics):
    if len(os.sched_getaffinity(0)) < 2:
        sys.exit("this needs two cores")
    compressed = (data / "20news/docword.20news.txt.xz").read_bytes()
    pathlib.Path("20news").write_bytes(lzma.decompress(compressed))
    gain = statistics.median(on_cores(topics, 1) / on_cores(topics, 2) for _ in range(3))
    return result(f"lda_two_cores_{topics}", gain, "x", ">=1.5")


def main():
    parts = {"peer": (peer, TARGETS), "stale": (stale, [100]), "cores": (cores, [100])}
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--data", type=pathlib.Path, default=ROOT / "../shared/data")
    parser.add_argument("--topics", type=int, choices=TARGETS)
    parser.add_argument("parts", nargs="*", default=list(parts))
    args = parser.parse_args()
    if not set(args.parts) <= set(parts):
        parser.error("the parts are " + ", ".join(parts))
    data = args.data.resolve()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        pathlib.Path("job.toml").touch()
        passed = [part(data, topics) for part, default_topics in map(parts.get, args.parts)
                for topics in ([args.topics] if args.topics else default_topics)]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
