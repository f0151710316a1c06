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
from typing import Any

from .._base.errors import error_with_code
from .._base.events import EventCallback, delivery_to
from .._base.optional import import_optional
from .._base.program import (POLL_SECONDS, STOPPED_EARLY, EventReader, Launcher, ProgressBar,
                             wait_or_stop)
from .._base.temp import temporary_path
from .._runtime.run import job_name_from, setting_texts


def run[T](function: Callable[..., T], /, *arguments: Any, nodes: int, name: str | None = None,
           folder: str | os.PathLike | None = None, resume: str | os.PathLike | None = None,
           settings: Mapping[str, Any] | None = None,
           actor_options: Mapping[str, Any] | None = None,
           on_event: EventCallback | None = None) -> T:
    """Calls `function(*arguments)` in each node, and returns what it has returned in one of them.

    The function joins the job as a script does. A node that is lost is started again, and
    rejoins. Ctrl-C stops the job with a checkpoint, and raises KeyboardInterrupt.

    Args:
        nodes: how many processes run the function.
        name: the job's name. The default is the name of the function.
        folder: a folder on this machine for the job's results. The default is runs/NAME/N.
        resume: a run or a checkpoint to continue from, or "auto" to continue if there is one.
        settings: settings as in hemiola.join(). They take precedence over those given there.
        actor_options: Ray's options for the task of each node, such as {"num_gpus": 1}.
        on_event: a function that gets the events of all nodes, here in the driver
            (docs/python/events.md).

    Raises:
        Error: if the job has failed.
    """
    ray = import_optional("ray", "hemiola.ray")
    from ._launcher import RayLauncher
    if not ray.is_initialized():
        ray.init()
    name = name or job_name_from(getattr(function, "__name__", ""))
    words = ["run", "-n", str(nodes), f"job.name={name}", *setting_texts(settings)]
    words += ["--out", os.fspath(folder)] if folder else []
    words += [f"--resume={os.fspath(resume)}"] if resume else []
    with (temporary_path("events.jsonl") as events, open(events, "w+b", buffering=0) as file,
          delivery_to(on_event) as delivery,
          RayLauncher([*words, "--events", str(events)], ["python", "-m", "hemiola.ray._function"],
                      call=ray.cloudpickle.dumps((function, arguments)), options=actor_options,
                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                      errors="replace") as launcher):
        reader = EventReader(file, ProgressBar(False), delivery)
        status = _follow(launcher, reader)
    if status == 0 and launcher.result is not None:
        return ray.cloudpickle.loads(launcher.result)
    if reader.failures:
        raise error_with_code(reader.failures[0]["text"], reader.failures[0]["code"])
    if status == STOPPED_EARLY:
        raise error_with_code("the job was stopped before it had finished", "interrupted")
    raise error_with_code(f"the job has ended with exit code {status} and without a result; its "
                          "output says why", "job_failed")


def _follow(launcher: Launcher, events: EventReader) -> int:
    """Returns the exit status. The output goes through sys.stdout, so that a notebook shows it."""
    def show_output() -> None:
        for line in launcher.stdout or ():
            print(line, end="", file=sys.stdout, flush=True)
        output_ended.set()

    output_ended = threading.Event()
    threading.Thread(target=show_output, daemon=True).start()
    if wait_or_stop(lambda: events.follow(lambda: output_ended.wait(POLL_SECONDS)),
                    lambda: launcher.send_signal(signal.SIGINT)):
        raise KeyboardInterrupt
    return launcher.wait()
