"""Loads the micro-batches that the engine predicts in background processes.

PyTorch's DataLoader must know the order of its batches, but a node gets its micro-batches on
demand. Each process has at most one pending request, so neither side of a pipe can block the other.
"""

import ctypes
import multiprocessing
import os
import signal
import stat
import traceback
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection, wait
from typing import Any

import torch

_AHEAD_PER_PROCESS = 2
_PR_SET_PDEATHSIG = 1


class Prefetcher:
    """Calls `load(*key)` in forked processes."""

    def __init__(self, load: Callable[..., Any], processes: int) -> None:
        self._load = load
        self._processes: dict[Connection, multiprocessing.process.BaseProcess] = {}
        self._loading: dict[Connection, Hashable] = {}
        self._loaded: dict[Hashable, tuple[Any, str | None]] = {}  # the data, or a traceback
        for _ in range(processes):
            self._start_process()

    def get(self, key: Hashable, upcoming: Sequence[Hashable]) -> Any:
        """Returns the data of `key`, and starts to load the keys that will probably follow."""
        wanted = [key, *upcoming[:_AHEAD_PER_PROCESS * len(self._processes)]]
        self._receive(timeout=0)
        self._request(wanted)
        while key not in self._loaded:
            self._receive(timeout=1)
            self._request(wanted)
        data, failure = self._loaded.pop(key)
        self._loaded = {other: self._loaded[other] for other in wanted if other in self._loaded}
        if failure:
            raise RuntimeError(f"a loader process could not load a micro-batch:\n{failure}")
        return data

    def close(self) -> None:
        for connection, process in self._processes.items():
            process.kill()
            process.join()
            connection.close()

    def _start_process(self) -> None:
        context = multiprocessing.get_context("fork")
        parent_end, child_end = context.Pipe()
        process = context.Process(target=_serve, args=(self._load, child_end, os.getpid()),
                                  daemon=True)
        process.start()
        child_end.close()
        self._processes[parent_end] = process

    def _request(self, wanted: Sequence[Hashable]) -> None:
        idle = [connection for connection in self._processes if connection not in self._loading]
        missing = [key for key in dict.fromkeys(wanted)
                   if key not in self._loaded and key not in self._loading.values()]
        for connection, key in zip(idle, missing):
            self._loading[connection] = key
            with suppress(OSError):  # _receive() notices that the process has ended
                connection.send(key)

    def _receive(self, timeout: float) -> None:
        ready = wait(list(self._loading), timeout)
        for connection in list(self._loading):
            if connection in ready:
                try:
                    result = connection.recv()
                except (EOFError, OSError):
                    result = None, self._replace(connection)
            elif self._processes[connection].is_alive():
                continue
            else:  # its own children may hold the pipe
                result = None, self._replace(connection)
            self._loaded[self._loading.pop(connection)] = result

    def _replace(self, connection: Connection) -> str:
        """Returns the failure, which is raised only for the key that may have caused it."""
        process = self._processes.pop(connection)
        process.join(timeout=1)
        failure = (f"the loader process {process.pid} has stopped answering (exit code "
                   f"{process.exitcode}); if memory has run out, lower num_workers")
        process.kill()
        connection.close()
        self._start_process()
        return failure


def _serve(load: Callable[..., Any], connection: Connection, parent: int) -> None:
    _detach_from_node(connection, parent)
    torch.set_num_threads(1)
    with suppress(EOFError, ConnectionError):
        while True:
            key = connection.recv()
            try:
                connection.send((load(*key), None))
            except Exception:
                connection.send((None, traceback.format_exc()))


def _detach_from_node(connection: Connection, parent: int) -> None:
    """Keeps a forked process from being mistaken for the node, and from outliving it."""
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != parent:
        os._exit(0)
    # When its whole process group is asked to stop, the node still finishes its micro-batch.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    # A peer would not see the node close a connection of which this process has a copy.
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        if descriptor > 2 and descriptor != connection.fileno():
            with suppress(OSError):
                if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                    os.dup2(null, descriptor)
