"""Refuses models, optimizers and data sets with which training would go wrong silently.

Classes are recognised by their names, because importing them would take seconds.
"""

import gc
import warnings
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import torch

from .._core import Error
from ._data.stream import has_indices, is_stream
from ._devices.choice import is_supported

NO_SHARDING = "every node needs the whole model and optimizer to take over from any other"
_REASONS = {
    "FullyShardedDataParallel": f"{NO_SHARDING}; pass the model without FSDP",
    "FSDPModule": f"{NO_SHARDING}; do not call fully_shard()",
    "DTensor": f"{NO_SHARDING}; use ordinary tensors",
    "DeepSpeedEngine": f"{NO_SHARDING}; pass the model without DeepSpeed",
    "ZeroRedundancyOptimizer": f"{NO_SHARDING}; pass the optimizer that it wraps",
    "DistributedDataParallel": "Hemiola sums the gradients itself; pass its .module",
    "DataParallel": "a process trains on one device; pass its .module, and start the job with "
                    "`hemiola run -n gpu`",
    "SyncBatchNorm": "nodes compute their micro-batches independently of each other; use "
                     "BatchNorm or GroupNorm",
    "ObserverBase": "the ranges that it observes in separate micro-batches cannot be added up; "
                    "calibrate the quantization after training",
    "LBFGS": "it evaluates the loss several times in a step; use an optimizer that needs only the "
             "gradient",
    "UninitializedTensorMixin": "its shape is not known yet; call the model once before you make "
                                "the optimizer",
}


def _refuse_class(thing: object, where: str) -> None:
    for base in type(thing).__mro__:
        if reason := _REASONS.get(base.__name__):
            raise Error(f"{where} ({type(thing).__name__}) cannot be used, because {reason}")


def check_model(model: torch.nn.Module) -> None:
    if not isinstance(model, torch.nn.Module):
        raise Error(f"the model is a {type(model).__name__}, but must be a torch.nn.Module")
    for name, module in model.named_modules():
        where = f"the module '{name}'" if name else "the model"
        _refuse_class(module, where)
        if isinstance(module, (torch.nn.Embedding, torch.nn.EmbeddingBag)) and module.max_norm:
            raise Error(f"{where} has max_norm, which changes its weights only on the node that "
                        "computes a micro-batch; renormalise them after optimizer.step() instead")
    for name, tensor in [*model.named_parameters(), *model.named_buffers()]:
        _refuse_class(tensor, f"the tensor '{name}'")
        if not is_supported(tensor.device):
            hint = ("; if the model was offloaded, give a node more GPUs with --gpus-per-node"
                    if tensor.is_meta else "")
            raise Error(f"the tensor '{name}' is on the device '{tensor.device}', but must be on "
                        f"the CPU or on a device of torch.accelerator{hint}")
        if tensor.requires_grad and hasattr(tensor, "__tensor_flatten__"):
            raise Error(f"the parameter '{name}' is a {type(tensor).__name__}, but only plain "
                        "tensors can be trained; freeze it, and train an adapter such as LoRA")
        if tensor.requires_grad and (tensor.is_complex() or tensor.layout != torch.strided):
            raise Error(f"the parameter '{name}' is complex or sparse, but only real, dense ones "
                        "can be trained; store it as one, for example with torch.view_as_real()")


def check_optimizers(optimizers: Sequence[torch.optim.Optimizer]) -> None:
    for optimizer in optimizers:
        _refuse_class(optimizer, "the optimizer")
        if not hasattr(optimizer, "param_groups"):
            raise Error(f"the optimizer is a {type(optimizer).__name__}, but must be a "
                        "torch.optim.Optimizer or a list of them")


def state_objects(state: Any) -> list[Any]:
    if isinstance(state, Mapping) or not isinstance(state, Iterable):
        raise Error(f"state is a {type(state).__name__}, but must be a list, as in "
                    "state=[scheduler]")
    return [thing for thing in state if thing is not None]


def check_objects(objects: Sequence[Any]) -> None:
    for number, thing in enumerate(objects):
        if not (hasattr(thing, "state_dict") and hasattr(thing, "load_state_dict")):
            raise Error(f"state[{number}] is a {type(thing).__name__}, but must have the methods "
                        "state_dict() and load_state_dict()")


def check_dataset(dataset: Any) -> None:
    if isinstance(dataset, torch.utils.data.DataLoader):
        raise Error("the data set is a DataLoader, but Hemiola makes the batches itself; pass the "
                    "DataLoader's arguments instead, including any sampler, batch_sampler and "
                    "collate_fn")
    if not (is_stream(dataset) or has_indices(dataset)):
        raise Error(f"the data set ({type(dataset).__name__}) needs __len__ and __getitem__, "
                    "or __iter__")


def check_indexed_dataset(dataset: Any, feature: str) -> None:
    check_dataset(dataset)
    if is_stream(dataset):
        raise Error(f"the data set ({type(dataset).__name__}) needs __len__ and __getitem__, "
                    f"because {feature} takes no stream")


def check_at_least(least: int, **arguments: Any) -> None:
    for name, value in arguments.items():
        if not hasattr(value, "__index__") or value < least:
            raise Error(f"{name} is {value!r}, but must be a whole number of {least} or more")


def warn_of_missing_schedulers(optimizers: Sequence[Any], objects: Sequence[Any], where: str,
                               stacklevel: int) -> None:
    for optimizer in optimizers:
        forms = (optimizer, getattr(optimizer, "optimizer", optimizer))  # Accelerate wraps them
        if any(getattr(thing, "optimizer", None) in forms for thing in objects):
            continue
        for thing in gc.get_objects():  # an optimizer does not know its schedulers
            if (issubclass(type(thing), torch.optim.lr_scheduler.LRScheduler)
                    and getattr(thing, "optimizer", None) in forms):
                warnings.warn(f"the scheduler ({type(thing).__name__}) would start anew in a "
                              f"process that joins or resumes; pass it to {where}",
                              stacklevel=stacklevel)
