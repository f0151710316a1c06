"""Passes each micro-batch's gradients to the engine, and puts their mean back into `.grad`.

Contiguous float32 gradients on the CPU are not copied. A sparse gradient is summed as a dense one.
SparseAdam also updates rows whose gradient is zero, so a second tensor counts how often each row
was touched. Its last entry counts the dense gradients, which a tied embedding gets.
"""

from collections.abc import Sequence

import torch

from ._devices.groups import Tensors
from ._devices.summaries import Number


class Gradients:
    """The engine's tensors are one per parameter, then the row counts of possibly sparse ones."""

    def __init__(self, model: torch.nn.Module, parameters: dict[str, torch.Tensor],
                 optimizers: Sequence[torch.optim.Optimizer]) -> None:
        self._parameters = list(parameters.values())
        self._always_sparse = {parameter for optimizer in optimizers
                               if isinstance(optimizer, torch.optim.SparseAdam)
                               for group in optimizer.param_groups for parameter in group["params"]}
        maybe_sparse = self._always_sparse | {
            module.weight for module in model.modules()
            if isinstance(module, (torch.nn.Embedding, torch.nn.EmbeddingBag)) and module.sparse}

        # As (name, size, averaged): gradients are averaged, and counts of rows are added up.
        self.declarations = [(name, parameter.numel(), True)
                             for name, parameter in parameters.items()]
        # Maps the index of a parameter's tensor to the index of its tensor of touched rows.
        self._rows_tensor: dict[int, int] = {}
        self.owners = list(self._parameters)  # of the declared tensors
        for number, (name, parameter) in enumerate(parameters.items()):
            if parameter in maybe_sparse:
                self._rows_tensor[number] = len(self.declarations)
                self.owners.append(parameter)
                self.declarations.append((f"{name} (touched rows)", len(parameter) + 1, False))

    @property
    def may_be_sparse(self) -> bool:
        return bool(self._rows_tensor)

    def clear(self) -> None:
        for parameter in self._parameters:
            parameter.grad = None

    def take(self) -> list[torch.Tensor | None]:
        """Returns a micro-batch's gradients for the engine, and removes them from the model."""
        tensors: list[torch.Tensor | None] = [None] * len(self.declarations)
        for number, parameter in enumerate(self._parameters):
            gradient = parameter.grad
            if gradient is None:
                continue
            parameter.grad = None
            if gradient.is_sparse:
                gradient = gradient.coalesce()
            if number in self._rows_tensor:
                touched = torch.zeros(len(parameter) + 1, dtype=torch.float32,
                                      device=gradient.device)
                touched[gradient.indices()[0] if gradient.is_sparse else -1] = 1
                tensors[self._rows_tensor[number]] = touched
            if gradient.layout is not torch.strided:
                gradient = gradient.to_dense()
            tensors[number] = gradient
        return tensors

    def assign(self, results: Tensors) -> None:
        """Sets `.grad` of each parameter that some micro-batch has used to the step's result."""
        for number, (parameter, gradient) in enumerate(zip(self._parameters, results)):
            if gradient is None:
                continue
            if gradient.shape != parameter.shape:
                gradient = gradient.view(parameter.shape)
            if number in self._rows_tensor:
                touched = results[self._rows_tensor[number]]
                assert touched is not None  # it is summed together with the gradient
                rows = touched[:-1].nonzero()[:, 0]
                if not touched[-1] and (len(rows) or parameter in self._always_sparse):
                    parameter.grad = torch.sparse_coo_tensor(
                        rows[None], gradient[rows], parameter.shape, dtype=parameter.dtype,
                        device=parameter.device, is_coalesced=True, check_invariants=False)
                    continue
            if not (gradient.dtype is parameter.dtype and gradient.device == parameter.device
                    and parameter.is_contiguous()):
                gradient = torch.empty_like(parameter).copy_(gradient)
            parameter.grad = gradient


def _moved_towards(mean: torch.Tensor | None, gradient: torch.Tensor | None,
                   fraction: Number) -> torch.Tensor | None:
    """None stands for zeros. It may overwrite both tensors."""
    if mean is not None:
        return mean.mul_(1 - fraction) if gradient is None else mean.lerp_(gradient, fraction)
    if gradient is None:
        return None
    if not gradient.is_cpu:  # it may belong to a CUDA graph, which the next micro-batch replays
        return gradient * fraction
    return gradient.mul_(fraction) if fraction != 1 else gradient


class MeanGradients:
    """The weighted mean gradient of this node's micro-batches."""

    def __init__(self, parameters: Sequence[torch.Tensor]) -> None:
        self._parameters = parameters
        self._dense: list[torch.Tensor | None] = [None] * len(parameters)  # means so far
        # Adding sparse gradients one by one would copy their sum each time.
        self._sparse: list[list[tuple[torch.Tensor, float]]] = [[] for _ in parameters]
        self._weight: Number = 0.0
        self.assign()

    def take(self, weight: Number) -> None:
        """Moves `.grad` into the mean. It waits for a weight only if a gradient is sparse."""
        gradients = [parameter.grad for parameter in self._parameters]
        for parameter in self._parameters:
            parameter.grad = None
        if isinstance(weight, torch.Tensor):
            is_sparse = any(one is not None and one.is_sparse for one in gradients)
            weight = float(weight) if is_sparse else weight.float()
        self._weight = self._weight + weight
        fraction: Number
        if isinstance(weight, torch.Tensor):
            fraction, is_empty = (weight / self._weight).nan_to_num(), weight == 0
            for gradient in gradients:  # that of a mean over nothing is NaN
                if gradient is not None:
                    gradient.masked_fill_(is_empty.to(gradient.device), 0)
        elif weight == 0:
            return
        else:
            fraction = weight / self._weight
        for number, gradient in enumerate(gradients):
            if gradient is not None and gradient.is_sparse:
                self._sparse[number].append((gradient, float(weight)))
                gradient = None
            if isinstance(fraction, torch.Tensor):
                fraction = fraction.to(self._parameters[number].device)
            self._dense[number] = _moved_towards(self._dense[number], gradient, fraction)

    @property
    def exist(self) -> bool:
        return any(mean is not None for mean in self._dense) or any(self._sparse)

    def assign(self) -> None:
        """Puts the mean into `.grad`."""
        for parameter, mean, sparse in zip(self._parameters, self._dense, self._sparse):
            if sparse:
                total = float(self._weight)
                rows = torch.sparse_coo_tensor(
                    torch.cat([gradient._indices() for gradient, _ in sparse], dim=1),
                    torch.cat([gradient._values() * (weight / total)
                               for gradient, weight in sparse]),
                    parameter.shape, check_invariants=False)
                mean = rows if mean is None else mean + rows
            parameter.grad = mean
