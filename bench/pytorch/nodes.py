"""Forks the nodes of a job from the benchmark's own process, and reads the events that they log.

Importing PyTorch for each node would take longer than many of the jobs train. The benchmark's own
process must not call backward(), because PyTorch cannot fork after that.
"""

import contextlib
import ctypes
import json
import multiprocessing
import os
import re
import secrets
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Self

import hemiola.torch
import torch
import torch._dynamo  # the first optimizer of each node would import it
from jobs import ROOT, TIMEOUT_S, Event, _free_port
from report import Report

sys.path.append(str(ROOT / "bench"))  # for the helpers of the benchmarks in other folders
torch.set_num_threads(1)

SCHEMES = ["diloco", "gossip", "groups", "backup_workers"]
DATA = ROOT.parent / "shared/data"
_PR_SET_PDEATHSIG = 1
_CLONE_NEWNET = 0x40000000


class Node(NamedTuple):
    rank: int
    is_late: bool  # it replaces a failed node, or joins a running job
    settings: Mapping[str, Any]

    def join(self, model: torch.nn.Module, optimizer: torch.optim.Optimizer,
             state: Sequence[Any] = (), **options: Any) -> hemiola.torch.Run:
        return hemiola.torch.join(model, optimizer, state, folder="run", settings=self.settings,
                                  quiet=True, _events_file="engine.jsonl", **options)


class Nodes:
    """The processes of one job, each of which calls `train`.

    `settings` are those of Hemiola. With `namespaces`, each node runs in the network namespace of
    its rank, and `address` is that of node 0.
    """

    def __init__(self, train: Callable[[Node], None], count: int,
                 settings: Mapping[str, Any] | None = None, namespaces: Sequence[str] = (),
                 address: str = "127.0.0.1") -> None:
        self._train = train
        self._count = count
        self._namespaces = namespaces
        self._environment = {"WORLD_SIZE": str(count), "MASTER_ADDR": address,
                             "MASTER_PORT": str(_free_port() - 1)}  # Hemiola takes the next port
        self._temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self._folder = Path(self._temporary.name)
        self._settings = {"checkpoint.every": "none", **(settings or {})}
        if count > 1:
            self._settings |= {"cluster.min_nodes": 1,
                               "cluster.secret_file": self._folder / "secret",
                               "cluster.membership_dir": self._folder / "members"}
        self._processes: dict[int, multiprocessing.Process] = {}

    def __enter__(self) -> Self:
        (self._folder / "secret").touch(0o600)
        (self._folder / "secret").write_text(secrets.token_hex())
        for rank in range(self._count):
            self.start(rank, is_late=False)
        return self

    def __exit__(self, *_: object) -> None:
        for rank in list(self._processes):
            self.kill(rank)
        self._temporary.cleanup()

    def start(self, rank: int, is_late: bool = True) -> None:
        node = Node(rank, is_late, self._settings)
        process = multiprocessing.get_context("fork").Process(target=self._run, args=(node,))
        process.start()
        self._processes[rank] = process

    def kill(self, rank: int) -> None:
        process = self._processes.pop(rank)
        process.kill()
        process.join()

    def events(self, kind: str, **fields: Any) -> list[Event]:
        """The events that the nodes have written with worker.log(), and that have these fields."""
        wanted = (fields | {"kind": kind}).items()
        return [event for event in self._lines_of("events.jsonl") if wanted <= event.items()]

    def engine_events(self, kind: str) -> list[Event]:
        """The events of Hemiola itself (docs/reference/events.md)."""
        return [event for event in self._lines_of("engine.jsonl") if event["event"] == kind]

    def summary(self) -> dict[str, Any]:
        return json.loads((self._folder / "run/summary.json").read_text())

    def wait_until(self, condition: Callable[[], Any]) -> Any:
        """Returns the first true value of `condition`. No node may fail."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            codes = self._exit_codes()
            if value := condition():
                return value
            if any(codes) or None not in codes or time.monotonic() > deadline:
                raise RuntimeError(f"the job has ended or hung, with the exit codes {codes}:\n"
                                   + (self._folder / "output").read_text()[-3000:])
            time.sleep(0.1)

    def wait_for_end(self) -> None:
        """Waits until all nodes that were not killed have ended with the exit code 0."""
        self.wait_until(lambda: all(code == 0 for code in self._exit_codes()))

    def _exit_codes(self) -> list[int | None]:
        return [process.exitcode for process in self._processes.values()]

    def _lines_of(self, name: str) -> list[Event]:
        path = self._folder / name
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        return [json.loads(line) for line in lines]

    def _run(self, node: Node) -> None:
        os.chdir(self._folder)
        with open("output", "a") as output:
            for stream in (sys.stdout, sys.stderr):
                os.dup2(output.fileno(), stream.fileno())
        libc = ctypes.CDLL(None, use_errno=True)
        libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        if self._namespaces:
            with open(f"/run/netns/{self._namespaces[node.rank]}") as namespace:
                if libc.setns(namespace.fileno(), _CLONE_NEWNET) != 0:
                    raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")
        os.environ.update(self._environment, RANK=str(node.rank))
        self._train(node)


class Pace:
    """Emulates a machine of a given speed, by sleeping until its work has taken the planned time.

    There are more nodes than cores, so some work takes too long. The next sleeps are then shorter,
    which keeps the mean speed right. Time that is spent waiting for other nodes is not made up for.
    """

    def __init__(self) -> None:
        self.seconds = 0.0  # of all work so far, with the sleeps
        self._planned = 0.0

    @contextlib.contextmanager
    def taking(self, seconds: float) -> Iterator[None]:
        began = time.monotonic()
        yield
        self._planned += seconds
        time.sleep(max(0.0, self._planned - self.seconds - (time.monotonic() - began)))
        self.seconds += time.monotonic() - began


def result_name(*words: object) -> str:
    """Joins words such as "gossip(8)" and "1:1:2:4" to the name of a RESULT line."""
    return "_".join(re.findall(r"[a-z0-9]+", " ".join(map(str, words)).lower()))


@contextlib.contextmanager
def reporting_failure(report: Report) -> Iterator[None]:
    """Lets the benchmark continue with its next case if the job of this one fails."""
    try:
        yield
    except (OSError, RuntimeError):
        report.fail(traceback.format_exc())
