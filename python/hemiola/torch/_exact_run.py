"""The Run of a model that is trained in exact steps, which all nodes compute together."""

import os
from collections.abc import Sequence
from typing import Any

import torch

from ._exact_loader import ExactLoader
from ._gradients import Gradients
from ._loader import Loader, LoaderOptions
from ._run import Run
from ._state import SmallState, TrainingState
from ._stepper import Stepper


class ExactRun(Run):
    """Every node has the whole model, and they all take the same steps."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any], seed: int, precision: str = "fixed64",
                 check_every: int = 32, **options: Any) -> None:
        training_state = TrainingState(model, optimizers, objects)
        self._gradients = Gradients(model, training_state.parameters.trainable, optimizers)

        super().__init__(model, seed, **options)
        self._stepper = Stepper(training_state, self._gradients, self._exact_steps(
            tensors=self._gradients.declarations + training_state.buffers.declarations,
            save=training_state.save, load=training_state.load, hash=training_state.hash,
            check_every=check_every, precision=precision, state_file="state.safetensors",
            identity=f"{training_state.identity()}seed of the data = {self._seed}\n"))
        for number, thing in enumerate(objects):
            self.state(f"torch_state_{number}", SmallState(thing))

    def save(self, path: str | os.PathLike) -> None:
        """Writes the model's state_dict() to a file or an fsspec URL, atomically and only once.

        safetensors.torch.load_model() loads it. Tied weights are stored under their first name.
        """
        super().save(path)

    @property
    def steps_done(self) -> int:
        return self._stepper.engine.steps_done

    @property
    def is_up_to_date(self) -> bool:
        return self._stepper.engine.is_up_to_date

    def _make_loader(self, dataset: Any, options: LoaderOptions) -> Loader:
        return ExactLoader(self._stepper, self._random_state, self._seed, dataset, options)

    def _release(self) -> None:
        self._gradients.clear()
