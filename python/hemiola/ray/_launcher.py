"""Runs the launcher in the Ray driver, and keeps one task with an agent running for each node.

The driver adds no point of failure, because Ray ends its tasks with it anyway.
"""

import argparse
import contextlib
import os
import secrets
import socket
import subprocess
import sys
import threading
import tomllib
from pathlib import Path

import ray
from ray.exceptions import RayError, RayTaskError, RuntimeEnvSetupError, TaskUnschedulableError

from .._base.errors import error_with_code
from .._base.program import FAILED, POLL_SECONDS, Launcher
from .._core import Error
from ._agent import hemiola_agent

EXIT_SECONDS = 3  # the launcher and its agents end within this time of each other
RESULT_SECONDS = 120  # for a large result to reach the driver


def nodes_and_workers(words, is_built_in):
    """What the launcher will make of its command line. The workers may be None."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("-n", "--nodes", nargs="?")
    parser.add_argument("--workers", nargs="?")
    flags, others = parser.parse_known_args(words)
    written = [] if is_built_in else os.environ.get("HEMIOLA_SETTINGS", "").split()
    for job_file in [word for word in others if word.endswith(".toml")][:1]:
        with contextlib.suppress(OSError, ValueError, AttributeError):  # the launcher reports it
            cluster = tomllib.loads(Path(job_file).read_text()).get("cluster", {})
            written += [f"cluster.{key}={value}" for key, value in cluster.items()]
    settings = dict(word.partition("=")[::2] for word in written + others)
    texts = (flags.nodes or settings.get("cluster.nodes", "1"),
             flags.workers or settings.get("cluster.workers"))
    if not all(text is None or (text.isdecimal() and int(text) > 0) for text in texts):
        raise Error("on Ray, the nodes and the workers must be whole numbers from 1")
    return [text and int(text) for text in texts]


def most_workers(nodes):
    """The most workers per node that the cluster's free CPUs allow."""
    free = [int(resources.get("CPU", 0))
            for resources in ray._private.state.available_resources_per_node().values()]
    return max((workers for workers in range(1, max(free, default=0) + 1)
                if sum(cpus // workers for cpus in free) >= nodes), default=1)


def outcome_of(task):
    """What hemiola_agent() has returned. The status is None if the task or its machine is lost."""
    try:
        return ray.get(task)
    except (RayTaskError, RuntimeEnvSetupError, TaskUnschedulableError) as error:
        return FAILED, str(error).strip().splitlines()[-1], None
    except RayError:
        return None, "", None


class RayLauncher(Launcher):
    """`hemiola WORDS` on Ray. The end of its `with` raises Error if all tasks have failed.

    Args:
        command: the user program of `hemiola run`.
        call: the pickled call for _function.py. The pickled value is then in `result`.
        folder: where the nodes start, on machines that have it.
        options: Ray's options for each task.
    """

    def __init__(self, words, command=(), *, call=None, folder=".", options=None, **streams):
        nodes, workers = nodes_and_workers(words, is_built_in=not command)
        if command:
            threads = os.environ.get("OMP_NUM_THREADS", "")
            cpus, ending = int(threads) if threads.isdecimal() else 1, ["--", *command]
        else:
            cpus = workers or most_workers(nodes)
            ending = [] if workers else ["--workers", str(cpus)]
        agent = ray.remote(num_cpus=cpus, scheduling_strategy="SPREAD", max_retries=0,
                           max_calls=1)(hemiola_agent).options(**options or {})

        host, token = ray.util.get_node_ip_address(), secrets.token_hex(32)
        # This socket reserves the port. It does not listen, so the launcher can.
        self._port = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        self._port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._port.bind((host, 0))
        address = f"{f'[{host}]' if ':' in host else host}:{self._port.getsockname()[1]}"
        arguments = (address, token, [] if "--share" in words else list(command),
                     os.path.abspath(folder), call and ray.put(call))
        super().__init__([words[0], "--started-by", "Ray", "--listen", address, *words[1:],
                          *ending], {"HEMIOLA_TOKEN": token}, **streams)

        self._start_task, self._awaits_result = lambda: agent.remote(*arguments), call is not None
        self._tasks, self._results, self._error = [], [], None
        self._keeper = threading.Thread(target=self._run_tasks, args=(nodes,), daemon=True)
        self._keeper.start()

    def __exit__(self, failure, *details):
        super().__exit__(failure, *details)
        self._keeper.join()
        self._port.close()
        if self._error and not failure:
            raise self._error

    @property
    def result(self):
        """That of the node which has run the longest, because a replacement has seen less."""
        return max(self._results)[1] if self._results else None

    def _run_tasks(self, nodes):
        try:
            for _ in range(nodes):
                self._tasks.append(self._start_task())
            self._replace_lost_tasks()
            if self._awaits_result and self.wait() == 0:
                while self._next_end(EXIT_SECONDS if self._results else RESULT_SECONDS):
                    pass
        except Exception as error:
            self._error = error
            self.terminate()
        finally:
            self._cancel_tasks()

    def _cancel_tasks(self):
        if not self._tasks or not ray.is_initialized():
            return
        # Ray may abort the driver if a task ends while it is being cancelled.
        _, running = ray.wait(self._tasks, num_returns=len(self._tasks), timeout=EXIT_SECONDS,
                              fetch_local=False)
        for task in running:
            ray.cancel(task, force=True)

    def _replace_lost_tasks(self):
        shown = set()
        while self._tasks and self.poll() is None:
            status, message = self._next_end(POLL_SECONDS) or (0, "")
            if status not in (0, FAILED):
                self._tasks.append(self._start_task())
            # All agents also fail when the job does, which the launcher explains better.
            elif status == FAILED and (message in shown or not self._ends_soon()):
                if not self._tasks:
                    raise error_with_code(f"all Ray tasks have failed: {message}", "job_failed")
                if message not in shown:
                    print(f"hemiola: a Ray task has failed: {message}", file=sys.stderr)
                shown.add(message)

    def _next_end(self, seconds):
        """The status and the message of a task that ends within this time, or None."""
        ended, self._tasks = ray.wait(self._tasks, timeout=seconds)
        if not ended:
            return None
        status, message, result = outcome_of(ended[0])
        self._results += [result] if result else []
        return status, message

    def _ends_soon(self):
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(EXIT_SECONDS)
        return self.returncode is not None
