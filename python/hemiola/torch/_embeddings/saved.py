"""The saved model of a job with embeddings, which is the same under every scheme.

It has a table for each embedding, the table of the job's progress, and the replica with the dense
parameters. The entry "facts" of its manifest says where each tensor is in the replica.
"""

import os
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
import torch

from ..._core import Error
from ..._saved import model_writer
from ..._saved.run_folder import find_run
from .. import _replica as replica
from .modules import connect, declarations_in, embeddings_in
from .saved_rows import SavedRows
from .tables import JobTables

PROGRESS = "progress"  # the table of _table_steps/progress.py, which exact steps leave as it is
_REPLICA_ROW = 256  # floats, as in Run.replica()


def check_embeddings(model: torch.nn.Module, objects: Iterable[Any], resumes: bool) -> None:
    """Raises Error if join() could not train and save the model's embeddings."""
    for name in declarations_in(model).keys() & {PROGRESS, replica.NAME}:
        raise Error(f"an embedding cannot have the name `{name}`, which Hemiola uses itself")
    if any(isinstance(thing, torch.amp.GradScaler) and thing.is_enabled() for thing in objects):
        raise Error("mixed precision with float16 (a GradScaler) cannot be used with embeddings, "
                    "because their gradients would stay scaled; use bfloat16, which needs none")
    for module in embeddings_in(model):
        if isinstance(module.source, SavedRows) and not resumes:
            raise Error(f"the embedding `{module.name}` has its rows from load_model(), but "
                        "training would begin with new ones; to start from the saved model, "
                        "pass its folder as join(resume=...)")


def load_model(model: torch.nn.Module, run: str | os.PathLike) -> None:
    """Makes `model` predict as the saved model of a run does, and puts it into eval() mode.

    The dense parameters are copied. The embeddings look their rows up in the saved files, which are
    memory-mapped and may be larger than RAM. Frozen parameters and the modules' extra state are not
    saved, nor are buffers that are not float32 or not finite at join(), so set them as you did for
    training.

    Args:
        model: a new instance of the class that was trained, with the same arguments.
        run: what hemiola.load() takes, such as a run's folder, its `model` folder or a job's name.
    """
    for module in embeddings_in(model):
        if isinstance(module.source, JobTables) and module.source.run_is_open:
            raise Error(f"the embedding `{module.name}` is being trained, and load_model() would "
                        "disconnect it from its table; load into a new instance of the model, or "
                        "start from a saved model with join(resume=...)")
    record = find_run(run)
    rows = SavedRows(record, declarations_in(model))
    values = np.empty(0, np.float32)
    if replica.NAME in record.tables:
        table = record.table(replica.NAME)
        values = table.pull(np.arange(len(table))).ravel()
    replica.load_tensors(model, values, record._manifest["facts"])
    connect(model, rows)
    model.eval()


def write_model(folder: str | os.PathLike, model: torch.nn.Module,
                tables: Mapping[str, Any]) -> None:
    """Writes pretrained vectors and the model's dense parameters, for join(resume=folder).

    Args:
        folder: the folder to write, which must not exist yet.
        model: the model that the job will train.
        tables: the rows of embeddings by name, as hemiola.write_model() takes them. An embedding
            without `rows` may be left out, and then starts from its `init`.
    """
    declarations = declarations_in(model)
    for name in tables.keys() - declarations.keys():
        raise Error(f"the model has no embedding `{name}`, but only {list(declarations)}")
    for name in declarations.keys() - tables.keys():
        if declarations[name].get("rows"):
            raise Error(f"the embedding `{name}` has `rows`, so write_model() needs its vectors")
    dims = {name: declared["dim"] for name, declared in declarations.items()} | {PROGRESS: 1}
    all_tables = {name: tables.get(name, ([], np.empty((0, dim)))) for name, dim in dims.items()}
    dense = replica.Replica(model)
    dense.copy_tensors_in()
    if len(values := dense.values):
        length = min(len(values), _REPLICA_ROW)
        all_tables[replica.NAME] = np.pad(values, (0, -len(values) % length)).reshape(-1, length)
    model_writer.write_with_facts(folder, all_tables, dense.facts())
