#!/usr/bin/env python3
"""The figures of docs/models/lda.md. Needs zstd; `peer` also `pip install tomotopy numpy`.

    bench/models/lda.py [--data ../shared/data] [--topics K] [peer] [stale] [cores]

peer    NIPS, one thread: CPU seconds to a held-out perplexity, against tomotopy's
stale   NIPS: the likelihood on 4 processes under ssp(3), against that of one thread
cores   20news: two processes with a core each against one; needs a quiet machine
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
from compare import ROOT, within  # noqa: E402

ALPHA, BETA, HELD_OUT = 0.1, 0.01, 150
TARGETS = {100: (1610, 150, "<=1"), 1000: (1298, 60, "<=0.6")}  # perplexity, most epochs, budget
LOOK = 5  # epochs between two evaluations


def result(name, value, budget):
    print(f"RESULT {name} {value:.4f} x {budget}", flush=True)
    return within(value, budget)


def split_nips(data):
    """Writes both parts as docword files. Returns their tokens, and the number of words."""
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


def summary():
    """Of the last run, whose folder is then free for the next."""
    text = pathlib.Path("out/summary.json").read_text()
    shutil.rmtree("out")
    return json.loads(text)


def on_nips(topics, epochs, *more):
    subprocess.run(command(topics, epochs, "data.train=nips", "data.test=held",
                           f"model.alpha={ALPHA}", f"model.beta={BETA}", *more), check=True)
    return summary()


def tomotopy_to(target, topics, train, test, words):
    """Epochs, and the CPU seconds of their sampling alone."""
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
        chances = np.full((words, topics), BETA, np.float32)
        chances[used] = np.array([model.get_topic_word_dist(k, False) for k in range(topics)]).T
        chances /= chances.sum(0, dtype=np.float64)
        logs = []
        for document in test:
            seen, counts = np.unique(document[::2], return_counts=True)
            rows, counts = chances[seen], counts.astype(np.float32)
            shares = np.ones(topics, np.float32)
            for _ in range(50):
                shares = shares * (counts / (rows @ shares) @ rows) + ALPHA
            logs.extend(np.log(chances[document[1::2]] @ shares / shares.sum()))
        return np.exp(-np.mean(logs, dtype=np.float64))

    seconds = 0
    for epochs in range(LOOK, 1000, LOOK):
        start = time.process_time()
        model.train(LOOK, workers=1)
        seconds += time.process_time() - start
        if perplexity() <= target:
            print(f"  tomotopy {tomotopy.__version__}: {epochs} epochs, {seconds:.1f} s")
            return seconds
    sys.exit(f"tomotopy did not reach {target}")


def peer(data, topics):
    target, most, budget = TARGETS[topics]
    nips = split_nips(data)
    curve = on_nips(topics, most, f"train.evaluate_every={LOOK}")["epochs"][LOOK - 1::LOOK]
    reached = [e["epoch"] for e in curve if e["metrics"]["perplexity"] <= target]
    if not reached:
        sys.exit(f"hemiola did not reach {target} in {most} epochs")
    # The same run again, without evaluations on the way. Reading the file counts too.
    start = sum(os.times()[2:4])
    assert on_nips(topics, reached[0])["final"]["metrics"]["perplexity"] <= target
    seconds = sum(os.times()[2:4]) - start
    print(f"{topics} topics to {target}\n  hemiola: {reached[0]} epochs, {seconds:.1f} s")
    return result(f"lda_time_{topics}", seconds / tomotopy_to(target, topics, *nips), budget)


def stale(data, topics):
    split_nips(data)
    one, four = (on_nips(topics, 100, *more)["final"]["metrics"]
                 for more in ([], ["--nodes=4", "sync.scheme=ssp(3)"]))
    print(f"one thread: {one}\n4 nodes: {four}")
    return result(f"lda_ssp_{topics}", four["log_loss"] / one["log_loss"], "0.995..1.005")


def on_cores(topics, nodes):
    """Seconds from the start of training to its end."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    words = command(topics, 40, "data.train=20news", "cluster.secret_file=secret")
    meeting = {"WORLD_SIZE": str(nodes), "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port)}
    runs = [subprocess.Popen(["taskset", "-c", str(core), *words],
                             env={**os.environ, **meeting, "RANK": str(n)} if nodes > 1 else None)
            for n, core in enumerate(sorted(os.sched_getaffinity(0))[:nodes])]
    if any([run.wait() for run in runs]):
        sys.exit("a node failed")
    run = summary()
    print(f"  {nodes} x 1: {run['seconds']:.2f} s, {run['cpu_seconds']:.2f} s of CPU, "
          f"{run['bytes_sent'] / 1e6:.0f} MB sent, {run['final']['metrics']}")
    return run["seconds"]


def cores(data, topics):
    if len(os.sched_getaffinity(0)) < 2:
        sys.exit("this needs two cores")
    compressed = (data / "20news/docword.20news.txt.xz").read_bytes()
    pathlib.Path("20news").write_bytes(lzma.decompress(compressed))
    pathlib.Path("secret").touch(0o600)
    pathlib.Path("secret").write_text(secrets.token_hex())
    gain = statistics.median(on_cores(topics, 1) / on_cores(topics, 2) for _ in range(3))
    return result(f"lda_two_cores_{topics}", gain, ">=1.5")


def main():
    parts = {"peer": (peer, TARGETS), "stale": (stale, [100]), "cores": (cores, [100])}
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--data", type=pathlib.Path, default=ROOT / "../shared/data")
    parser.add_argument("--topics", type=int, choices=TARGETS)
    parser.add_argument("parts", nargs="*", default=list(parts))
    asked = parser.parse_args()
    if not set(asked.parts) <= set(parts):
        parser.error("the parts are " + ", ".join(parts))
    data = asked.data.resolve()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        pathlib.Path("job.toml").touch()
        kept = [part(data, topics) for part, usual in map(parts.get, asked.parts)
                for topics in ([asked.topics] if asked.topics else usual)]
    return 0 if all(kept) else 1


if __name__ == "__main__":
    sys.exit(main())
