"""Warns of parameters whose gradients sync.compress would bury in its rounding noise.

A block's unit follows its mean magnitude (hemiola/steps/grid.h). Optimizers like Adam scale each
value's gradient separately, so one that is always far below that unit learns from little but noise.
"""

import warnings
from collections.abc import Sequence

import torch

from ._devices.groups import BLOCK
from ._devices.transfers import map_joined, numbers

_BLOCKS_SAMPLED = 64  # of each tensor
_MICRO_BATCHES = 16  # the first ones of this process
_SHARE_TO_WARN = 0.1  # of a tensor's values that are in regular use
# Adam's default. It learns little from a smaller gradient even without compression. Mostly that is
# the float error of a true zero, as for the bias of attention keys, so it counts as zero.
_EPSILON = 1e-8


def _relative_magnitudes(blocks: torch.Tensor) -> torch.Tensor:
    magnitudes = torch.threshold(blocks.float().abs(), _EPSILON, 0)
    return (magnitudes / magnitudes.mean(1, keepdim=True)).nan_to_num(0)


class RoundingCheck:
    def __init__(self, declarations: Sequence[tuple[str, int, bool]], bits: int) -> None:
        self._names = {number: name for number, (name, size, averaged) in enumerate(declarations)
                       if bits and averaged and size >= BLOCK}
        self._bits = bits
        self._micro_batches = 0
        # By tensor and micro-batch: the sampled magnitudes, relative to the mean of their block.
        self._samples: dict[int, list[torch.Tensor]] = {}

    def observe(self, gradients: Sequence[torch.Tensor | None]) -> None:
        self._micro_batches += 1
        if self._micro_batches > _MICRO_BATCHES:
            return
        sampled = {}
        for number in self._names:
            if (gradient := gradients[number]) is None:
                continue
            count = gradient.numel() // BLOCK
            blocks = gradient.detach().reshape(-1)[:count * BLOCK].view(count, BLOCK)
            sampled[number] = blocks[::count // _BLOCKS_SAMPLED | 1]
        for number, sample in zip(sampled, map_joined(_relative_magnitudes, [*sampled.values()])):
            self._samples.setdefault(number, []).append(sample)
        if self._micro_batches == _MICRO_BATCHES and self._samples:
            self._warn()
            self._samples = {}

    def _share_buried(self, samples: list[torch.Tensor]) -> torch.Tensor:
        relative, unit = torch.stack(samples), 2.0 ** (4 - self._bits)
        uses = (relative > 0).sum(0)
        is_in_use, is_small = uses >= _MICRO_BATCHES // 2, relative.sum(0) < uses * unit / 8
        return (is_in_use & is_small).sum() / is_in_use.sum().clamp(min=BLOCK)

    def _warn(self) -> None:
        shares = numbers([self._share_buried(samples) for samples in self._samples.values()])
        found = [(share, self._names[number]) for share, number in zip(shares, self._samples)
                 if share >= _SHARE_TO_WARN]
        if not found:
            return
        share, name = max(found)
        others = f", as do some in {len(found) - 1} more parameters" if len(found) > 1 else ""
        warnings.warn(
            f"{100 * share:.0f} % of the values in '{name}' have far smaller gradients than their "
            f"neighbours{others}, so under sync.compress=\"quantise({self._bits})\" they will "
            "learn slowly or not at all; give the model's inputs and losses similar scales, or "
            + ("use quantise(8)" if self._bits < 8 else "leave compression out"), stacklevel=1)
