#!/usr/bin/env python3
"""Does `lasso` find the exact solution, and at what cost compared with scikit-learn?

usage: bench/peers/lasso_peer.py [--program build/hemiola]      needs: pip install scikit-learn

The data are 20,000 examples of 5,000 dense, normally distributed features. 100 features have a
nonzero true weight, and a third of those have a correlation of 0.9 with another feature. The noise
is 0.1 and the penalty 5e-3. The script needs 3 GB of memory and 2.5 GB in the temporary folder.

scikit-learn's CPU time is that of fit() with its defaults, on one thread, on columns in memory.
Ours is that of all processes of the command. The first run also parses the text and caches it.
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
from compare import ROOT, result  # noqa: E402

EXAMPLES, FEATURES, SUPPORT_SIZE, L1 = 20_000, 5_000, 100, 5e-3


def write_examples(path):
    """Writes examples whose features are rounded to two decimals, and returns the same values."""
    random = np.random.default_rng(1)
    x = random.standard_normal((FEATURES, EXAMPLES)).T
    support, correlated = np.split(
        random.permutation(FEATURES)[:SUPPORT_SIZE + SUPPORT_SIZE // 3], [SUPPORT_SIZE])
    x[:, correlated] = 0.9 * x[:, support[:len(correlated)]] + 0.19 ** 0.5 * x[:, correlated]
    x.round(2, out=x)
    weights = random.uniform(0.5, 1.5, SUPPORT_SIZE) * random.choice([-1, 1], SUPPORT_SIZE)
    y = x[:, support] @ weights + 0.1 * random.standard_normal(EXAMPLES)
    value_texts = np.array([f"{v / 100:05.2f}" for v in range(-999, 1000)], "S5")
    line = np.array([(f"{j + 1:5}:", "") for j in range(FEATURES)], "S6, S5")
    with open(path, "wb") as file:
        for row, label in zip(x, y):
            line["f1"] = value_texts[np.rint(row * 100).astype(int) + 999]
            file.write(b"%.9g%s\n" % (label, line.tobytes()))
    return x, y


def run_ours(program, folder, nodes):
    """Trains with Hemiola, and returns the weights, the bias and the CPU seconds."""
    before = sum(os.times()[2:4])
    subprocess.run([program, "train", "job.toml", f"--nodes={nodes}", "--workers=1", "--quiet"],
                   cwd=folder, check=True)
    cpu = sum(os.times()[2:4]) - before
    subprocess.run([program, "export", "job", "--to", "npy"], cwd=folder, check=True,
                   stdout=subprocess.DEVNULL)
    rows = np.load(folder / "runs/job/latest/export/weights.npy").ravel().astype(float)
    return rows[:-1], rows[-1], cpu


def results(program, folder):
    x, y = write_examples(folder / "data.libsvm")
    (folder / "job.toml").write_text('[data]\ntrain = "data.libsvm"\nhold_out = 0\n'
                                     f'[model]\nkind = "lasso"\nl1 = {L1}\n')

    def objective(weights, bias):
        return np.mean((y - x @ weights - bias) ** 2) / 2 + L1 * np.abs(weights).sum()

    start = time.process_time()
    peer = Lasso(L1, warm_start=True).fit(x, y)
    peer_cpu = time.process_time() - start
    peer_loss, peer_nnz = objective(peer.coef_, peer.intercept_), np.count_nonzero(peer.coef_)
    exact = peer.set_params(tol=1e-12).fit(x, y)
    best = objective(exact.coef_, exact.intercept_)
    print(f"the exact solution has {np.count_nonzero(exact.coef_)} weights; scikit-learn has "
          f"{peer_nnz} after {peer_cpu:.2f} CPU s, its objective {peer_loss / best - 1:.1e} above")
    for name, nodes in (("from_text", 1), ("1_node", 1), ("4_nodes", 4)):
        weights, bias, cpu = run_ours(program, folder, nodes)
        print(f"{name}: {np.count_nonzero(weights)} weights, {cpu:.2f} CPU s")
        yield f"{name}_other_support", np.sum((weights != 0) != (exact.coef_ != 0)), "n", "<=2"
        yield f"{name}_objective_above", objective(weights, bias) / best - 1, "x", "<=1e-6"
        yield f"{name}_cpu", cpu / peer_cpu, "x", "-" if name == "from_text" else "<=3"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=Path, default=ROOT / "build/hemiola")
    program = parser.parse_args().program.resolve()
    missed = False
    with tempfile.TemporaryDirectory() as folder, threadpool_limits(1):
        for name, value, unit, budget in results(program, Path(folder)):
            missed |= not result(f"lasso_{name}", value, unit, budget)
    return missed


if __name__ == "__main__":
    sys.exit(main())
