"""Run: one worker's handle on a job, as in include/hemiola/run.h. See docs/python/run.md.

Loops and most methods are collective: all workers call them in the same order, and get the same
result. docs/concepts/joining-and-resuming.md says what they do in a new process.
"""

import collections
import contextlib
import faulthandler
import os
import re
import signal
import sys
import warnings
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Self, SupportsFloat

import numpy as np

from .._base.arrays import whole_number
from .._base.errors import is_disk_full
from .._base.events import EventCallback
from .._base.publish import deliver, delivering_changes, save_model_file
from .._core import Error
from .._saved.report import notebook_html
from . import exit as _exit, means as _means, place as _place, state as _state
from .declarations import RowOptimizer
from .engine import Engine, describe, is_normal_end
from .epochs import Epochs
from .exact_steps import AveragedValues, ExactSteps, find_non_finite_array
from .fingerprints import Fingerprint, fingerprints_of_code
from .table import (KeySampler, Table, declare_replica, number_of, prefetch_tables, pull_tables,
                    push_tables)
from .trackers import Tracker

_REMOVED = {
    "commit": "commit() has been removed; write `for i in run.epochs():` instead, and end that "
              "loop with `break`",
    "is_up_to_date": "is_up_to_date has been removed; delete the check, because a step and the "
                     "code after the loop always have the job's model"}


class Result(NamedTuple):
    """The outcome of a job that has done all its work."""

    seconds: float
    nodes_lost: int
    nodes_joined: int
    folder: str
    took_part: bool  # false in a process that came after the others had finished

    def _name_and_folder(self) -> tuple[str, str]:
        return self.folder, self.folder

    def _repr_html_(self) -> str:
        return notebook_html(*self._name_and_folder())


def job_name_from(text: str) -> str:
    return re.sub(r"[^A-Za-z0-9-]", "_", text).strip("_-") or "python"


def _default_name() -> str:
    script = Path(getattr(sys.modules.get("__main__"), "__file__", None) or "python")
    return job_name_from(script.parent.name if script.stem == "__main__" else script.stem)


def setting_texts(settings: Mapping[str, Any] | Iterable[str] | None) -> list[str]:
    if not isinstance(settings, Mapping):
        return [settings] if isinstance(settings, str) else list(settings or ())
    return [f"{key}={str(value).lower() if isinstance(value, bool) else value}"
            for key, value in settings.items()]


class Run:
    """One worker's handle on a job. hemiola.join() makes it, and describes the arguments.

    It belongs to one thread. Its waits release the GIL, and the node's heartbeats never need it.
    When the job ends early for this process, the next call raises JobEnded.
    """

    _shards_evaluate = False  # NumPy code may train on a shard()

    def __init__(self, name: str | None = None, scheme: str | None = None, seed: int = 1,
                 folder: str | os.PathLike | None = None,
                 resume: str | os.PathLike | bool | None = None,
                 settings: Mapping[str, Any] | Iterable[str] | None = None, quiet: bool = False,
                 checkpoint_url: str | None = None, on_event: EventCallback | None = None, *,
                 compress: str | None = None, _events_file: str = "",
                 _like_gpus: int | None = None):
        """`_like_gpus` is what the adapter for Trainer or Lightning has multiplied the batch by."""
        _exit.end_open_run()
        if isinstance(resume, bool):
            resume = "" if resume else None
        texts = setting_texts(settings)
        checkpoint_url = _place.setting("checkpoint.url", texts) or checkpoint_url
        if _place.setting("job.like_gpus", texts) not in (None, str(_like_gpus)):
            raise Error("--like-gpus is an option of `hemiola run` for Trainer and Lightning; in "
                        "this program, give the whole job's batch yourself")
        if _like_gpus is None:
            _place.set_writes_files(True)  # no adapter will choose the writer
        if checkpoint_url and folder and resume is None:
            resume = "auto"
        self._engine = Engine(
            self._release, checkpoint_url, on_event, name=name or _default_name(),
            scheme=scheme or "", seed=whole_number(seed, "seed", 0, 2**64 - 1),
            folder=os.fspath(folder or ""), resume=None if resume is None else os.fspath(resume),
            settings=([f"sync.compress={compress}"] if compress else []) + texts,
            quiet=bool(quiet),
            events_file=os.fspath(_events_file), handles_signals=not _exit.is_interactive())
        self._id, self._workers = self._engine.call("id"), self._engine.call("workers")
        self._averages = self._engine.call("averages")
        self._require_same(fingerprints_of_code())
        self._objects: dict[str, Any] = {}  # the objects registered with state(), by name
        self._compared: dict[str, Any] = {}  # those of the script
        self._engine.call("compare_state", lambda steps: [
            part for named in self._compared_states(steps) for part in _state.fingerprints(*named)])
        self._save_exact_state: Callable[[], Sequence[Any]] | None = None
        self._block: slice | None = None
        self._block_loops_ended = 0
        self._is_in_mean = False
        self._has_tables = False
        # Each call of the engine's describe() replaces all of these.
        self._description: dict[str, Any] = {"facts": {}, "examples": 0, "text": ""}
        self._trackers: list[Tracker] = []
        self._result: Result | None = None
        self._was_leader = self._was_writer = False
        self._engine.call("show_progress_bar", False)  # until a loop knows the script has none
        _exit.end_with_script(self._end)
        # The engine raises this signal when the program seems to hang. The handler needs no GIL.
        faulthandler.register(signal.SIGRTMAX - 1, file=2)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._end(error)

    def __repr__(self) -> str:
        return f"<Run, worker {self._id} of {self._workers}>"

    if not TYPE_CHECKING:  # a type checker would accept every attribute
        def __getattr__(self, name: str) -> Any:
            if name in _REMOVED:
                raise Error(_REMOVED[name])
            return object.__getattribute__(self, name)

    def _name_and_folder(self) -> tuple[str, str]:
        folder = self._result.folder if self._result else self._engine.folder()
        return folder, folder

    def _repr_html_(self) -> str:
        return notebook_html(*self._name_and_folder())

    # Declarations. All workers make the same ones, before any loop or other call.

    def table(self, name: str, dim: int = 1, *, rows: int | None = None, init: Any = None,
              optimizer: RowOptimizer | None = None, exactly_once: bool = False,
              partitions: int = 0, admit_after: int = 1, expire_after: int | None = None,
              exact: None = None) -> Table:
        """Declares a table of rows that all workers share. docs/python/tables.md is the guide.

        Args:
            name: the table's name in settings, checkpoints and the saved model.
            dim: the number of floats in a row.
            rows: makes the ids 0 to rows - 1. Without it the table is sparse: any 64-bit number or
                string is an id, and a row takes memory only once it is used.
            init: hemiola.normal(), uniform() or constant(); the default is zeros. A table with
                `rows` also takes an array of the shape (rows, dim).
            optimizer: hemiola.SGD(), Adagrad(), RowwiseAdagrad() or Adam(), which the owner of a
                row applies to pushed gradients. Without one, a push is added.
            exactly_once: makes every push count once, even if its block is repeated after a
                failure. A block must then push the same ids in the same order each time.
            partitions: the number of parts that move between nodes under the scheme "rotate".
            admit_after: a sparse table stores a row only once its id has had this many pushes,
                counted over all workers, and drops the earlier pushes. It may be up to 255.
            expire_after: a sparse table removes the rows that no push has changed for at least this
                many steps. Under a scheme it does so only in collective operations.
            exact: the former name of `exactly_once`, which raises an Error.
        """
        if exact is not None:
            raise Error(f"`exact` of the table `{name}` has a new name: write exactly_once={exact}")
        table = Table(self._engine, name, dim, rows, init, optimizer, exactly_once, partitions,
                      admit_after, expire_after)
        self._has_tables = True
        return table

    def replica(self, name: str, values: np.ndarray, statistics: int = 0) -> None:
        """Registers an array of float32 as this worker's copy of a dense model.

        The script changes it in place, and step() and the collective operations average these
        changes over the workers, under every scheme. It must start equal in all workers. It is
        saved as a table with rows of 256 floats, the last of which is filled up with zeros.

        Under an averaging scheme such as "diloco" or "gossip", the engine works directly on this
        array, and the script's tables are on the parameter server under "async". The last
        `statistics` values are not trained, and are averaged only in collective operations.
        """
        self._replica(name, AveragedValues(values, statistics))

    def sampler(self, table: Table, weights: Any = None) -> KeySampler:
        """Declares a sampler of a table with `rows`, in proportion to `weights` or uniform."""
        return KeySampler(self._engine, table, weights, self._seed_of_draw)

    def describe(self, *, examples: int) -> None:
        """Declares the number of examples in an epoch, over all workers.

        Only the scheme "merge" requires it, to spread the merges of the nodes' changes evenly over
        an epoch.
        """
        self._describe(examples=whole_number(examples, "the number of examples", 1))

    # Several tables in one request to each node

    def pull(self, ids: Mapping[Table, Any]) -> dict[Table, np.ndarray]:
        """Table.pull() for each table, with one round trip for all of them."""
        return pull_tables(self._engine, ids, is_lookup=False)

    def lookup(self, ids: Mapping[Table, Any]) -> dict[Table, np.ndarray]:
        """Table.lookup() for each table, with one round trip for all of them."""
        return pull_tables(self._engine, ids, is_lookup=True)

    def push(self, pushes: Mapping[Table, tuple[Any, Any]]) -> None:
        """Table.push() of (ids, updates) to each table. If one is invalid, nothing is pushed."""
        push_tables(self._engine, pushes)

    def prefetch(self, ids: Mapping[Table, Any], steps: int = 1) -> None:
        """Table.prefetch() for each table."""
        prefetch_tables(self._engine, ids, steps)

    # Loops

    def epochs(self, count: int | None = None) -> Iterable[int]:
        """The run's one loop over epochs: from the job's current epoch to count - 1, or endless.

        The end of an epoch reports it, and writes a checkpoint if one is due. All workers may leave
        the loop together with `break`.
        """
        if count is not None:
            count = whole_number(count, "the number of epochs", most=2**31 - 1)
        return Epochs(self._engine, self._epochs, count)

    def _epochs(self, count: int | None) -> Generator[int]:
        return self._engine.loop("epochs", count)

    def blocks(self, count: int, size: int, *, shuffle: bool = True,
               evaluates: bool = False, data: str = "") -> Generator[slice]:
        """Yields this worker's share of the examples 0 to count - 1, as slices of `size`.

        Faster workers get more blocks, and those of a failed node are repeated. The loop ends when
        all blocks are done, and must not be left earlier. With `evaluates`, or inside mean(), it is
        an evaluation. The workers compare `count`, `size` and `data`, a short description.
        Without `shuffle`, the first block that is neither finished nor assigned is assigned next.
        """
        count = whole_number(count, "the number of examples")
        size = whole_number(size, "the block size", 1)
        starts = self._engine.loop("blocks", count, size, evaluates or self._is_in_mean,
                                   bool(shuffle), data)
        with contextlib.closing(starts):
            for start in starts:
                self._block = slice(start, min(start + size, count))
                try:
                    yield self._block
                finally:
                    self._block = None
        self._block_loops_ended += 1

    def shard(self, data: Any, batch_size: int = 256) -> Generator[Any]:
        """Yields this worker's batches of `data`, which are assigned like blocks().

        `data` is anything with a length that can be sliced, or a tuple of columns of one length, of
        which at least one is an array. It must be the same in all workers.
        """
        is_columns = isinstance(data, tuple) and any(getattr(c, "shape", ()) for c in data)
        lengths = [len(column) for column in data] if is_columns else [len(data)]
        if len(set(lengths)) > 1:
            raise Error(f"the arrays given to shard() must have one length, not {lengths}")
        for block in self.blocks(lengths[0], batch_size, evaluates=self._shards_evaluate):
            yield tuple(c[block] for c in data) if is_columns else self._collate(data, block)

    def _collate(self, data: Any, block: slice) -> Any:
        return data[block]

    def step(self, examples: int = 0) -> None:
        """Ends a step, which is one update of the tables such as a mini-batch.

        This advances the worker's clock, so it may wait for slower workers. `examples` is the size
        of the step, and 0 stands for the whole block. A block without a call gets a step at its
        end.
        """
        self._engine.call("step", whole_number(examples, "the number of examples in a step"))

    def add(self, value: SupportsFloat, which: int = 0) -> None:
        """Inside a block: adds `value` to the loop's sum number `which`, such as the loss."""
        if self._is_in_mean:
            raise Error("add() cannot be used inside mean(), which needs the loop's sums itself; "
                        "give mean() a dict of all values")
        self._engine.call("add", [_means.number(value)], whole_number(which, "the sum's index"))

    def totals(self) -> Mapping[int, float]:
        """The sums of the last loop over blocks, by number. Each block counts once in them.

        They are the same in all workers, and a sum to which nothing was added is 0.
        """
        return collections.defaultdict(float, enumerate(self._engine.call("block_totals")))

    # Other collective operations

    def mean(self, values: Any) -> Any:
        """The mean of numbers, 0-d tensors or dicts of them, as a float or a dict of floats.

        Given a generator over shard() or blocks(), it weights each value by the examples in its
        batch. Every batch then counts exactly once whatever fails, and the result has the same bits
        on any number of nodes:

            accuracy = run.mean(accuracy_of(batch) for batch in run.shard(validation))

        Given one value or any other iterable, it is the plain mean of the values of all workers
        that are members at that time. The mean of no values is NaN.
        """
        if isinstance(values, Mapping) or getattr(values, "ndim", None) == 0 \
                or not isinstance(values, Iterable):
            values = [values]
        loops_before, outside_blocks = self._block_loops_ended, _means.Sums()
        self._is_in_mean = True
        try:
            for value in values:
                if (block := self._block) is None:
                    outside_blocks.add(value)
                else:
                    self._engine.call("add", _means.terms(value, block.stop - block.start),
                                      _means.FIRST_BLOCK_SUM)
        finally:
            self._is_in_mean = False
        loops = self._block_loops_ended - loops_before
        if loops > 1 or (loops and outside_blocks.terms):
            raise Error("mean() takes the values of one shard, and no others; call it once for "
                        "each shard")
        if loops:
            return _means.mean_of(self._engine.call("block_totals")[_means.FIRST_BLOCK_SUM:])
        return outside_blocks.mean_over_workers(lambda terms: self._engine.call("sum", terms))

    def sum(self, value: Any) -> Any:
        """The sum of a number, an array or a dict of numbers over the workers, in float64.

        Only the workers that are members at that time count, so use mean() over a shard for results
        that must not depend on failures. Dicts must have the same keys in all workers.
        """
        if isinstance(value, Mapping):
            return _means.sum_of_dicts(value, lambda terms: self._engine.call("sum", terms))
        array = np.asarray(value.tolist() if hasattr(value, "tolist") else value, dtype=np.float64)
        sums = self._engine.call("sum", array.ravel().tolist())
        return np.reshape(sums, array.shape) if array.ndim else sums[0]

    def barrier(self) -> None:
        """Waits for all workers. Afterwards they all see the same values in the tables."""
        self._engine.call("barrier")

    def count_rows(self, table: Table) -> int:
        """The number of rows of a table. A sparse table has those that are stored so far."""
        return self._engine.call("count_rows", number_of(table, self._engine))

    def owned_keys(self, table: Table) -> np.ndarray:
        """Returns this worker's share of the table's ids, as int64. Each id goes to one worker.

        The ids of a worker that fails are not given to another.
        """
        return self._engine.call("owned_keys", number_of(table, self._engine))

    def once(self, function: Callable[[], object]) -> None:
        """The writer calls `function` while the others wait. If its node fails, another does.

        If it fails on a full disk, it is called again for up to cluster.patience_s. What it
        writes into a copy of the folder that the launcher shares is sent to the launcher.
        """
        self._once(delivering_changes()(function))

    def _once(self, function: Callable[[], object]) -> None:
        """For callers that deliver their own files."""
        def call_and_flush() -> str:
            try:
                function()
            except Exception as error:
                if not is_disk_full(error):
                    raise
                return describe(error)
            _exit.flush_output()  # the output must not be lost if this process fails
            return ""
        self._engine.call("once", call_and_flush)

    def deliver(self, path: str | os.PathLike) -> None:
        """Copies a file or folder to the launcher of --listen or --hosts. Call it inside once().

        It arrives in files/ in the run's folder, and stays there if you delete the original.
        Without such a launcher nothing is copied.
        """
        if not os.path.exists(path):
            raise Error(f"this node has no {path}; call deliver() in the once() that writes it")
        deliver(path)

    def checkpoint(self) -> None:
        """Requests a checkpoint at the next boundary, in addition to those of checkpoint.every.

        Outside the training loop, or if that setting is "none", this only prints a warning.
        """
        self._engine.call("checkpoint")

    def save(self, path: str | os.PathLike | None = None) -> None:
        """Saves the model, so that it appears completely or not at all.

        With tables or replicas it takes no path. Each node writes its rows into the run's folder,
        in place of an earlier model. finish() then keeps this model, so calling save() after each
        improvement keeps the best.

        Otherwise the model consists of the objects of state(), and one worker writes it to a file
        or an fsspec URL in the safetensors format. The entry "weights" of the object "best" gets
        the key "best.weights". Two entries that would get the same key are an error.
        """
        if self._has_tables and path is not None:
            raise Error("tables are saved in the run's folder, each node's rows in a file of their "
                        "own, so save() takes no path; choose the folder with join(folder=...)")
        if self._has_tables:
            self._engine.call("save")
        elif path is None:
            raise Error("save() needs a path, because this run has no tables")
        else:
            self._once(lambda: save_model_file(path, self._model_file))
        self._engine.flush_events()

    def _seed_of_draw(self) -> int | None:
        return None

    def _model_file(self) -> Sequence[Any]:
        if self._save_exact_state:
            return self._save_exact_state()
        return _state.as_safetensors({name: _state.of(o) for name, o in self._objects.items()})

    def finish(self) -> Result:
        """Waits for all workers, saves the tables and the summary, and ends the run.

        A script need not call it, because it happens at the normal end of the script or of a
        `with` statement. Do not call it in a `finally` block: it raises Error if an exception has
        left the training loop.
        """
        return self._finish()

    def _finish(self, exit: BaseException | None = None) -> Result:
        if self._result is None:
            try:
                if self._engine.is_open:
                    self._was_leader, self._was_writer = self._engine.call(
                        "leads_and_writes_at_end")
                result = Result(*self._engine.call("finish"))
            except Error as error:  # such as a loop that is still open
                self._engine.close(exit or error)  # sys.exit(0) in a step fails only this node
                raise
            self._engine.close()
            self._result = result
            for tracker in self._trackers:
                tracker.close()
        return self._result

    # State and reports

    def state[T](self, name: str, value: T) -> T:
        """Registers a small object that must outlive an epoch, and returns it.

        It is a dict, or has state_dict() and load_state_dict(), and must be the same in all
        workers, or the job warns. It is part of the snapshot that a new process loads. Call this
        before the first loop.

        Restoring a dict replaces its entries by new objects, so always reach an array or a list
        through the dict. Another variable that refers to it is not restored.
        """
        self._compared[name] = self._keep(name, value)
        return value

    def _compared_states(self, steps: int) -> list[tuple[str, Any]]:
        return [(name, _state.of(value)) for name, value in sorted(self._compared.items())]

    def _keep[T](self, name: str, value: T) -> T:
        """Like state(), for this package's own objects, which the workers do not compare."""
        _state.encode(_state.of(value, name), name)  # raises now if it cannot be encoded
        self._engine.call("state", name, lambda: _state.encode(_state.of(value), name),
                          lambda saved: _state.restore(value, _state.decode(saved)))
        self._objects[name] = value
        return value

    def log(self, /, **metrics: SupportsFloat) -> None:
        """Adds metrics to the record of the current epoch. All workers must log the same.

        The name `loss` sets the epoch's training loss. After the last epoch it adds to the run's
        result, and in a script without epochs() each call makes a record of its own, for the
        training since the last.
        """
        self._report("log", metrics)

    def plot(self, /, **metrics: SupportsFloat) -> None:
        """Adds points to the learning curves in the run's report, for example after every step.

        Unlike log(), it changes neither the history nor the result. Only the writer's values count.
        """
        self._report("plot", metrics)

    def track(self, tracker: str, /, **options: Any) -> None:
        """Also sends the values of log() and plot() to "wandb", "mlflow" or "tensorboard".

        All workers call this after their declarations and before the loop. The job has one run
        there, whichever node writes and through resumes. `options` are the arguments of
        wandb.init(), mlflow.start_run() or PyTorch's SummaryWriter().
        """
        new = Tracker(tracker, options)
        # PyTorch's once() would advance the random state, and so change the training.
        new.start(lambda function: Run._once(self, function), self.sum)
        self._trackers.append(new)

    def _report(self, method: str, metrics: Mapping[str, SupportsFloat]) -> None:
        numbers = {name: _means.number(value) for name, value in metrics.items()}
        self._engine.call(method, list(numbers.items()))
        if self._trackers and self._has_state and self.is_writer:
            for tracker in self._trackers:
                tracker.write(numbers, self._tracker_step())

    def _tracker_step(self) -> int:
        return len(self.history)

    @property
    def history(self) -> list[dict[str, float]]:
        """For each epoch so far: epoch (from 1), seconds, elapsed, loss, samples and metrics.

        A metric that has the name of one of these fields is left out.
        """
        return self._engine.history()

    @property
    def is_leader(self) -> bool:
        """Whether this worker's node is the leader now. For output and files, ask is_writer."""
        leads = self._is_leader
        if leads and not self.is_writer:
            warnings.warn("this node leads, but files, plots and trackers belong to the node on "
                          "the launcher's machine; guard them with run.is_writer", stacklevel=2)
        return leads

    @property
    def _is_leader(self) -> bool:
        return self._engine.call("is_leader") if self._engine.is_open else self._was_leader

    @property
    def is_writer(self) -> bool:
        """Whether this worker runs once() now.

        It is on the launcher's machine if the job has a node there, and otherwise the leader.
        """
        return self._engine.call("is_writer") if self._engine.is_open else self._was_writer

    @property
    def averages(self) -> bool:
        """Whether the scheme, which a launcher may have set, is one that averages replicas."""
        return self._averages

    @property
    def id(self) -> int:
        """This worker's number, from 0. A process that replaces a failed one has its number."""
        return self._id

    @property
    def workers(self) -> int:
        """The number of workers that the job was launched with, even if some fail or join."""
        return self._workers

    # For the integrations with frameworks

    def _replica(self, name: str, memory: AveragedValues) -> None:
        declare_replica(self._engine, name, memory)
        self._has_tables = True

    def _exact_steps(self, tensors: Iterable[tuple[str, int, bool]],
                     save: Callable[[], Sequence[Any]], load: Callable[[memoryview], object],
                     check_every: int = 32, precision: str = "fixed64", identity: str = "",
                     state_file: str = "state.bin",
                     averaged: AveragedValues | None = None,
                     **checks: Callable[[], object]) -> ExactSteps:
        """Declares a model that is trained in exact steps, as ExactModel does in C++.

        `tensors` has the name and size of each summed tensor, and whether it is averaged. `save`
        returns contiguous buffers, which are not copied. The view that `load` gets is valid only
        during the call. `checks` are the other functions of ExactModel, such as `hash`. An
        exception in one of the functions fails this node, and propagates.
        """
        for name in checks.keys() - {"hash", "find_non_finite", "weights", "rounding",
                                     "is_deterministic", "expects_overflow"}:
            raise TypeError(f"_exact_steps() got an unexpected keyword argument {name!r}")
        checks.setdefault("find_non_finite", lambda: find_non_finite_array(save()))
        self._engine.call("exact_steps", [(name, int(size), bool(averaged))
                                          for name, size, averaged in tensors],
                          save, load, checks, whole_number(check_every, "check_every"), precision,
                          identity, state_file, averaged)
        self._save_exact_state = save
        return ExactSteps(self._engine)

    def _describe(self, **fields: Any) -> None:
        """`facts` say where each tensor is in its replica, and `text` is printed at the start."""
        self._description |= fields
        self._engine.call("describe", *self._description.values())

    def _require_same(self, fingerprints: Iterable[Fingerprint]) -> None:
        """As Run::require_same() in C++."""
        self._engine.call("require_same", [
            (kind, name.encode(errors="replace").decode(), hash, list(values), tolerance)
            for kind, name, hash, values, tolerance in fingerprints])

    @property
    def _has_state(self) -> bool:
        """False while a new process is on its way to the job's position."""
        return self._engine.call("has_state")

    def _release(self) -> None:
        """Called when the run ends. Drop all views of ExactSteps.result(), to free the engine."""

    def _end(self, error: BaseException | None) -> None:
        """Finishes the run, or fails it with the exception that has ended the program."""
        if not self._engine.is_open:
            return
        try:
            if is_normal_end(error):
                self._finish(error)
        except Exception as failure:
            error = failure
            raise
        finally:
            self._engine.close(error)


def join(name: str | None = None, scheme: str | None = None, seed: int = 1,
         folder: str | os.PathLike | None = None, resume: str | os.PathLike | bool | None = None,
         settings: Mapping[str, Any] | Iterable[str] | None = None, quiet: bool = False,
         checkpoint_url: str | None = None, on_event: EventCallback | None = None, *,
         compress: str | None = None) -> Run:
    """Joins the job that this process was started for, without waiting for the other nodes.

    Without a launcher the process is a job of one node, which opens no socket. If an earlier run of
    this process is still open, it is ended first.

    Args:
        name: the job's name. The default is the name of the script.
        scheme: how the workers share their tables, such as "bsp" or "async". The default is
            "shared" on one node and "ssp(3)" on more.
        seed: determines the order of blocks and data, and the initial values of tables.
        folder: where the summary, metrics, checkpoints and tables are written. The default is
            runs/NAME/N.
        resume: a run, a checkpoint or a saved model to continue from, True for the job's newest
            run, or "auto" to continue only if there is a checkpoint.
        settings: any settings of job.*, sync.*, cluster.* and checkpoint.*, such as
            {"checkpoint.every": "5 min"}. `hemiola options --all` lists them. They override
            the other arguments.
        quiet: print only warnings and errors.
        checkpoint_url: an fsspec URL that gets a copy of each checkpoint. A job that has nothing
            else to resume from resumes from the newest one there.
        on_event: a function that gets each event of this process as a dict, in a thread of its
            own (docs/python/events.md).
        compress: the setting sync.compress, such as "quantise(8)".

    The options and settings of `hemiola run` take precedence over these arguments.
    """
    return Run(name, scheme, seed, folder, resume, settings, quiet, checkpoint_url, on_event,
               compress=compress)
