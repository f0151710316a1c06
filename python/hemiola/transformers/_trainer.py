"""Trainer's own training loop, in which the nodes share the micro-batches of each step.

The loop gets a placeholder for each micro-batch. At a step's last one this node computes its share,
and Trainer goes on with the whole batch's gradient and loss. After a local step it gets this node's
gradient and a loss of zero; the tallies supply the true loss before it logs, evaluates or saves.
"""

import math
import os
import time
from collections.abc import Iterator, Mapping
from contextlib import nullcontext
from functools import partial
from typing import Any

import torch
import transformers
from accelerate import PartialState
from accelerate.utils import send_to_device
from transformers.trainer import TRAINER_STATE_NAME
from transformers.trainer_callback import ExportableState
from transformers.trainer_utils import has_length

from .. import torch as hemiola_torch
from .._core import Error
from .._frameworks import (
    only_known,
    pair_with_saved,
    patch_attributes,
    reject_unsupported,
    require_same_epoch_length,
    save_each,
)
from .._frameworks.collectives import Collectives
from .._frameworks.embeddings import refuse_loading, warn_of_clipping
from .._frameworks.environment import join_with_launcher
from .._frameworks.named_sums import Term
from .._frameworks.packing import StateAtEachStep, StateWithModel
from .._frameworks.step_loop import StepLoop, announce, check_train_loader, warm_up
from .._runtime import place
from ..torch._at_once import Loss
from ..torch._devices.transfers import float_or_double, is_asynchronous
from ..torch._warm_up import tolerating_errors
from ._best_weights import BestWeights
from ._evaluation import SharedEvaluation
from ._output import SingleWriter
from ._refusals import check_arguments, check_class, check_no_carried_state
from ._subclass_metrics import SubclassMetrics
from ._tally import Tally

_STATE_FIELDS = ("global_step", "epoch", "num_input_tokens_seen", "total_flos", "best_metric",
                 "best_global_step", "best_model_checkpoint")
_TRAINER_FIELDS = ("current_flos", "_tr_loss", "_total_loss_scalar", "_globalstep_last_logged",
                   "_initial_global_step", "_initial_num_input_tokens_seen", "_position",
                   "_planned_steps", "_steps_in_tally", "_last_mean_loss", "_epoch_length")
# The suffixes of logged names that describe time and progress rather than the model.
_NOT_METRICS = ("epoch", "_runtime", "_per_second", "_preparation_time", "total_flos", "train_loss",
                "num_input_tokens_seen")
_CHECKED_MICRO_BATCHES = 2  # in each process; the first may only create an attribute


def _use_own_device(args: transformers.TrainingArguments) -> None:
    """Trainer would take the first accelerator in every process, or all with DataParallel."""
    if args.device.type != "cpu":
        args._setup_devices = args.distributed_state.device = hemiola_torch.device()
        args._n_gpu = 1


def _keep_batch_of_gpus(args: transformers.TrainingArguments) -> None:
    """Several trainers may share their arguments, and a script may load them from a checkpoint."""
    if gpus := place.like_gpus():
        args.gradient_accumulation_steps //= vars(args).get("_like_gpus", 1)
        args.gradient_accumulation_steps *= gpus
        args._like_gpus = gpus


def _device_of_labels(inputs: Any, default: torch.device) -> torch.device:
    return getattr(inputs.get("labels") if isinstance(inputs, Mapping) else None, "device", default)


def _position_in_stream(checkpoint: str) -> tuple[int, int]:
    """Trainer would assume the first pass. Its `epoch` counts each pass as max_steps steps."""
    state = transformers.TrainerState.load_from_json(os.path.join(checkpoint, TRAINER_STATE_NAME))
    epoch, last_step = divmod(round(state.epoch * state.max_steps) - 1, state.max_steps)
    return epoch, last_step + 1


class Trainer(SharedEvaluation, SingleWriter, transformers.Trainer):
    """transformers.Trainer as a node of a Hemiola job. It takes the same arguments, and two more.

    train() joins the job. From then on, all nodes must make the same calls of evaluate(), log(),
    save_model(), save_state() and save_metrics().

    Args:
        scheme: "exact", or for a slow network "diloco", "gossip", "groups" or "backup_workers".
        compress: "quantise(8)" or "quantise(4)" sends fewer bytes, as in hemiola.torch.join().
        join_options: Further arguments of hemiola.torch.join(), such as `folder` or `on_event`.

    Attributes:
        run: The hemiola.torch.Run, from the start of train() on.
    """

    run: hemiola_torch.Run | None = None

    def __init__(self, model: Any = None, args: transformers.TrainingArguments | None = None,
                 *others: Any, scheme: str = "exact", compress: str | None = None,
                 join_options: Mapping[str, Any] | None = None, **options: Any) -> None:
        super().__init__(model, args, *others, **options)
        self._join_options = {"scheme": scheme, "compress": compress, **(join_options or {})}

    def create_accelerator_and_postprocess(self) -> None:
        """Trainer's __init__() calls this first, also if a subclass has bypassed the one above."""
        PartialState(cpu=self.args.use_cpu)  # a subclass may have reset it
        check_class(type(self))
        check_arguments(self.args)
        _use_own_device(self.args)
        _keep_batch_of_gpus(self.args)
        super().create_accelerator_and_postprocess()
        self._best_weights = BestWeights(self.args.output_dir)
        self._micro_batches_computed = 0
        self._loop: StepLoop | None = None
        self._tally = Tally(self.args.logging_nan_inf_filter)
        self._steps_in_tally = 0  # the job's local steps since the tallies were last added up
        self._last_mean_loss = 0.0  # used for local steps whose tallies have all been lost
        self._position = (0, 0)  # the epoch of the next step, and its number in that epoch
        self._start_time = 0.0  # of the job's training, by this node's clock
        self._mean_gradient_norm: dict[int, float | None] = {}  # of the last tallies, by step

    def train(self, resume_from_checkpoint: str | bool | None = None, trial: Any = None,
              *arguments: Any, **options: Any) -> Any:
        """Joins the job and trains. It can be called once in a process."""
        if self.run or trial is not None:
            raise Error("train() can be called only once in a process, and not by "
                        "hyperparameter_search(); start a new job for each training run")
        try:
            return super().train(resume_from_checkpoint, trial, *arguments, **options)
        finally:
            if self._loop:
                self._loop.close()

    def log(self, logs: dict[str, float], *arguments: Any, **options: Any) -> None:
        """Logs as usual. The loss and the metrics also go into the run's report and its results."""
        super().log(logs, *arguments, **options)
        if self._collectives:
            self._collectives.log({name: value for name, value in logs.items()
                                   if not name.endswith(_NOT_METRICS)})

    def _init_training_state(self, *arguments: Any, **options: Any) -> tuple[int, int]:
        epoch, batches = super()._init_training_state(*arguments, **options)
        self._position = (epoch, batches // self.args.gradient_accumulation_steps)
        return 0, 0  # _run_epoch() skips the finished steps once it knows the job's position

    def _prepare_for_training(self, max_steps: int, loader: Any, checkpoint: str | None) -> Any:
        check_train_loader(loader)
        if checkpoint or self.args.load_best_model_at_end:
            refuse_loading(self.model,
                           "resume_from_checkpoint" if checkpoint else "load_best_model_at_end")
        if self.args.max_grad_norm:
            warn_of_clipping(self.model, "max_grad_norm")
        prepared = super()._prepare_for_training(max_steps, loader, checkpoint)
        self._start_time, self._planned_steps = time.time(), max_steps
        batches = len(loader) if has_length(loader) else math.inf
        if checkpoint and self.state.global_step and batches == math.inf:
            self._position = _position_in_stream(checkpoint)
        self._epoch_length = ("unknown length" if batches == math.inf else
                              f"{math.ceil(batches / self.args.gradient_accumulation_steps)} steps")
        self._subclass_metrics = SubclassMetrics(self)
        self._tr_loss = torch.zeros((), device=self.args.device)
        self._total_loss_scalar = self._globalstep_last_logged = 0
        self._initial_global_step = self._initial_num_input_tokens_seen = 0
        self.run = self._join()
        announce(self.run, type(self).__name__, loader, self.args.gradient_accumulation_steps)
        reject_unsupported({f"optim={self.args.optim.value!r} under an averaging scheme": (
            self.run.averages and "schedule_free" in self.args.optim.value,
            "it keeps a second model, which is not averaged; choose another optimizer")})
        self.run._keep("trainer", StateAtEachStep(self._progress, self._restore_progress))
        self._attach_collectives(Collectives(self.run, self._on_writer_change))
        # On the instance, this encloses the log() of every subclass.
        self.__dict__["log"] = partial(self._subclass_metrics.log_with_totals, self.log)
        seed = self.args.seed if self.args.data_seed is None else self.args.data_seed
        self._loop = StepLoop(self.run, loader, batches_per_epoch=batches,
                              accumulation=self.args.gradient_accumulation_steps,
                              max_steps=max_steps, seed=seed)
        # A schedule-free optimizer would change the parameters in train().
        with (tolerating_errors(), patch_attributes(self, current_gradient_accumulation_steps=1),
              patch_attributes(self.optimizer, train=lambda: None)):
            warm_up(self.run, partial(self._compute_for_warm_up, prepared[0]), loader,
                    self.args.gradient_accumulation_steps, seed)
        return prepared

    def _compute_for_warm_up(self, model: torch.nn.Module, inputs: Any) -> Loss:
        labels = self._get_num_items_in_batch([inputs], self.args.device)
        with self._collectives.local():
            loss, _ = self._subclass_metrics.capture(lambda: self.training_step(
                model, inputs, labels if labels is None else labels.clamp(1)))
        return Loss(loss, labels if self._weighs_by_labels else None)

    @property
    def _weighs_by_labels(self) -> bool:
        return getattr(self, "loss_is_scaled_for_ga", None) is not False  # since release 5.19

    def _join(self) -> hemiola_torch.Run:
        options = {"seed": self.args.seed, "_like_gpus": place.like_gpus() or 1,
                   **self._join_options}
        state = [self.lr_scheduler, StateWithModel(self._history, self._restore_history)]
        state += [self.accelerator.scaler] if self.accelerator.scaler else []
        state += [self.ref_model] if getattr(self.args, "sync_ref_model", False) else []  # in TRL
        return join_with_launcher(self.model, self.optimizer.optimizer, state, **options)

    def _run_epoch(self, *, epoch: int, **options: Any) -> None:
        self._position = max(self._position, (epoch, 0))
        is_over = self._loop.begin() is None
        if is_over and self._planned_steps != self.state.max_steps:
            raise Error(f"the job has already finished a training run of {self._planned_steps} "
                        f"steps; to train for {self.state.max_steps}, start a new job with "
                        "resume_from_checkpoint")
        if is_over or self.state.global_step >= self.state.max_steps:
            self.control.should_training_stop = True
            return
        self._planned_steps = self.state.max_steps
        steps_done = self._position[1]
        if epoch < self._position[0] or not self._loop.data_of(epoch).micro_batch_count(steps_done):
            return
        if steps_done:
            with self._collectives.local(), self._loop.undoing_changes():
                self._begin_epoch()
        else:
            self._begin_epoch()
        options.update(
            train_dataloader=torch.utils.data.DataLoader([]),  # iter() would restart a stream
            epochs_trained=epoch, resume_from_checkpoint="the job" if steps_done else None,
            steps_trained_in_current_epoch=steps_done * self.args.gradient_accumulation_steps)
        with patch_attributes(self, get_batch_samples=self._begin_step,
                              training_step=self._compute_step,
                              _load_rng_state=lambda checkpoint: None,
                              floating_point_ops=lambda inputs: 0,
                              _track_num_input_tokens=lambda inputs: None):
            super()._run_epoch(epoch=epoch, **options)

    def _begin_step(self, batches: Iterator[Any], count: int,
                    device: torch.device) -> tuple[list[Any], None]:
        """Returns the placeholders: None for all micro-batches but the last, then the step."""
        self._loop.begin()
        self._collectives.follow_writer()  # or its progress bar would wait for the next log
        self._tr_loss = self._tr_loss.cpu()  # saving it before every step would wait for a device
        epoch, index = self._position
        self._position = (epoch, index + 1)
        return [None] * (count - 1) + [self._loop.take(epoch, index)], None

    def _compute_step(self, model: torch.nn.Module, step: hemiola_torch.Step | None,
                      num_items_in_batch: None) -> torch.Tensor:
        if step is None:
            return torch.zeros_like(self._tr_loss)
        if self._loop.data_of(self._position[0]).is_last(step.index):
            self.control.should_epoch_stop = True  # Trainer does not know a stream's length
        if not model.training:  # each micro-batch calls it too, and it visits every module
            model.train()
        self.optimizer.train()  # a schedule-free optimizer changes the parameters in this call
        group = self.optimizer.param_groups[0]
        if full_rate := group.get("initial_lr", self.args.learning_rate):
            self._loop.scale_rates_of_rows(float(group["lr"]) / float(full_rate))
        with patch_attributes(self, current_gradient_accumulation_steps=1):
            terms = [term for inputs in step
                     for term in self._compute_micro_batch(model, step, inputs)]
        if self._loop.is_local:
            self._subclass_metrics.add_to_tally(terms)
            self._steps_in_tally += 1
            return torch.zeros_like(self._tr_loss)
        loss, *means = step.means
        operations, tokens, *sums = (mean * step.total_weight for mean in means)
        self.current_flos += float(round(operations))
        self.state.num_input_tokens_seen += round(tokens)
        metrics = self._subclass_metrics
        metrics.add(metrics.step.of_step(sums, len(step), self._collectives))
        return torch.full_like(self._tr_loss, loss)

    def _compute_micro_batch(self, model: torch.nn.Module, step: hemiola_torch.Step,
                             inputs: Any) -> list[Term]:
        """Returns the subclass's metrics. It adds no wait for the device to those of Trainer."""
        # _run_epoch() has shadowed these methods on the instance.
        cls = type(self)
        operations = cls.floating_point_ops(self, inputs)
        with patch_attributes(self.state, num_input_tokens_seen=0):
            cls._track_num_input_tokens(self, inputs)
            tokens = self.state.num_input_tokens_seen
        # Trainer takes the mean over the labels of the whole batch if it can count them, and
        # otherwise the mean over the micro-batches.
        labels = self._get_num_items_in_batch([inputs], _device_of_labels(inputs, self.args.device))
        weight = (float_or_double(labels) if labels is not None and self._weighs_by_labels
                  else float(step.at_once))
        labels = labels if labels is None else labels.clamp(1)
        if is_asynchronous(self.args.device):  # training_step() would wait for each upload
            inputs, labels = send_to_device(self._loop.pinned([inputs, labels]), self.args.device,
                                            non_blocking=True)
        self._micro_batches_computed += 1
        is_checked = self._micro_batches_computed <= _CHECKED_MICRO_BATCHES
        with check_no_carried_state(self) if is_checked else nullcontext():
            loss, terms = self._subclass_metrics.capture_on_device(
                lambda: cls.training_step(self, model, inputs, labels), step.at_once)
        sums = [operations, tokens]
        if self._loop.is_local:
            self._tally.add_micro_batch(float_or_double(loss), weight, operations, tokens)
        else:
            sums += self._subclass_metrics.step.of_micro_batch(step.micro_batch, terms)
        step.weight(weight)
        divisor = weight.clamp(1) if isinstance(weight, torch.Tensor) else max(weight, 1)
        step.record(loss, *(value / divisor for value in sums))
        return terms

    def _add_up_tallies(self) -> None:
        """Gives Trainer the whole job's loss and counts of the local steps since the last call."""
        if not self._steps_in_tally:
            return
        totals = self._tally.add_up(self._collectives)
        self._subclass_metrics.add_up_tallies(self._collectives)
        if totals.loss is not None:
            self._last_mean_loss = totals.loss
        self._tr_loss += self._last_mean_loss * self._steps_in_tally
        self._steps_in_tally = 0
        self.current_flos += totals.operations
        self.state.num_input_tokens_seen += totals.tokens
        self._mean_gradient_norm = {self.state.global_step: totals.gradient_norm}

    def _maybe_log_save_evaluate(self, tr_loss: torch.Tensor, grad_norm: Any, model: Any,
                                 trial: Any, epoch: int, ignore_keys: Any, start_time: float,
                                 learning_rate: float | None = None) -> None:
        self._tally.end_step(grad_norm)
        if self.control.should_log or self.control.should_evaluate or self.control.should_save:
            self._add_up_tallies()
        grad_norm = self._mean_gradient_norm.get(self.state.global_step, grad_norm)
        super()._maybe_log_save_evaluate(self._tr_loss, grad_norm, model, trial, epoch, ignore_keys,
                                         self._start_time, learning_rate=learning_rate)

    def _finalize_training(self, trial: Any, num_train_samples: int, start_time: float) -> Any:
        self._add_up_tallies()
        self._collectives.average_models()
        self._loop.finish()
        self._remove_all_but_best_checkpoint()
        # Hide the checkpoints from Trainer's own removal, which raises if the best one is missing.
        replaced: dict[str, Any] = {"_get_output_dir": lambda trial: os.devnull}
        if self._best_weights.tensors:  # otherwise the best is that of resume_from_checkpoint
            replaced["_load_best_model"] = lambda: self._best_weights.copy_into(self._weights())
        with patch_attributes(self, **replaced):
            return super()._finalize_training(trial, num_train_samples, self._start_time)

    def _stateful_callbacks(self) -> list[Any]:
        return [callback for callback in self.callback_handler.callbacks
                if isinstance(callback, ExportableState)]

    def _progress(self) -> list[Any]:
        return [{name: getattr(self.state, name) for name in _STATE_FIELDS},
                {name: getattr(self, name) for name in _TRAINER_FIELDS},
                self._subclass_metrics.state_dict(),
                save_each(self._stateful_callbacks(),
                          lambda callback: callback.state().get("attributes", {}))]

    def _restore_progress(self, progress: list[Any]) -> None:
        state_fields, trainer_fields, metrics, callbacks = progress
        require_same_epoch_length(trainer_fields["_epoch_length"], self._epoch_length)
        self._confine_best_checkpoint(state_fields)
        self.state.__dict__.update(only_known(state_fields, _STATE_FIELDS))
        self.__dict__.update(only_known(trainer_fields, _TRAINER_FIELDS))
        self._subclass_metrics.load_state_dict(metrics)
        for callback, attributes in pair_with_saved(self._stateful_callbacks(), callbacks):
            vars(callback).update(attributes)
            # This comes second, because a callback may export an attribute only once it is set.
            only_known(attributes, callback.state().get("attributes", {}))

    def _history(self) -> list[Any]:
        return [self.state.log_history, time.time() - self._start_time, self._best_weights.tensors]

    def _restore_history(self, history: list[Any]) -> None:
        self.state.log_history, seconds, best_weights = history
        self._best_weights.keep(best_weights)
        self._start_time = time.time() - seconds
