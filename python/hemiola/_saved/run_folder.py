"""Access to run folders, whether the command line or an estimator has written them."""

import functools
import json
import os
from pathlib import Path
from typing import Any

import numpy as np

from .. import _core
from .._base.optional import import_optional
from .._core import Error
from .files import json_object, model_files, read_inside
from .report import notebook_html
from .table import SavedTable


def keyed_vectors(names, values):
    vectors = import_optional("gensim.models", "to_gensim()").KeyedVectors(values.shape[1])
    vectors.add_vectors(names, values)
    return vectors


def _add_metrics(fields: dict[str, Any], metrics: dict[str, float]) -> None:
    """Leaves out a metric that has the name of one of the fields, such as `epoch`."""
    for name, value in metrics.items():
        fields.setdefault(name, value)


class RunFolder:
    """The folder of a run, with its history, its summary and the tables of its model."""

    def __init__(self, path: str | os.PathLike):
        self.path = Path(path).absolute()

    def __repr__(self):
        figures = "".join(f", {key} {value:.5g}" for key, value in self.result.items())
        return f"<Run {os.path.relpath(self.path)}{figures}>"

    def _name_and_folder(self):
        return os.path.relpath(self.path), str(self.path)

    def _repr_html_(self):
        """Without a record, as in a saved model, a notebook shows the text of __repr__()."""
        has_record = _core.has_record(str(self.path))
        return notebook_html(*self._name_and_folder()) if has_record else None

    def __reduce__(self):
        return type(self), (self.path,)

    @functools.cached_property
    def _reader(self):
        model_files(self.path)  # refuses links and pipes
        return _core.Model(str(self.path))

    @functools.cached_property
    def _manifest(self):
        return json.loads(Path(self._reader.folder(), "manifest.json").read_bytes())

    @property
    def _kind(self):
        """The kind of model, as the estimators tell them apart.

        A linear model with the softmax loss is "softmax".
        """
        kind, loss = self._manifest["model"], self.settings.get("model.loss")
        return "softmax" if (kind, loss) == ("linear", "softmax") else kind

    def _text(self, name):
        return read_inside(self.path, name).decode(errors="replace")

    def _epochs(self):
        return [json.loads(line) for line in self._text("metrics.jsonl").split("\n")[:-1]]

    @property
    def summary(self) -> dict[str, Any]:
        """The content of summary.json, which is empty until the run has ended."""
        return json_object(self._text("summary.json") or "{}", self.path / "summary.json")

    @property
    def result(self) -> dict[str, float]:
        """The number, loss and metrics of the epoch whose model is kept, or else of the latest."""
        epochs = self._epochs()[:self.summary.get("final", {}).get("epoch")]
        if not epochs:
            return {}
        values = {"epoch": epochs[-1]["epoch"], "loss": epochs[-1]["loss"]}
        _add_metrics(values, epochs[-1].get("metrics", {}))
        return {key: value for key, value in values.items() if value is not None}

    @property
    def history(self) -> Any:
        """A pandas frame with a row for each epoch so far."""
        epochs = self._epochs()
        for epoch in epochs:
            _add_metrics(epoch, epoch.pop("metrics", {}))
        return import_optional("pandas", "history").DataFrame(epochs)

    def plot(self) -> Any:
        """A matplotlib figure of the loss and of each metric, by epoch."""
        curves: dict[str, list] = {"loss": []}
        for epoch in self._epochs():
            for name, value in {"loss": epoch["loss"], **epoch.get("metrics", {})}.items():
                curves.setdefault(name, []).append((epoch["epoch"], value))
        figure, (axes,) = import_optional("matplotlib.pyplot", "plot()").subplots(
            1, len(curves), figsize=(3.2 * len(curves), 2.8), squeeze=False, layout="constrained")
        for axis, (name, points) in zip(axes, curves.items()):
            axis.plot(*zip(*points), marker=".")
            axis.set(xlabel="epoch", title=name)
        return figure

    @property
    def settings(self) -> dict[str, str]:
        """The settings with which the model was trained."""
        return dict(self._manifest["settings"])

    @property
    def tables(self) -> list[str]:
        return [table["name"] for table in self._manifest["tables"]]

    def table(self, name: str | None = None) -> SavedTable:
        """Opens a table (by default the first) for look-ups by id, without loading it."""
        return SavedTable(self._reader, name or self.tables[0])

    def vectors(self, table: str | None = None) -> tuple[list[str], np.ndarray]:
        """The names and values of the rows of a table, by default the first."""
        table = table or self.tables[0]
        if any(t["name"] == table and t.get("sparse") for t in self._manifest["tables"]):
            raise Error(f"table `{table}` is sparse, so its rows have ids and no names; use "
                        f"table({table!r}), which has pull(), batches() and to_parquet()")
        return self._reader.labels(table), self._reader.exported(table)

    def to_parquet(self, path: str | os.PathLike, table: str | None = None) -> None:
        """Writes the columns `name` and `vector`."""
        arrow = import_optional("pyarrow", "Parquet")
        parquet = import_optional("pyarrow.parquet", "Parquet")
        names, values = self.vectors(table)
        vectors = arrow.FixedSizeListArray.from_arrays(values.ravel(), values.shape[1])
        parquet.write_table(arrow.table({"name": names, "vector": vectors}), path)

    def to_gensim(self, table: str | None = None) -> Any:
        """Returns a table as gensim's KeyedVectors."""
        return keyed_vectors(*self.vectors(table))


def find_run(run: str | os.PathLike) -> RunFolder:
    """Takes what hemiola.load() takes."""
    def is_run(path):
        return any((path / file).exists()
                   for file in ("metrics.jsonl", "model/manifest.json", "manifest.json"))
    path = Path(run) if is_run(Path(run)) else Path(_core.resolve_run(os.fspath(run)))
    if is_run(path):
        return RunFolder(path.resolve())
    if Path(run).is_file():
        raise Error(f"{os.fspath(run)} is a file, but the model and its tables are in the run's "
                    "folder; pass that, or the name of the job")
    raise Error(f"there is no run {os.fspath(run)}; hemiola.runs() lists those in ./runs")
