"""Carries the known facts of a knowledge graph over a warm start.

A saved model has only the facts of its own run (apps/models/kge/known_triples.h), but filtered
ranks and `new=True` must also exclude those of earlier fits.
"""

import warnings
import zlib
from pathlib import Path

import numpy as np

from .._saved.files import write_manifest


def known_facts(run):
    """The training facts and the evaluation facts, each as row numbers of head, relation, tail."""
    training, _, evaluation = run._reader.known().partition("\n\n")
    return [np.fromstring(part, np.int64, sep=" ").reshape(-1, 3)
            for part in (training, evaluation)]


def new_row_numbers(earlier, run, table):
    """For each row of the earlier model's table, the number of the row with its name in `run`."""
    rows = {name: row for row, name in enumerate(run._reader.labels(table))}
    return np.array([rows[name] for name in earlier._reader.labels(table)])


def add_earlier_facts(earlier, run):
    """Adds the facts of `earlier` to the model of `run`, which must be reopened afterwards."""
    if not earlier._reader.known():
        warnings.warn("the earlier model was saved without its facts, so new=True does not leave "
                      "them out and evaluate() needs them as known=...; fit on the old and the new "
                      "facts together to avoid that", stacklevel=5)
        return
    entities, relations = (new_row_numbers(earlier, run, table) for table in run.tables)
    parts = []
    for old, new in zip(known_facts(earlier), known_facts(run)):
        old = np.column_stack([entities[old[:, 0]], relations[old[:, 1]], entities[old[:, 2]]])
        facts = np.unique(np.vstack([old, new]), axis=0)
        parts.append(b"".join(b"%d %d %d\n" % tuple(fact) for fact in facts))
    text, manifest, folder = b"\n".join(parts), run._manifest, Path(run._reader.folder())
    (folder / manifest["known"]["file"]).write_bytes(text)
    manifest["known"] |= {"bytes": len(text), "crc32": zlib.crc32(text)}
    write_manifest(folder, manifest)
