"""The same under torchrun, which restarts every process whenever a machine comes or goes."""

import contextlib
import os
from datetime import timedelta
from pathlib import Path

import torch
import torch.distributed as dist
from task import MICRO_BATCHES, PAIRS, Task
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import bf16_compress_hook

CHECKPOINT = Path(os.environ["EVENTS"]).with_name("checkpoint.pt")  # on a disk that all share

task = Task()
task.compute(task.model, task.pairs[:PAIRS])  # the warm-up would exceed the limits below
task.optimizer.zero_grad()
dist.init_process_group("gloo", timeout=timedelta(seconds=60))  # slow machines start later
# Gloo notices a lost machine only by this limit, which a checkpoint must not reach.
group = dist.new_group(timeout=timedelta(seconds=15))
parts = {"model": task.model, "optimizer": task.optimizer, "scheduler": task.scheduler}
if CHECKPOINT.exists():
    for name, state in torch.load(CHECKPOINT).items():
        parts[name].load_state_dict(state)
dist.barrier()  # so that the slowest machine's start does not count against the short limit
model = torch.nn.parallel.DistributedDataParallel(task.model, process_group=group, init_sync=False)
# DDP refuses this hook by its name unless it finds NCCL.
model.register_comm_hook(group, lambda group, bucket: bf16_compress_hook(group, bucket))

# Each batch is split in the best way for the machines' speeds.
speeds = [0.0] * dist.get_world_size()
dist.all_gather_object(speeds, float(os.environ["SPEED"]), group)
shares = [1] * len(speeds)
while sum(shares) < MICRO_BATCHES:
    shares[min(range(len(speeds)), key=lambda rank: (shares[rank] + 1) / speeds[rank])] += 1

for number in range(task.scheduler.last_epoch, task.steps):
    batch = task.pairs.view(-1, MICRO_BATCHES, PAIRS, *task.pairs.shape[1:])[number]
    own = batch.split(shares)[dist.get_rank()]
    for count, pairs in enumerate(own, 1):
        with model.no_sync() if count < len(own) else contextlib.nullcontext():
            task.compute(model, pairs, len(speeds) / MICRO_BATCHES)
    task.update(number)
    if dist.get_rank() == 0:  # a checkpoint costs far less than the step that it saves
        draft = CHECKPOINT.with_suffix(".draft")
        torch.save({name: part.state_dict() for name, part in parts.items()}, draft)
        draft.replace(CHECKPOINT)
