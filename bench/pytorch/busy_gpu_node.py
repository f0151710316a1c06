"""One node of busy_gpu.py: `busy_gpu_node.py JOB_AS_JSON`. It writes the file steps.PID."""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

import fake_cuda
import torch
from busy_gpu import COUNTERS, MICRO_BATCHES, MODELS, Assumptions
from torch import nn

KERNELS = 10  # of a micro-batch


class Job(NamedTuple):
    model: str
    loop: str
    nodes: int
    steps: int
    options: dict[str, str]

    def join_options(self) -> dict[str, Any]:
        options = {key: int(value) if value.isdigit() else value
                   for key, value in self.options.items() if "." not in key}
        settings = {key: value for key, value in self.options.items() if "." in key}
        return options | {"quiet": True, "settings": {"checkpoint.every": "none"} | settings}


class Model(nn.Module):
    """It takes the assumed times, and notes the end of each step on the GPU."""

    def __init__(self, assumptions: Assumptions) -> None:
        super().__init__()
        self.weights = nn.ParameterList(torch.empty(shape) for shape in assumptions.shapes)
        self.norms = nn.ModuleList(map(nn.BatchNorm2d, assumptions.norms))
        self._assumptions = assumptions
        self._gradients = [(weight, torch.empty_like(weight)) for weight in self.parameters()]
        self._statistics = [buffer for buffer in self.buffers() if buffer.is_floating_point()]
        self._calls = [norm.num_batches_tracked for norm in self.norms]
        self._micro_batches = 0
        self._ends: list[tuple[torch.cuda.Event, dict[str, int]]] = []

    def compute(self) -> None:
        """The forward and the backward pass of a micro-batch."""
        for _ in range(KERNELS):
            time.sleep(self._assumptions.host_ms / KERNELS / 1e3)
            fake_cuda.work(self._assumptions.device_ms / KERNELS / 1e3)
        for buffers in filter(None, (self._statistics, self._calls)):
            torch._foreach_add_(buffers, 1)
        for weight, gradient in self._gradients:
            weight.grad = gradient
        self._micro_batches += 1

    def forward(self, inputs: torch.Tensor) -> dict[str, torch.Tensor]:
        """For Trainer. All of the time is taken when it calls backward()."""
        loss = inputs.new_zeros((), requires_grad=True).clone()
        loss.register_hook(lambda _: self.compute())
        return {"loss": loss}

    def end_step(self) -> None:
        event = torch.cuda.Event(enable_timing=True)
        event.record()
        counts = {name: getattr(fake_cuda.counters(), name) for name in COUNTERS}
        self._ends.append((event, counts | {"micro_batches": self._micro_batches}))

    def ends_of_steps(self) -> list[dict[str, float]]:
        torch.cuda.synchronize()
        first, _ = self._ends[0]
        return [counts | {"ms": first.elapsed_time(event)} for event, counts in self._ends]


def plain(model: Model, job: Job) -> None:
    for _ in range(job.steps):
        for _ in range(MICRO_BATCHES):
            model.compute()
        torch.cuda.synchronize()  # as for logging the loss
        model.end_step()


def with_hemiola(model: Model, job: Job) -> None:
    import hemiola.torch
    count = MICRO_BATCHES * job.nodes
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters()),
                            **job.join_options()) as run:
        for step in run.loader(range(count), count, 1, steps=job.steps):
            for _ in step:
                model.compute()
            model.end_step()


def _train(trainer_class: type, model: Model, job: Job, **options: Any) -> None:
    import transformers

    class EndStep(transformers.TrainerCallback):
        def on_step_end(self, *_: object, **__: object) -> None:
            model.end_step()

    count = MICRO_BATCHES * job.nodes
    arguments = transformers.TrainingArguments(
        "output", per_device_train_batch_size=1, gradient_accumulation_steps=count,
        max_steps=job.steps, save_strategy="no", report_to=[], disable_tqdm=True)
    examples = [{"inputs": torch.zeros(1)}] * (count * job.steps)
    trainer_class(model, arguments, train_dataset=examples, callbacks=[EndStep], **options).train()


def stock_trainer(model: Model, job: Job) -> None:
    from transformers import Trainer
    _train(Trainer, model, job)


def trainer(model: Model, job: Job) -> None:
    from hemiola.transformers import Trainer
    _train(Trainer, model, job, join_options=job.join_options())


LOOPS = {"plain": plain, "hemiola": with_hemiola, "stock_trainer": stock_trainer,
         "trainer": trainer}


def main(job: Job) -> None:
    fake_cuda.counters().skips_dma = 1
    with torch.device("cuda"):
        model = Model(MODELS[job.model])
    LOOPS[job.loop](model, job)
    Path(f"steps.{os.getpid()}").write_text(json.dumps(model.ends_of_steps()))


if __name__ == "__main__":
    main(Job(**json.loads(sys.argv[1])))
