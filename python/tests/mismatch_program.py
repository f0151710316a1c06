"""The job of mismatch_test.py. Its arguments say how it behaves, and all nodes get the same."""

import os
import random
import sys

import hemiola.torch
import numpy as np
import torch
from torch import nn

PLAN = sys.argv[1:]
IS_ODD = os.environ.get("HEMIOLA_NODE") == ("0" if "on_leader" in PLAN else "1")
DIFFERS = IS_ODD and "remedy" not in PLAN
EPOCHS = 5 if "longer" in PLAN else 4


class Points(torch.utils.data.Dataset):
    def __init__(self):
        self.points = torch.randn(160, 64)
        self.factor = 1
        self.own = np.random.default_rng()

    def __len__(self):
        return len(self.points)

    def __getitem__(self, index):
        point = self.points[index] * self.factor + 0.01 * torch.randn(64)
        if "augments" in PLAN and self.own.random() < 0.2:
            point = -point
        return point, int(self.points[index].norm() > 8)


torch.manual_seed(1 if "other_data" in PLAN else 0)
data = Points()
width = 300 + ("other_width" in PLAN and DIFFERS)
model = nn.Sequential(nn.Linear(64, width), nn.GELU(), nn.Linear(width, 2))
if "small_frozen" in PLAN:  # only the job's first leader has the values of a solo run
    torch.manual_seed(IS_ODD or os.path.exists("killed"))
    model[1] = nn.Linear(width, width).requires_grad_(False)
if "large_frozen" in PLAN:  # and unused
    torch.manual_seed(DIFFERS)
    model[1].weight = nn.Parameter(torch.rand(1000, 1000), requires_grad=False)
model.register_buffer("calls", torch.zeros(2))
if "turned" in PLAN and not IS_ODD:
    model[2].bias.data += 1  # the transfer of the leader's model leaves no time for a repair
if "unseeded" in PLAN:
    torch.manual_seed(0) if "remedy" in PLAN else torch.seed()
    data, _ = torch.utils.data.random_split(data, [128, 32])
if "other_class" in PLAN and IS_ODD:
    os.environ["MKL_OF_ANOTHER_MACHINE"] = "1"
if "other_threads" in PLAN:
    torch.set_num_threads(2 if IS_ODD else 1)
optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
scaler = torch.amp.GradScaler("cpu", init_scale=2**22 if "fp16" in PLAN else 2**16)

run = hemiola.torch.join(model, optimizer, [scaler], check_every=4,
                         seed=1 + ("other_seed" in PLAN and DIFFERS),
                         precision="float32" if "other_precision" in PLAN and DIFFERS else None)
if "late_loader" in PLAN:
    run.barrier()
if "loader_in_epoch" not in PLAN:
    loader = run.loader(data, batch_size=32, micro_batch_size=4)
for epoch in run.epochs(EPOCHS):
    if "resamples" in PLAN:
        data.factor = data.own.uniform(0.5, 2)
    if "loader_in_epoch" in PLAN:
        loader = run.loader(data, batch_size=32, micro_batch_size=4)
    for step in loader:
        for points, labels in step:
            with torch.autocast("cpu", torch.float16, enabled="fp16" in PLAN):
                loss = nn.functional.cross_entropy(model(points), labels)
            scaler.scale(loss).backward()
            step.record(loss)
            if "nondeterministic" in PLAN:
                model[0].weight.grad *= 1 + 1e-6 * random.SystemRandom().random()
            if "nan" in PLAN and IS_ODD and step.number >= 2:
                model[0].weight.grad[0, 0] = torch.nan
        scaler.step(optimizer)
        scaler.update()
        if "kills" in PLAN and step.number == 3 and run.id == 0 and not os.path.exists("killed"):
            open("killed", "w").close()
            os.kill(os.getpid(), 9)
        if "kills" in PLAN and step.number == 6 and IS_ODD:
            from jobs import wait_for_join_requests  # copies of this file do not find it
            wait_for_join_requests(1)
        if "own_buffers" in PLAN and IS_ODD and step.number == 13:
            model.calls += 1  # as if this node alone had called BatchNorm
        if "own_rate" in PLAN and IS_ODD and step.number == 12:
            optimizer.param_groups[0]["lr"] /= 2  # as a scheduler does that sees this node's losses
        if IS_ODD and step.number == 5 * EPOCHS - 1:
            model[2].bias.data[0] += 3 if "far_weight" in PLAN else 1e-6 * ("last_bits" in PLAN)
            model[0].weight.data *= -1 if "turned" in PLAN else 1
run.save("model.safetensors")
