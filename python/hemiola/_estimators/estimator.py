"""The base class of the estimators.

A fitted estimator owns a temporary run folder, as `hemiola train` writes it. Saving copies that
folder, so the command line can use whatever Python has trained.
"""

import contextlib
import dataclasses
import functools
import html
import json
import os
import re
import shutil
import sys
import tempfile
import warnings
from multiprocessing import parent_process
from multiprocessing.util import Finalize
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np

from .._base.errors import error_with_code
from .._base.events import delivery_to
from .._base.temp import process_temp_folder, temporary_path
from .._core import Error, Memory, has_record
from .._saved.files import (json_object, learning_parameters, model_files, open_inside, plain_name,
                            read_inside)
from .._saved.report import notebook_html
from .._saved.run_folder import RunFolder, find_run
from . import training
from .frames import columns_by_name, is_text_file, write_table
from .ids import Ids, is_number

# The parameters, and what else only Python needs to know about the model.
METADATA_FILE = "estimator.json"
FACTS = "facts.tsv"
KEPT_FILES = (METADATA_FILE, FACTS, "summary.json", "metrics.jsonl")
SHAPE_SETTINGS = ("model.dim", "model.scorer")  # a warm start cannot change these


class NotFitted(Error, AttributeError):
    def __reduce__(self):
        return not_fitted, self.args


def not_fitted(message):
    """Returns a NotFitted error, which is also a NotFittedError if scikit-learn is imported."""
    errors = sys.modules.get("sklearn.exceptions")
    cls = type("NotFitted", (NotFitted, errors.NotFittedError), {}) if errors else NotFitted
    return cls(message)


def temporary_run():
    """Returns the record of a new temporary run folder, which is deleted with the record."""
    run = RunFolder(tempfile.mkdtemp(prefix="model_", dir=process_temp_folder()))
    # Unlike weakref.finalize, this also runs when a child of `multiprocessing` exits, and only in
    # the process that created it. At exit, the main process leaves its folders for
    # process_temp_folder() to delete, so that an `atexit` handler can still save a model.
    Finalize(run, shutil.rmtree, (run.path, True), exitpriority=0 if parent_process() else None)
    return run


def files_of(run, model=True):
    """Maps each file of a saved estimator to its name in the run. Only these are ever copied."""
    files = {name: name for name in KEPT_FILES if os.path.lexists(run.path / name)}
    return files | {f"model/{Path(name).name}": name for name in model_files(run.path) if model}


def copy_run(run, to, model=True):
    (to / "model").mkdir(parents=True)
    for copy, name in files_of(run, model).items():
        try:
            source = open_inside(run.path, name)
        except FileNotFoundError:
            raise Error(f"{run.path / name} is missing; if another machine wrote it, copy it "
                        "here") from None
        with source, open(to / copy, "wb") as target:
            shutil.copyfileobj(source, target)


def has_held_out(run):
    settings = run.settings
    has_own_test = settings.get("data.test") or settings.get("data.fold_column", "0") != "0"
    return float(settings.get("data.hold_out", 0)) > 0 and not has_own_test


def column_setting(column):
    """A column's name or number as the program takes it, which counts from 1 instead of 0."""
    return int(column) + 1 if isinstance(column, (int, np.integer)) else column


def checked_count(n):
    if n < 1:
        raise Error(f"n is {n}, but must be 1 or more")
    return min(n, 2**31)


def is_collection(ids):
    return hasattr(ids, "__iter__") and not isinstance(ids, (str, bytes, tuple))


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class Estimator:
    """The parameters and methods that all estimators have.

    A parameter that is None gets a default, which is usually that of `hemiola train`. `nodes` is
    the number of processes, and `workers` the number of threads in each. `verbose` shows a progress
    bar, by default only in a terminal or a notebook. `settings` takes any other setting that
    `hemiola options --all` lists.

    With `refit`, a fit that has held a part of the data out ends by training on all of them. With
    `warm_start`, a fit starts from what the estimator has already learnt.

    fit() takes `on_event`, a function that gets the events of the training
    (docs/python/events.md).
    """

    epochs: int | None = None
    learning_rate: float | None = None
    nodes: int = 1
    workers: int | None = None
    random_state: int | None = None
    refit: bool = True
    warm_start: bool = False
    verbose: bool | None = None
    settings: dict[str, Any] | None = None

    _KINDS: ClassVar[tuple[str, ...]]
    _ROLES: ClassVar[tuple[str, ...]]
    # The settings that a warm start takes from the current model, unless the user gives others.
    _KEPT_SETTINGS: ClassVar[tuple[str, ...]] = SHAPE_SETTINGS
    _KEYS: ClassVar[dict[str, str]] = {
        "epochs": "train.epochs", "learning_rate": "train.learning_rate", "nodes": "cluster.nodes",
        "workers": "cluster.workers", "random_state": "job.seed"}

    def get_params(self, deep: bool = True) -> dict[str, Any]:
        return {field.name: getattr(self, field.name) for field in dataclasses.fields(self)}

    def set_params(self, **params: Any) -> Self:
        for name in params.keys() - self.get_params():
            raise Error(f"there is no parameter {name}; there are {', '.join(self.get_params())}")
        vars(self).update(params)
        return self

    def __repr__(self):
        defaults = type(self)().get_params()
        named = [f"{k}={v!r}" for k, v in self.get_params().items() if repr(v) != repr(defaults[k])]
        return f"{type(self).__name__}({', '.join(named)})"

    def _name_and_folder(self):
        return repr(self), str(self.run_.path)

    def _repr_html_(self):
        """The report of the fit. If this returns None, a notebook shows the text of __repr__()."""
        sklearn = sys.modules.get("sklearn")
        wants_text = sklearn and sklearn.get_config()["display"] == "text"
        if wants_text or not self.__sklearn_is_fitted__() or not has_record(str(self.run_.path)):
            return None
        return f"<pre>{html.escape(repr(self))}</pre>{notebook_html(*self._name_and_folder())}"

    def __sklearn_tags__(self):
        from sklearn.utils import Tags, TargetTags
        return Tags(estimator_type=None, target_tags=TargetTags(required=False))

    def __sklearn_is_fitted__(self):
        return "_run" in vars(self)

    @property
    def run_(self) -> RunFolder:
        """The run that has trained this estimator, with its history, plot() and to_parquet().

        After a refit, its history and result are still those measured on the held-out data.
        """
        if not self.__sklearn_is_fitted__():
            raise not_fitted(f"this {type(self).__name__} is not fitted yet; call fit() first")
        return self._run

    def _needs_file(self):
        """Whether the data must be written to a file and trained on in a separate process."""
        keys = set(self.settings or {}) - {"data.hold_out", "data.min_count", "cluster.workers"}
        return (self.nodes != 1
                or any(key.startswith(("data.", "cluster.", "model.kind")) for key in keys))

    def _train(self, source, defaults, metadata, on_event, run=None):
        """The user's settings override `defaults`. `metadata` is stored in estimator.json."""
        run = run or temporary_run()
        start = self.run_._reader.folder() if self._starts_warm() else ""
        settings = self._settings(defaults)
        if start:
            self._require_same_shape(settings)
        may_refit = self.refit and settings.get("data.hold_out") != 0
        refit_source = source.copy() if may_refit and isinstance(source, Memory) else source
        with delivery_to(on_event) as delivery:
            interrupted = self._run_program(source, settings, run, start, delivery)
            if may_refit and not interrupted and has_held_out(RunFolder(run.path)):
                interrupted = self._refit(refit_source, settings, run, start, delivery)
        if start:
            self._carry_over(RunFolder(run.path))
        shutil.rmtree(run.path / "checkpoints", ignore_errors=True)
        (run.path / METADATA_FILE).write_text(self._estimator_json(metadata))
        self._set_run(run)
        if interrupted:
            warnings.warn("interrupted: the model is only partly trained", stacklevel=3)
        return self

    def _train_on_file(self, path, defaults, metadata, on_event):
        """As _train(), for a user's text file, whose ids are not escaped."""
        if self._starts_warm():
            self._require_names_as_in_a_file()
        return self._train(path, defaults, metadata, on_event)

    def _starts_warm(self):
        return self.warm_start and self.__sklearn_is_fitted__()

    def _carry_over(self, run):
        """After a warm start, copies the parts of the old model that training has not kept."""

    def _require_same_shape(self, settings):
        for key in SHAPE_SETTINGS:
            earlier, now = self.run_.settings.get(key, "auto"), str(settings.get(key, "auto"))
            if now != earlier and "auto" not in (earlier, now):
                raise Error(self._with_parameter_names(
                    f"warm_start continues a model with {key}={earlier}, but this fit has "
                    f"{key}={now}; keep the earlier value, or set warm_start=False"))

    def _settings(self, defaults):
        given = {key: getattr(self, name) for name, key in self._KEYS.items()}
        if isinstance(self.random_state, np.random.RandomState):
            given["job.seed"] = self.random_state.randint(2**31)
        given = {k: v for k, v in (given | (self.settings or {})).items() if v is not None}
        defaults = defaults | {"job.name": type(self).__name__}
        if self._starts_warm():
            earlier = self.run_.settings
            is_same_kind = defaults.get("model.kind", self.run_._kind) == self.run_._kind
            kept = self._KEPT_SETTINGS if is_same_kind else SHAPE_SETTINGS
            defaults |= {key: earlier[key] for key in kept if key in earlier}
            # The model may have learnt the rows that would be held out, so they cannot tell when
            # to stop.
            defaults.setdefault("train.epochs", self.run_.result.get("epoch", 0))
        is_seeded = "job.seed" in given
        needs_one_worker = is_seeded and not self._is_deterministic_with_threads(defaults | given)
        if self.nodes == 1:
            defaults["checkpoint.every"] = "none"
            cores = min(len(os.sched_getaffinity(0)), 8)
            defaults.setdefault("cluster.workers", 1 if needs_one_worker else cores)
        named = defaults | given
        if named.get("train.epochs") and not named.keys() & {"data.hold_out", "data.test"}:
            defaults |= {"data.hold_out": 0, "train.evaluate_every": 0}
        has_race = self.nodes != 1 or (needs_one_worker and named["cluster.workers"] != 1)
        if is_seeded and has_race and not named.get("sync.strict"):
            warnings.warn("random_state does not reproduce this fit, because the result depends on "
                          "the timing of its workers; leave `workers` and `nodes` out to repeat it "
                          "exactly", stacklevel=4)
        return defaults | given

    def _is_deterministic_with_threads(self, settings):
        return False

    def _run_program(self, source, settings, run, start, delivery):
        """Runs one training, and returns whether it was interrupted."""
        try:
            return training.train(source, settings, run, self.nodes, self.verbose, start, delivery)
        except Error as error:
            text = self._with_parameter_names(str(error))
            if start and error.code == "incompatible":
                text = f"warm_start cannot continue the earlier model: {text}"
            raise error_with_code(text, error.code) from None

    def _refit(self, source, settings, run, start, delivery):
        """Replaces the run's model by one trained on all data for the best number of epochs.

        Returns whether it was interrupted. The run then keeps the model of the first training.
        """
        settings = settings | {"train.epochs": run.result["epoch"], "data.hold_out": 0,
                               "train.evaluate_every": 0}
        settings.pop("train.evaluate_on", None)
        refit_run = temporary_run()
        try:
            if self._run_program(source, settings, refit_run, start, delivery):
                return True
        except KeyboardInterrupt:
            return True
        shutil.rmtree(run.path / "model")
        (refit_run.path / "model").rename(run.path / "model")
        return False

    def _estimator_json(self, metadata):
        # A dict is stored as a list of pairs, because JSON allows only strings as keys.
        params = {name: list(value.items()) if isinstance(value, dict) else value
                  for name, value in self.get_params().items()}
        metadata = json.loads(json.dumps(
            metadata | {"params": params},
            default=lambda value: value.item() if isinstance(value, np.generic) else str(value)))
        params = learning_parameters(type(self), metadata["params"])[0]
        return json.dumps(metadata | {"params": params})

    def _with_parameter_names(self, text):
        for name, key in self._KEYS.items():
            if key not in (self.settings or {}):
                text = re.sub(rf"\b{re.escape(key)}\b", name, text)
        return (text.replace(" in the command line", "")
                .replace("data.columns.user and data.columns.item", "columns=[...]"))

    def _set_run(self, run):
        for name in list(vars(self)):
            if isinstance(getattr(type(self), name, None), functools.cached_property):
                delattr(self, name)
        self._run, self._predictors = run, {}

    @functools.cached_property
    def _metadata(self):
        return json_object(self.run_._text(METADATA_FILE) or "{}", METADATA_FILE)

    @functools.cached_property
    def _names(self):
        """The names of the rows, as one list for each table."""
        return [self.run_._reader.labels(table) for table in self.run_.tables]

    @functools.cached_property
    def _ids(self):
        if "ids" in self._metadata:
            return [Ids(**ids) for ids in self._metadata["ids"]]
        return [Ids(all(map(is_number, names)), of_file=True) for names in self._names]

    def _ids_for_fit(self, *new_ids):
        """Returns `new_ids`, changed so that a warm start gives each id the name that it has now.

        The names of a model that was fitted on a file are not escaped.
        """
        if self._starts_warm():
            for ids, earlier, names in zip(new_ids, self._ids, self._names):
                ids.of_file = earlier.of_file and any(ids.name(name) != name for name in names)
        return list(new_ids)

    def _require_names_as_in_a_file(self):
        """Raises Error if the model has escaped names, which the ids in a file would not match."""
        for ids, names in zip(self._ids, self._names):
            escaped = None if ids.of_file else next((n for n in names if "\\" in n), None)
            if escaped is not None:
                raise Error(f"the model has ids such as {ids.value(escaped)!r}, which it cannot "
                            "recognise in a file; read the file into a data frame, and pass that")

    def _predictor(self, given, only_new=False):
        reader, predictors = self.run_._reader, self._predictors
        if (given, only_new) not in predictors:
            predictors[given, only_new] = reader.predictor(given, only_new)
        return predictors[given, only_new]

    def _top_predictions(self, given, names, n, only_new=False):
        return self._predictor(given, only_new).answer(names, checked_count(n))

    def _columns_of_file(self, columns):
        return {f"data.columns.{role}": column_setting(name)
                for role, name in zip(self._ROLES, columns or [])}

    def _columns_for_later_files(self, columns):
        """Returns the names by role, if `columns` of a table are needed to read a file like it.

        They become the settings data.columns.*. Names that are recognised in any order are not
        needed, and others are left out unless they can be written into any header as they are.
        """
        names = [] if columns is None else list(columns)
        are_plain = all(isinstance(name, str) and re.fullmatch(r"[^\W\d][\w .-]*(?<! )", name)
                        for name in names)
        if not names or not are_plain or columns_by_name(names[::-1], self._ROLES) == names:
            return {}
        return dict(zip(self._ROLES, names))

    @property
    def _selected_columns(self):
        named = {role: self.run_.settings.get(f"data.columns.{role}") for role in self._ROLES}
        return {role: name for role, name in named.items() if name}

    def _warn_if_numbered_columns_are_ignored(self):
        """The column numbers of a table in memory are not among the settings that read a file."""
        columns = self._metadata.get("columns") or []
        are_numbers = all(isinstance(column, int) for column in columns)
        if are_numbers and columns != list(range(len(columns))) and not self._selected_columns:
            warnings.warn(f"columns={columns} of fit() does not apply to a text file, whose "
                          f"columns are found by their names or taken as {', '.join(self._ROLES)}; "
                          "pass an array to use those numbers", stacklevel=2)

    @contextlib.contextmanager
    def _in_training_format(self, data, ids):
        """Yields the path of a file of these data, with the same columns as the training file."""
        if is_text_file(data):
            self._require_names_as_in_a_file()
            self._warn_if_numbered_columns_are_ignored()
            yield os.path.expanduser(data)
            return
        training_columns = self._metadata.get("columns")
        with temporary_path("data.tsv") as path:
            write_table(data, path, self._ROLES, ids, None, training_columns,
                        self._selected_columns)
            yield str(path)

    def _scored(self, data, ids):
        with self._in_training_format(data, ids) as path:
            text, *quality = self.run_._reader.score(path, len(os.sched_getaffinity(0)))
        lines = text.splitlines()[text.startswith(("score", "rating")):]
        return np.array([line.partition("\t")[0] for line in lines if line], float), *quality

    def _quality(self, data, ids):
        _, quality, problem = self._scored(data, ids)
        if problem:
            raise Error(f"{problem}; restore the file, or call fit() with a table instead of a "
                        "file")
        if list(quality) == ["unknown"]:
            raise Error("nothing can be evaluated: the data must have new rows with ids that the "
                        "model knows, and the columns that it was trained on")
        return quality

    def save(self, path: str | os.PathLike) -> None:
        """Writes a folder that load() and `hemiola predict` open. It replaces an earlier one."""
        path = Path(path).expanduser().resolve()
        if path == Path.cwd():
            raise Error("save() replaces the folder, so the path must not be the working directory")
        if path.exists():
            existing = set(os.listdir(path)) if path.is_dir() else {path.name}
            if existing and (METADATA_FILE not in existing or existing - {"model", *KEPT_FILES}):
                raise Error(f"{path} exists and is not just a saved model; choose a new folder")
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=path.parent, prefix=f".{path.name}") as staging:
            copy_run(self.run_, Path(staging, "new"))
            Path(staging, "new", METADATA_FILE).touch()
            if path.exists():
                shutil.copymode(path, Path(staging, "new"))
                path.rename(Path(staging, "old"))
            Path(staging, "new").rename(path)

    @classmethod
    def load(cls, path: str | os.PathLike) -> Self:
        """Opens what save() or `hemiola train` has written.

        The folder is treated as data. It sets the parameters that say how to learn, but never
        `nodes`, `workers`, or a setting that names a file, a machine or a command.
        """
        path = os.path.expanduser(path)
        if Path(path).name == "model" and Path(path).with_name(METADATA_FILE).exists():
            path = Path(path).parent
        saved, run, self = find_run(path), temporary_run(), cls()
        if (kind := saved._kind) not in cls._KINDS:
            raise Error(f"{path} holds a model of kind {kind}, which {cls.__name__} cannot load; "
                        "hemiola.load() opens any run")
        copy_run(saved, run.path)
        metadata = json_object(run._text(METADATA_FILE) or "{}", saved.path / METADATA_FILE)
        try:
            params, ignored = learning_parameters(cls, metadata.get("params", {}))
            self.set_params(**{name: dict(value) if isinstance(value, list) else value
                               for name, value in params.items()})
            (run.path / METADATA_FILE).write_text(self._estimator_json(metadata))
            self._set_run(run)
        except (AttributeError, LookupError, TypeError) as error:
            raise Error(f"{saved.path / METADATA_FILE} is damaged: {error}") from None
        if ignored:
            warnings.warn(f"{saved.path / METADATA_FILE} has entries that are ignored, because "
                          f"they are not valid learning parameters: {ignored}", stacklevel=2)
        return self

    def __getstate__(self):
        if not self.__sklearn_is_fitted__():
            return self.get_params(), {}
        return self.get_params(), {copy: read_inside(self.run_.path, name)
                                   for copy, name in files_of(self.run_).items()}

    def __setstate__(self, state):
        params, files = state
        self.set_params(**params)
        if files:
            run = temporary_run()
            (run.path / "model").mkdir()
            for name, content in files.items():
                if name not in KEPT_FILES:
                    name = "model/" + plain_name(name.removeprefix("model/"))
                (run.path / name).write_bytes(content)
            self._set_run(run)
