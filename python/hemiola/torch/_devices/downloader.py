"""The thread that gives the engine a device's sum, even while the program is in backward()."""

import os
import threading
import traceback

import torch

from ..._core import DeviceLink
from .choice import make_current
from .device_sum import DeviceSum
from .engine_memory import CLOSE_SECONDS, EngineMemory


class Downloader:
    def __init__(self, sums: DeviceSum, link: DeviceLink) -> None:
        self.sums = sums
        self.link = link
        self.memory: EngineMemory | None = None  # must be set before the first addition
        self._with_own_stream: set[torch.device] = set()
        self._thread = threading.Thread(target=self._serve, name="hemiola downloads", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self.link.close()
        self._thread.join(CLOSE_SECONDS)

    def _download(self) -> None:
        assert self.memory
        placed = self.sums.devices.copy()
        # On the program's stream, a copy would queue behind its current micro-batch.
        for device in set(placed.values()) - self._with_own_stream:
            make_current(device)
            torch.accelerator.set_stream(torch.Stream(device))
            self._with_own_stream.add(device)
        with self.memory.pinned(self.memory.sums, placed):
            self.sums.download(self.memory.sums, placed)
        self.link.end_download()

    def _serve(self) -> None:
        try:
            while self.link.wait_for_request():
                self._download()
        except BaseException:
            # All nodes wait for this sum, and so may this node's program. Without the process, the
            # others compute its micro-batches again.
            traceback.print_exc()
            os._exit(1)
