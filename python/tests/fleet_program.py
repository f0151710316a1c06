"""The job of fleets.py: `fleet_program.py MODE NOTES [EPOCHS]`. It trains until told to finish.

Only the test's notes are in the folder NOTES, which all machines see.
"""

import os
import socket
import sys
import time
from pathlib import Path

import hemiola
import numpy as np
from hemiola._runtime.fingerprints import Fingerprint

STEPS, MICRO_BATCHES = 2, 6
IDS = np.random.default_rng(0).integers(50, size=120)
PLAINTEXT = b"what only nodes may read"


def note(name, value):
    with open(Path(sys.argv[2], name), "a") as file:
        print(value, file=file)


def work():
    time.sleep(0 if sys.argv[3:] else 2 if Path("slow").exists() else 0.03)


def hold_if_asked():
    while Path(sys.argv[2], "hold").exists():
        note("held", socket.gethostname())
        work()


def epochs(run):
    trained = run.state("trained", {"epochs": 0})
    for epoch in run.epochs():
        yield epoch
        trained["epochs"] = epoch + 1
        run.sum(np.frombuffer(PLAINTEXT * 100) * (run.id == 0))
        note(f"epochs-{socket.gethostname()}", epoch + 1)
        note("processes", f"{os.getpid()},{epoch + 1}")
        if run.sum(int(sys.argv[3:] == [str(epoch + 1)] or Path(sys.argv[2], "finish").exists())):
            break
    note("trained", trained["epochs"])


def exact_steps():
    run = hemiola.join(resume="start" if Path(sys.argv[2], "has_start").exists() else None)
    while Path("preparing").exists():
        work()
    if Path("fails_to_load").exists():
        os.kill(os.getpid(), int(Path("fails_to_load").read_text()))
        raise OSError("no data")
    weights = np.arange(1000, dtype=np.float32)
    run._require_same([Fingerprint("example", "example 0", Path("other_data").exists())])
    if Path(sys.argv[2], "large_state").exists():
        run.state("best", {"weights": np.ones(2_000_000, np.float32)})

    def load(view):
        work()
        np.copyto(weights, np.frombuffer(view, np.float32))

    exact = run._exact_steps([("weights", weights.size, True)], save=lambda: [weights], load=load,
                             identity=f"vocabulary = {Path('other_model').exists()}")
    model = run.state("model", {"weights": weights.copy()})
    for _ in epochs(run):
        for step in exact.steps(STEPS):
            for index in exact.micro_batches(MICRO_BATCHES):
                if step == 0:
                    hold_if_asked()
                work()
                gradient = weights % (index + 2) + 1  # it never forgets a wrong step
                if factor := Path("fault").exists() and Path("fault").read_text():
                    gradient *= float(factor)
                exact.contribute([gradient], 1)
            weights += exact.result(0)
            while Path("stalls").exists():
                work()
        if Path(sys.argv[2], "evaluates").exists():
            list(run.blocks(2, 1))
    model["weights"] = weights
    run.save("model.safetensors")


def tables():
    run = hemiola.join()
    counts = run.table("counts", rows=50, dim=1, exactly_once=True)
    for _ in epochs(run):
        for block in run.blocks(len(IDS), size=10):
            counts.push(IDS[block], np.ones((10, 1), np.float32))
            run.step()
            work()


def large_table():
    run = hemiola.join()
    run.table("rows", rows=10_000, dim=10_000)  # 400 MB
    for _ in epochs(run):
        work()


def pytorch():
    import hemiola.torch
    import torch
    from torch import nn

    torch.manual_seed(0)
    data = torch.utils.data.TensorDataset(torch.randn(STEPS * MICRO_BATCHES * 4, 3))
    model = nn.Sequential(nn.Linear(3, 64), nn.BatchNorm1d(64), nn.Dropout(), nn.Linear(64, 3))
    optimizer = torch.optim.AdamW(model.parameters())
    run = hemiola.torch.join(model, optimizer)
    loader = run.loader(data, batch_size=MICRO_BATCHES * 4, micro_batch_size=4)
    for _ in epochs(run):
        for step in loader:
            for (x,) in step:
                nn.functional.mse_loss(model(x), x).backward()
                work()
            optimizer.step()
            optimizer.zero_grad()
    run.save("model.safetensors")


if __name__ == "__main__":
    note("starts", socket.gethostname())
    assert not Path("broken").exists()
    if Path("local.py").exists():
        sys.path.append(os.getcwd())
        __import__("local")
    while Path("loading").exists():
        work()
    {mode.__name__: mode for mode in (exact_steps, tables, large_table, pytorch)}[sys.argv[1]]()
