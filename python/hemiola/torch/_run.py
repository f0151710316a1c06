"""The base class of a PyTorch program's Run, with a model, a loader and seeded randomness."""

import abc
import os
import warnings
from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from typing import Any

import numpy as np
import torch

from .._base.publish import save_model_file
from .._core import Error
from .._runtime import run as _run
from ._data.sample import fingerprints_of_sample
from ._data.stream import has_indices
from ._embeddings.modules import embeddings_in
from ._loader import Collate, Loader, LoaderOptions, load_examples
from ._progress_bars import ProgressBars
from ._refusals import check_indexed_dataset
from ._safetensors import model_file_parts
from ._seeds import SharedRandomState


class Run(_run.Run, abc.ABC):
    """One node's handle on the training of a model. join() makes it, and describes the arguments.

    Attributes:
        model: The model, without the wrapper of torch.compile().
    """

    _shards_evaluate = True

    def __init__(self, model: torch.nn.Module, seed: int, **options: Any) -> None:
        self.model = model
        super().__init__(seed=seed, **options)
        self._seed: int = self._engine.call("seed")  # the launcher may have set another
        self._random_state = SharedRandomState(self._seed)
        self._progress_bars = ProgressBars(self)
        self._has_warned_of_rows = False

    def loader(self, dataset: Any, batch_size: int | None = None,
               micro_batch_size: int | None = None, *, shuffle: bool | None = None,
               sampler: Any = None, batch_sampler: Any = None, steps: int | None = None,
               drop_last: bool = False, collate_fn: Collate | None = None,
               num_workers: int = 0, prefetch_steps: int = 1) -> Loader:
        """Returns the steps of a pass over the data. Each loop over it is another pass.

        A loader of a stream, or with `steps`, must be made before the training loop. Under a
        scheme, a model with embeddings takes neither, and no `batch_sampler`.

        Args:
            dataset: anything with __len__ and __getitem__, or a stream such as an IterableDataset.
                It must be the same on all nodes.
            batch_size: the examples in a step of the whole job, whatever the number of nodes.
            micro_batch_size: the examples that a node computes at once. The scheme "exact" needs
                it. Under the others the default is a node's whole share of a batch.
            shuffle: whether each pass has a new random order. It has by default, unless a sampler
                or a stream decides the order. With embeddings under a scheme, the nodes train
                neighbouring blocks of up to eight batches at the same time.
            sampler: yields the indices of a pass, for the whole job.
            batch_sampler: yields the indices of each step, in place of `batch_size`.
            steps: makes each loop this many steps long. It continues in the data where the last
                loop has stopped, and begins a new pass whenever the data ends.
            drop_last: whether to leave out a last batch that is smaller than the others.
            collate_fn: makes a micro-batch of a list of examples, as in PyTorch's DataLoader.
            num_workers: the processes that load micro-batches ahead; 0 loads them in this one.
            prefetch_steps: under a scheme, how many steps ahead embeddings request their rows.
        """
        loader = self._make_loader(dataset, LoaderOptions(
            batch_size, micro_batch_size, shuffle, sampler, batch_sampler, steps, drop_last,
            collate_fn, num_workers, prefetch_steps))
        self._compare_examples(dataset, num_workers)
        if sampler is not None or batch_sampler is not None:
            self._random_state.advance()  # the loader has tried the sampler out
        return loader

    def warm_up(self, compute: Callable[[Any], object], loader: Loader) -> None:
        """Computes three micro-batches and discards them, before this process asks to join.

        A running job then does not wait while a new process compiles, hangs or runs out of memory.
        Call it before any loop or collective operation, with the model in its training mode. The
        gradients are cleared, and the buffers and the global random generators are restored, so the
        result of the training stays the same.

        It does nothing in a job that cannot get another node, and in a model with embeddings of
        this package. A stream is read from a deep copy, so a generator gets no warm-up.

        Args:
            compute: takes a micro-batch, and calls backward() on its loss as the loop does.
            loader: a result of loader().
        """
        if not isinstance(loader, Loader):
            raise Error(f"warm_up() needs a result of run.loader(), not a {type(loader).__name__}")
        if self._engine.call("has_asked_to_join"):
            raise Error("warm_up() comes too late, because an earlier loop, collective operation, "
                        "track() or is_writer has made this process join the job; call it right "
                        "after run.loader()")
        self._warm_up_with(compute, loader)

    def shard(self, data: Any, batch_size: int = 256,
              collate_fn: Collate | None = None) -> Generator[Any]:
        """Yields this node's batches of `data`, for an evaluation with mean().

        The examples of a data set are collated as by PyTorch's DataLoader. Without `collate_fn`, a
        tensor, an array or a tuple of them is sliced instead. Faster nodes get more batches.
        """
        columns = data if isinstance(data, tuple) else [data]
        has_arrays = any(isinstance(column, (torch.Tensor, np.ndarray)) for column in columns)
        if has_arrays and collate_fn and isinstance(data, tuple):
            raise Error("shard() slices a tuple of tensors or arrays, so it takes no collate_fn; "
                        "pass a data set or a list of examples instead")
        if has_arrays and not collate_fn:
            yield from super().shard(data, batch_size)
            return
        check_indexed_dataset(data, "shard()")
        with closing(self.blocks(len(data), batch_size, evaluates=True)) as blocks:
            for block in blocks:
                yield load_examples(data, range(block.start, block.stop), collate_fn)

    def save(self, path: str | os.PathLike | None = None) -> None:
        """Writes the model's state_dict() to a file or an fsspec URL, atomically and only once.

        safetensors.torch.load_model() loads it. Tied weights are stored under their first name.

        The rows of embeddings are not in it, as a warning says. A model that has any needs no
        `path`: its rows and its trained parameters are saved in the run's folder, for load_model().
        finish() keeps the model that was saved there, and saves the final one only if save() was
        never called.
        """
        if self._has_tables or path is None:
            super().save()
        if path is not None:
            self._once(lambda: save_model_file(path, self._model_file))
            self._engine.flush_events()
            self._warn_of_missing_rows(path)

    def _warn_of_missing_rows(self, path: str | os.PathLike) -> None:
        names = dict.fromkeys(f"`{module.name}`" for module in embeddings_in(self.model))
        if not names or self._has_warned_of_rows or not self.is_writer:
            return
        if self._engine.is_open and not self._has_state:
            return
        self._has_warned_of_rows = True
        listed = ", ".join([*names][:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
        folder = self._engine.folder() or "the run's folder"
        warnings.warn(f"{os.fspath(path)} lacks the rows of {listed}; they are saved with the "
                      f"trained parameters in {folder}, so load the model from there with "
                      "hemiola.torch.load_model()", stacklevel=3)

    def _epochs(self, count: int | None) -> Generator[int]:
        return self._random_state.seed_iterations(super()._epochs(count), int)

    def blocks(self, count: int, size: int, *, shuffle: bool = True,
               evaluates: bool = False, data: str = "") -> Generator[slice]:
        """As hemiola.Run.blocks(). A block has the same random state on whichever node gets it."""
        blocks = super().blocks(count, size, shuffle=shuffle, evaluates=evaluates, data=data)
        return self._random_state.seed_iterations(blocks, lambda block: block.start)

    def _once(self, function: Callable[[], object]) -> None:
        """Afterwards all nodes have the same random state again."""
        super()._once(function)
        self._random_state.advance()

    @property
    @abc.abstractmethod
    def steps_done(self) -> int:
        """The number of steps that the job has taken, over all loaders and epochs."""

    @abc.abstractmethod
    def _make_loader(self, dataset: Any, options: LoaderOptions) -> Loader:
        """Implements loader()."""

    def _warm_up_with(self, compute: Callable[[Any], object], loader: Loader) -> None:
        """Implements warm_up(). Embeddings have no rows before the process has joined."""

    def _compare_examples(self, dataset: Any, num_workers: int) -> None:
        if not has_indices(dataset):  # a stream is compared while it is read
            return
        self._require_same(fingerprints_of_sample(dataset, num_workers))

    def _tracker_step(self) -> int:
        return self.steps_done

    def _model_file(self) -> Sequence[Any]:
        return model_file_parts(self.model)
