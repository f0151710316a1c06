"""Exact steps for the integrations with frameworks: a mirror of include/hemiola/exact_steps.h."""

from collections.abc import Callable, Generator, Iterable, Mapping
from typing import Any, NamedTuple

import numpy as np

from .._core import DeviceLink
from .engine import Engine


class Units(NamedTuple):
    """DeviceSum::Units of include/hemiola/device_sum.h."""

    scales: np.ndarray
    exponents: np.ndarray
    offset_of_total: int
    phases_of_total: np.ndarray


class AveragedValues(NamedTuple):
    values: np.ndarray
    statistics: int = 0
    copy_from_model: Callable[[int, int], object] | None = None
    copy_to_model: Callable[[int, int], object] | None = None
    add_to_model: Callable[[int, int], object] | None = None


def find_non_finite_array(parts: Iterable[Any]) -> str:
    """Names the first array of floats in a saved state that is not finite, or returns ""."""
    for number, part in enumerate(parts):
        if isinstance(part, np.ndarray) and part.dtype.kind == "f" and not np.isfinite(part).all():
            return f"save()[{number}]"
    return ""


class ExactSteps:
    def __init__(self, engine: Engine):
        self._engine = engine

    def steps(self, count: int, data: str = "") -> Generator[int]:
        return self._engine.loop("steps", count, data)

    def micro_batches(self, count: int, most_at_once: int = 1) -> Generator[int]:
        return self._engine.loop("micro_batches", count, most_at_once)

    @property
    def at_once(self) -> int:
        return self._engine.call("at_once")

    def contribute(self, tensors: Iterable[Any], examples: int, weight: float = -1,
                   values: Iterable[float] = (), device: DeviceLink | None = None) -> bool:
        """Returns False if another worker was faster.

        Each tensor is a contiguous float32 buffer, or None if unused. A negative `weight` stands
        for `examples`. The first of `values` is reported as the loss.
        """
        return self._engine.call("contribute", list(tensors), int(examples), float(weight),
                                 [float(value) for value in values], device)

    def device_link(self, begin: Callable[[Units], None], add: Callable[[np.ndarray], None],
                    wait: Callable[[int], None], tensors: int) -> DeviceLink:
        """Makes a DeviceSum (python/bindings/device_link.h). Close it before the run ends."""
        return self._engine.call("device_link", lambda *units: begin(Units(*units)), add, wait,
                                 tensors)

    @property
    def is_audit(self) -> bool:
        """Whether the current micro-batch is only compared. It then takes no `device`."""
        return self._engine.call("is_audit")

    def place_of_result(self, tensors: int) -> tuple[str, list[bool], list[int]]:
        """The last step's ResultPlace, whether it has used each tensor, and those not finite."""
        return self._engine.call("place_of_result", tensors)

    def result(self, tensor: int) -> np.ndarray | None:
        """The last step's result for a tensor, or None if no micro-batch has used it.

        It is a writable view of the engine's memory, whose values are valid until the next call of
        micro_batches(). It keeps that memory and the lock of the run's folder alive.
        """
        return self._engine.call("result", tensor)

    def pinnable_memory(self) -> tuple[np.ndarray, np.ndarray]:
        """Views like those of result(): the bytes of all sums, and all results."""
        return self._engine.call("pinnable_memory")

    def totals(self) -> tuple[int, float, list[float]]:
        """The last step's examples, its weight, and the weighted means of its values."""
        return self._engine.call("step_totals")

    def upcoming(self) -> list[tuple[int, int, int]]:
        """What this worker will probably get next, as (steps ahead, index, count)."""
        return self._engine.call("upcoming")

    def add_metrics(self, metrics: Mapping[str, float]) -> None:
        self._engine.call("add_metrics", list(metrics.items()))

    def add_own_time(self, work: str, seconds: float) -> None:
        self._engine.call("add_own_time", work, seconds)

    def end_epoch(self) -> None:
        self._engine.call("end_epoch")

    @property
    def workers(self) -> int:
        return self._engine.call("workers")

    @property
    def steps_done(self) -> int:
        return self._engine.call("steps_done")

    @property
    def loop_number(self) -> int:
        return self._engine.call("loop_number")

    @property
    def is_local(self) -> bool:
        return self._engine.call("is_local")

    @property
    def has_late_members(self) -> bool:
        return self._engine.call("has_late_members")

    @property
    def compressed_bits(self) -> int:
        return self._engine.call("compressed_bits")
