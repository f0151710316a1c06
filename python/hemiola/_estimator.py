"""What the estimators share. A fitted one is a run in a folder of its own, which goes with it."""

import contextlib
import dataclasses
import functools
import json
import locale
import os
import re
import shutil
import tempfile
import warnings
from multiprocessing import parent_process
from multiprocessing.util import Finalize
from pathlib import Path
from typing import Any, ClassVar, Self

import numpy as np

from . import _program, _runs
from ._core import Error
from ._ids import Ids, is_number
from ._tables import is_text_file, write_table
from ._temp import own_folder, scratch

ABOUT = "estimator.json"
FACTS = "facts.tsv"
KEPT = (ABOUT, FACTS, "summary.json", "metrics.jsonl")  # beside the model


class NotFitted(Error, AttributeError):
    pass


def own_run():
    run = _runs.Run(tempfile.mkdtemp(prefix="model_", dir=own_folder()))
    # Unlike weakref's, it runs when a forked child ends too, and only in the process that made it.
    # The main process leaves its last ones to own_folder(), so that `atexit` may still save them.
    Finalize(run, shutil.rmtree, (run.path, True), exitpriority=0 if parent_process() else None)
    return run


def copy_run(run, to, model=True):
    if model:
        shutil.copytree(run._reader.folder(), to / "model")
    for name in KEPT:
        if (run.path / name).exists():
            shutil.copyfile(run.path / name, to / name)


def how_many(n):
    if n < 1:
        raise Error(f"n is {n}, but must be 1 or more")
    return min(n, 2**31)


def is_many(ids):
    return hasattr(ids, "__iter__") and not isinstance(ids, (str, bytes, tuple))


@dataclasses.dataclass(kw_only=True, eq=False, repr=False)
class Estimator:
    """None leaves a value to the program. `settings` takes all that `hemiola options` lists."""

    epochs: int | None = None
    learning_rate: float | None = None
    nodes: int = 1
    workers: int | None = None
    random_state: int | None = None
    verbose: bool | None = None
    settings: dict[str, Any] | None = None

    _KINDS: ClassVar[tuple[str, ...]]
    _ROLES: ClassVar[tuple[str, ...]]
    _KEYS: ClassVar[dict[str, str]] = {
        "epochs": "train.epochs", "learning_rate": "train.rate", "nodes": "cluster.nodes",
        "workers": "cluster.workers", "random_state": "job.seed"}

    def get_params(self, deep: bool = True) -> dict[str, Any]:
        return {field.name: getattr(self, field.name) for field in dataclasses.fields(self)}

    def set_params(self, **params: Any) -> Self:
        for name in params.keys() - self.get_params():
            raise Error(f"there is no parameter {name}; there are {', '.join(self.get_params())}")
        vars(self).update(params)
        return self

    def __repr__(self):
        usual = type(self)().get_params()
        named = [f"{k}={v!r}" for k, v in self.get_params().items() if repr(v) != repr(usual[k])]
        return f"{type(self).__name__}({', '.join(named)})"

    def __sklearn_tags__(self):
        from sklearn.utils import Tags, TargetTags
        return Tags(estimator_type=None, target_tags=TargetTags(required=False))

    def __sklearn_is_fitted__(self):
        return "_run" in vars(self)

    @property
    def run_(self) -> _runs.Run:
        """The run that has trained it: history, plot(), to_parquet()."""
        if not self.__sklearn_is_fitted__():
            raise NotFitted(f"this {type(self).__name__} has learnt nothing yet; call fit() first")
        return self._run

    def _needs_file(self):
        """Other nodes do, and settings about files. So does a locale in which C prints 0,5."""
        keys = set(self.settings or {}) - {"data.hold_out", "data.min_count", "cluster.workers"}
        return (self.nodes != 1 or locale.localeconv()["decimal_point"] != "."
                or any(key.startswith(("data.", "cluster.", "model.kind")) for key in keys))

    def _train(self, source, usual, about, run=None):
        """`usual`: settings unless the user names others. `about`: what only Python must know."""
        run = run or own_run()
        given = {key: getattr(self, name) for name, key in self._KEYS.items()}
        if isinstance(self.random_state, np.random.RandomState):
            given["job.seed"] = self.random_state.randint(2**31)
        given = {k: v for k, v in (given | (self.settings or {})).items() if v is not None}
        usual = usual | {"job.name": type(self).__name__}
        if self.nodes == 1:
            usual["checkpoint.every"] = "none"
            usual.setdefault("cluster.workers", min(len(os.sched_getaffinity(0)), 8))
        named = usual | given
        if named.get("train.epochs") and not named.keys() & {"data.hold_out", "data.test"}:
            usual |= {"data.hold_out": 0, "train.evaluate_every": 0}
        words = [f"{key}={str(value).lower() if isinstance(value, bool) else value}"
                 for key, value in (usual | given).items()]
        try:
            early = _program.train(source, words, run, self.nodes, self.verbose)
        except Error as error:
            raise Error(self._in_own_words(str(error))) from None
        shutil.rmtree(run.path / "checkpoints", ignore_errors=True)
        params = {name: list(value.items()) if isinstance(value, dict) else value  # any keys
                  for name, value in self.get_params().items()}
        (run.path / ABOUT).write_text(json.dumps(
            about | {"params": params},
            default=lambda value: value.item() if isinstance(value, np.generic) else str(value)))
        self._take(run)
        if early:
            warnings.warn("interrupted: the model has what was learnt until now", stacklevel=3)
        return self

    def _in_own_words(self, said):
        """The program knows a parameter by its setting."""
        for name, key in self._KEYS.items():
            if key not in (self.settings or {}):
                said = re.sub(rf"\b{re.escape(key)}\b", name, said)
        return (said.replace(" in the command line", "")
                .replace("data.columns.user and data.columns.item", "columns=[...]"))

    def _take(self, run):
        for name in list(vars(self)):
            if isinstance(getattr(type(self), name, None), functools.cached_property):
                delattr(self, name)
        self._run, self._answerers = run, {}

    @functools.cached_property
    def _about(self):
        return json.loads(self.run_._text(ABOUT) or "{}")

    @functools.cached_property
    def _names(self):
        """The names of rows, for each kind of ids."""
        return [self.run_._reader.labels(table) for table in self.run_.tables]

    @functools.cached_property
    def _ids(self):
        if "ids" in self._about:
            return [Ids(**ids) for ids in self._about["ids"]]
        return [Ids(all(map(is_number, names)), of_file=True) for names in self._names]

    def _answerer(self, given, only_new=False):
        reader, answerers = self.run_._reader, self._answerers
        if (given, only_new) not in answerers:
            answerers[given, only_new] = reader.answerer(given, only_new)
        return answerers[given, only_new]

    def _ask(self, given, names, n, only_new=False):
        return self._answerer(given, only_new).answer(names, how_many(n))

    def _columns_of_file(self, columns):
        """Python counts columns from 0, the program from 1."""
        return {f"data.columns.{role}": name + 1 if isinstance(name, int) else name
                for role, name in zip(self._ROLES, columns or [])}

    @property
    def _called(self):
        named = {role: self.run_.settings.get(f"data.columns.{role}") for role in self._ROLES}
        return {role: name for role, name in named.items() if name}

    @contextlib.contextmanager
    def _like_training(self, data, ids):
        """A file of these data, with the columns of the one that it was trained on."""
        if is_text_file(data):
            yield os.path.expanduser(data)
            return
        usual = self._about.get("columns")
        with scratch("data.tsv") as path:
            write_table(data, path, self._ROLES, ids, None, usual, self._called)
            yield str(path)

    def _scored(self, data, ids):
        with self._like_training(data, ids) as path:
            text, *quality = self.run_._reader.score(path, len(os.sched_getaffinity(0)))
        lines = text.splitlines()[text.startswith(("score", "rating")):]
        return np.array([line.partition("\t")[0] for line in lines if line], float), *quality

    def _quality(self, data, ids):
        _, quality, wrong = self._scored(data, ids)
        if wrong:
            raise Error(f"{wrong}; put the file back, or fit() a table")
        if list(quality) == ["unknown"]:
            raise Error("nothing can be measured: it needs new rows with ids that the model "
                        "knows, and the columns that it has learnt from")
        return quality

    def save(self, path: str | os.PathLike) -> None:
        """Writes a folder that load() and `hemiola predict` open. It replaces an earlier one."""
        path = Path(path).expanduser().resolve()
        if path == Path.cwd():
            raise Error("save() replaces a folder, so name another than the working directory")
        if path.exists():
            there = set(os.listdir(path)) if path.is_dir() else {path.name}
            if there and (ABOUT not in there or there - {"model", *KEPT}):
                raise Error(f"{path} holds something else than a saved model; name a new folder")
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=path.parent, prefix=f".{path.name}") as drafts:
            copy_run(self.run_, Path(drafts, "new"))
            Path(drafts, "new", ABOUT).touch()
            if path.exists():
                shutil.copymode(path, Path(drafts, "new"))
                path.rename(Path(drafts, "old"))
            Path(drafts, "new").rename(path)

    @classmethod
    def load(cls, path: str | os.PathLike) -> Self:
        """Opens what save() or `hemiola train` has written."""
        path = os.path.expanduser(path)
        if Path(path).name == "model" and Path(path).with_name(ABOUT).exists():
            path = Path(path).parent
        saved, run, self = _runs.load(path), own_run(), cls()
        if (kind := saved._manifest["model"]) not in cls._KINDS:
            raise Error(f"{path} holds a model of kind {kind}, which is no {cls.__name__}; "
                        "hemiola.load() opens any run")
        copy_run(saved, run.path)
        self._take(run)
        return self.set_params(**{name: dict(value) if isinstance(value, list) else value
                                  for name, value in self._about.get("params", {}).items()})

    def __getstate__(self):
        if not self.__sklearn_is_fitted__():
            return self.get_params(), {}
        folder = self.run_.path
        files = [*folder.glob("model/*"), *(folder / name for name in KEPT)]
        return self.get_params(), {str(file.relative_to(folder)): file.read_bytes()
                                   for file in files if file.is_file()}

    def __setstate__(self, state):
        params, files = state
        vars(self).update(params)
        if files:
            run = own_run()
            (run.path / "model").mkdir()
            for name, content in files.items():
                (run.path / name).write_bytes(content)
            self._take(run)
