#!/usr/bin/env python3
"""Under ssp(3), does the click model learn as well on several nodes as on one, and outgrow one?

usage: bench/embeddings/quality.py [CASE ...] [--seed N] [--schemes S ...]

It needs a Python with Hemiola and PyTorch. The cases are:

  nodes   The log loss on 200,000 held-out clicks after training on 500,000: on one node, on four,
          and on four of which the leader is killed half way.
  schemes The same log loss on one node, and on four under each of --schemes (diloco and gossip).
  large   Tables that are larger than cluster.memory_mb, so that a single node fails. They train
          on four nodes, resume on five for a short epoch, and must give the same predictions from
          the saved model. This takes 7 GB of memory and 10 GB of disk space.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import hemiola.torch
import numpy as np
import torch
from click_job import ClickModel, predictions_of

# About 1 GB of the limit goes to PyTorch, the cache and messages. With backups each of four nodes
# would have half of the rows, which needs a much larger limit and larger tables.
LARGE_DIM, MEMORY_MB = 512, 1600


def train(folder: Path, nodes: int, *arguments: object, options: tuple[str, ...] = ()) -> dict:
    """Returns the job's result and its summary. All runs are in `folder`."""
    folder.mkdir(exist_ok=True)
    (folder / "result.json").write_text("{}")
    command = [sys.executable, "-m", "hemiola", "run", "-n", nodes, *options, sys.executable,
               Path(__file__).resolve().with_name("click_job.py"), folder, *arguments]
    code = subprocess.run(list(map(str, command)), cwd=folder,
                          env=os.environ | {"OMP_NUM_THREADS": "1"}).returncode
    record = hemiola.runs(folder=folder / "runs")[0]
    return {"exit_code": code, "record": record, **json.loads((folder / "result.json").read_text())}


def compare_nodes(folder: Path, seed: int) -> bool:
    arguments = ("--examples", 500_000, "--seed", seed)
    one = train(folder / "one", 1, *arguments)["log_loss"]
    four = train(folder / "four", 4, *arguments)["log_loss"]
    killed = train(folder / "killed", 4, *arguments, "--kill")
    survived = killed["record"].summary["survived"]
    lost, joined = survived["nodes_lost"], survived["nodes_joined"]
    print(f"log loss: {one:.5f} on one node, {four:.5f} on four, {killed['log_loss']:.5f} on four "
          f"of which {lost} failed and {joined} joined")
    ratios = {"four_nodes": four / one, "four_nodes_with_kill": killed["log_loss"] / one}
    for name, ratio in ratios.items():
        print(f"RESULT click_log_loss_{name} {ratio:.4f} ratio 0.995..1.005")
    return lost == joined == 1 and all(abs(ratio - 1) <= 0.005 for ratio in ratios.values())


def compare_schemes(folder: Path, seed: int, schemes: list[str]) -> bool:
    arguments = ("--examples", 500_000, "--seed", seed)
    one = train(folder / "reference", 1, *arguments)["log_loss"]
    for scheme in schemes:
        four = train(folder / scheme, 4, *arguments, options=(f"sync.scheme={scheme}",))
        if four["exit_code"] != 0:
            return False
        print(f"log loss: {one:.5f} on one node, {four['log_loss']:.5f} on four under {scheme}")
        print(f"RESULT click_log_loss_{scheme} {four['log_loss'] / one:.4f} ratio -")
    return True


def has_run_out_of_memory(events: Path) -> bool:
    return any(event["event"] == "run_failed" and event["code"] == "out_of_memory"
               for event in map(json.loads, events.read_text().splitlines()))


def outgrow_a_node(folder: Path, seed: int) -> bool:
    common = ("--held-out", 4096, "--dim", LARGE_DIM, "--seed", seed)
    limits = (f"cluster.memory_mb={MEMORY_MB}", "sync.cache_mb=64", "sync.copies=1")
    events = folder / "alone.jsonl"
    one = train(folder / "alone", 1, *common, "--examples", 72_000,
                options=(*limits, "--events", str(events)))
    if not has_run_out_of_memory(events):
        print("The single node should have failed with the error out_of_memory, but has not.")
        return False
    four = train(folder / "large", 4, *common, "--examples", 72_000, options=limits)
    if four["exit_code"] != 0:
        return False
    five = train(folder / "large", 5, *common, "--examples", 5000, "--epochs", 2,
                 options=(*limits, "--resume"))
    model = ClickModel(LARGE_DIM)
    hemiola.torch.load_model(model, five["record"].path)
    difference = np.abs(predictions_of(model) - np.load(folder / "large/predictions.npy")).max()
    megabytes = four["rows"] * 2 * LARGE_DIM * 4 / 1e6  # with AdaGrad's sums
    print(f"{four['rows']} rows take {megabytes:.0f} MB, and a node may use {MEMORY_MB}; exit "
          f"codes: {one['exit_code']} on one node, {four['exit_code']} on four, "
          f"{five['exit_code']} on five, which has {five['rows']} rows")
    print(f"RESULT click_tables_over_node_memory {megabytes / MEMORY_MB:.2f} ratio >=1")
    print(f"RESULT click_export_difference {difference:g} logit <=0")
    return five["exit_code"] == 0 and megabytes > MEMORY_MB and difference == 0


def main() -> int:
    cases = {"nodes": compare_nodes, "large": outgrow_a_node,
             "schemes": lambda folder, seed: compare_schemes(folder, seed, arguments.schemes)}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("cases", nargs="*", metavar="CASE", help=" or ".join(cases))
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--schemes", nargs="+", default=["diloco", "gossip"], metavar="S")
    arguments = parser.parse_args()
    if not set(arguments.cases) <= set(cases):
        parser.error(f"the cases are {', '.join(cases)}")
    torch.set_num_threads(1)  # as in the jobs, so that the predictions round alike
    with tempfile.TemporaryDirectory() as folder:
        passed = [cases[name](Path(folder), arguments.seed) for name in arguments.cases or cases]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
