"""The thread that gives the engine a device's sum, even while the program is in backward()."""

import os
import threading
import traceback

import torch

from ..._core import DeviceLink
from .choice import make_current
from .device_sum import DeviceSum

_CLOSE_SECONDS = 5  # a device that hangs must not keep the process alive


class Downloader:
    def __init__(self, sums: DeviceSum, link: DeviceLink) -> None:
        self.sums = sums
        self.link = link
        self._thread = threading.Thread(target=self._serve, name="hemiola downloads", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self.link.close()
        self._thread.join(_CLOSE_SECONDS)

    def _download(self) -> None:
        for offset, values in self.sums.download():
            self.link.write(offset, values)
        self.link.end_download()

    def _serve(self) -> None:
        try:
            make_current(self.sums.device)
            # On the program's stream, a copy would queue behind its current micro-batch.
            torch.accelerator.set_stream(torch.Stream(self.sums.device))
            while self.link.wait_for_request():
                self._download()
        except BaseException:
            # All nodes wait for this sum, and so may this node's program. Without the process, the
            # others compute its micro-batches again.
            traceback.print_exc()
            os._exit(1)
