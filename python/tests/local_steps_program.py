"""`local_steps_program.py SCHEME`, which torch_local_steps_test.py runs on several nodes.

Its model has BatchNorm, tied and frozen parameters, and a layer in bfloat16. The leader kills
itself after the warm start, and the others wait until its replacement has joined. Each process that
reaches the end writes what it has seen to result.PID.json.
"""

import json
import os
import signal
import sys
from pathlib import Path

import hemiola.torch
import torch
from jobs import wait_for_join_requests
from torch import nn
from torch_program import hash_of, is_first_at

EPOCHS, STEPS, BATCH = 3, 40, 48


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.first = nn.Sequential(nn.Linear(2, 16), nn.BatchNorm1d(16), nn.ReLU())
        self.second, self.tied = nn.Linear(16, 16), nn.Linear(16, 16)
        self.tied.weight = self.second.weight
        self.half_precision = nn.Linear(16, 2, dtype=torch.bfloat16)
        self.frozen = nn.Parameter(torch.ones(16), requires_grad=False)

    def forward(self, points):
        hidden = self.first(points) * self.frozen
        hidden = hidden + self.tied(self.second(hidden).relu())
        return self.half_precision(hidden.bfloat16()).float()


def main(scheme):
    points = torch.randn(STEPS * BATCH, 2, generator=torch.Generator().manual_seed(0))
    data = torch.utils.data.TensorDataset(points, (points.norm(dim=1) > 1.2).long())
    torch.manual_seed(os.getpid())  # the first weights are those of the leader
    model = Model()
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.02)
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, EPOCHS * STEPS)

    run = hemiola.torch.join(model, optimizer, state=[scheduler], scheme=scheme, seed=1)
    loader = run.loader(data, batch_size=BATCH)
    for _ in run.epochs(EPOCHS):
        model.train()
        for step in loader:
            assert scheduler.last_epoch == step.number
            for x, y in step:
                loss = nn.functional.cross_entropy(model(x), y)
                loss.backward()
                step.record(loss)
            nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            scheduler.step()
            optimizer.zero_grad()
            if step.number == 50 and run.is_leader and is_first_at("killed"):
                os.kill(os.getpid(), signal.SIGKILL)
            if step.number == 70:
                wait_for_join_requests(1)
        model.eval()
        run.log(accuracy=run.mean((model(x).argmax(1) == y).float().mean()
                                  for x, y in run.shard(data)))
        run.checkpoint()
    run.save("model.safetensors")
    result = {"hash": hash_of(model), "steps": scheduler.last_epoch, "history": run.history[-1]}
    Path(f"result.{os.getpid()}.json").write_text(json.dumps(result))


if __name__ == "__main__":
    main(sys.argv[1])
