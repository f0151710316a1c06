"""Makes the order of a sampler or a batch sampler depend only on a key and on the pass."""

import zlib
from typing import Any

import torch

from ..._core import Error
from .._seeds import derive_key, seed_generators


def seed_sampler(sampler: Any, key: bytes, epoch: int) -> None:
    """Seeds the global generators, and those of `sampler` and of the samplers that it wraps."""
    seed_generators(key)
    while sampler is not None:
        if hasattr(sampler, "set_epoch"):
            sampler.set_epoch(epoch)
        if isinstance(getattr(sampler, "generator", None), torch.Generator):
            sampler.generator.manual_seed(int.from_bytes(key[:7], "little"))
        sampler = _wrapped_by(sampler)


def _wrapped_by(sampler: Any) -> Any:
    inner = getattr(sampler, "batch_sampler", None)
    return getattr(sampler, "sampler", None) if inner is None else inner


def draw(sampler: Any, key: bytes, epoch: int) -> list[Any]:
    seed_sampler(sampler, key, epoch)
    return [item.tolist() if hasattr(item, "tolist") else item for item in sampler]


def describe_sampler(sampler: Any) -> str:
    """Returns a text that nodes can compare, or raises Error. It reseeds the global generators."""
    name = type(sampler).__name__
    if not hasattr(sampler, "__len__"):
        raise Error(f"the sampler ({name}) has no __len__; make it yield one pass of known length, "
                    "and repeat that with epochs() or steps=")
    if any(getattr(part, "num_replicas", 1) > 1 for part in (sampler, _wrapped_by(sampler))):
        raise Error(f"the sampler ({name}) yields only one rank's part of the data, but Hemiola "
                    "divides the batches itself; leave it out, or set num_replicas=1 and rank=0")
    first, second = (zlib.crc32(repr(draw(sampler, derive_key("trial"), 0)).encode())
                     for _ in range(2))
    if first != second:
        raise Error(f"the sampler ({name}) has a random state of its own, which a new process "
                    "would lack; use the global generators, or seed it in set_epoch()")
    return f"{name} with the checksum {first:08x}"
