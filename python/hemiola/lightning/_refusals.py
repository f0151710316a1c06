"""Refuses the options of Lightning with which Hemiola's steps cannot work."""

import math

from .._frameworks import reject_unsupported
from ._package import callbacks, is_param_in_hook_signature, pl

_FIXED_STEPS = "the number of micro-batches in a step is fixed; set accumulate_grad_batches"


def check_trainer(trainer: pl.Trainer, devices: int) -> None:
    """Checks the options that are known at the start of fit()."""
    module = trainer.lightning_module

    def has(kind: type) -> bool:
        return any(isinstance(callback, kind) for callback in trainer.callbacks)

    reject_unsupported({
        "more than one device or num_nodes": (
            devices > 1, "a node trains on one device, and the launcher decides how many nodes "
            "there are; set devices=1"),
        "manual optimization": (
            not module.automatic_optimization, "the optimizer must step after the nodes have "
            "summed their gradients; write the loop with hemiola.torch.join()"),
        "a step that takes dataloader_iter": (
            any(is_param_in_hook_signature(step, "dataloader_iter", explicit=True)
                for step in (module.training_step, module.validation_step)),
            "Hemiola assigns the batches; declare a `batch` argument instead"),
        "sync_batchnorm": (trainer._accelerator_connector._layer_sync, "nodes compute their "
                           "micro-batches independently of each other; remove it"),
        "reload_dataloaders_every_n_epochs": (
            trainer.reload_dataloaders_every_n_epochs, "all epochs use the same DataLoader; "
            "change its data set in on_train_epoch_start()"),
        "a time as val_check_interval": (
            trainer._val_check_time_interval, "the nodes' clocks differ; give a number of batches"),
        "GradientAccumulationScheduler": (has(callbacks.GradientAccumulationScheduler),
                                          _FIXED_STEPS),
        "BatchSizeFinder": (has(callbacks.BatchSizeFinder), "a micro-batch must be the same on "
                            "all nodes; run it without this strategy"),
        "LearningRateFinder": (
            has(callbacks.LearningRateFinder), "a process can take part in only one training run; "
            "run the finder without this strategy"),
        "StochasticWeightAveraging": (has(callbacks.StochasticWeightAveraging), "it replaces the "
                                      "scheduler during training; use WeightAveraging"),
        "BackboneFinetuning": (
            has(callbacks.BackboneFinetuning), "it adds parameters to the optimizer during "
            "training; give the optimizer all parameters, and both freeze and unfreeze the "
            "backbone with requires_grad_() in on_train_epoch_start()"),
        "a checkpoint on exceptions": (
            has(callbacks.OnExceptionCheckpoint) or any(
                getattr(callback, "save_on_exception", False) for callback in trainer.callbacks),
            "all nodes take part in saving; save at intervals")})


def check_local_steps(trainer: pl.Trainer) -> None:
    """Checks the limits of averaging schemes after join(), since the launcher may choose one."""
    reject_unsupported({"WeightAveraging under an averaging scheme": (
        any(isinstance(callback, callbacks.WeightAveraging) for callback in trainer.callbacks),
        "it keeps a second model, which would differ between the nodes; remove it")})


def check_loops(trainer: pl.Trainer) -> None:
    """Checks the options that are known only after the training data has been set up."""
    accumulation, batches = trainer.accumulate_grad_batches, trainer.num_training_batches
    interval = trainer.val_check_batch
    if interval == math.inf:  # at the end of a stream
        is_between_steps = True
    elif trainer.check_val_every_n_epoch is None:  # the interval counts across epochs
        is_between_steps = interval % accumulation == 0 and (batches == math.inf
                                                             or batches % accumulation == 0)
    else:
        is_between_steps = interval % accumulation == 0 or interval == batches
    reject_unsupported({
        "more than one training DataLoader": (
            not hasattr(trainer.train_dataloader, "loader"), "a micro-batch comes from one data "
            "set; combine them with StackDataset or ConcatDataset"),
        f"a validation after every {interval} of an epoch's {batches} batches": (
            trainer.enable_validation and not is_between_steps, "it would run between two "
            "micro-batches of a step; make val_check_interval a multiple of "
            f"accumulate_grad_batches ({accumulation}), and count it within epochs")})
