"""Forks the nodes of a job from the benchmark's own process, and reads the events that they log.

Importing PyTorch for each node would take longer than many of the jobs train. The benchmark's own
process must not call backward(), because PyTorch cannot fork after that.

Each forked process starts an agent of its own, and takes the place of the node that this agent
starts. So the nodes talk over TCP.
"""

import contextlib
import ctypes
import functools
import json
import multiprocessing
import os
import re
import secrets
import signal
import socket
import subprocess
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
from hemiola._base.program import PROGRAM
from jobs import ROOT, TIMEOUT_S, Event, _free_port
from report import Report

torch.set_num_threads(1)

SCHEMES = ["diloco", "gossip", "groups", "backup_workers"]
DATA = ROOT.parent / "shared/data"
_PR_SET_PDEATHSIG = 1
_CLONE_NEWNET = 0x40000000
# What an agent starts as its node. It hands over its connection to the agent, and waits.
_STAND_IN = """
import os, socket, sys
node = socket.socket(socket.AF_UNIX)
node.connect(os.environ["NODE_SOCKET"])
socket.send_fds(node, [os.environb[b"HEMIOLA_NODE"]], [int(os.environ["HEMIOLA_CONTROL_FD"])])
sys.exit(0 if node.recv(1) else 1)
"""


class Node(NamedTuple):
    rank: int
    settings: Mapping[str, Any]

    def join(self, model: torch.nn.Module, optimizer: torch.optim.Optimizer,
             state: Sequence[Any] = (), **options: Any) -> hemiola.torch.Run:
        return hemiola.torch.join(model, optimizer, state, folder="run", settings=self.settings,
                                  quiet=True, **options)


def _end_with_parent() -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


class Nodes:
    """The processes of one job, each of which calls `train`.

    `settings` are those of Hemiola. With `namespaces`, each node runs in the network namespace of
    its rank, and `address` is that of the first namespace, which also has the launcher.
    """

    def __init__(self, train: Callable[[Node], None], count: int,
                 settings: Mapping[str, Any] | None = None, namespaces: Sequence[str] = (),
                 address: str = "127.0.0.1") -> None:
        self._train = train
        self._count = count
        self._namespaces = namespaces
        self._address = f"{address}:{_free_port()}"
        self._token = secrets.token_hex()
        self._temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self._folder = Path(self._temporary.name)
        self._settings = {"checkpoint.every": "none", "cluster.max_nodes": count,
                          **(settings or {})}
        self._processes: list[multiprocessing.Process] = []

    def __enter__(self) -> Self:
        if self._count == 1:
            self._fork(lambda: self._train_as(0))
            return self
        self._fork(self._become_launcher, *self._namespaces[:1])
        for rank, namespace in enumerate(self._namespaces):
            self._fork(functools.partial(self._train_under_agent, rank), namespace)
        for _ in range(self._count - len(self._namespaces)):
            self._fork(self._train_under_agent)
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            process.kill()
            process.join()
        self._temporary.cleanup()

    def events(self, kind: str, **fields: Any) -> list[Event]:
        """The events that the nodes have written with worker.log(), and that have these fields."""
        wanted = (fields | {"kind": kind}).items()
        path = self._folder / "events.jsonl"
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        return [event for event in map(json.loads, lines) if wanted <= event.items()]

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
        """Waits until all nodes have ended with the exit code 0."""
        self.wait_until(lambda: all(code == 0 for code in self._exit_codes()))

    def _exit_codes(self) -> list[int | None]:
        return [process.exitcode for process in self._processes]

    def _fork(self, work: Callable[[], None], namespace: str | None = None) -> None:
        def run() -> None:
            os.chdir(self._folder)
            with open("output", "a") as output:
                for stream in (sys.stdout, sys.stderr):
                    os.dup2(output.fileno(), stream.fileno())
            _end_with_parent()
            if namespace:
                with open(f"/run/netns/{namespace}") as file:
                    if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), _CLONE_NEWNET) != 0:
                        raise OSError(ctypes.get_errno(), f"cannot enter {file.name}")
            work()

        self._processes.append(multiprocessing.get_context("fork").Process(target=run))
        self._processes[-1].start()

    def _become_launcher(self) -> None:
        settings = [f"{key}={value}" for key, value in self._settings.items()
                    if not key.startswith("sync.")]  # those depend on the scheme of join()
        os.execve(PROGRAM, [PROGRAM, "run", "--started-by=the benchmark", f"-n{self._count}",
                            f"--listen={self._address}", "--out=run", "cluster.admit=all",
                            *settings, sys.executable, "-Sc", _STAND_IN],
                  os.environ | {"HEMIOLA_TOKEN": self._token})

    def _train_under_agent(self, rank: int | None = None) -> None:
        """By default, the rank is the number that the launcher gives the node."""
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path := f"node-{os.getpid()}")
            listener.listen()
            agent = subprocess.Popen(
                [PROGRAM, "join", self._address, sys.executable, "-Sc", _STAND_IN],
                env=os.environ | {"HEMIOLA_TOKEN": self._token, "NODE_SOCKET": path},
                preexec_fn=_end_with_parent)
            stand_in = listener.accept()[0]
        given_rank, (control,), *_ = socket.recv_fds(stand_in, 16, 1)
        os.environ["HEMIOLA_CONTROL_FD"] = str(control)
        self._train_as(int(given_rank) if rank is None else rank)
        stand_in.send(b"0")
        sys.exit(agent.wait())

    def _train_as(self, rank: int) -> None:
        os.environ["HEMIOLA_NODE"] = str(rank)  # for log()
        self._train(Node(rank, self._settings))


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
