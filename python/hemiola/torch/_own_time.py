"""Measures for the report how long Hemiola's own work keeps a model from computing.

On an accelerator that is the time between two events on the program's stream. It includes our
kernels and any idle time, but not the host's work while the device is still busy with the model.
"""

import contextlib
import time
from collections import deque
from collections.abc import Callable, Iterator
from typing import Literal

import torch

from ._devices.transfers import is_asynchronous

Work = Literal["adding", "copying", "checking"]  # OwnWork of include/hemiola/exact_steps.h


class OwnTime:
    def __init__(self, device: torch.device) -> None:
        self._device = device if device.type == "cuda" and is_asynchronous(device) else None
        self._seconds: dict[Work, float] = {}
        self._unfinished: deque[tuple[Work, torch.Event, torch.Event]] = deque()

    @contextlib.contextmanager
    def measuring(self, work: Work) -> Iterator[None]:
        """It also serves as a decorator. The body must not wait for the engine."""
        if self._device:
            began = self._event()
            yield
            self._unfinished.append((work, began, self._event()))
        else:
            start = time.perf_counter()
            yield
            self._add(work, time.perf_counter() - start)

    def report(self, add_own_time: Callable[[Work, float], None]) -> None:
        """Passes on what is known without a wait."""
        while self._unfinished and self._unfinished[0][2].query():
            work, began, ended = self._unfinished.popleft()
            self._add(work, began.elapsed_time(ended) / 1000)
        while self._seconds:
            add_own_time(*self._seconds.popitem())

    def _add(self, work: Work, seconds: float) -> None:
        self._seconds[work] = self._seconds.get(work, 0) + seconds

    def _event(self) -> torch.Event:
        event = torch.Event(self._device, enable_timing=True)
        event.record(torch.accelerator.current_stream(self._device))
        return event
