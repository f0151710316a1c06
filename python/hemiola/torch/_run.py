"""The Run of a PyTorch program: hemiola.Run with a model, a loader and seeded randomness."""

import os
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from contextlib import closing
from typing import Any

import numpy as np
import torch

from .. import _run
from .._core import Error
from ._gradients import Gradients
from ._loader import Collate, Loader, load_examples
from ._refusals import check_dataset, check_model, check_optimizers
from ._safetensors import model_file_parts
from ._seeds import SharedRandomState
from ._state import SmallState, TrainingState
from ._stepper import Stepper


class Run(_run.Run):
    """One node's handle on the training of a model. join() makes it, and describes the arguments.

    Attributes:
        model: The model, without the wrapper of torch.compile().
    """

    def __init__(self, model: torch.nn.Module,
                 optimizer: torch.optim.Optimizer | Sequence[torch.optim.Optimizer],
                 state: Iterable[Any] = (), *, scheme: str = "exact", seed: int = 1,
                 precision: str = "fixed64", check_every: int = 32, **options: Any) -> None:
        if scheme != "exact":
            raise Error(f"the scheme is {scheme!r}, but PyTorch models can only use 'exact'")
        if isinstance(state, Mapping) or not isinstance(state, Iterable):
            raise Error(f"state is a {type(state).__name__}, but must be a list, as in "
                        "state=[scheduler]")
        self.model: torch.nn.Module = getattr(model, "_orig_mod", model)
        optimizers = list(optimizer) if isinstance(optimizer, Sequence) else [optimizer]
        objects = [thing for thing in state if thing is not None]
        check_model(self.model)
        check_optimizers(optimizers)
        training_state = TrainingState(self.model, optimizers, objects)
        self._gradients = Gradients(self.model, training_state.parameters.trainable, optimizers)

        super().__init__(seed=seed, **options)
        self._seed = int(seed)
        self._stepper = Stepper(training_state, self._gradients, self._exact_steps(
            tensors=self._gradients.declarations + training_state.buffers.declarations,
            save=training_state.save, load=training_state.load, hash=training_state.hash,
            check_every=check_every, precision=precision, state_file="state.safetensors",
            identity=f"{training_state.identity()}seed of the data = {self._seed}\n"))
        for number, thing in enumerate(objects):
            self.state(f"torch_state_{number}", SmallState(thing))
        self._random_state = SharedRandomState(self._seed)

    def loader(self, dataset: Any, batch_size: int, micro_batch_size: int, *, shuffle: bool = True,
               drop_last: bool = False, collate_fn: Collate | None = None,
               num_workers: int = 0) -> Loader:
        """Returns the steps of a pass over the data. Each loop over it is another pass.

        Args:
            dataset: anything with __len__ and __getitem__. It must be the same on all nodes.
            batch_size: the examples in a step of the whole job, whatever the number of nodes.
            micro_batch_size: the examples that a node computes at once.
            shuffle: whether each pass has a new random order.
            drop_last: whether to leave out a last batch that is smaller than the others.
            collate_fn: makes a micro-batch of a list of examples, as in PyTorch's DataLoader.
            num_workers: the processes that load micro-batches ahead; 0 loads them in this one.
        """
        return Loader(self._stepper, self._random_state, self._seed, dataset, batch_size=batch_size,
                      micro_batch_size=micro_batch_size, shuffle=shuffle, drop_last=drop_last,
                      collate_fn=collate_fn, num_workers=num_workers)

    def shard(self, data: Any, batch_size: int = 256,
              collate_fn: Collate | None = None) -> Generator[Any, None, None]:
        """Yields this node's batches of `data`, for an evaluation with mean().

        The examples of a data set are collated as by PyTorch's DataLoader. A tensor, an array or a
        tuple of them is sliced. Faster nodes get more batches.
        """
        columns = data if isinstance(data, tuple) else [data]
        if not collate_fn and all(isinstance(c, (torch.Tensor, np.ndarray)) for c in columns):
            yield from super().shard(data, batch_size)
            return
        check_dataset(data)
        with closing(self.blocks(len(data), batch_size)) as blocks:
            for block in blocks:
                yield load_examples(data, range(block.start, block.stop), collate_fn)

    def epochs(self, count: int) -> Generator[int, None, None]:
        """As hemiola.Run.epochs(). Each epoch begins with the same random state on all nodes."""
        return self._random_state.through(super().epochs(count), int)

    def blocks(self, count: int, size: int) -> Generator[slice, None, None]:
        """As hemiola.Run.blocks(). A block has the same random state on whichever node gets it."""
        return self._random_state.through(super().blocks(count, size), lambda block: block.start)

    def once(self, function: Callable[[], object]) -> None:
        """As hemiola.Run.once(). Afterwards all nodes have the same random state again."""
        super().once(function)
        self._random_state.advance()

    def save(self, path: str | os.PathLike) -> None:
        """Writes the model's state_dict() to a file or an fsspec URL, atomically and only once.

        safetensors.torch.load_model() loads it. Tied weights are stored under their first name.
        """
        super().save(path)

    @property
    def steps_done(self) -> int:
        """The number of steps that the job has committed, over all loaders and epochs."""
        return self._stepper.engine.steps_done

    @property
    def is_up_to_date(self) -> bool:
        """False in a new process until it has the job's model. What it computes then is void."""
        return self._stepper.engine.is_up_to_date

    def _model_file(self) -> Sequence[Any]:
        return model_file_parts(self.model)

    def _release(self) -> None:
        self._gradients.clear()


def join(model: torch.nn.Module, optimizer: torch.optim.Optimizer | Sequence[torch.optim.Optimizer],
         state: Iterable[Any] = (), *, scheme: str = "exact", seed: int = 1,
         precision: str = "fixed64", check_every: int = 32, **options: Any) -> Run:
    """Joins the job that this process was started for, to train `model`. Alone, it is the job.

    Nothing is wrapped or patched. The nodes may have different random weights: before the first
    step, all get those of the leader. Frozen parameters must be equal, because they are never sent.

    Args:
        model: on the CPU or on one GPU.
        optimizer: one, or a list of them.
        state: the other objects that training changes, such as a scheduler, a GradScaler or a
            moving average. They need state_dict() and load_state_dict().
        scheme: only "exact" is available.
        seed: of the order of the data, and from now on of the global random generators of PyTorch,
            NumPy and `random`.
        precision: of the sum of gradients. "fixed64" gives the same bits on any number of nodes;
            "float32" takes less traffic and memory.
        check_every: the steps between two comparisons of the nodes' models.
        **options: those of hemiola.join(), such as name, folder, resume, settings and quiet.
    """
    return Run(model, optimizer, state, scheme=scheme, seed=seed, precision=precision,
               check_every=check_every, **options)
