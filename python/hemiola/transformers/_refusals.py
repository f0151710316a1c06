"""Refuses the arguments and the subclasses of Trainer with which Hemiola's steps cannot work."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch
import transformers

from .._frameworks import reject_unsupported
from ..torch._refusals import NO_SHARDING


def check_arguments(args: transformers.TrainingArguments) -> None:
    reject_unsupported({
        "deepspeed": (args.deepspeed, NO_SHARDING),
        "fsdp": (args.fsdp, NO_SHARDING),
        "parallelism_config": (args.parallelism_config, NO_SHARDING),
        "a process group": (args.world_size > 1, "Hemiola sums the gradients itself; import "
                            "hemiola.transformers before you make the TrainingArguments"),
        "auto_find_batch_size": (args.auto_find_batch_size, "a micro-batch must be the same on "
                                 "all nodes; set per_device_train_batch_size"),
        "ignore_data_skip": (args.ignore_data_skip, "skipping data takes no time; remove it"),
        "push_to_hub": (args.push_to_hub, "every node would push; upload output_dir afterwards"),
        "save_on_each_node": (args.save_on_each_node, "only one node writes; use an output_dir "
                              "that all nodes share"),
        "enable_jit_checkpoint": (args.enable_jit_checkpoint, "Hemiola handles SIGTERM itself; "
                                  "remove it"),
        f"optim={args.optim.value!r}": (
            "lomo" in args.optim.value or "layerwise" in args.optim.value,
            "it updates the model before the gradients are summed; choose another optimizer")})


def check_class(cls: type) -> None:
    """Also finds a method that a library such as Unsloth has replaced on Trainer itself."""
    reject_unsupported({f"the replacement of {name}() in {cls.__name__}": (
        getattr(getattr(cls, name), "__globals__", None) is not vars(transformers.trainer),
        "each node loads only its own micro-batches of a step; change the batches in the data "
        "collator, and the loss in compute_loss()")
        for name in ("get_batch_samples", "_inner_training_loop")})


def _summary(value: Any) -> Any:
    """Changes when a counter, a sum or a collection of metrics does."""
    if isinstance(value, dict):
        return [*map(_summary, value.values())]
    if isinstance(value, torch.Tensor) and value.numel() == 1:
        value = value.item()
    if type(value) in (int, float):
        return repr(value)  # NaN does not equal itself
    return len(value) if isinstance(value, list) else None


@contextmanager
def check_no_carried_state(trainer: transformers.Trainer) -> Iterator[None]:
    """Checks that a micro-batch leaves nothing in the trainer, which the other nodes would lack.

    A counter of micro-batches is refused, because it decides what is computed: GRPO's selects among
    buffered generations. Other values, such as counts of tokens, are usually only logged.
    """
    before = {name: _summary(value) for name, value in vars(trainer).items()}
    yield
    changed = {f"{type(trainer).__name__}.{name}":
               type(value) is int and _summary(value - 1) == before[name]
               for name, value in vars(trainer).items()
               if name in before and _summary(value) != before[name]}
    reject_unsupported({f"the counter {name}": (
        is_counter, "it assumes that a process computes every micro-batch in order, but "
        "each node computes only some; in a trainer of your own, use self.state.global_step")
        for name, is_counter in changed.items()})
    for name in changed:
        warnings.warn(f"{name} changes in each micro-batch, so it covers only those of this node; "
                      "the training must not depend on it", stacklevel=1)
