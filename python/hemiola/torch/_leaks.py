"""Notices a loss that leaks into the gradient of another loss's optimizer.

A GAN's usual loop updates the discriminator before the generator's backward() reaches it. Here both
updates follow both calls, so the generator's loss would train the discriminator. The sign of this
is a gradient that adds up calls of backward() that have reached different sets of optimizers.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import torch
from torch.utils.hooks import RemovableHandle

from .._core import Error
from ._devices.transfers import download_later


class _Addition(NamedTuple):
    """A call of backward() has added to a parameter's `.grad`."""

    name: str
    call: int
    was_nonzero: torch.Tensor | None  # unless there was no gradient before


class LeakDetector:
    """On a device, it checks a micro-batch after the next one, or at the end of the step."""

    def __init__(self, parameters: Mapping[str, torch.Tensor],
                 optimizers: Sequence[torch.optim.Optimizer]) -> None:
        owners = {parameter: number for number, optimizer in enumerate(optimizers)
                  for group in optimizer.param_groups for parameter in group["params"]}
        self._parameters = parameters
        self._optimizer_of = {name: owners[parameter] for name, parameter in parameters.items()
                              if parameter in owners and len(optimizers) > 1}
        self._hooks: dict[str, list[RemovableHandle]] = {}
        self._is_in_step = False
        self._additions: list[_Addition] = []  # of this micro-batch
        self._is_nonzero: dict[str, torch.Tensor | None] = {}  # before the next addition
        self._unchecked: tuple[list[_Addition], Callable[[], torch.Tensor]] | None = None

    def begin_step(self) -> None:
        self._is_in_step, self._additions = True, []
        for name in self._optimizer_of.keys() - self._hooks.keys():
            if (parameter := self._parameters[name]).requires_grad:
                # Only the first hook also runs for autograd.grad(), which leaves `.grad` alone.
                self._hooks[name] = [
                    parameter.register_hook(partial(self._look_at_gradient, name)),
                    parameter.register_post_accumulate_grad_hook(partial(self._note, name))]

    def end_micro_batch(self) -> None:
        self._check_earlier_micro_batch()
        additions, self._additions = self._additions, []
        additions = [one for one in additions if self._parameters[one.name].grad is not None]
        flags = [one.was_nonzero for one in additions if one.was_nonzero is not None]
        if not flags:  # each gradient is that of one call
            return
        device = flags[0].device
        self._unchecked = additions, download_later(torch.stack([one.to(device) for one in flags]))
        if device.type == "cpu":
            self._check_earlier_micro_batch()

    def end_step(self) -> None:
        self._is_in_step = False
        self._check_earlier_micro_batch()

    def remove_hooks(self) -> None:
        while self._hooks:
            for hook in self._hooks.popitem()[1]:
                hook.remove()

    def _check_earlier_micro_batch(self) -> None:
        if not self._unchecked:
            return
        (additions, flags), self._unchecked = self._unchecked, None
        was_nonzero = iter(flags().tolist())
        calls: dict[str, set[int]] = {}  # that each `.grad` has added up
        for name, call, flag in additions:
            earlier = calls.get(name, set()) if flag is not None and next(was_nonzero) else set()
            calls[name] = earlier | {call}
        reached = defaultdict(set)
        for name in calls:
            for call in calls[name]:
                reached[call].add(self._optimizer_of[name])
        for name in calls:
            if len({frozenset(reached[call]) for call in calls[name]}) > 1:
                raise Error(f"the gradient of '{name}' adds up losses that train different "
                            "optimizers; restrict each with loss.backward(inputs=list(network."
                            "parameters())), or call backward() on their sum if that is intended")

    def _look_at_gradient(self, name: str, _: torch.Tensor) -> None:
        if self._is_in_step:
            gradient = self._parameters[name].grad
            self._is_nonzero[name] = None if gradient is None else gradient.any().to_dense()

    def _note(self, name: str, _: torch.Tensor) -> None:
        if self._is_in_step:
            self._additions.append(_Addition(name, torch._C._current_graph_task_id(),
                                             self._is_nonzero.pop(name, None)))
