"""The training that hemiola.torch.self_test runs. Its argument is a Plan as JSON."""

import contextlib
import json
import os
import signal
import sys
import time
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import torch
from torch import nn

from .._devices.choice import device
from .._devices.hashes import combine_hashes, hash_each
from .._join import join

_WORDS = 256
_EXAMPLES = 8  # in a micro-batch
_MICRO_BATCHES = 4  # in a step, for each node of the largest job
_WARM_UP = 2  # steps


class Plan(NamedTuple):
    task: str  # "check", or what is measured: "plain", "ddp" or "hemiola"
    nodes: int
    width: int
    layers: int
    tokens: int
    steps: int
    kills: bool = False
    sum_on_device: bool = True


class _Model(nn.Module):
    """Has dropout and running statistics, and returns its loss."""

    def __init__(self, width: int, layers: int) -> None:
        super().__init__()
        self.layers = nn.Sequential(
            nn.Embedding(_WORDS, width),
            *(nn.TransformerEncoderLayer(width, 4, 4 * width, batch_first=True)
              for _ in range(layers)),
            nn.Flatten(0, 1), nn.BatchNorm1d(width), nn.Linear(width, _WORDS))

    def forward(self, words: torch.Tensor) -> torch.Tensor:
        words = words.to(self.layers[0].weight.device)
        targets = words.roll(1, 1).view(-1, 1)
        # cross_entropy() is not deterministic on all devices.
        return -self.layers(words).log_softmax(1).gather(1, targets).mean()


# Both generators yield when the gradient of a step is ready. `data` has the dimensions step,
# micro-batch, example and token.

def _hemiola_steps(plan: Plan, model: nn.Module, optimizer: torch.optim.Optimizer,
                   data: torch.Tensor) -> Iterator[None]:
    with join(model, optimizer, name="self-test", sum_on_device=plan.sum_on_device) as run:
        for step in run.loader(data.flatten(0, 2), data.shape[1] * _EXAMPLES, _EXAMPLES):
            for words in step:
                model(words).backward()
            is_due = plan.kills and step.number == len(data) // 2
            if is_due and run.is_leader and not Path("killed").exists():
                Path("killed").touch()
                os.kill(os.getpid(), signal.SIGKILL)
            yield
        run.barrier()  # a replacement that comes after the last step gets the model here


def _pytorch_steps(plan: Plan, model: nn.Module, data: torch.Tensor) -> Iterator[None]:
    accumulating = contextlib.nullcontext
    if plan.task == "ddp":
        distributed = torch.distributed
        distributed.init_process_group(distributed.get_default_backend_for_device(device()))
        data = data[:, distributed.get_rank()::plan.nodes]
        model = nn.parallel.DistributedDataParallel(model)
        accumulating = model.no_sync
    for batch in data:
        with accumulating():
            for words in batch[:-1]:
                (model(words) / len(batch)).backward()
        (model(batch[-1]) / len(batch)).backward()
        yield
    if plan.task == "ddp":
        torch.distributed.destroy_process_group()


def _train(plan: Plan) -> dict[str, object]:
    if plan.task == "check":
        os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # the next line demands it
        torch.use_deterministic_algorithms(True)
    torch.manual_seed(0)
    model = _Model(plan.width, plan.layers).to(device())
    optimizer = torch.optim.AdamW(model.parameters(), 1e-4)
    data = torch.randint(_WORDS, (_WARM_UP + plan.steps, _MICRO_BATCHES * plan.nodes, _EXAMPLES,
                                  plan.tokens))
    steps = (_pytorch_steps(plan, model, data) if plan.task in ("plain", "ddp")
             else _hemiola_steps(plan, model, optimizer, data))
    times = []
    for done, _ in enumerate(steps, 1):
        optimizer.step()
        optimizer.zero_grad()
        if done in (_WARM_UP, len(data)):
            torch.get_device_module(device()).synchronize()
            times.append(time.perf_counter())
    if plan.task == "check":
        assert Path("killed").exists() == plan.kills
        return {"hash": combine_hashes(hash_each(model.state_dict()).values())}
    return {"hash": None, "tokens_per_second": data[_WARM_UP:].numel() / (times[1] - times[0])}


if __name__ == "__main__":
    with warnings.catch_warnings(record=True) as caught:
        result = _train(Plan(**json.loads(sys.argv[1])))
    result["warnings"] = "; ".join(str(warning.message).partition("\n")[0] for warning in caught)
    Path(f"result.{os.getpid()}").write_text(json.dumps(result))
