"""Accelerate as in a single process, except for the training data, backward() and the output."""

import re
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any, NoReturn

import accelerate
import torch
from accelerate.utils import recursively_apply, send_to_device

from .. import torch as hemiola_torch
from .._base.arrays import whole_number
from .._core import Error
from .._frameworks import patch_attributes, reject_unsupported
from .._frameworks.collectives import NotShareable
from .._frameworks.embeddings import refuse_loading, warn_of_clipping
from .._frameworks.environment import join_with_launcher
from .._frameworks.step_loop import check_train_loader, warm_up
from .._runtime.epochs import Epochs
from ..torch._refusals import NO_SHARDING, warn_of_missing_schedulers
from ._output import SingleWriter
from ._training import Training

_SHARDING_OPTIONS = ("deepspeed_plugin", "deepspeed_plugins", "fsdp_plugin", "megatron_lm_plugin",
                     "torch_tp_plugin", "parallelism_config")
_OWN_RESUME = ("the script's own resuming cannot tell the job its step; continue with `hemiola run "
               "--resume`, or load only the weights to start a new job from them")


class Accelerator(SingleWriter):
    """accelerate.Accelerator as a node of a Hemiola job. It takes its arguments, and three more.

    The first DataLoader that is prepared has the training data. Every node goes through all batches
    of the others. `num_processes` is 1, so that no schedule depends on the number of nodes.

    Args:
        scheme: "exact", or for a slow network "diloco", "gossip", "groups" or "backup_workers".
        compress: "quantise(8)" or "quantise(4)" sends fewer bytes, as in hemiola.torch.join().
        join_options: Further arguments of hemiola.torch.join(), such as `seed` or `folder`.

    Attributes:
        run: The hemiola.torch.Run, from the call of epochs() on.
    """

    run: hemiola_torch.Run | None = None
    _last_step: hemiola_torch.Step | None = None  # that is complete
    _knows_of_step_loss = False  # the script has read it, or has been told to
    _has_missed_batches = False  # other nodes have computed some
    _batches_of_step = 0  # that this node has computed
    _last_loss: torch.Tensor | None = None
    _compute_for_warm_up: Callable[[Any], object] | None = None

    def __init__(self, *arguments: Any, scheme: str = "exact", compress: str | None = None,
                 join_options: Mapping[str, Any] | None = None, **options: Any) -> None:
        reject_unsupported({name: (options.get(name), NO_SHARDING) for name in _SHARDING_OPTIONS})
        super().__init__(*arguments, **options)
        reject_unsupported({
            "a process group": (self.distributed_type != accelerate.DistributedType.NO,
                                "Hemiola sums the gradients itself; import hemiola.accelerate "
                                "before you use Accelerate, and start with `hemiola run`"),
            "sync_with_dataloader=False": (not self.gradient_state.sync_with_dataloader,
                                           "a step cannot span two epochs; remove it"),
            "save_on_each_node": (self.project_configuration.save_on_each_node,
                                  "only one node writes; remove it")})
        if self.device.type != "cpu":  # Accelerate would take the first one in every process
            self.state.device = accelerate.PartialState().device = hemiola_torch.device()
        self._join_options = {"scheme": scheme, "compress": compress, **(join_options or {})}

    def warm_up(self, compute: Callable[[Any], object]) -> None:
        """Makes epochs() begin with hemiola.torch.Run.warm_up() on the training data.

        `compute` takes a batch, and calls accelerator.backward() on its loss.
        """
        if self._training:
            raise Error("warm_up() comes too late, because this process has joined the job; call "
                        "it before accelerator.epochs()")
        self._compute_for_warm_up = compute

    def epochs(self, count: int | None = None) -> Iterable[int]:
        """Joins the job, and returns its one loop over epochs, as hemiola.Run.epochs() does.

        What has been prepared or registered for checkpointing by now is the job's state.
        """
        if count is not None:
            count = whole_number(count, "the number of epochs", most=2**31 - 1)
        training = self._training or self._join()
        return Epochs(training.run._engine, training.epochs, count)

    @property
    def step_loss(self) -> float | None:
        """The mean loss of the last step that this process has seen, or None.

        After a local step it covers only this node's micro-batches.
        """
        self._knows_of_step_loss = True
        return self._last_step.loss if self._last_step is not None else None

    @property
    def steps_done(self) -> int:
        """The job's optimizer steps so far. It grows in the backward() that sets sync_gradients."""
        if self._training and (iterations := self._training.iterations):
            return iterations.step.number + iterations.is_complete
        return self.run.steps_done if self.run else 0

    def prepare_data_loader(self, data_loader: Any, *arguments: Any, **options: Any) -> Any:
        if self._dataloaders or self._training:
            return super().prepare_data_loader(data_loader, *arguments, **options)
        check_train_loader(data_loader)
        self._training_data = data_loader
        return _TrainingLoader(
            self, super().prepare_data_loader(data_loader, *arguments, **options))

    def prepare_optimizer(self, *arguments: Any, **options: Any) -> Any:
        self._require_not_joined("an optimizer")
        return super().prepare_optimizer(*arguments, **options)

    def prepare_scheduler(self, scheduler: Any) -> Any:
        self._require_not_joined("a scheduler")
        return super().prepare_scheduler(scheduler)

    def register_for_checkpointing(self, *objects: Any) -> None:
        """Also makes the objects a part of the job's state, which a joining node gets."""
        self._require_not_joined("an object")
        super().register_for_checkpointing(*objects)

    def accumulate(self, *models: Any) -> AbstractContextManager[None]:
        """Does nothing, because only backward() can tell whether a step is complete."""
        return nullcontext()

    def backward(self, loss: torch.Tensor, **options: Any) -> None:
        """Contributes a micro-batch. After this node's last one, sync_gradients is true."""
        if not (self._training and (iterations := self._training.iterations)):
            raise Error("accelerator.backward() needs a loop over the first prepared DataLoader "
                        "inside `for epoch in accelerator.epochs(n)`")
        if self.gradient_accumulation_steps != self._training.accumulation:
            raise Error("gradient_accumulation_steps has changed, but it determines the job's "
                        "steps; set it before accelerator.epochs()")
        # Accelerate divides by the full number of micro-batches even in an epoch's short last step.
        scaled = loss * (len(iterations.step) / self.gradient_accumulation_steps)
        if self.scaler:
            scaled = self.scaler.scale(scaled)
        self._last_loss = loss.detach()
        self._batches_of_step += 1
        iterations.backward(loss, lambda: scaled.backward(**options))
        if iterations.is_complete:
            self._last_step = iterations.step
            self._has_missed_batches |= self._batches_of_step < len(iterations.step)
            self._batches_of_step = 0

    def log(self, values: dict[str, Any], *arguments: Any, **options: Any) -> None:
        """Logs as usual. The numbers also become curves in the run's report."""
        for name, value in values.items():
            if not (self._has_missed_batches and re.fullmatch(r"(train\w*[/_])?loss", name)):
                continue
            if not (self._last_loss is not None and isinstance(value, float)
                    and value == self._last_loss.mean().item()):
                self._warn_of_own_sum(f"the logged {name}")
        super().log(values, *arguments, **options)

    def print(self, *arguments: Any, **options: Any) -> None:
        is_between_passes = self._training and not self._training.iterations
        if is_between_passes and any(isinstance(text, str) and "loss" in text.lower()
                                     for text in arguments):
            self._warn_of_own_sum("a training loss that the script adds up")
        super().print(*arguments, **options)

    def _warn_of_own_sum(self, what: str) -> None:
        if self._has_missed_batches and not self._knows_of_step_loss:
            self._knows_of_step_loss = True
            warnings.warn(f"{what} covers only this node's micro-batches, so a sum over iterations "
                          "is too small; use accelerator.step_loss, the mean of the whole step",
                          stacklevel=3)

    def clip_grad_norm_(self, *arguments: Any, **options: Any) -> Any:
        if self._training and self._training.run._stepper.rows:
            warn_of_clipping(self._training.run.model, "clip_grad_norm_()")
        return super().clip_grad_norm_(*arguments, **options)

    def gather(self, tensor: Any) -> Any:
        """Returns the writer's values, so that all nodes decide alike even if they round otherwise.

        Values of a training iteration, and tensors of more than 2 MiB, are returned as they are.
        """
        training = self._training
        if not training:
            return tensor
        if training.iterations and not training.iterations.is_evaluating:
            self._warn_of_own_sum("gather() in a training iteration")
            return tensor

        def from_writer(own: torch.Tensor) -> torch.Tensor:
            with suppress(NotShareable):
                while True:
                    held = {0: own} if training.main_process.is_writer() else {}
                    if received := training.collectives.exchange(held, 1):
                        return received[0].to(own.device)
            return own

        return recursively_apply(from_writer, tensor)

    def reduce(self, *arguments: Any, **options: Any) -> Any:
        return self.gather(super().reduce(*arguments, **options))

    def check_trigger(self) -> bool:
        """Whether any node has called set_trigger(). It is false until the step is complete."""
        if not self._training:
            return super().check_trigger()
        if self._training.is_in_micro_batch:
            return False
        is_set = bool(self.flag_tensor)
        self.flag_tensor: torch.Tensor | None = None
        return bool(self._training.collectives.any(is_set))

    def wait_for_everyone(self) -> None:
        """Also averages the models after local steps. It does nothing until a step is complete."""
        if self._training and not self._training.is_in_micro_batch:
            self._training.main_process.meet()

    def load_state(self, *arguments: Any, **options: Any) -> None:
        if not self._training:
            raise Error(_OWN_RESUME)
        refuse_loading(self._training.run.model, "load_state()")
        super().load_state(*arguments, **options)

    def skip_first_batches(self, *arguments: Any, **options: Any) -> NoReturn:
        raise Error(_OWN_RESUME)

    def _join(self) -> Training:
        if not (self._models and self._optimizers and self._dataloaders):
            raise Error("pass the model, the optimizer and the DataLoader to prepare() before "
                        "accelerator.epochs()")
        models = [getattr(model, "_orig_mod", model) for model in self._models]
        model = models[0] if len(models) == 1 else torch.nn.ModuleList(models)
        state = [*(prepared.scheduler for prepared in self._schedulers), self.scaler,
                 *self._custom_objects]
        warn_of_missing_schedulers(self._optimizers, state,
                                   "accelerator.register_for_checkpointing()", stacklevel=4)
        self.run = join_with_launcher(model, [prepared.optimizer for prepared in self._optimizers],
                                      state, **self._join_options)
        seed = self.dataloader_config.data_seed
        seed = self.run._seed if seed is None else seed
        if compute := self._compute_for_warm_up:
            device = getattr(self._dataloaders[0], "device", self.device)  # None without placement
            with patch_attributes(self, backward=super().backward):
                warm_up(self.run,
                        lambda batch: compute(send_to_device(batch, device) if device else batch),
                        self._training_data, self.gradient_accumulation_steps, seed)
        training = Training(self.run, self._optimizers, self._training_data,
                            self.gradient_accumulation_steps, seed)
        training.main_process.before_closing = self._deliver
        self._trackers.join(training.collectives)
        self._training = training
        return training

    def _require_not_joined(self, what: str) -> None:
        if self._training:
            raise Error(f"a node that joins would miss the state of {what} that is added now; "
                        "prepare or register it before accelerator.epochs()")


class _TrainingLoader:
    """Accelerate's DataLoader, except that in an epoch and with gradients it yields the steps."""

    def __init__(self, accelerator: Accelerator, prepared: Any) -> None:
        self._accelerator, self._prepared = accelerator, prepared

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_prepared"), name)

    def __len__(self) -> int:
        return len(self._prepared)

    def __iter__(self) -> Iterator[Any]:
        accelerator = self._accelerator
        training = accelerator._training
        if not (training and training.is_in_epoch and torch.is_grad_enabled()):
            return iter(self._prepared)
        device = getattr(self._prepared, "device", accelerator.device)  # None without placement
        return training.batches(device, accelerator.non_blocking)
