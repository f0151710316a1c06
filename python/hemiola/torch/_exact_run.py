"""The Run of a model that is trained in exact or local steps."""

from collections.abc import Callable, Sequence
from typing import Any

import torch

from .._core import Error
from ._data.stream import is_stream
from ._devices.choice import device_of, devices_of
from ._devices.rounding import describe_rounding
from ._embeddings.exact_rows import ExactRows
from ._embeddings.modules import embeddings_in
from ._exact_loader import CursorLoader, ExactLoader, PassData
from ._gradients import Gradients
from ._loader import Loader, LoaderOptions
from ._own_time import OwnTime
from ._refusals import check_at_least, check_dataset
from ._replica import Replica
from ._run import Run
from ._state import SmallState, TrainingState
from ._stepper import NO_SCALER_IN_LOCAL_STEPS, Stepper
from ._sums import StepSums
from ._warm_up import warm_up


def _replica_of(model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                objects: Sequence[Any]) -> Replica:
    if any(isinstance(thing, torch.amp.GradScaler) and thing.is_enabled() for thing in objects):
        raise Error(NO_SCALER_IN_LOCAL_STEPS)
    replica = Replica(model, any_buffers=True)
    replica.check_optimizers(optimizers)
    replica.move_tensors_in()
    return replica


class ExactRun(Run):
    """A Run in which every node goes through every step of the job."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any], seed: int, scheme: str,
                 precision: str | None = None, check_every: int = 32, sum_on_device: bool = True,
                 **options: Any) -> None:
        self._sums: StepSums | None = None
        self._dense: Replica | None = None
        self._cursor_loaders = 0
        training_state = TrainingState(model, optimizers, objects)
        self._gradients = Gradients(model, training_state.parameters.trainable, optimizers)

        super().__init__(model, seed, scheme=scheme, **options)
        try:
            if scheme != "exact" and not self.averages:
                raise Error(f"the scheme {scheme!r} is for a model with a hemiola.torch.Embedding; "
                            "choose 'exact', 'diloco', 'gossip', 'groups' or 'backup_workers'")
            replica = _replica_of(model, optimizers, objects) if self.averages else None
            self._dense = replica
            rows = ExactRows(self, model) if embeddings_in(model) else None
            tensors = self._gradients.declarations + training_state.buffers.declarations
            precision = precision or self._default_precision()
            if text := self._devices_in_use() + ("" if replica else self._promise(precision)):
                self._describe(text=text)
            own_time = OwnTime(device_of(model))
            engine = self._exact_steps(
                tensors=tensors, precision=precision,
                save=training_state.save, load=training_state.load, hash=training_state.hash,
                check_every=check_every, state_file="state.safetensors",
                identity=training_state.identity() + f"seed of the data = {self._seed}\n",
                averaged=(replica.averaged_values(own_time.measuring("copying")) if replica
                          else rows.dense.saved_values() if rows else None),
                find_non_finite=training_state.find_non_finite, weights=training_state.weights,
                rounding=self._describe_rounding, is_deterministic=self._has_deterministic_kernels,
                expects_overflow=training_state.expects_overflow)
            self._require_same(training_state.parameters.frozen_at_join.fingerprints())
            self._sums = StepSums(engine, tensors, self._gradients.owners, devices_of(model),
                                  precision, sum_on_device, own_time)
            self._stepper = Stepper(training_state, self._gradients, engine, self._sums, replica,
                                    rows, own_time)
            if precision == "fixed64" and self._has_deterministic_kernels() and not replica:
                self._stepper.at_once_limit.give_up("the job promises equal bits", (
                    "give up that promise: with `compress` it ends only on a GPU without "
                    "deterministic algorithms" if engine.compressed_bits else
                    "give up that promise with `hemiola run sync.precision=float32`"))
        except BaseException as error:
            self._engine.close(error)
            raise
        self._engine.take_fewer = self._stepper.at_once_limit.take_fewer
        self._check_every = check_every
        self._listed = [self._keep(f"torch_state_{number}", SmallState(thing))
                        for number, thing in enumerate(objects)]

    @property
    def steps_done(self) -> int:
        return self._stepper.engine.steps_done

    def _compared_states(self, steps: int) -> list[tuple[str, Any]]:
        """The state_dict() of a large object may copy it, so its interval doubles each time.

        Under a scheme it may follow the node's own replica, as a moving average does.
        """
        with_large = not self.averages and (steps // self._check_every).bit_count() <= 1
        return super()._compared_states(steps) + [
            (type(one.thing).__name__, one.thing.state_dict()) for one in self._listed
            if (one.is_small or with_large) and getattr(one.thing, "_is_compared", True)]

    def _has_deterministic_kernels(self) -> bool:
        return not devices_of(self.model) or torch.are_deterministic_algorithms_enabled()

    def _default_precision(self) -> str:
        """Fixed point takes twice the memory, so it is for jobs that can have equal bits."""
        needs_integers = self._has_deterministic_kernels() or self._engine.call("compresses")
        return "fixed64" if needs_integers and not self.averages else "float32"

    def _devices_in_use(self) -> str:
        if not (used := devices_of(self.model)):
            return ""
        visible = torch.accelerator.device_count()
        hint = (f" of {visible} devices; `hemiola run -n gpu` starts a node for each"
                if self.workers == 1 and len(used) < visible else "")
        return f"the model is on {', '.join(map(str, used))}{hint}\n"

    def _promise(self, precision: str) -> str:
        if not self._has_deterministic_kernels():
            bits = "for the same bits, call torch.use_deterministic_algorithms(True) at the start"
        elif precision == "fixed64":
            bits = "the same bits on machines that round alike"
        else:
            bits = "the last bits vary"
        return f"exact steps in {precision}: the same batches on any nodes; {bits}\n"

    def _make_loader(self, dataset: Any, options: LoaderOptions) -> Loader:
        check_dataset(dataset)
        if options.micro_batch_size is None:
            if not self.averages or options.batch_size is None:
                raise Error("loader() needs micro_batch_size, the examples that a node computes at "
                            "once; a batch should have several micro-batches for each node")
            check_at_least(1, batch_size=options.batch_size)
            options = options._replace(micro_batch_size=-(-options.batch_size // self.workers))
        if options.steps is None and not is_stream(dataset):
            return ExactLoader(self, self._stepper, dataset, options)
        self._cursor_loaders += 1
        return CursorLoader(self, self._stepper, dataset, options,
                            f"torch_loader_{self._cursor_loaders}")

    def _warm_up_with(self, compute: Callable[[Any], object], loader: Loader) -> None:
        assert isinstance(loader, ExactLoader)
        self._warm_up(compute, loader._pass_for_warm_up)

    def _warm_up(self, compute: Callable[[Any], object],
                 first_pass: Callable[[], PassData]) -> None:
        is_useful = self._engine.call("admits_nodes") or self._stepper.at_once_limit.most > 1
        if is_useful and not self._stepper.rows:
            with self._random_state.undoing_draws(devices_of(self.model)):
                warm_up(self._stepper._state, self._gradients, self._stepper.at_once_limit,
                        compute, first_pass)

    def _seed_of_draw(self) -> int:
        return int(torch.randint(2**62, ()))

    def _describe_rounding(self) -> str:
        return f"{describe_rounding(device_of(self.model))} {self._stepper.audited_input}"

    def _release(self) -> None:
        if self._sums:
            self._sums.close()
            self._stepper.leaks.remove_hooks()
        if self._dense:
            self._dense.close()
        self._gradients.clear()
