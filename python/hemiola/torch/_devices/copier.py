"""The threads that move sums and results for the engine, even during a backward pass."""

import os
import threading
import traceback
from collections import deque
from collections.abc import Callable, Iterable, Sequence

import numpy as np
import torch

from ..._core import DeviceLink
from .choice import make_current
from .device_sum import DeviceSum
from .pinned_memory import PinnedMemory
from .transfers import sleeping_event

_CLOSE_SECONDS = 5  # a device that hangs must not keep the process alive
_IN_FLIGHT = 4  # requests, so that the bus need not wait for a thread to wake up

_Copy = tuple[PinnedMemory, torch.Tensor, torch.Tensor]  # with the target and the source


def _run(requests: Iterable[Sequence[_Copy]], end_request: Callable[[], None]) -> None:
    in_flight: deque[list[torch.Event]] = deque()

    def end_all_but(count: int) -> None:
        while len(in_flight) > count:
            for event in in_flight.popleft():
                event.synchronize()
            end_request()

    for copies in requests:
        for memory, target, source in copies:
            memory.copy(target, source)
        devices = {(source if target.is_cpu else target).device for _, target, source in copies}
        in_flight.append(list(map(sleeping_event, devices)))
        end_all_but(_IN_FLIGHT - 1)
    end_all_but(0)


class Copier:
    """`memory` is this node's, with the whole array of results as its owner."""

    def __init__(self, sums: DeviceSum, link: DeviceLink, memory: PinnedMemory) -> None:
        self._sums = sums
        self._link = link
        self._memory = memory
        self._own_results = memory.owner.ctypes.data
        self._neighbours: dict[int, PinnedMemory] = {}  # by the address of their results
        self._used_neighbours: set[int] = set()
        self._threads = [
            threading.Thread(target=self._serve, args=job, name=f"hemiola {name}", daemon=True)
            for name, *job in [("downloads", link.take_downloads, self._download),
                               ("uploads", link.take_uploads, self._upload)]]
        for thread in self._threads:
            thread.start()

    def release_unused_neighbours(self) -> None:
        """Unpins and unmaps the memory from which nothing was uploaded since the last call."""
        for address in self._neighbours.keys() - self._used_neighbours:
            self._neighbours.pop(address).close()
        self._used_neighbours.clear()

    def close(self) -> bool:
        """Returns False if a copy hangs. The memory must then stay pinned."""
        self._link.close()
        for thread in self._threads:
            thread.join(_CLOSE_SECONDS / len(self._threads))
        if any(thread.is_alive() for thread in self._threads):
            return False
        self._used_neighbours.clear()
        self.release_unused_neighbours()
        return True

    def _download(self, requests: Sequence[tuple[int | None, np.ndarray]]) -> None:
        targets = [torch.from_numpy(target) for _, target in requests]
        self._memory.pin(to for (first, _), to in zip(requests, targets) if first is not None)

        def copies(first: int | None, to: torch.Tensor) -> list[_Copy]:
            if first is None:
                self._sums.download_magnitudes(to.numpy())
                return []
            return [(self._memory, target, sums)
                    for target, sums in self._sums.pair_with_sums(first, to.view(self._sums.dtype))]

        _run(map(copies, (first for first, _ in requests), targets), self._link.end_download)

    def _upload(self, requests: Sequence[tuple[int, int, np.ndarray]]) -> None:
        def copies(first: int, base: int, values: np.ndarray) -> list[_Copy]:
            memory, vector = self._memory_at(base, values), torch.from_numpy(values)
            memory.pin([vector])
            return [(memory, results, source)
                    for source, results in self._sums.pair_with_results(first, vector)]

        _run((copies(*request) for request in requests), self._link.end_upload)

    def _memory_at(self, address: int, part: np.ndarray) -> PinnedMemory:
        if address == self._own_results:
            return self._memory
        self._used_neighbours.add(address)
        if address not in self._neighbours:
            self._neighbours[address] = PinnedMemory(part, self._memory.device, is_read_only=True)
        return self._neighbours[address]

    def _serve[Request](self, take: Callable[[], list[Request]],
                        copy: Callable[[list[Request]], None]) -> None:
        with_own_stream: set[torch.device] = set()
        try:
            while requests := take():
                # On the program's stream, a copy would queue behind its current micro-batch.
                for device in self._sums.devices - with_own_stream:
                    make_current(device)
                    torch.accelerator.set_stream(torch.Stream(device))
                    with_own_stream.add(device)
                self._sums.follow_program()
                copy(requests)
                del requests  # they keep other nodes' memory
        except BaseException:
            # All nodes wait for this copy, and so may this node's program. Without the process, the
            # others compute its micro-batches again.
            traceback.print_exc()
            os._exit(1)
