"""The Ray task that runs `hemiola join`, and with it one node of a job."""

import collections
import os
import pickle
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

import ray

from .._base.program import PROGRAM, killed_with_parent
from .._base.temp import temporary_path

DRAIN_CHECK_SECONDS = 1


def with_this_python(command, folder):
    """Replaces `python`, and the path of an interpreter that this machine lacks."""
    is_python = command and re.fullmatch(r"python[\d.]*", Path(command[0]).name)
    if is_python and not ("/" in command[0] and Path(folder, command[0]).exists()):
        return [sys.executable, *command[1:]]
    return command


def leave_when_drained(agent, machine):
    while agent.poll() is None:
        if machine in ray._private.state.state.get_draining_nodes():
            return agent.terminate()
        time.sleep(DRAIN_CHECK_SECONDS)


def hemiola_agent(address, token, command, folder, call):
    """Returns the agent's exit status, its last message, and the result of `call` if it has one.

    The agent starts in `folder` if this machine has it. Otherwise a user program starts in Ray's
    working directory, and a built-in model or a shared folder in a temporary one.
    """
    with temporary_path("call") as call_file:
        if not os.path.isdir(folder):
            folder = os.getcwd() if command else call_file.parent
        command = with_this_python(command, folder)
        environment = os.environ | {"HEMIOLA_TOKEN": token}
        environment.pop("OMP_NUM_THREADS", None)  # Ray has set it, and the job has its own
        if not command:  # one that the launcher shares may begin with `python`
            environment["PATH"] = f"{Path(sys.executable).parent}:{environment.get('PATH', '')}"
        if command[:1] == [sys.executable]:
            # Ray has made the driver's modules and those of the job's runtime_env importable here.
            environment["PYTHONPATH"] = os.pathsep.join(filter(None, sys.path))
        if call:
            call_file.write_bytes(call)
            environment["HEMIOLA_RAY_CALL"] = str(call_file)
        # The agent prints what its node prints, which the launcher shows already.
        words = [PROGRAM, "join", address, "--yes", "--", *command]
        with subprocess.Popen(killed_with_parent(words),
                              cwd=folder, env=environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                              errors="replace") as agent:
            machine = ray.get_runtime_context().get_node_id()
            threading.Thread(target=leave_when_drained, args=(agent, machine), daemon=True).start()
            message = "".join(collections.deque(agent.stderr, 1)).strip().removeprefix("hemiola: ")
        result = call_file.with_name("result")
        has_result = agent.returncode == 0 and result.exists()
        return agent.returncode, message, pickle.loads(result.read_bytes()) if has_result else None
