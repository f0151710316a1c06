"""The Run of a model with embeddings, whose rows are in tables."""

import os
from collections.abc import Generator, Sequence
from contextlib import closing
from typing import Any

import torch

from ..._base.publish import save_model_file
from ..._core import Error
from .. import _replica as replica
from .._buffers import persistent_buffers
from .._embeddings.modules import connect, declarations_in, embeddings_in
from .._embeddings.saved_rows import SavedRows
from .._embeddings.tables import JobTables
from .._loader import Loader, LoaderOptions
from .._parameters import FrozenParameters
from .._run import Run
from . import progress
from .loader import TableLoader, Training
from .mirrors import Mirrors
from .node_state import NodeState


class TableRun(Run):
    """Declares a table for each embedding, then the table of the progress, and then the replica."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any], seed: int, **options: Any) -> None:
        declarations = declarations_in(model)
        for name in declarations.keys() & {progress.NAME, replica.NAME}:
            raise Error(f"an embedding cannot have the name `{name}`, which Hemiola uses itself")
        if any(isinstance(thing, torch.amp.GradScaler) and thing.is_enabled() for thing in objects):
            raise Error("a GradScaler cannot be used with embeddings, because their gradients "
                        "would be pushed scaled; use bfloat16, which needs none")
        for module in embeddings_in(model):
            if isinstance(module.source, SavedRows) and not options.get("resume"):
                raise Error(f"the embedding `{module.name}` has its rows from load_model(), but "
                            "training would begin with new ones; to start from the saved model, "
                            "pass its folder as join(resume=...)")
        dense = replica.Replica(model)
        dense.check_optimizers(optimizers)
        node_state = NodeState(model, optimizers, objects, lambda: {
            name: buffer for name, buffer in persistent_buffers(model).items()
            if name not in dense.tensors})

        super().__init__(model, seed, **options)
        try:
            tables = JobTables(self, declarations)
            self._training = Training(self, self._seed, dense, tables, progress.Progress(self),
                                      progress.schedules_of(objects))
            if dense.tensors:
                dense.copy_tensors_in()
                self.replica(replica.NAME, dense.values, dense.statistics)
            self._compare_frozen(FrozenParameters(dict(model.named_parameters())))
            self._facts = dense.facts()
            self._engine.call("describe", self._facts, 0)
            self._engine.call("state", "torch_state", node_state.save, node_state.load)
        except BaseException as error:
            self._engine.close(error)
            raise
        dense.move_tensors_in()
        self._mirrors = Mirrors(dense) if dense.mirrors else None
        if self._mirrors:
            call = self._mirrors.around(self._engine.call)
            self._engine.call = call  # type: ignore[method-assign]
        connect(model, tables)

    def save(self, path: str | os.PathLike | None = None) -> None:
        """Saves the rows and the trained dense parameters in the run's folder, for load_model().

        Each node writes its own rows. finish() keeps the model that was saved here, and saves the
        final one only if save() was never called. If `path` is a file or an fsspec URL, the model's
        state_dict(), which has no rows, is also written there.
        """
        super().save()
        if path is not None:
            self.once(lambda: save_model_file(path, self._model_file))

    @property
    def steps_done(self) -> int:
        return self._training.progress.steps_before + max(self._training.progress.index, 0)

    def shard(self, *arguments: Any, **options: Any) -> Generator[Any, None, None]:
        """As hemiola.torch.Run.shard(), but not inside a loop over a loader."""
        if self._block is not None:
            raise Error("a model with embeddings cannot be evaluated with shard() inside a loop "
                        "over a loader, where each node takes its own steps; do it after the pass")
        return super().shard(*arguments, **options)

    def _epochs(self, count: int | None) -> Generator[int, None, None]:
        with closing(super()._epochs(count)) as epochs:
            for epoch in epochs:
                try:
                    yield epoch
                except GeneratorExit:  # the engine copies the replica at a `break`
                    if self._mirrors:
                        self._mirrors.merge()
                    raise

    def _make_loader(self, dataset: Any, options: LoaderOptions) -> Loader:
        return TableLoader(self._training, dataset, options)
