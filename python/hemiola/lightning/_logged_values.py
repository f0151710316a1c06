"""Makes self.log() report the whole batch, although a node computes only a part of it.

The calls of self.log() in a micro-batch are captured, and their values are summed together with the
gradients. After the step every node logs the result, even one that has computed no micro-batch.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import torch

from .._core import Error
from .._frameworks import patch_attributes
from ..torch._devices.transfers import float_or_double, upload
from ._package import extract_batch_size, pl

_OPTIONS = ("prog_bar", "logger", "on_step", "on_epoch", "enable_graph", "add_dataloader_idx",
            "metric_attribute", "rank_zero_only")

# What is logged and how: the hook (fx), the name, reduce_fx and _OPTIONS.
Description = dict[str, Any]
# A call of self.log(): the description, the value and the batch size, if one was given.
Call = tuple[Description, Any, int | None]


def describe(fx: str, name: str, options: dict[str, Any]) -> Description:
    """Returns the arguments of a call in a form that can be sent to other nodes."""
    reduction = getattr(options["reduce_fx"], "__name__", options["reduce_fx"]).lower()
    return {"fx": fx, "name": name, "reduce_fx": "mean" if reduction == "avg" else reduction,
            **{option: options[option] for option in _OPTIONS}}


def replay(trainer: pl.Trainer, results: Any, call: Call) -> None:
    """Logs into one of Lightning's collections of results as self.log() would have."""
    description, value, batch_size = call
    results.log(**description, value=value, batch_size=batch_size,
                sync_dist_fn=trainer.strategy.reduce)


@contextmanager
def capture(trainer: pl.Trainer) -> Iterator[list[Call]]:
    """Collects the calls of self.log() inside the `with` block instead of executing them."""
    calls: list[Call] = []

    def log(fx: str, name: str, value: Any, **options: Any) -> None:
        calls.append((describe(fx, name, options), value, options["batch_size"]))

    with patch_attributes(trainer._results, log=log):
        yield calls


def sum_and_weight(call: Call, batch: Any, at_once: int) -> tuple[Any, float]:
    """Returns what a call in training_step() adds to the sums over the micro-batches."""
    description, value, batch_size = call
    name, reduction = description["name"], description["reduce_fx"]
    if not isinstance(value, torch.Tensor):
        raise Error(f"training_step() logs the torchmetrics object '{name}', which has seen only "
                    f"this node's micro-batches; log what it returns: self.log('{name}', "
                    "metric(predictions, targets))")
    if reduction not in ("mean", "sum"):
        raise Error(f"training_step() logs '{name}' with reduce_fx={reduction}, but the nodes can "
                    "only add up their values; use 'mean' or 'sum'")
    weight: float = at_once if reduction == "mean" else 1
    if reduction == "mean" and description["on_epoch"]:
        weight = extract_batch_size(batch) if batch_size is None else float(batch_size)
        if at_once > 1 and batch_size is not None:
            with suppress(Exception):  # the module may have given the size of one micro-batch
                weight *= at_once if extract_batch_size(batch) == weight * at_once else 1
    return float_or_double(value) * weight, weight


def log_sum(trainer: pl.Trainer, description: Description, total: float, weight: float) -> None:
    if weight:
        value = total if description["reduce_fx"] == "sum" else total / weight
        tensor = upload(torch.tensor(value, device="cpu"), trainer.strategy.root_device)
        replay(trainer, trainer._results, (description, tensor, round(weight)))
