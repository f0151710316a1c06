"""Lightning's own loop, in which the nodes share the micro-batches of each step.

The loop sees only the last micro-batch of a step. In its training_step() this node computes its
share of all of them, and Lightning goes on with the gradient, loss and logged values of the whole
batch. After a local step it gets the gradient and loss of this node's share.
"""

import math
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import Any

import torch

from .. import torch as hemiola_torch
from .._base.publish import follow, withdraw
from .._core import Error
from .._frameworks import patch_attributes
from .._frameworks.collectives import Collectives
from .._frameworks.embeddings import refuse_loading, warn_of_clipping
from .._frameworks.named_sums import StepMetrics
from .._frameworks.packing import StateAtEachStep, StateWithModel
from .._frameworks.step_loop import StepLoop, announce, check_train_loader, warm_up
from .._runtime import place
from ..torch._at_once import Loss
from ..torch._devices.transfers import upload
from ..torch._embeddings.modules import embeddings_in
from ..torch._refusals import state_objects
from ..torch._warm_up import tolerating_errors
from . import _loggers, _state
from ._logged_values import Call, capture, log_sum, sum_and_weight
from ._package import (ProgressBar, SingleDeviceStrategy, TrainerFn, _FitLoop,
                       is_param_in_hook_signature, pl, rank_zero_only, require_package_of_program)
from ._refusals import check_local_steps, check_loops, check_trainer
from ._tally import Tally, metrics_are_due
from ._validation import SharedValidation, prepare_batch


class _LastMicroBatches:
    """Replaces the training DataLoader, and yields only the last micro-batch of each step."""

    def __init__(self, loader: Any, begin_step: Callable[[], Any]) -> None:
        self.loader = loader
        self._begin_step = begin_step

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "loader"), name)

    def __len__(self) -> int:
        return len(self.loader)

    def __iter__(self) -> _LastMicroBatches:
        return self

    def __next__(self) -> Any:
        return self._begin_step()

    def state_dict(self) -> dict[str, Any]:
        """Tells Lightning that an epoch can be resumed. Lightning's counters hold the position."""
        return {}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        pass


class _JoiningFitLoop(_FitLoop):
    """Lightning's loop over epochs, which also begins if `ckpt_path` has finished the training.

    A process that replaces a failed one may load the job's last checkpoint. It must still join the
    job, because it would otherwise run the rest of the script as if it were alone.
    """

    @property
    def skip(self) -> bool:
        return super().skip and not (self.trainer.global_step > 0 and self.max_batches > 0)


class _BeforeCallbacks(pl.Callback):
    """The hooks that must run before other callbacks. A strategy's hooks would run after them."""

    def on_train_start(self, trainer: pl.Trainer, module: pl.LightningModule) -> None:
        trainer.strategy._join(trainer)

    def on_validation_start(self, trainer: pl.Trainer, module: pl.LightningModule) -> None:
        if trainer.strategy._validation:
            trainer.strategy._validation.begin()

    def on_validation_end(self, trainer: pl.Trainer, module: pl.LightningModule) -> None:
        if trainer.strategy._validation:
            trainer.strategy._validation.agree_on_metrics()

    def on_train_epoch_end(self, trainer: pl.Trainer, module: pl.LightningModule) -> None:
        # A hook may have ended the epoch after a step whose metrics were not due.
        trainer.strategy._tally.add_up(trainer, trainer.strategy._collectives)

    def on_train_end(self, trainer: pl.Trainer, module: pl.LightningModule) -> None:
        trainer.strategy._before_first_step.close()
        trainer.strategy._collectives.average_models()
        trainer.strategy._loop.finish()
        trainer.strategy._leave_loop()


def _keep_batch_of_gpus(trainer: pl.Trainer, gpus: int) -> None:
    """These count the batches of one GPU, unless they are fractions."""
    for name in "accumulate_grad_batches", "val_check_interval", "limit_train_batches":
        if isinstance(batches := getattr(trainer, name), int):
            setattr(trainer, name, batches * gpus)


def _leave_signals_to_hemiola() -> None:
    """Takes the place of the method with which Lightning installs its signal handlers."""


class Strategy(SingleDeviceStrategy):
    """Makes a Lightning Trainer a node of a Hemiola job, which it joins in fit().

    Args:
        device: The one device of this process. With devices=1 the default is
            hemiola.torch.device().
        seed: Decides the order of the data, augmentation and dropout. The default is that of
            seed_everything(), or else 1.
        scheme: "exact", or for a slow network "diloco", "gossip", "groups" or "backup_workers".
        compress: "quantise(8)" or "quantise(4)" sends fewer bytes, as in hemiola.torch.join().
        options: Further arguments of hemiola.torch.join(), such as `folder` or `on_event`.

    Attributes:
        run: The hemiola.torch.Run, from the start of training on.
    """

    strategy_name = "hemiola"
    _like_gpus = 1  # or the number of devices that an unchanged program has asked for

    def __init__(self, device: str | torch.device | None = None, seed: int | None = None, *,
                 scheme: str = "exact", compress: str | None = None, **options: Any) -> None:
        require_package_of_program()
        super().__init__(device or "cpu")
        rank_zero_only.rank = 0 if place.writes_files() else 1
        self.run: hemiola_torch.Run | None = None
        # Lightning sets the next two attributes from the Trainer's `devices` and `num_nodes`.
        self.parallel_devices: list[torch.device] = []
        self.num_nodes = 1
        self._has_own_device = device is not None
        self._seed = seed
        self._user_state = state_objects(options.pop("state", ()))
        self._options = {"scheme": scheme, "compress": compress, **options}
        self._collectives: Collectives | None = None
        self._loop: StepLoop | None = None
        self._validation: SharedValidation | None = None
        self._step: hemiola_torch.Step | None = None  # until training_step() has computed it
        self._values = StepMetrics()
        self._tally = Tally()
        self._gradients: list[tuple[torch.Tensor, torch.Tensor | None]] = []
        self._before_first_step = ExitStack()

    @property
    def root_device(self) -> torch.device:
        if self._has_own_device or not self.parallel_devices:
            return self._root_device
        # For devices=1, Lightning chooses the first accelerator in every process.
        chosen = self.parallel_devices[0]
        return hemiola_torch.device() if chosen.type != "cpu" and not chosen.index else chosen

    @property
    def is_global_zero(self) -> bool:
        """Whether this node writes the files at present."""
        return self._collectives.is_writer if self._collectives else place.writes_files()

    def setup_environment(self) -> None:
        super().setup_environment()
        trainer = self.lightning_module.trainer
        # On SIGTERM, Lightning's handler would exit with 0, as if the script had done its work.
        trainer._signal_connector.register_signal_handlers = _leave_signals_to_hemiola
        if trainer.state.fn != TrainerFn.FITTING:
            return
        if self.run:
            raise Error("fit() can be called only once in a process; start a new job for each "
                        "training run")
        check_trainer(trainer, devices=len(self.parallel_devices) * self.num_nodes)
        self._like_gpus = place.like_gpus() or self._like_gpus
        _keep_batch_of_gpus(trainer, self._like_gpus)
        if embeddings_in(self.lightning_module):  # they have no rows before the job is joined
            trainer.num_sanity_val_steps = 0
        trainer.fit_loop.__class__ = _JoiningFitLoop
        trainer.callbacks.insert(0, _BeforeCallbacks())
        _loggers.set_writer(trainer, False)

    def load_model_state_dict(self, *arguments: Any, **options: Any) -> None:
        refuse_loading(self.lightning_module, "ckpt_path")
        super().load_model_state_dict(*arguments, **options)

    def process_dataloader(self, dataloader: object) -> object:
        if not self.lightning_module.trainer.training:
            return dataloader
        check_train_loader(dataloader)
        return _LastMicroBatches(dataloader, self._begin_step)

    def _join(self, trainer: pl.Trainer) -> None:
        check_loops(trainer)
        if trainer.gradient_clip_val:
            warn_of_clipping(self.lightning_module, "gradient_clip_val")
        state = [config.scheduler for config in self.lr_scheduler_configs]
        state.append(StateWithModel(lambda: _state.other_callback_states(trainer),
                                    lambda saved: _state.restore_other_callbacks(trainer, saved)))
        state += [scaler] if (scaler := getattr(self.precision_plugin, "scaler", None)) else []
        state += self._user_state
        self.run = hemiola_torch.join(self.lightning_module, self.optimizers, state=state,
                                      seed=self._seed, _like_gpus=self._like_gpus, **self._options)
        announce(self.run, type(self.lightning_module).__name__, trainer.train_dataloader.loader,
                 trainer.accumulate_grad_batches)
        if self.run.averages:
            check_local_steps(trainer)
            self._tally.defer_time_based_callbacks(trainer)
        self.run._keep("trainer", StateAtEachStep(self._progress, self._restore_progress))
        with tolerating_errors():
            warm_up(self.run, self._compute_for_warm_up, trainer.train_dataloader.loader,
                    trainer.accumulate_grad_batches, self.run._seed)
        self._collectives = Collectives(
            self.run, lambda is_writer: _loggers.set_writer(trainer, is_writer))
        _loggers.share_between_nodes(trainer, self._collectives)
        self._validation = SharedValidation(trainer, self._collectives)
        self._loop = StepLoop(self.run, trainer.train_dataloader.loader, seed=self.run._seed,
                              batches_per_epoch=trainer.num_training_batches,
                              accumulation=trainer.accumulate_grad_batches,
                              max_steps=_state.max_steps(trainer))
        # Lightning reads data of unknown length ahead, which would begin each step too early.
        trainer.fit_loop._data_fetcher.prefetch_batches = 0
        iter(trainer.fit_loop._data_fetcher)
        if self._loop.begin() == 0:
            _state.resume_after_last_batch(trainer)
        else:
            _state.cancel_resume(trainer)
            # Lightning is about to start the job's current epoch as if it were new, which resets
            # its counters and calls hooks.
            self._before_first_step.enter_context(self._loop.undoing_changes())
            self._before_first_step.enter_context(self._collectives.local())
        for callback in trainer.callbacks:
            if isinstance(callback, ProgressBar) and not self.run._is_leader:
                callback.disable()
                self.run._engine.call("show_progress_bar", True)  # should it become the leader

    def _compute_for_warm_up(self, batch: Any) -> Loss:
        module = self.lightning_module
        takes_index = is_param_in_hook_signature(module.training_step, "batch_idx", min_args=2)
        with patch_attributes(module, _current_fx_name="training_step"):
            return Loss(self._forward_and_backward(batch, [0] if takes_index else [], 1)[1])

    def _progress(self) -> list[Any]:
        return [_state.progress(self.lightning_module.trainer), self._values.known,
                self._tally.known, self._tally.has_pending_steps]

    def _restore_progress(self, progress: list[Any]) -> None:
        _state.restore_progress(self.lightning_module.trainer, progress[0])
        self._values.known, self._tally.known, self._tally.has_pending_steps = progress[1:]

    def _begin_step(self) -> Any:
        """Moves Lightning's counters to the last micro-batch of the next step, and returns it."""
        if not self._loop:  # Lightning is reading ahead, before _join()
            raise StopIteration
        self._before_first_step.close()
        if self._step is not None:  # on_train_batch_start() has returned -1, or the batch was None
            self._loop.put_back()
        self._loop.begin()
        trainer = self.lightning_module.trainer
        batches = trainer.fit_loop.epoch_loop.batch_progress
        epoch, accumulation = trainer.current_epoch, trainer.accumulate_grad_batches
        index = batches.current.ready // accumulation
        data = self._loop.data_of(epoch)
        last = index * accumulation + data.micro_batch_count(index) - 1
        if last < batches.current.ready:  # `ckpt_path` is from the end of a stream
            raise StopIteration
        batch = data.load(index, last % accumulation)
        if trainer.check_val_every_n_epoch is None and trainer.num_training_batches == math.inf:
            # A stream's short last step must not move later validations into the middle of steps.
            last = (index + 1) * accumulation - 1
        batches.increment_by(last - batches.current.ready)
        fetcher = trainer.fit_loop._data_fetcher
        fetcher.fetched = last
        if data.is_last(index):
            fetcher.length = last + 1
        self._step = self._loop.take(epoch, index)
        return self._loop.pinned(batch)

    def training_step(self, *arguments: Any) -> torch.Tensor | None:
        """Computes this node's share of the step, and returns the mean loss of the whole batch.

        In a local step the loss is that of this node's last share.
        """
        step, module = self._step, self.lightning_module
        if self._loop.is_local:
            self._tally.begin_step()
        for batch in step:
            self._compute_micro_batch(self._loop.pinned(batch), takes_index=len(arguments) > 1)
        self._tally.end_step()
        # A slow node may come to a local step without ever having had a micro-batch.
        loss, fraction_with_loss, *means = step.means or (0.0, 1.0)
        if not self._loop.is_local:
            sums = [mean * len(step) for mean in means]
            for term in self._values.of_step(sums, len(step), self._collectives):
                log_sum(module.trainer, *term)
        elif step.number == 0 or metrics_are_due(module.trainer):
            # The first step is included so that a monitored metric exists from the start.
            self._tally.add_up(module.trainer, self._collectives)
        self._step = None
        # Lightning may call zero_grad() between this method and backward().
        self._gradients = [(parameter, parameter.grad) for parameter in self._loop.parameters]
        for parameter, _ in self._gradients:
            parameter.grad = None
        if not fraction_with_loss:
            return None
        return upload(torch.tensor(loss / fraction_with_loss, device="cpu"), self.root_device)

    def _compute_micro_batch(self, batch: Any, takes_index: bool) -> None:
        step, trainer = self._step, self.lightning_module.trainer
        accumulation = trainer.accumulate_grad_batches
        index = [step.index * accumulation + step.micro_batch] if takes_index else []
        # Lightning divides by the accumulation count even in an epoch's shorter last step.
        batch, loss, logged = self._forward_and_backward(batch, index, len(step) / accumulation)
        step.weight(step.at_once)
        terms = [(call[0], *sum_and_weight(call, batch, step.at_once)) for call in logged]
        if self._loop.is_local:
            self._tally.add_micro_batch(terms)
            sums = []
        else:
            sums = self._values.of_micro_batch(step.micro_batch, terms)
        means = sums if step.at_once == 1 else [one / step.at_once for one in sums]
        step.record(0 if loss is None else loss, loss is not None, *means)

    def _forward_and_backward(self, batch: Any, index: list[int],
                              factor: float) -> tuple[Any, torch.Tensor | None, list[Call]]:
        """Returns the batch as the module has got it, the loss, and what the module has logged."""
        trainer = self.lightning_module.trainer
        batch = prepare_batch(trainer, batch, dataloader_idx=0)
        with capture(trainer) as logged:
            output = None if batch is None else super().training_step(batch, *index)
            loss = output["loss"] if isinstance(output, Mapping) else output
            if loss is not None:
                super().backward(loss * factor, self.optimizers[0])
        return batch, loss, logged

    def backward(self, closure_loss: torch.Tensor, *arguments: Any, **options: Any) -> torch.Tensor:
        """Gives the parameters the gradients that training_step() has summed."""
        for parameter, gradient in self._gradients:
            parameter.grad = gradient
        self._gradients = []
        return closure_loss

    def validation_step(self, *arguments: Any) -> Any:
        if self._validation:
            return self._validation.step(super().validation_step, arguments)
        return super().validation_step(*arguments)

    def reduce_boolean_decision(self, decision: bool, all: bool = True) -> bool:
        if not self._collectives:
            return decision
        return not self._collectives.any(not decision) if all else self._collectives.any(decision)

    def broadcast(self, obj: Any, src: int = 0) -> Any:
        """Makes the nodes agree on a boolean, such as a decision that depends on wall-clock time.

        Lightning also broadcasts folders, but those are already equal on all nodes.
        """
        return self.reduce_boolean_decision(obj, all=False) if isinstance(obj, bool) else obj

    def save_checkpoint(self, checkpoint: dict[str, Any], filepath: Any,
                        storage_options: Any = None) -> None:
        # Averaging the models before write() makes `checkpoint` out of date.
        is_final = not (self.run and self.run.averages)

        def write() -> None:
            connector = self.lightning_module.trainer._checkpoint_connector
            content = checkpoint if is_final else connector.dump_checkpoint(
                weights_only="optimizer_states" not in checkpoint)
            self.checkpoint_io.save_checkpoint(content, filepath, storage_options=storage_options)
            follow(filepath)

        self._once(write)
        if self.run:
            self.run._warn_of_missing_rows(filepath)

    def remove_checkpoint(self, filepath: Any) -> None:
        def remove() -> None:
            self.checkpoint_io.remove_checkpoint(filepath)
            withdraw(filepath)

        self._once(remove)

    def _once(self, action: Callable[[], None]) -> None:
        if self._collectives:
            self._collectives.once(action)
        else:
            action()

    def _leave_loop(self) -> None:
        self._before_first_step.close()
        if self._loop:
            self._loop.close()
        self._loop = self._validation = None

    def teardown(self) -> None:
        self._leave_loop()
        if not self._collectives and self.lightning_module:
            _loggers.set_writer(self.lightning_module.trainer, True)
        super().teardown()
