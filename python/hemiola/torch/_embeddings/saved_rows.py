"""Gives embeddings the rows of a saved model. As in a job, unknown ids get initial values."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import torch

from ... import _core
from ..._core import Error
from ..._runtime.table import Table, init_fields
from ..._saved.run_folder import RunFolder
from .bags import SumOfBags
from .batch_ids import Ids
from .modules import Use


class SavedRows:
    """The RowSource of a saved model, whose files are mapped into memory."""

    def __init__(self, record: RunFolder, declarations: Mapping[str, Mapping[str, Any]]) -> None:
        self._declarations = declarations
        self._numbers = {name: number for number, name in enumerate(record.tables)}
        self._seed = int(record.settings.get("job.seed", 1))
        self._tables = {}
        for name, declared in declarations.items():
            if name not in self._numbers:
                raise Error(f"the model has the embedding `{name}`, but {record.path} has only the "
                            f"tables {record.tables}")
            table = self._tables[name] = record.table(name)
            if (table.dim, table.rows) != (declared["dim"], declared.get("rows")):
                raise Error(f"the embedding `{name}` has dim={declared['dim']} and "
                            f"rows={declared.get('rows')}, but was saved with {table.dim} and "
                            f"{table.rows}; build the same model as in training")

    def table(self, name: str) -> Table:
        raise Error(f"`{name}` belongs to a saved model and not to a job; open it with "
                    "hemiola.load(...).table()")

    def rows(self, name: str, ids: Ids, use: Use) -> torch.Tensor:
        table, flat = self._tables[name], ids.flat()
        if table.rows:
            return torch.from_numpy(table.pull(flat))
        rows = table.pull(flat, default=np.nan)  # NaN marks the rows that are not stored
        is_missing = np.isnan(rows[:, 0])
        initial = np.empty((is_missing.sum(), table.dim), np.float32)
        _core.initial_rows(init_fields(self._declarations[name]["init"], name, None, table.dim),
                           self._seed, self._numbers[name], table.dim, flat[is_missing], initial)
        rows[is_missing] = initial
        return torch.from_numpy(rows)

    def sums(self, name: str, ids: Ids, lengths: torch.Tensor, use: Use) -> torch.Tensor:
        return SumOfBags.apply(self.rows(name, ids, use), lengths)
