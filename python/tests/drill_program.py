"""The job of drill.py. It injects the faults of plan.json, and writes its model to result.json."""

import ctypes
import json
import os
import signal
import time
from pathlib import Path

import hemiola
import numpy as np

EPOCHS, STEPS, MICRO_BATCHES = 4, 5, 6
FAULTS = {
    "kill": lambda: os.kill(os.getpid(), signal.SIGKILL),
    "segfault": lambda: ctypes.string_at(0),
    "abort": os.abort,
    "exception": lambda: 1 / 0,
    "hang": lambda: time.sleep(1e6),
    "freeze": lambda: os.kill(os.getpid(), signal.SIGSTOP),
    "failing_restart": lambda: (spoil_next_starts(), FAULTS["kill"]()),
    "full_disk": lambda: os.system("cat /dev/zero > disk/filler 2> /dev/null"),
}


def spoil_next_starts():
    """Only two, because the launcher sets a node aside after three such failures."""
    for number in range(2):
        Path(f"cannot_start-{number}").touch()


class Faults:
    def __init__(self, plan):
        self._plan, self._due = plan, None

    def epochs(self, run):
        trained = run.state("trained", {"epochs": 0})
        for _ in run.epochs():
            if (epoch := trained["epochs"]) == EPOCHS:
                break
            if run.sum(1) < self._plan["nodes"]:  # the last victim has to come back first
                time.sleep(0.1)
                continue
            self._due = next((fault for fault in self._plan["faults"]
                              if (fault["epoch"], fault["node"]) == (epoch, run.id)), None)
            yield epoch
            while self._due:
                self.point()
            trained["epochs"] += 1

    def point(self):
        """A place at which a fault may strike."""
        time.sleep(0.005)  # or one node might take all the work
        if fault := self._due:
            fault["points"] -= 1
            if fault["points"] == 0:
                self._due = None
                if not (marker := Path(f"struck-{fault['epoch']}")).is_symlink():
                    marker.symlink_to(str(os.getpid()))
                    FAULTS[fault["kind"]]()


def exact_steps(faults):
    targets = np.random.default_rng(0).normal(size=(STEPS, MICRO_BATCHES, 4)).astype(np.float32)
    weights = np.zeros(4, np.float32)
    run = hemiola.join()
    exact = run._exact_steps([("weights", 4, True)], save=lambda: [weights],
                             load=lambda view: np.copyto(weights, np.frombuffer(view, np.float32)))
    for _ in faults.epochs(run):
        for step in exact.steps(STEPS):
            for index in exact.micro_batches(MICRO_BATCHES):
                faults.point()
                exact.contribute([weights - targets[step, index]], 1)
            faults.point()
            weights -= np.float32(0.1) * exact.result(0)
    return run, weights.tolist


def exact_table(faults):
    ids = np.random.default_rng(0).integers(50, size=300)
    run = hemiola.join()
    counts = run.table("counts", rows=50, dim=1, exactly_once=True)
    for _ in faults.epochs(run):
        for block in run.blocks(len(ids), size=10):
            for half in np.split(ids[block], 2):
                counts.push(half, np.ones((len(half), 1), np.float32))
                run.step()
                faults.point()
    return run, lambda: counts.pull(np.arange(50)).tolist()


def pytorch(faults):
    import hemiola.torch
    import torch
    from torch import nn

    torch.manual_seed(0)
    data = torch.utils.data.TensorDataset(torch.randn(STEPS * MICRO_BATCHES * 4, 3))
    model = nn.Sequential(nn.Linear(3, 8), nn.BatchNorm1d(8), nn.Dropout(), nn.Linear(8, 3))
    optimizer = torch.optim.AdamW(model.parameters())
    run = hemiola.torch.join(model, optimizer)
    loader = run.loader(data, batch_size=MICRO_BATCHES * 4, micro_batch_size=4)
    for _ in faults.epochs(run):
        for step in loader:
            for (x,) in step:
                nn.functional.mse_loss(model(x), x).backward()
                faults.point()
            faults.point()
            optimizer.step()
            optimizer.zero_grad()
    return run, lambda: [tensor.tolist() for tensor in model.state_dict().values()]


MODES = {mode.__name__: mode for mode in (exact_steps, exact_table, pytorch)}

if __name__ == "__main__":
    if marker := next(Path().glob("cannot_start-*"), None):
        marker.unlink()
        raise RuntimeError("no GPU is available")
    plan = json.loads(Path("plan.json").read_text())
    run, read_model = MODES[plan["mode"]](Faults(plan))
    run.once(lambda: Path("result.json").write_text(json.dumps(read_model())))
