"""Computes a few micro-batches before the process asks to join, and discards what they have done.

A running job does not wait for such a process, so it may compile, hang or run out of memory. The
warm-up makes no call of the engine, because most of those would ask to join.
"""

import itertools
import warnings
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import Any

import torch

from .._core import Error
from ._at_once import OPTION, AtOnceLimit
from ._data.stream import NotCopyable
from ._exact_loader import PassData
from ._gradients import Gradients
from ._seeds import derive_key, seed_generators
from ._state import TrainingState
from ._sums import make_room


def warm_up(state: TrainingState, gradients: Gradients, limit: AtOnceLimit,
            compute: Callable[[Any], object], first_pass: Callable[[], PassData]) -> None:
    """The caller restores the random generators."""
    try:
        return _warm_up(state, gradients, limit, compute, first_pass)
    except Exception as error:
        if not (text := limit.take_fewer(error)):
            raise
    warnings.warn(text, stacklevel=1)
    _warm_up(state, gradients, limit, compute, first_pass)


def _warm_up(state: TrainingState, gradients: Gradients, limit: AtOnceLimit,
             compute: Callable[[Any], object], first_pass: Callable[[], PassData]) -> None:
    try:
        data = first_pass()
    except NotCopyable as error:
        _warn_of_cold_start(error)
        return
    calls = itertools.count()

    def compute_once(step: int, index: int, count: int) -> object:
        limit.begin_computing(count)
        batch = data.get(step, index, count, list)
        seed_generators(derive_key("warm-up", next(calls)))
        loss = compute(batch)
        limit.begin_computing(1)
        gradients.clear()
        return loss

    hooks = [optimizer.register_step_pre_hook(_refuse_update) for optimizer in state.optimizers
             if hasattr(optimizer, "_optimizer_step_pre_hooks")]  # wrappers lack it
    state.buffers.remember()
    try:
        with closing(data):
            limit.check_collation(data, 0)
            most = limit.most if limit.training_norm() is None else 1
            # This comes first, because a stream cannot go back to step 0.
            if (count := min(most, data.micro_batch_count(0))) > 1:
                limit.compare_losses(partial(compute_once, 0), count)
            steps = itertools.takewhile(data.micro_batch_count, itertools.count())
            places = ((step, at) for step in steps for at in range(data.micro_batch_count(step)))
            # torch.compile() compiles again for the second shape that it sees. Audits take one.
            for count, (step, at) in zip((1, most, max(most - 1, 1)), places):
                compute_once(step, 0 if count > 1 else at, min(count, data.micro_batch_count(step)))
    finally:
        for hook in hooks:
            hook.remove()
        gradients.clear()
        state.buffers.restore()
    _warn_if_optimizers_may_not_fit(state)


@contextmanager
def tolerating_errors() -> Iterator[None]:
    """For a warm-up that the script has not asked for. Its model may rely on a later hook."""
    try:
        yield
    except Exception as error:
        is_lack_of_memory = isinstance(error, MemoryError | torch.OutOfMemoryError) or any(
            words in str(error) for words in ("out of memory", "can't allocate memory"))
        if is_lack_of_memory or OPTION in str(error):  # the latter is a refusal
            raise
        _warn_of_cold_start(error)


def _refuse_update(*_: object) -> None:
    raise Error("the function of warm_up() calls optimizer.step(), so the nodes would differ; let "
                "it compute only the loss and its gradient")


def _warn_of_cold_start(error: Exception) -> None:
    warnings.warn("this process joins without a warm-up, so the others may wait for its first "
                  f"micro-batches ({type(error).__name__}: {error})", stacklevel=1)


def _warn_if_optimizers_may_not_fit(state: TrainingState) -> None:
    """The size of their state is a guess until the first update, so this is no error."""
    needed: dict[torch.device, int] = {}
    for optimizer in state.optimizers:
        for group in optimizer.param_groups if not getattr(optimizer, "state", None) else ():
            moments = 2 if "betas" in group else bool(group.get("momentum"))
            for parameter in group["params"]:
                if parameter.requires_grad and not parameter.is_cpu:
                    device = parameter.device
                    needed[device] = needed.get(device, 0) + moments * parameter.nbytes
    try:
        for device, size in needed.items():
            make_room(device, size)
    except torch.OutOfMemoryError as error:
        warnings.warn(f"the optimizer's state may not fit beside a micro-batch: {error}",
                      stacklevel=1)
