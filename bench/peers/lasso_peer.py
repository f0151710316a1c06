#!/usr/bin/env python3
"""Does `lasso` find the exact solution, and at what cost beside scikit-learn?

usage: bench/peers/lasso_peer.py [--program build/hemiola]      needs: pip install scikit-learn

20,000 examples of 5,000 dense normal features; 100 true weights, a third of which have a twin with
correlation 0.9; noise 0.1; penalty 5e-3. Needs 3 GB of memory and 2.5 GB in the temporary folder.

scikit-learn's CPU is that of fit() with its defaults, on one thread, on columns in memory. Ours is
that of all processes of the command. The first run also parses the text and packs it.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import numpy as np
from sklearn.linear_model import Lasso
from threadpoolctl import threadpool_limits

sys.path.append(str(Path(__file__).resolve().parents[1]))
from compare import ROOT, within  # noqa: E402

EXAMPLES, FEATURES, TRUE, L1 = 20_000, 5_000, 100, 5e-3


def make(path):
    """Writes the examples with two decimals, and returns just those."""
    random = np.random.default_rng(1)
    x = random.standard_normal((FEATURES, EXAMPLES)).T
    true, twins = np.split(random.permutation(FEATURES)[:TRUE + TRUE // 3], [TRUE])
    x[:, twins] = 0.9 * x[:, true[:len(twins)]] + 0.19 ** 0.5 * x[:, twins]
    x.round(2, out=x)
    weights = random.uniform(0.5, 1.5, TRUE) * random.choice([-1, 1], TRUE)
    y = x[:, true] @ weights + 0.1 * random.standard_normal(EXAMPLES)
    spelled = np.array([f"{v / 100:05.2f}" for v in range(-999, 1000)], "S5")
    line = np.array([(f"{j + 1:5}:", "") for j in range(FEATURES)], "S6, S5")
    with open(path, "wb") as file:
        for row, label in zip(x, y):
            line["f1"] = spelled[np.rint(row * 100).astype(int) + 999]
            file.write(b"%.9g%s\n" % (label, line.tobytes()))
    return x, y


def ours(program, folder, nodes):
    """Weights, bias, CPU seconds."""
    before = sum(os.times()[2:4])
    subprocess.run([program, "train", "job.toml", f"--nodes={nodes}", "--workers=1", "--quiet"],
                   cwd=folder, check=True)
    cpu = sum(os.times()[2:4]) - before
    subprocess.run([program, "export", "job", "--to", "npy"], cwd=folder, check=True,
                   stdout=subprocess.DEVNULL)
    rows = np.load(folder / "runs/job/latest/export/weights.npy").ravel().astype(float)
    return rows[:-1], rows[-1], cpu


def results(program, folder):
    x, y = make(folder / "data.libsvm")
    (folder / "job.toml").write_text('[data]\ntrain = "data.libsvm"\nhold_out = 0\n'
                                     f'[model]\nkind = "lasso"\nl1 = {L1}\n')

    def objective(weights, bias):
        return np.mean((y - x @ weights - bias) ** 2) / 2 + L1 * np.abs(weights).sum()

    start = time.process_time()
    peer = Lasso(L1, warm_start=True).fit(x, y)
    peer_cpu = time.process_time() - start
    usual, kept = objective(peer.coef_, peer.intercept_), np.count_nonzero(peer.coef_)
    exact = peer.set_params(tol=1e-12).fit(x, y)
    least = objective(exact.coef_, exact.intercept_)
    print(f"the exact solution has {np.count_nonzero(exact.coef_)} weights; scikit-learn has "
          f"{kept} after {peer_cpu:.2f} CPU s, its objective {usual / least - 1:.1e} above")
    for name, nodes in (("from_text", 1), ("1_node", 1), ("4_nodes", 4)):
        weights, bias, cpu = ours(program, folder, nodes)
        print(f"{name}: {np.count_nonzero(weights)} weights, {cpu:.2f} CPU s")
        yield f"{name}_other_support", np.sum((weights != 0) != (exact.coef_ != 0)), "n", "<=2"
        yield f"{name}_objective_above", objective(weights, bias) / least - 1, "x", "<=1e-6"
        yield f"{name}_cpu", cpu / peer_cpu, "x", "-" if name == "from_text" else "<=3"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=Path, default=ROOT / "build/hemiola")
    program = parser.parse_args().program.resolve()
    missed = False
    with tempfile.TemporaryDirectory() as folder, threadpool_limits(1):
        for name, value, unit, budget in results(program, Path(folder)):
            print(f"RESULT lasso_{name} {value:.3g} {unit} {budget}")
            missed |= not within(value, budget)
    return missed


if __name__ == "__main__":
    sys.exit(main())
