"""Starts the workers of one system (worker.py), and reads the events that they log.

Workers train until they are killed. The benchmark changes their conditions from outside, and takes
all figures from the log, so every system is measured in the same way.
"""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Self

ROOT = Path(__file__).resolve().parents[2]
TORCHFT = ROOT / "build/bench-torchft"
SILENCE_S = 150  # a job that logs nothing for this long has hung
TIMEOUT_S = 900  # the longest wait for a condition, even if the job keeps logging
MICRO_BATCHES = 32

Event = dict[str, Any]


class Step(NamedTuple):
    """A step that the job has committed."""

    time: float  # when the first worker had finished it
    micro_batches: int  # how many contributed to the step


def install_torchft() -> None:
    """Installs torchft into a folder of its own, where it uses the PyTorch of this Python.

    It has no wheel for Python 3.14, and its PyO3 compiles for that only with the stable ABI.
    """
    if (TORCHFT / "torchft").exists():
        return
    pip = [sys.executable, "-m", "pip", "install", "-q", "--target", str(TORCHFT)]
    environment = os.environ | {"PYO3_USE_ABI3_FORWARD_COMPATIBILITY": "1"}
    # torchft cannot be imported with later versions of OpenTelemetry.
    telemetry = ["opentelemetry-sdk==1.39.0", "opentelemetry-exporter-otlp-proto-http==1.39.0"]
    for packages in (telemetry, ["--no-deps", "torchft==0.2.0"]):
        if subprocess.run([*pip, *packages], env=environment, check=False).returncode != 0:
            raise RuntimeError(f"pip could not install torchft into {TORCHFT}. It needs Rust and "
                               "protoc, from Debian's protobuf-compiler.")


def best_split(speeds: Sequence[float]) -> list[int]:
    """The numbers of micro-batches with which workers of these speeds finish a step earliest."""
    split = [0] * len(speeds)
    for _ in range(MICRO_BATCHES):
        split[min(range(len(speeds)), key=lambda rank: (split[rank] + 1) / speeds[rank])] += 1
    return split


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Job:
    """The processes of one system. `options` are the fields of worker.Options."""

    def __init__(self, system: str, workers: int, **options: Any) -> None:
        self._system = system
        self._workers = workers
        self._options = {"micro_batches": MICRO_BATCHES, "workers": workers, "port": _free_port(),
                         **options}
        self._processes: list[subprocess.Popen] = []
        self._events: list[Event] = []
        self._bytes_read = 0

    def __enter__(self) -> Self:
        environment = {}
        if self._system == "torchft":
            install_torchft()
            paths = [str(TORCHFT), os.environ.get("PYTHONPATH", "")]
            environment["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
        self._temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self._folder = Path(self._temporary.name)
        (self._folder / "events.jsonl").touch()
        if self._system == "torchft":
            self._start(self._command("lighthouse"), environment)
        if self._system in ("hemiola", "interleaved") and self._workers > 1:
            launcher = [sys.executable, "-m", "hemiola", "run", "-n", str(self._workers)]
            self._start([*launcher, *self._command(self._system)], environment)
        else:
            for rank in range(self._workers):
                self._start(self._command(self._system), environment | {"HEMIOLA_NODE": str(rank)})
        return self

    def __exit__(self, *_: object) -> None:
        for process in self._processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)  # Hemiola's nodes end with their launcher
            process.wait()
        self._temporary.cleanup()

    def events(self, kind: str) -> list[Event]:
        with open(self._folder / "events.jsonl", "rb") as file:
            file.seek(self._bytes_read)
            *lines, _unfinished = file.read().split(b"\n")
        self._bytes_read += sum(len(line) + 1 for line in lines)
        self._events += map(json.loads, lines)
        return [event for event in self._events if event["kind"] == kind]

    def steps(self, after: float = 0) -> list[Step]:
        by_number = defaultdict(list)
        for event in self.events("step"):
            by_number[event["number"]].append(event)
        # When torchft has lost a worker, the others know only their own parts.
        steps = [Step(events[0]["time"], events[0].get("total") or sum(e["own"] for e in events))
                 for events in by_number.values()]
        return [step for step in steps if step.time > after]

    def wait_until(self, condition: Callable[[], Any]) -> Any:
        deadline = time.monotonic() + TIMEOUT_S
        (self._folder / "events.jsonl").touch()  # the workers may have been suspended until now
        while not (value := condition()):
            has_failed = any(process.poll() not in (None, -signal.SIGKILL)
                             for process in self._processes)
            silence = time.time() - (self._folder / "events.jsonl").stat().st_mtime
            if has_failed or silence > SILENCE_S or time.monotonic() > deadline:
                raise RuntimeError(f"{self._system} has {'ended' if has_failed else 'hung'}:\n"
                                   + (self._folder / "output").read_text()[-3000:])
            time.sleep(0.05)
        return value

    def wait_for_steps(self, count: int) -> list[Step]:
        """Waits for `count` more steps, and returns them."""
        now = time.monotonic()
        self.wait_until(lambda: len(self.steps(after=now)) >= count)
        return self.steps(after=now)[:count]

    def wait_for_workers(self) -> list[int]:
        """Waits until every worker has taken part in a step, and returns their process ids."""
        def pids() -> dict[int, int]:
            return {event["rank"]: event["pid"] for event in self.events("step") if event["own"]}
        self.wait_until(lambda: len(pids()) == self._workers)
        return [pid for _, pid in sorted(pids().items())]

    def _command(self, role: str) -> list[str]:
        return [sys.executable, str(Path(__file__).with_name("worker.py")), role,
                json.dumps(self._options)]

    def _start(self, command: list[str], environment: dict[str, str]) -> None:
        with open(self._folder / "output", "a") as output:
            self._processes.append(subprocess.Popen(
                command, cwd=self._folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env=os.environ | {"OMP_NUM_THREADS": "1"} | environment, start_new_session=True))
