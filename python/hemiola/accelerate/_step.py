"""Turns a step into iterations of the script's loop.

A node learns that a micro-batch was its last one only after it has contributed it. So backward()
contributes and asks for the next, and the rest of the last iteration applies the step. A node that
gets no micro-batch needs such an iteration too, whose forward pass is discarded.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from itertools import chain
from typing import Any

import torch
from accelerate.state import GradientState
from torch.optim.optimizer import register_optimizer_step_post_hook

from .._core import Error
from ..torch import Run, Step
from ..torch._buffers import is_quantised_weight, persistent_buffers
from ..torch._seeds import derive_key, seed_generators

_NO_MORE = object()


class StepIterations:
    """Yields the batches of one step's iterations, each of which must call backward() once.

    Meanwhile it is the active DataLoader of Accelerate's GradientState, whose sync_gradients keeps
    the prepared optimizers and schedulers from doing anything in the other iterations.

    Attributes:
        is_complete: Whether `.grad` has the step's gradient.
    """

    remainder = -1  # no batch is padded

    def __init__(self, run: Run, step: Step, is_last: bool, optimizers: Sequence[Any],
                 load_spare_batch: Callable[[], Any]) -> None:
        self.step = step
        self.is_complete = False
        self._run = run
        self._is_last = is_last
        self._optimizers = optimizers  # prepared ones
        self._load_spare_batch = load_spare_batch
        self._gradient_state = GradientState()
        self._micro_batches = iter(step)
        self._awaits_backward = False
        self._until_backward = ExitStack()
        self._learning_rates: list[Any] | None = None

    @property
    def end_of_dataloader(self) -> bool:
        return self._is_last and self.is_complete

    @property
    def is_evaluating(self) -> bool:
        """Whether the script is in a loop over another prepared DataLoader, after the update."""
        return self.is_complete and self._gradient_state.active_dataloader is not self

    def __iter__(self) -> Iterator[Any]:
        self._gradient_state.sync_gradients = False
        self._gradient_state._add_dataloader(self)
        try:
            with self._requiring_update():
                yield from self._batches()
        finally:
            self._gradient_state._remove_dataloader(self)

    def backward(self, loss: torch.Tensor, differentiate: Callable[[], None]) -> None:
        if not self._awaits_backward:
            raise Error("accelerator.backward() is called a second time for one batch, but the "
                        "first call has handed in its gradient; add up the losses, or write the "
                        "loop with hemiola.torch.join()")
        self._awaits_backward = False
        self._until_backward.close()
        self._require_same_learning_rates()
        if self.step.micro_batch is not None:
            differentiate()
            # As in Accelerate, a short batch counts as much as a full one.
            self.step.weight(self.step.at_once)
            self.step.record(loss.detach().mean())
            self._batch = next(self._micro_batches, _NO_MORE)
        if self.step.micro_batch is None:
            self.is_complete = self._gradient_state.sync_gradients = True
            self._run._random_state.advance()

    def _batches(self) -> Iterator[Any]:
        self._batch = next(self._micro_batches, _NO_MORE)
        if self._batch is _NO_MORE:
            self._batch = self._load_spare_batch()
            self._until_backward.enter_context(self._keeping_result())
        while not self.is_complete:
            # The rest of the previous iteration has run since the step seeded this micro-batch.
            seed_generators(derive_key(self._run._seed, "iteration", self.step.number,
                                       self.step.micro_batch or 0))
            self._awaits_backward = True
            yield self._batch
            if self._awaits_backward:
                raise Error("an iteration over the first prepared DataLoader has ended without "
                            "accelerator.backward(); prepare the training data first, skip no "
                            "batch, and to evaluate on it, put torch.no_grad() around the whole "
                            "loop")

    def _groups(self) -> list[dict[str, Any]]:
        return [group for optimizer in self._optimizers for group in optimizer.param_groups]

    def _gradients(self) -> dict[torch.Tensor, torch.Tensor]:
        parameters = chain(self._run.model.parameters(),
                           *(group["params"] for group in self._groups()))
        return {parameter: parameter.grad for parameter in parameters if parameter.grad is not None}

    @contextmanager
    def _requiring_update(self) -> Iterator[None]:
        """A script that neither applies nor clears a gradient means to add the next one to it."""
        updates = []
        with register_optimizer_step_post_hook(lambda *_: updates.append(True)):
            yield
        has_overflowed = any(optimizer.step_was_skipped for optimizer in self._optimizers)
        if not (updates or has_overflowed) and self._gradients():
            raise Error("a step has ended without optimizer.step(), so its gradient would be lost; "
                        "call it in every iteration, and accumulate with "
                        "Accelerator(gradient_accumulation_steps=...)")

    @contextmanager
    def _keeping_result(self) -> Iterator[None]:
        """Protects the committed step from a forward pass and from model.zero_grad()."""
        model, gradients = self._run.model, self._gradients()
        buffers = {name: buffer.clone() for name, buffer in persistent_buffers(model).items()
                   if not is_quantised_weight(buffer)}
        for parameter in gradients:
            parameter.grad = None
        yield
        for parameter, gradient in gradients.items():
            parameter.grad = gradient
        for name, buffer in persistent_buffers(model).items():
            if name in buffers:
                buffer.detach().copy_(buffers[name])

    def _require_same_learning_rates(self) -> None:
        rates = [group.get("lr") for group in self._groups()]
        if self._learning_rates not in (None, rates):
            raise Error("the learning rate has changed between two micro-batches of a step, so it "
                        "would depend on how many a node computes; pass the scheduler to "
                        "prepare(), or compute the rate from accelerator.steps_done")
        self._learning_rates = rates
