"""Shares the batches of a validation among the nodes, which then all loop over the outputs.

Every node computes all batches if the module accumulates results itself, or if Lightning's loop may
see other batches. Either way, all callbacks see one node's metrics, so that they decide alike.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import torchmetrics
from torch.utils.data import BatchSampler, DataLoader, SequentialSampler

from .._frameworks.collectives import Collectives, NotShareable
from .._frameworks.step_loop import has_random_access, map_batches
from ._logged_values import capture, replay
from ._package import ProgressBar, is_overridden, pl

_ACCUMULATING_HOOKS = ("on_validation_start", "on_validation_epoch_start",
                       "on_validation_batch_start", "on_validation_batch_end",
                       "on_validation_epoch_end", "on_validation_end")


def prepare_batch(trainer: pl.Trainer, batch: Any, dataloader_idx: int) -> Any:
    """Converts a batch and moves it to the device, as Lightning's loops do."""
    batch = trainer.precision_plugin.convert_input(batch)
    batch = trainer.lightning_module._on_before_batch_transfer(batch, dataloader_idx=dataloader_idx)
    return trainer.strategy.batch_to_device(batch, dataloader_idx=dataloader_idx)


def _may_accumulate(trainer: pl.Trainer) -> bool:
    module = trainer.lightning_module
    return (any(isinstance(part, torchmetrics.Metric) for part in module.modules())
            or any(is_overridden(hook, module, pl.LightningModule) for hook in _ACCUMULATING_HOOKS)
            or any(is_overridden("on_validation_epoch_end", callback, pl.Callback)
                   for callback in trainer.callbacks if not isinstance(callback, ProgressBar)))


def _has_fixed_batches(loader: Any) -> bool:
    """Whether map_batches() loads the same batches that iterating over the loader gives."""
    return (has_random_access(loader) and type(loader).__iter__ is DataLoader.__iter__
            and type(loader.batch_sampler) is BatchSampler
            and type(loader.batch_sampler.sampler) is SequentialSampler)


class SharedValidation:
    def __init__(self, trainer: pl.Trainer, collectives: Collectives) -> None:
        self._trainer = trainer
        self._collectives = collectives
        self._is_shared = not _may_accumulate(trainer)
        self._outputs: dict[int, list[Any] | None] = {}  # by the number of the DataLoader

    def begin(self) -> None:
        self._collectives.average_models()
        self._outputs = {}

    def step(self, validation_step: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
        """Returns the output of a batch, and logs its values."""
        results = self._trainer._results
        loader = results.dataloader_idx or 0
        if loader not in self._outputs:
            self._outputs[loader] = self._compute_all(validation_step, len(arguments), loader)
        if self._outputs[loader] is None:
            return validation_step(*arguments)
        output, calls = self._outputs[loader].pop(0)
        for call in calls:
            replay(self._trainer, results, call)
        return output

    def agree_on_metrics(self) -> None:
        """Gives all nodes the metrics of one node. Runs after a validation, before callbacks."""
        trainer = self._trainer
        agreed = self._collectives.exchange({0: dict(trainer.callback_metrics)}, 1).get(0, {})
        # Otherwise this node's own results would overwrite the agreed metrics.
        trainer._logger_connector.reset_results()
        trainer.callback_metrics.update(agreed)

    def _compute_all(self, validation_step: Callable[..., Any], argument_count: int,
                     loader_number: int) -> list[Any] | None:
        trainer = self._trainer
        loop = trainer.fit_loop.epoch_loop.val_loop
        loader = loop._combined_loader.flattened[loader_number]

        def compute(batch: Any, number: int) -> Any:
            arguments = (prepare_batch(trainer, batch, loader_number), number, loader_number)
            with capture(trainer) as calls:
                return validation_step(*arguments[:argument_count]), calls

        # Unless the loop is sequential, each of its batches combines those of all DataLoaders.
        if self._is_shared and loop._is_sequential and _has_fixed_batches(loader):
            with suppress(NotShareable):
                return map_batches(self._collectives, loader, compute,
                                   trainer.num_val_batches[loader_number])
        return None
