"""Moves many tensors with few waits for the device. All functions also take tensors on the CPU.

Pinned memory comes from PyTorch's caching allocator, which uses a buffer again as soon as the
copies that involve it have finished.
"""

import functools
import math
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import torch


@functools.cache
def missing_feature(device: torch.device) -> str:
    """Returns PyTorch's error if the accelerator lacks streams, pinned memory or 64-bit types."""
    try:
        one = torch.ones(1, device="cpu").pin_memory().to(device, non_blocking=True)
        one.long().double()
        stream = torch.Stream(device)
        stream.wait_event(torch.accelerator.current_stream(device).record_event())
        stream.synchronize()
    except (RuntimeError, TypeError) as error:
        return str(error)
    return ""


def is_asynchronous(device: torch.device) -> bool:
    return device.type != "cpu" and not missing_feature(device)


def upload(tensor: torch.Tensor, device: torch.device) -> torch.Tensor:
    """Like tensor.to(device), without a wait. A source that is not pinned may be reused."""
    if tensor.is_cpu and is_asynchronous(device):
        return tensor.pin_memory().to(device, non_blocking=True)
    return tensor.to(device)


def download(tensors: Sequence[torch.Tensor]) -> list[torch.Tensor]:
    """Like tensor.cpu() for each, with one wait."""
    copies = [tensor.to("cpu", non_blocking=is_asynchronous(tensor.device)) for tensor in tensors]
    wait_for(tensor.device for tensor in tensors)
    return copies


def download_later(tensor: torch.Tensor) -> Callable[[], torch.Tensor]:
    """Begins tensor.cpu(). The function returns it, and waits for no kernel that came later."""
    if not is_asynchronous(tensor.device):
        return tensor.cpu
    copy = tensor.to("cpu", non_blocking=True)
    copied = torch.accelerator.current_stream(tensor.device).record_event()

    def result() -> torch.Tensor:
        if not copied.query():
            copied.synchronize()
        return copy

    return result


def sleeping_event(device: torch.device) -> torch.Event:
    """Records an event on this thread's stream. With CUDA, a wait for it does not spin."""
    event = torch.cuda.Event(blocking=True) if device.type == "cuda" else torch.Event(device)
    event.record(torch.get_device_module(device).current_stream(device))
    return event


def wait_for(devices: Iterable[torch.device]) -> None:
    """Waits for this thread's stream on each."""
    for device in filter(is_asynchronous, set(devices)):
        torch.accelerator.current_stream(device).synchronize()


def is_plain_on_device(tensor: torch.Tensor) -> bool:
    """Whether one kernel can process it together with others."""
    return (not tensor.is_cpu and type(tensor) in (torch.Tensor, torch.nn.Parameter)
            and tensor.layout is torch.strided and tensor.numel() > 0)


def _groups(values: Iterable[Any]) -> list[list[int]]:
    """The positions of the tensors, in groups that a single kernel can process."""
    groups: dict[object, list[int]] = {}
    for position, value in enumerate(values):
        if isinstance(value, torch.Tensor):
            groups.setdefault((value.device, value.dtype), []).append(position)
    return list(groups.values())


def _replace_groups(values: Sequence[Any],
                    convert: Callable[[list[list[torch.Tensor]]], Iterable[Any]]) -> list[Any]:
    results, groups = list(values), _groups(values)
    if groups:
        for group, converted in zip(groups, convert([[values[at] for at in group]
                                                     for group in groups])):
            for at, result in zip(group, converted):
                results[at] = result
    return results


def numbers(values: Sequence[Any]) -> list[Any]:
    """Replaces each tensor, which has no dimensions, by its item(), with one wait."""
    return _replace_groups(values, lambda groups: [
        vector.tolist() for vector in download([torch.stack(group) for group in groups])])


def numbers_later(values: Sequence[Any]) -> Callable[[], list[Any]]:
    """Begins numbers(). The function returns them, and waits for no kernel that came later."""
    vectors = [download_later(torch.stack([values[at] for at in group]))
               for group in _groups(values)]
    return lambda: _replace_groups(values, lambda _: [vector().tolist() for vector in vectors])


def float_or_double(value: Any) -> Any:
    """Returns float(value), unless that would wait. A tensor of float64 then stands for it."""
    if isinstance(value, torch.Tensor):
        value = value.detach()
        if is_asynchronous(value.device):
            return value.reshape(()).to(torch.float64, copy=True)
    return float(value)


def samples(tensors: Sequence[torch.Tensor], count: int) -> list[list[float]]:
    """Returns up to `count` evenly spaced values of each tensor, with one wait."""
    views = [tensor.as_strided((min(count, size := tensor.numel()),),
                               (max(1, (size - 1) // (count - 1)),)) for tensor in tensors]
    return _replace_groups(views, lambda groups: [
        [part.tolist() for part in joined.split(list(map(len, group)))]
        for group, joined in zip(groups, download([torch.cat(group) for group in groups]))])


def map_joined(function: Callable[[torch.Tensor], torch.Tensor],
               tensors: Sequence[torch.Tensor]) -> list[torch.Tensor]:
    """Applies a function that treats each row on its own to all tensors, with few kernels."""
    return _replace_groups(tensors, lambda groups: [
        function(torch.cat(group)).split(list(map(len, group))) for group in groups])


def norms(tensors: Sequence[torch.Tensor | None], order: float) -> list[Any]:
    """Replaces each tensor by its vector norm. It does not wait."""
    return _replace_groups(tensors, lambda groups: [torch._foreach_norm(group, order)
                                                    for group in groups])


def largest_magnitudes(tensors: Sequence[torch.Tensor | None]) -> list[Any]:
    """Replaces each tensor by its abs().max(), which is NaN if any value is. It does not wait."""
    return norms(tensors, math.inf)
