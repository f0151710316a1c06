"""Modules like those of torch.nn, whose rows are not parameters but are stored in a table.

A module holds only its table's declaration, until join() or load_model() gives it a RowSource.
"""

import enum
import inspect
import warnings
from typing import Any, Protocol

import torch

from ..._base.arrays import as_ids, whole_number
from ..._core import Error
from ..._runtime.declarations import Adagrad, RowOptimizer, normal
from ..._runtime.run import Run
from ..._runtime.table import Table
from .bags import SumOfBags
from .batch_ids import Ids

_ID_TYPES = (torch.int64, torch.uint64, torch.int32)


class Use(enum.Enum):
    READ = enum.auto()
    EVALUATE = enum.auto()  # eval() mode: it creates no rows, but a gradient would still count
    TRAIN = enum.auto()


class RowSource(Protocol):
    def rows(self, name: str, ids: Ids, use: Use) -> torch.Tensor:
        """A matrix with a row for each id that is no padding."""

    def sums(self, name: str, ids: Ids, lengths: torch.Tensor, use: Use) -> torch.Tensor:
        """Like rows(), but returns each bag's sum. Bag i has the next lengths[i] of the ids."""

    def table(self, name: str) -> Table:
        """The table of a running job."""


def _describe(value: Any) -> str:
    if isinstance(value, torch.Tensor):
        return f"a tensor of {value.dtype} with the shape {tuple(value.shape)} on '{value.device}'"
    return f"a {type(value).__name__}"


def _is_tensor(value: Any, dtypes: tuple[torch.dtype, ...]) -> bool:
    return (isinstance(value, torch.Tensor) and value.dtype in dtypes and not value.is_meta
            and value.layout == torch.strided and not value.is_nested)


def _padding_id(name: str, index: Any, rows: int | None) -> int | None:
    """As in PyTorch, a negative index counts from the end, if the table has one."""
    if index is None:
        return None
    least, most = (-rows, rows - 1) if rows else (-2**63, 2**64 - 1)
    index = whole_number(index, f"`padding_idx` of `{name}`", least, most)
    return index % rows if rows else int(as_ids([index], "padding_idx")[0])


class TableModule(torch.nn.Module):
    """The base class of Embedding and EmbeddingBag."""

    def __init__(self, name: str, dim: int, optimizer: RowOptimizer, init: Any,
                 padding_idx: int | None, options: dict[str, Any]) -> None:
        super().__init__()
        if not isinstance(name, str):
            raise Error(f"the first argument of {type(self).__name__} is the name of its table, "
                        f"not {name!r}; it needs no number of rows")
        if not isinstance(optimizer, RowOptimizer):
            raise Error(f"the optimizer of `{name}` must be hemiola.SGD(...), Adagrad(...), "
                        f"RowwiseAdagrad(...) or Adam(...), not {optimizer!r}")
        for option in options.keys() - inspect.signature(Run.table).parameters.keys():
            raise Error(f"the embedding `{name}` has no option `{option}`; it takes those of "
                        "run.table(), such as `rows` and `admit_after`")
        self.name = name
        self.dim = whole_number(dim, f"`dim` of `{name}`", 1)
        self.declaration = {"dim": self.dim, "optimizer": optimizer, "init": init, **options}
        self.padding_idx = _padding_id(name, padding_idx, options.get("rows"))
        self.source: RowSource | None = None
        self._is_frozen = False
        self._device = torch.device("cpu")  # of the output; the rows stay in host memory

    @property
    def table(self) -> Table:
        """The table, for calls such as Run.sampler() and Run.count_rows(). Exists after join()."""
        return self._connected_source().table(self.name)

    def requires_grad_(self, requires_grad: bool = True) -> TableModule:
        """Freezes or unfreezes the rows. The same call on a parent module does not reach them."""
        self._is_frozen = not requires_grad
        return self

    def extra_repr(self) -> str:
        return f"{self.name!r}, dim={self.dim}"

    def __getstate__(self) -> dict[str, Any]:
        """A copy of the module is not connected, because a table cannot be copied."""
        return super().__getstate__() | {"source": None}

    def _apply(self, fn: Any, recurse: bool = True) -> TableModule:
        """Module.to() and its relatives call this."""
        self._device = fn(torch.empty(0, device=self._device)).device
        return super()._apply(fn, recurse)

    def _load_from_state_dict(self, *arguments: Any, **options: Any) -> None:
        if self.source is not None:
            warnings.warn(f"load_state_dict() leaves the rows of `{self.name}` as they are; to "
                          "keep the best model, call run.save() when it improves", stacklevel=1)
        super()._load_from_state_dict(*arguments, **options)

    def _connected_source(self) -> RowSource:
        if self.source is None:
            raise Error(f"the embedding `{self.name}` has no rows yet, or is a copy; first pass "
                        "its model to hemiola.torch.join() or hemiola.torch.load_model()")
        return self.source

    def _host_ids(self, ids: Any) -> Ids:
        if not _is_tensor(ids, _ID_TYPES):
            raise Error(f"the ids for `{self.name}` are {_describe(ids)}, but must be a tensor of "
                        "int64, uint64 or int32; hemiola.hash_ids() converts strings")
        return Ids(ids.cpu(), self.padding_idx)

    def _use(self) -> Use:
        if self._is_frozen or not torch.is_grad_enabled():
            return Use.READ
        return Use.TRAIN if self.training else Use.EVALUATE

    def _rows(self, ids: Ids) -> torch.Tensor:
        return self._connected_source().rows(self.name, ids, self._use())


class Embedding(TableModule):
    """Like torch.nn.Embedding, for any 64-bit ids, with rows that are spread over the nodes.

    Args:
        name: the table's name. Modules with the same name and arguments share their rows.
        dim: the number of floats in a row.
        optimizer: the optimizer of the rows, which runs on the node that owns a row. The model's
            optimizer never sees the rows.
        init: the initial values of a row.
        padding_idx: an id that is never stored or trained. It reads as zeros, and is left out of
            a bag.
        **options: further arguments of Run.table(), such as `rows`.
    """

    def __init__(self, name: str, dim: int, optimizer: RowOptimizer = Adagrad(lr=0.05),
                 init: Any = normal(0.01), *, padding_idx: int | None = None,
                 **options: Any) -> None:
        super().__init__(name, dim, optimizer, init, padding_idx, options)

    def forward(self, input: torch.Tensor) -> torch.Tensor:
        """Returns the rows of ids of any shape, in a tensor of the shape (*input.shape, dim)."""
        ids = self._host_ids(input)
        rows = self._rows(ids)
        if self.padding_idx is not None:
            rows = rows.new_zeros(input.numel(), self.dim).index_put((ids.mask(),), rows)
        rows = rows.view(*input.shape, self.dim)
        # The copy lets the caller change the result in place, which autograd forbids for a leaf.
        return rows.to(self._device, copy=rows.requires_grad)


class EmbeddingBag(TableModule):
    """Like torch.nn.EmbeddingBag: the sum or the mean of the rows in each bag of ids.

    `mode` is "sum" or "mean", and the other arguments are those of Embedding.
    """

    def __init__(self, name: str, dim: int, mode: str = "mean",
                 optimizer: RowOptimizer = Adagrad(lr=0.05), init: Any = normal(0.01),
                 *, padding_idx: int | None = None, **options: Any) -> None:
        super().__init__(name, dim, optimizer, init, padding_idx, options)
        if mode not in ("sum", "mean"):
            raise Error(f"the mode of `{name}` is {mode!r}, but must be 'sum' or 'mean'")
        self.mode = mode

    def extra_repr(self) -> str:
        return f"{super().extra_repr()}, mode={self.mode!r}"

    def forward(self, input: torch.Tensor, offsets: torch.Tensor | None = None,
                per_sample_weights: torch.Tensor | None = None) -> torch.Tensor:
        """Returns a tensor of the shape (bags, dim), in which an empty bag has zeros.

        Args:
            input: a matrix with a bag of ids in each row, or the ids of all bags in a vector.
            offsets: for a vector, the index at which each bag starts.
            per_sample_weights: in the mode "sum", a factor for each id.
        """
        ids = self._host_ids(input)
        lengths = self._lengths_of_bags(ids.tensor, offsets)
        self._check_weights(ids.tensor, per_sample_weights)
        weights = None if per_sample_weights is None else per_sample_weights.cpu().reshape(-1, 1)
        if self.padding_idx is not None:
            mask = ids.mask()
            lengths = torch.arange(len(lengths)).repeat_interleave(lengths)[mask].bincount(
                minlength=len(lengths))
            weights = None if weights is None else weights[mask]
        if weights is not None:
            return SumOfBags.apply(self._rows(ids) * weights, lengths).to(self._device)
        sums = self._connected_source().sums(self.name, ids, lengths, self._use())
        if self.mode == "sum":
            return sums.to(self._device, copy=True)
        return (sums / lengths.clamp(min=1).unsqueeze(1)).to(self._device)

    def _lengths_of_bags(self, ids: torch.Tensor, offsets: Any) -> torch.Tensor:
        if ids.ndim == 2 and offsets is None:
            return torch.full([len(ids)], ids.shape[1])
        if ids.ndim != 1 or offsets is None:
            raise Error(f"the ids for `{self.name}` have the shape {tuple(ids.shape)}, but must be "
                        "a matrix without offsets or a vector with offsets")
        if not _is_tensor(offsets, (torch.int64, torch.int32)) or offsets.ndim != 1:
            raise Error(f"the offsets for `{self.name}` are {_describe(offsets)}, but must be a "
                        "vector of int64 or int32")
        bounds = torch.cat([offsets.cpu(), torch.tensor([len(ids)])])
        lengths = bounds.diff()
        if bounds[0] != 0 or (lengths < 0).any():
            raise Error(f"the offsets for `{self.name}` must start with 0, never decrease, and "
                        f"not exceed the number of ids, which is {len(ids)}")
        return lengths

    def _check_weights(self, ids: torch.Tensor, weights: Any) -> None:
        if weights is None:
            return
        if self.mode != "sum":
            raise Error(f"`{self.name}` has the mode 'mean', but per_sample_weights need 'sum'")
        if not _is_tensor(weights, (torch.float32,)) or weights.shape != ids.shape:
            raise Error(f"the weights for `{self.name}` are {_describe(weights)}, but must be "
                        f"float32 with the shape of the ids, {tuple(ids.shape)}")


def embeddings_in(model: torch.nn.Module) -> list[TableModule]:
    return [module for module in model.modules() if isinstance(module, TableModule)]


def declarations_in(model: torch.nn.Module) -> dict[str, dict[str, Any]]:
    """The arguments of Run.table() for each of the model's tables, by name."""
    declarations: dict[str, dict[str, Any]] = {}
    for module in embeddings_in(model):
        first, own = declarations.setdefault(module.name, module.declaration), module.declaration
        for key in first.keys() | own.keys():
            one, other = first.get(key), own.get(key)
            if one is not other and (hasattr(one, "shape") or hasattr(other, "shape")
                                     or one != other):
                raise Error(f"two embeddings share the table `{module.name}`, but differ in "
                            f"`{key}`; give them the same arguments, or different names")
    return declarations


def connect(model: torch.nn.Module, source: RowSource) -> None:
    for module in embeddings_in(model):
        module.source = source
