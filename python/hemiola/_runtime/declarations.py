"""Arguments of Run.table(): the initial values of rows, and the optimizers that owners apply.

The optimizers' arguments have the same names and defaults as in PyTorch, but another order, and
`lr` is required. One push is one step for each distinct id in it, with the sum of that id's
gradients. Other rows do not change, not even by weight decay.
"""

import dataclasses
import numbers
from typing import Any, cast

import numpy as np

from .._core import Error

LARGEST_FLOAT = float(np.finfo(np.float32).max)


def finite_number(value: Any, what: str) -> float:
    if not isinstance(value, numbers.Real) or not abs(cast(float, value)) <= LARGEST_FLOAT:
        raise Error(f"{what} must be a finite number, not {value!r}")
    return float(value)


@dataclasses.dataclass(frozen=True)
class Init:
    """The initial values of rows. Random ones depend only on the seed, the table and the id."""

    kind: str
    first: float  # the constant, the lower bound or the standard deviation
    second: float = 0  # the upper bound


def constant(value: float) -> Init:
    """Every value of a row starts as this number."""
    return Init("constant", finite_number(value, "the value of constant()"))


def uniform(low: float, high: float) -> Init:
    """The values of a row start as random numbers between `low` and `high`."""
    low, high = (finite_number(bound, "a bound of uniform()") for bound in (low, high))
    if low > high:
        raise Error(f"uniform() takes the lower bound first, but {low} is above {high}")
    return Init("uniform", low, high)


def normal(deviation: float) -> Init:
    """The values of a row start as normal random numbers with the mean 0."""
    if finite_number(deviation, "the deviation of normal()") < 0:
        raise Error(f"the deviation of normal() must not be negative, but is {deviation}")
    return Init("normal", float(deviation))


@dataclasses.dataclass(frozen=True)
class SGD:
    """As torch.optim.SGD without momentum. It has no state."""

    lr: float
    weight_decay: float = 0


@dataclasses.dataclass(frozen=True)
class Adagrad:
    """As torch.optim.Adagrad. Its state doubles the memory of a row."""

    lr: float
    weight_decay: float = 0
    eps: float = 1e-10


@dataclasses.dataclass(frozen=True)
class RowwiseAdagrad:
    """As FBGEMM's row-wise AdaGrad. Its state is one number for each row."""

    lr: float
    weight_decay: float = 0
    eps: float = 1e-10


@dataclasses.dataclass(frozen=True)
class Adam:
    """As torch.optim.SparseAdam, with the weight decay of AdamW. Its state triples the memory."""

    lr: float
    weight_decay: float = 0
    eps: float = 1e-8
    betas: tuple[float, float] = (0.9, 0.999)


RowOptimizer = SGD | Adagrad | RowwiseAdagrad | Adam
_KINDS = {SGD: "sgd", Adagrad: "adagrad", RowwiseAdagrad: "rowwise_adagrad", Adam: "adam"}


def optimizer_fields(optimizer: RowOptimizer | None, table: str) -> tuple:
    """The fields of the C++ RowOptimizer. The engine checks the ranges of the numbers."""
    if optimizer is not None and type(optimizer) not in _KINDS:
        raise Error(f"the optimizer of `{table}` must be hemiola.SGD(...), Adagrad(...), "
                    f"RowwiseAdagrad(...) or Adam(...), not {optimizer!r}")
    fields = vars(Adam(lr=0)) | (vars(optimizer) if optimizer else {})
    betas = fields.pop("betas")
    if not isinstance(betas, (tuple, list)) or len(betas) != 2:
        raise Error(f"`betas` of the optimizer of `{table}` must be two numbers, not {betas!r}")
    named = [*fields.items(), *(("betas", beta) for beta in betas)]
    return (_KINDS.get(type(optimizer), "add"),
            *(finite_number(value, f"`{name}` of the optimizer of `{table}`")
              for name, value in named))
