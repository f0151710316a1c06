"""Tells the engine what a micro-batch has yielded, as soon as its devices have finished it."""

import contextlib
import itertools
import queue
import threading
import time
from collections.abc import Sequence

import numpy as np
import torch

from ..._core import DeviceLink, Error, MicroBatchSummary
from .transfers import sleeping_event

type Number = float | torch.Tensor  # a tensor has no dimensions, and is on an accelerator
# The numbers of some tensors, and a vector with the largest magnitude of each.
Maxima = tuple[Sequence[int], torch.Tensor]

_LARGEST_WEIGHT = torch.finfo(torch.float32).max


def checked_weight(weight: float) -> float:
    if not 0 <= weight <= _LARGEST_WEIGHT:
        raise Error(f"step.weight() was given {weight}, but needs a finite number of 0 or more")
    return weight


class _Pending:
    def __init__(self, summary: MicroBatchSummary, maxima: Sequence[Maxima], weight: Number,
                 values: Sequence[Number], of_model: Sequence[torch.device], began: float) -> None:
        devices = {value.device for value in (weight, *values, *(vector for _, vector in maxima))
                   if isinstance(value, torch.Tensor) and not value.is_cpu}.union(of_model)
        self.summary = summary
        self.began = began
        self.maxima = [(numbers, vector.to("cpu", non_blocking=True)) for numbers, vector in maxima]
        self.numbers = [value.to("cpu", non_blocking=True) if isinstance(value, torch.Tensor)
                        else value for value in (weight, *values)]
        self.events = list(map(sleeping_event, devices))


class Summaries:
    """The program completes a summary when it waits for it. A thread does so if it has stalled.

    From `first_buffer` on, a tensor that is all zero counts as unused.
    """

    def __init__(self, tensors: int, first_buffer: int, devices: Sequence[torch.device]) -> None:
        self._devices = devices
        self._tensors = tensors
        self._first_buffer = first_buffer
        self._numbers = itertools.count()
        self._launch_began = self._last_end = 0.0
        self._pending: dict[int, _Pending] = {}
        self._queue: queue.SimpleQueue[int | None] = queue.SimpleQueue()
        threading.Thread(target=self._serve, name="hemiola summaries", daemon=True).start()

    def note_launch(self) -> None:
        """The program begins to launch a micro-batch."""
        self._launch_began = time.perf_counter()

    def begin(self, link: DeviceLink, maxima: Sequence[Maxima], weight: Number,
              values: Sequence[Number]) -> None:
        """Must precede each contribution through the link."""
        number = next(self._numbers)
        self._pending[number] = _Pending(link.make_summary(number), maxima, weight, values,
                                         self._devices, self._launch_began)
        self._queue.put(number)

    def complete(self, number: int) -> None:
        if not (pending := self._pending.get(number)):
            return
        for event in pending.events:
            event.synchronize()
        if number not in self._pending:
            return
        largest = np.full(self._tensors, -1, np.float32)
        for numbers, vector in pending.maxima:
            largest[numbers] = vector.float().numpy()
        of_buffers = largest[self._first_buffer:]
        of_buffers[of_buffers == 0] = -1
        weight, *values = map(float, pending.numbers)
        now = time.perf_counter()
        pending.summary.set(checked_weight(weight), values, largest,
                            now - max(pending.began, self._last_end))
        self._last_end = now
        self._pending.pop(number, None)

    def close(self) -> None:
        self._queue.put(None)

    def _serve(self) -> None:
        for number in iter(self._queue.get, None):
            with contextlib.suppress(Exception):  # the program meets it too, and can say where
                self.complete(number)
