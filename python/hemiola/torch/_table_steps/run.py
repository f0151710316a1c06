"""The Run of a model with embeddings, under a scheme of the parameter server."""

from collections.abc import Generator, Sequence
from typing import Any

import torch

from ..._core import Error
from .. import _replica as replica
from .._buffers import persistent_buffers
from .._embeddings.modules import connect, declarations_in
from .._embeddings.tables import JobTables
from .._loader import Loader, LoaderOptions
from .._run import Run
from . import progress
from .loader import TableLoader, Training
from .node_state import NodeState


class TableRun(Run):
    """Declares a table for each embedding, then the table of the progress, and then the replica."""

    def __init__(self, model: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer],
                 objects: Sequence[Any], seed: int, **options: Any) -> None:
        dense = self._dense = replica.Replica(model)
        for name, parameter in dense.parameters.items():
            if parameter.dtype != torch.float32:
                raise Error(f"the parameter '{name}' is {parameter.dtype}, but under a scheme a "
                            "model with embeddings needs float32")
        dense.check_optimizers(optimizers)
        node_state = NodeState(model, optimizers, objects, lambda: {
            name: buffer for name, buffer in persistent_buffers(model).items()
            if name not in dense.tensors})

        super().__init__(model, seed, **options)
        try:
            tables = JobTables(self, declarations_in(model))
            self._training = Training(self, self._seed, dense, tables, progress.Progress(self),
                                      progress.schedules_of(objects))
            if dense.tensors:
                dense.copy_tensors_in()
                self._replica(replica.NAME, dense.averaged_values())
            self._require_same(node_state.frozen.fingerprints())
            self._describe(facts=dense.facts())
            self._engine.call("state", "torch_state", node_state.save, node_state.load)
        except BaseException as error:
            self._engine.close(error)
            raise
        dense.move_tensors_in()
        connect(model, tables)

    @property
    def steps_done(self) -> int:
        return self._training.progress.steps_before + max(self._training.progress.index, 0)

    def shard(self, *arguments: Any, **options: Any) -> Generator[Any]:
        """As hemiola.torch.Run.shard(), but not inside a loop over a loader."""
        if self._block is not None:
            raise Error("under a scheme, embeddings cannot be evaluated with shard() inside a loop "
                        "over a loader, where each node takes its own steps; do it after the pass")
        return super().shard(*arguments, **options)

    def _make_loader(self, dataset: Any, options: LoaderOptions) -> Loader:
        return TableLoader(self._training, dataset, options)

    def _release(self) -> None:
        self._dense.close()
