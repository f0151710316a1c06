"""One process of a job (jobs.py): `worker.py ROLE OPTIONS_AS_JSON`. It runs until it is killed."""

import ctypes
import importlib.util
import json
import os
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

_CLONE_NEWUTS, _CLONE_NEWUSER = 0x04000000, 0x10000000


class Options(NamedTuple):
    model: str  # a key of training.SHAPES
    micro_batches: int  # in a step of the whole job
    workers: int
    port: int
    split: Sequence[int] = ()  # DDP and torchft: the micro-batches of each worker
    heartbeat_timeout_ms: int = 500  # for torchft, whose default is 5,000
    rejoins: bool = False  # whether a node that Hemiola's launcher restarts joins the job again
    block_steps: int = 1  # the steps after which `interleaved` changes to the other system
    shares_machine: bool = True  # see become_own_machine()


def rank() -> int:
    return int(os.environ["HEMIOLA_NODE"])


def log(kind: str, **fields: Any) -> None:
    """Appends an event to the job's log. The monotonic clock is the same in all processes."""
    event = {"kind": kind, "time": time.monotonic(), "rank": rank(), "pid": os.getpid(), **fields}
    with open("events.jsonl", "a") as file:
        file.write(json.dumps(event) + "\n")


def become_own_machine() -> None:
    """Keeps Hemiola from sharing memory with other nodes. Call it before any thread starts.

    Sums then go through sockets, and the resident set includes no pages of other nodes."""
    user, group = os.getuid(), os.getgid()
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWUTS | (_CLONE_NEWUSER if user else 0)):
        raise OSError(ctypes.get_errno(), "this needs root or user namespaces")
    if user:
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")


def lighthouse(options: Options) -> None:
    """Runs the central server of torchft, with short timeouts. It has no CPU quota."""
    # Importing the extension by itself saves the seconds that importing PyTorch takes.
    sys.path += importlib.util.find_spec("torchft").submodule_search_locations
    _server = importlib.import_module("_torchft").LighthouseServer(
        f"127.0.0.1:{options.port}", min_replicas=2, join_timeout_ms=1000, quorum_tick_ms=10,
        heartbeat_timeout_ms=options.heartbeat_timeout_ms)
    signal.pause()


def main(role: str, options: Options) -> None:
    if not options.shares_machine:
        become_own_machine()
    if role == "lighthouse":
        lighthouse(options)
    elif int(os.environ.get("HEMIOLA_RESTARTS", 0)) and not options.rejoins:
        signal.pause()  # as in the other systems, the killed worker does not rejoin
    else:
        importlib.import_module("systems").ROLES[role](options)


if __name__ == "__main__":
    main(sys.argv[1], Options(**json.loads(sys.argv[2])))
