"""Notices a loss that leaks into the gradient of another loss's optimizer.

A GAN's usual loop updates the discriminator before the generator's backward() reaches it. Here both
updates follow both calls, so the generator's loss would train the discriminator. The sign of this
is a gradient that adds up calls of backward() that have reached different sets of optimizers.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial

import torch
from torch.utils.hooks import RemovableHandle

from .._core import Error


class LeakDetector:
    def __init__(self, parameters: Mapping[str, torch.Tensor],
                 optimizers: Sequence[torch.optim.Optimizer]) -> None:
        owners = {parameter: number for number, optimizer in enumerate(optimizers)
                  for group in optimizer.param_groups for parameter in group["params"]}
        self._parameters = parameters
        self._optimizer_of = {name: owners[parameter] for name, parameter in parameters.items()
                              if parameter in owners and len(optimizers) > 1}
        self._calls: dict[str, set[int]] = defaultdict(set)  # that each `.grad` has added up

    def add_hooks(self) -> list[RemovableHandle]:
        hooks = []
        for name in self._optimizer_of:
            if (parameter := self._parameters[name]).requires_grad:
                # Only the first hook also runs for autograd.grad(), which leaves `.grad` alone.
                hooks += [parameter.register_hook(partial(self._forget_if_zeroed, name)),
                          parameter.register_post_accumulate_grad_hook(partial(self._note, name))]
        return hooks

    def end_micro_batch(self) -> None:
        calls = {name: calls for name, calls in self._calls.items()
                 if self._parameters[name].grad is not None}
        self._calls.clear()
        reached = defaultdict(set)
        for name in calls:
            for call in calls[name]:
                reached[call].add(self._optimizer_of[name])
        for name in calls:
            if len({frozenset(reached[call]) for call in calls[name]}) > 1:
                raise Error(f"the gradient of '{name}' adds up losses that train different "
                            "optimizers; restrict each with loss.backward(inputs=list(network."
                            "parameters())), or call backward() on their sum if that is intended")

    def _forget_if_zeroed(self, name: str, _: torch.Tensor) -> None:
        gradient = self._parameters[name].grad
        if gradient is None or not gradient.any():
            self._calls.pop(name, None)

    def _note(self, name: str, _: torch.Tensor) -> None:
        self._calls[name].add(torch._C._current_graph_task_id())
