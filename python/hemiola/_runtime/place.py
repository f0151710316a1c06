"""The place of a node in its job, which exactly one process of the node's command takes.

That process may be a distant descendant of the command, with none of its descriptors.
"""

import os
import socket
from collections.abc import Iterable

from .. import _core
from .._core import Error

_CONTROL, _NOTES = "HEMIOLA_CONTROL_FD", "HEMIOLA_WORK_FD"
_NO_WORKERS = ("pass `-n gpu`, so that a tool sees only one GPU, and in place of torchrun write "
               "`hemiola run -n gpu --like-gpus {} python train.py`")
_is_taken = False
# Until the job has a writer, only one process may set up the output, so a replacement clears none.
_writes_files = os.environ.get("HEMIOLA_IS_FIRST") != "0"


def is_taken() -> bool:
    return _is_taken


def writes_files() -> bool:
    """What a framework's "process zero" means, also before and after the training."""
    return _writes_files or "HEMIOLA_IS_FIRST" not in os.environ


def set_writes_files(writes: bool) -> None:
    global _writes_files
    _writes_files = writes


def like_gpus() -> int | None:
    """The value of job.like_gpus. Unlike setting(), this leaves the place to another process."""
    text = os.environ.get("HEMIOLA_LIKE_GPUS", "")
    if text in ("", "0"):
        text = _last_value("job.like_gpus", os.environ.get("HEMIOLA_SETTINGS", "").split()) or ""
    return int(text) if text.isdecimal() else None  # join() refuses any other text


def refuse_own_workers() -> None:
    """The agent has set WORLD_SIZE to 1, so any other value comes from within the node."""
    workers = os.environ.get("WORLD_SIZE", "1")
    if workers != "1" and _CONTROL in os.environ:
        raise Error(f"the command starts {workers} workers of its own, but Hemiola starts a node "
                    f"for each GPU; {_NO_WORKERS.format(workers)}")


def take() -> None:
    """Does nothing if this process has it already, or belongs to no job."""
    global _is_taken
    if _CONTROL not in os.environ:
        return
    refuse_own_workers()
    agent = os.environ.get("HEMIOLA_AGENT", "")
    if "HEMIOLA_NODES" in os.environ and os.path.exists(agent):
        _receive_descriptors(agent)
    _is_taken = _core.has_supervisor()
    # What this process starts is no node, and stays as it is.
    del os.environ[_CONTROL]
    os.environ.pop("HEMIOLA_LIKE_GPUS", None)
    hook = os.environ.get("HEMIOLA_HOOK", "")
    paths = [path for path in os.environ.pop("PYTHONPATH", hook).split(os.pathsep) if path != hook]
    if paths:
        os.environ["PYTHONPATH"] = os.pathsep.join(paths)


def setting(key: str, of_script: Iterable[str] = ()) -> str | None:
    """Takes the place, and returns a setting's text. The launcher's replace the script's."""
    take()
    return _last_value(key, [*of_script, *os.environ.get("HEMIOLA_SETTINGS", "").split(),
                             *_core.launcher_setting_texts()])


def _last_value(key: str, texts: Iterable[str]) -> str | None:
    text = dict(text.partition("=")[::2] for text in texts).get(key)
    return None if text == "auto" else text


def _receive_descriptors(address: str) -> None:
    with socket.socket(socket.AF_UNIX) as agent:
        agent.connect(address)
        agent.sendall(f"place {os.environ['HEMIOLA_NODE']}".encode())
        agent.shutdown(socket.SHUT_WR)
        received = [descriptor for _ in range(2) for descriptor in socket.recv_fds(agent, 1, 1)[1]]
    if len(received) != 2:
        raise Error("another process of the command has already taken this node's place in the "
                    "job; give each training a `hemiola run` of its own, and if these are workers "
                    f"of one training, {_NO_WORKERS.format('N')}")
    for name, descriptor in zip((_CONTROL, _NOTES), received):
        if _is_inherited_copy(os.environ.get(name, ""), descriptor):
            os.close(descriptor)
        else:
            os.environ[name] = str(descriptor)


def _is_inherited_copy(number: str, descriptor: int) -> bool:
    try:
        return int(number) != descriptor and os.path.sameopenfile(int(number), descriptor)
    except (OSError, ValueError):
        return False
