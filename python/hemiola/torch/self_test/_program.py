"""The training that hemiola.torch.self_test runs. Its argument is a Plan as JSON."""

import collections
import contextlib
import json
import os
import signal
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import torch
from torch import nn

from .._devices.choice import device
from .._devices.hashes import combine_hashes, hash_each
from .._devices.transfers import wait_for
from .._join import join

_WORDS = 256
_EXAMPLES = 8  # in a micro-batch
_MICRO_BATCHES = 4  # in a step, for each node of the largest job
_WARM_UP = 2  # steps
_SAMPLED_WEIGHTS = 10_000

# A framework's loop. It gets the data with the dimensions step, micro-batch, example and token.
Fit = Callable[[nn.Module, torch.optim.Optimizer, torch.Tensor], None]


class Plan(NamedTuple):
    nodes: int
    width: int
    layers: int
    tokens: int
    steps: int
    backend: str
    loop: str = "hemiola"  # or "plain" or "ddp"
    is_timed: bool = False
    is_deterministic: bool = False
    kills: bool = False
    compiles: bool = False
    compile_mode: str | None = None
    scheme: str | None = None
    dtype: str = "float32"
    compress: str | None = None
    sum_on_device: bool = True


class _Model(nn.Module):
    """Has running statistics. Dropout draws other numbers on another model of GPU."""

    def __init__(self, plan: Plan) -> None:
        super().__init__()
        self.dtype = getattr(torch, plan.dtype)
        dropout = 0.1 if plan.is_deterministic or plan.is_timed else 0
        self.layers = nn.Sequential(
            nn.Embedding(_WORDS, plan.width),
            *(nn.TransformerEncoderLayer(plan.width, 4, 4 * plan.width, dropout, batch_first=True)
              for _ in range(plan.layers)),
            nn.Flatten(0, 1), nn.BatchNorm1d(plan.width), nn.Linear(plan.width, _WORDS))

    def forward(self, words: torch.Tensor) -> dict[str, torch.Tensor]:
        words = words.to(self.layers[0].weight.device)
        with torch.autocast(words.device.type, torch.bfloat16, self.dtype is torch.bfloat16):
            scores = self.layers(words).float()
        # cross_entropy() is not deterministic on all devices.
        return {"loss": -scores.log_softmax(1).gather(1, words.roll(1, 1).view(-1, 1)).mean()}


class _Stopwatch:
    """It waits for the device, so it runs only after the throughput has been measured."""

    def __init__(self, own: torch.device) -> None:
        self._device = own
        self.is_running = False
        self.seconds: dict[str, float] = collections.defaultdict(float)

    def now(self) -> float:
        wait_for([self._device])
        return time.perf_counter()

    @contextlib.contextmanager
    def measuring(self, part: str) -> Iterator[None]:
        began = self.now() if self.is_running else None
        yield
        if began is not None:
            self.seconds[part] += self.now() - began

    def measure_calls(self, owner: object, method: str, part: str) -> None:
        setattr(owner, method, self.measuring(part)(getattr(owner, method)))


# Both generators yield when the gradient of a step is ready. `data` is as for a Fit.

def _hemiola_steps(plan: Plan, model: nn.Module, optimizer: torch.optim.Optimizer,
                   data: torch.Tensor, watch: _Stopwatch) -> Iterator[None]:
    run: Any
    with join(model, optimizer, name="self-test", scheme=plan.scheme, compress=plan.compress,
              sum_on_device=plan.sum_on_device) as run:
        watch.measure_calls(run._stepper, "contribute", "add")
        forward: Callable[..., Any] = (
            torch.compile(model, backend=plan.backend, mode=plan.compile_mode) if plan.compiles
            else model)
        for step in run.loader(data.flatten(0, 2), data.shape[1] * _EXAMPLES, _EXAMPLES,
                               shuffle=False):
            for words in step:
                with watch.measuring("compute"):
                    forward(words)["loss"].backward()
            is_due = plan.kills and step.number == len(data) // 2
            if is_due and run.is_leader and not Path("killed").exists():
                Path("killed").touch()
                os.kill(os.getpid(), signal.SIGKILL)
            yield
        run.barrier()  # a replacement that comes after the last step gets the model here


def _pytorch_steps(plan: Plan, model: nn.Module, data: torch.Tensor,
                   watch: _Stopwatch) -> Iterator[None]:
    accumulating = contextlib.nullcontext
    if plan.loop == "ddp":
        distributed = torch.distributed
        distributed.init_process_group(distributed.get_default_backend_for_device(device()))
        data = data[:, distributed.get_rank()::plan.nodes]
        model = nn.parallel.DistributedDataParallel(model)
        accumulating = model.no_sync
    for batch in data:
        before = watch.seconds["compute"]
        with accumulating(), watch.measuring("compute"):
            for words in batch[:-1]:
                (model(words)["loss"] / len(batch)).backward()
        (model(batch[-1])["loss"] / len(batch)).backward()
        # DDP's last backward() includes the all-reduce, so it is taken to be like the others.
        watch.seconds["compute"] += (watch.seconds["compute"] - before) / (len(batch) - 1)
        yield
    if plan.loop == "ddp":
        torch.distributed.destroy_process_group()


def _time(plan: Plan, steps: Iterator[None], optimizer: torch.optim.Optimizer,
          watch: _Stopwatch) -> dict[str, float]:
    """Takes `plan.steps` for the throughput, and as many for the parts."""
    times = []
    for done, _ in enumerate(steps, 1):
        with watch.measuring("update"):
            optimizer.step()
            optimizer.zero_grad()
        if done >= _WARM_UP and (done - _WARM_UP) % plan.steps == 0:
            times.append(watch.now())
            watch.is_running = len(times) == 2
    if plan.loop != "plain":
        watch.seconds["exchange"] = max(times[2] - times[1] - sum(watch.seconds.values()), 0)
    tokens = plan.steps * _MICRO_BATCHES * plan.nodes * _EXAMPLES * plan.tokens
    return ({part: seconds / plan.steps for part, seconds in watch.seconds.items()}
            | {"tokens_per_second": tokens / (times[1] - times[0])})


def _sample_of_weights(model: nn.Module) -> torch.Tensor:
    weights = nn.utils.parameters_to_vector(model.parameters()).detach()
    return weights[::len(weights) // _SAMPLED_WEIGHTS | 1].cpu()


def _train(plan: Plan, fit: Fit | None) -> dict[str, Any]:
    if plan.is_deterministic:
        os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # the next line demands it
        torch.use_deterministic_algorithms(True)
    torch.manual_seed(0)
    model = _Model(plan).to(device())
    initial, watch = _sample_of_weights(model), _Stopwatch(device())
    # Adam would magnify the rounding errors of gradients that are almost zero.
    optimizer = (torch.optim.AdamW(model.parameters(), 1e-4)
                 if plan.is_deterministic or plan.is_timed
                 else torch.optim.SGD(model.parameters(), 0.01))
    data = torch.randint(_WORDS, (_WARM_UP + plan.steps * (1 + plan.is_timed),
                                  _MICRO_BATCHES * plan.nodes, _EXAMPLES, plan.tokens))
    steps = (_hemiola_steps(plan, model, optimizer, data, watch) if plan.loop == "hemiola"
             else _pytorch_steps(plan, model, data, watch))
    if plan.is_timed:
        return _time(plan, steps, optimizer, watch)
    if fit:
        fit(model, optimizer, data)
    else:
        for _ in steps:
            optimizer.step()
            optimizer.zero_grad()
    assert Path("killed").exists() == plan.kills
    return {"hash": combine_hashes(hash_each(model.state_dict()).values()),
            "changes": (_sample_of_weights(model) - initial).tolist()}


def main(fit: Fit | None = None) -> None:
    with warnings.catch_warnings(record=True) as caught:
        result = _train(Plan(**json.loads(sys.argv[1])), fit)
    result["warnings"] = "; ".join(str(warning.message).partition("\n")[0] for warning in caught)
    Path(f"result.{os.getpid()}").write_text(json.dumps(result))


if __name__ == "__main__":
    main()
