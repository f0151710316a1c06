"""Runs a training function as the nodes of a job on a Ray cluster.

    def train(epochs):
        run = hemiola.torch.join(model, optimizer)
        ...
        return run.history

    history = hemiola.ray.run(train, 10, nodes=4)

It is `hemiola run --on ray` for a function in place of a script; see docs/python/ray.md.
"""

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from .._base.errors import error_with_code
from .._base.events import EventCallback, delivery_to
from .._base.optional import import_optional
from .._base.program import (POLL_SECONDS, PROGRAM, STOPPED_EARLY, EventReader, ProgressBar,
                             environment_without_ranks, killed_with_parent, wait_or_stop)
from .._base.temp import temporary_path
from .._runtime.run import job_name_from, setting_texts

Value = TypeVar("Value")


def run(function: Callable[..., Value], /, *arguments: Any, nodes: int, name: str | None = None,
        folder: str | os.PathLike | None = None, resume: str | os.PathLike | None = None,
        settings: Mapping[str, Any] | None = None,
        actor_options: Mapping[str, Any] | None = None,
        on_event: EventCallback | None = None) -> Value:
    """Calls `function(*arguments)` in each node, and returns what it has returned in one of them.

    The function joins the job as a script does. A node that is lost is started again in a new
    actor, and rejoins. Ctrl-C stops the job with a checkpoint, and raises KeyboardInterrupt.

    Args:
        nodes: how many processes run the function.
        name: the job's name. The default is the name of the function.
        folder: a folder on this machine for metrics and checkpoints. The default is runs/NAME/N.
        resume: a run or a checkpoint to continue from, or "auto" to continue if there is one.
        settings: settings as in hemiola.join(). They take precedence over those given there.
        actor_options: Ray's options for each node's actor, such as {"num_gpus": 1}.
        on_event: a function that gets the events of all nodes, here in the driver
            (docs/python/events.md).

    Raises:
        Error: if the job has failed.
    """
    ray = import_optional("ray", "hemiola.ray")
    from ._broker import Broker
    from ._node import PrivateFile
    from ._program import RESULT, UserProgram
    if not ray.is_initialized():
        ray.init()
    name = name or job_name_from(getattr(function, "__name__", ""))
    command = [PROGRAM, "run", "-n", str(nodes), f"job.name={name}", *setting_texts(settings)]
    command += ["--out", os.fspath(folder)] if folder else []
    command += [f"--resume={os.fspath(resume)}"] if resume else []
    with temporary_path("call") as call, temporary_path("events.jsonl") as events:
        call.write_bytes(ray.cloudpickle.dumps((function, arguments)))
        call_on_node = PrivateFile("call")
        program = UserProgram(["python", "-m", "hemiola.ray._function", call_on_node, RESULT],
                              {call_on_node: call}, dict(actor_options or {}))
        with (delivery_to(on_event) as delivery, open(events, "w+b", buffering=0) as file,
              Broker(program) as broker):
            reader = EventReader(file, ProgressBar(False), delivery)
            status = _launch([*command, "--events", str(events), "--", *broker.arguments], reader)
    if status == 0 and program.result is not None:
        return ray.cloudpickle.loads(program.result)
    if reader.failures:
        raise error_with_code(reader.failures[0]["text"], reader.failures[0]["code"])
    if status == STOPPED_EARLY:
        raise error_with_code("the job was stopped before it had finished", "interrupted")
    raise error_with_code(f"the job has ended with exit code {status} and without a result; its "
                          "output says why", "job_failed")


def _launch(command: list[str], events: EventReader) -> int:
    """Runs the supervisor. Its output goes through sys.stdout, so that a notebook shows it."""
    def show_output() -> None:
        for line in process.stdout or ():
            print(line, end="", file=sys.stdout, flush=True)
        output_ended.set()

    output_ended = threading.Event()
    with subprocess.Popen(killed_with_parent(command), env=environment_without_ranks(),
                          start_new_session=True, text=True, errors="replace",
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        try:
            threading.Thread(target=show_output, daemon=True).start()
            if wait_or_stop(lambda: events.follow(lambda: process.poll() is not None
                                                  or output_ended.wait(POLL_SECONDS)),
                            lambda: process.send_signal(signal.SIGINT)):
                raise KeyboardInterrupt
            output_ended.wait()
            return process.wait()
        finally:
            process.kill()
