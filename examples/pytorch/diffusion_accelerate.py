"""Trains a tiny flow-matching model, which turns noise into points on a circle, with Accelerate.

    python diffusion_accelerate.py
    hemiola run -n 2 python diffusion_accelerate.py

The three marked lines differ from a script for Accelerate itself.
"""

import torch
from torch import nn
from torch.optim.swa_utils import AveragedModel, get_ema_multi_avg_fn

from hemiola.accelerate import Accelerator  # 1: in place of `from accelerate import Accelerator`

accelerator = Accelerator(gradient_accumulation_steps=4)
torch.manual_seed(0)
circle = nn.functional.normalize(torch.randn(12_800, 2))
model = nn.Sequential(nn.Linear(3, 64), nn.ReLU(), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, 2))
average = AveragedModel(model, accelerator.device, multi_avg_fn=get_ema_multi_avg_fn(0.95))
model, optimizer, loader = accelerator.prepare(
    model, torch.optim.Adam(model.parameters(), lr=0.01),
    torch.utils.data.DataLoader(circle, batch_size=64, shuffle=True))
accelerator.register_for_checkpointing(average)


@torch.no_grad()
def sample(count, steps=20):
    points = torch.randn(count, 2, device=accelerator.device)
    for step in range(steps):
        points += average(nn.functional.pad(points, (0, 1), value=step / steps)) / steps
    return points


for epoch in accelerator.epochs(8):  # 2: in place of range(8)
    for points in loader:
        with accelerator.accumulate(model):
            noise, time = torch.randn_like(points), torch.rand_like(points[:, :1])
            velocity = model(torch.cat([noise.lerp(points, time), time], dim=1))
            accelerator.backward(nn.functional.mse_loss(velocity, points - noise))
            if accelerator.sync_gradients:
                accelerator.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            optimizer.zero_grad()
        if accelerator.sync_gradients:
            average.update_parameters(model)
            global_step = accelerator.steps_done  # 3: in place of `global_step += 1`
    if accelerator.is_main_process:
        distance = (sample(1000).norm(dim=1) - 1).abs().mean().item()
        accelerator.log({"distance": distance}, step=global_step)
        print(f"step {global_step}: the samples are {distance:.3f} from the circle")

accelerator.save_model(average.module, "output")
