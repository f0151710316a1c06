"""A stand-in accelerator, "sim", with two devices. PyTorch loads it as a plug-in (device_test.py).

Its tensors are plain tensors over host memory that is labelled with another device, and its kernels
are those of the CPU. It refuses mixed devices, and `counts` has its waits and its traffic.

Kernels run at once, but downloads do not. Their target holds garbage until somebody waits for them.
On another stream than the default one, it stays garbage unless that stream has waited for the last
write to the source.
"""

import collections
import contextlib
import ctypes
import itertools
import threading
import types

import torch
from torch.utils.backend_registration import _setup_privateuseone_for_python_backend

DEVICES = 2
counts = collections.Counter()
# Tests may change these. `delay` is called before a download on another stream completes.
behaviour = types.SimpleNamespace(free_bytes=1 << 40, delay=lambda: None)

_WAITING = {"_local_scalar_dense", "equal", "nonzero", "masked_select", "_unique2", "bincount"}
_TAKING_HOST_INDICES = {"index", "index_put_", "_index_put_impl_"}
_CPU = torch._C.DispatchKeySet(torch._C.DispatchKey.CPU)
_aten = torch.ops.aten
_library = torch.library.Library("aten", "IMPL")
_generator = torch.Generator()
_clock = itertools.count(1)
_blank = []  # a tensor of each device


class Event:
    def __init__(self, stream):
        self.stream, self.time = stream, next(_clock)

    def synchronize(self):
        counts["waits"] += 1
        downloads = self.stream.downloads
        while downloads and downloads[0][0] < self.time:
            downloads.popleft()[1]()


class Stream:
    def __init__(self, device=None):
        self.downloads = collections.deque()  # (time, the function that completes it)
        self.follows = 0  # the time up to which it comes after the default stream

    def is_capturing(self):
        return False

    def record_event(self):
        return Event(self)

    def wait_event(self, event):
        self.follows = max(self.follows, event.time)

    def synchronize(self):
        self.record_event().synchronize()


class _Current(threading.local):
    index = 0
    stream = Stream()


_current = _Current()


def _is_ours(tensor):
    return tensor.device.type == "sim"


def _map(function, value):
    if isinstance(value, (list, tuple)):
        return type(value)(_map(function, item) for item in value)
    return function(value) if isinstance(value, torch.Tensor) else value


def _host(tensor):
    if not _is_ours(tensor):
        return tensor
    return torch.empty(0, dtype=tensor.dtype).set_(
        tensor.untyped_storage().host, tensor.storage_offset(), tensor.shape, tensor.stride())


def _label(memory, device):
    storage = torch._C._construct_storage_from_data_pointer(memory.data_ptr(), device,
                                                            memory.nbytes())
    storage.host, storage.written = memory, next(_clock)
    return storage


def _make_blank(index):
    """Only DLPack lets Python make a tensor whose device has another index than 0."""
    capsule = torch.utils.dlpack.to_dlpack(torch.empty(16, dtype=torch.uint8))
    pointer_of = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
        ("PyCapsule_GetPointer", ctypes.pythonapi))
    extension_device, offset_of_device = 12, 8
    address = pointer_of(capsule, b"dltensor") + offset_of_device
    (ctypes.c_int32 * 2).from_address(address)[:] = [extension_device, index]
    return torch.from_dlpack(capsule)


def _wrap(host, index, into=None):
    tensor = _aten.view.dtype.redispatch(_CPU, _blank[index], host.dtype) if into is None else into
    _aten.set_.source_Storage_storage_offset.redispatch(
        _CPU, tensor, _label(host.untyped_storage(), tensor.device), host.storage_offset(),
        host.shape, host.stride())
    return tensor


def _pin(tensor):
    pinned = tensor.clone()
    pinned.untyped_storage().is_pinned_for_sim = True
    return pinned


def _download_later(target, source):
    stream, follows, values = _current.stream, _current.stream.follows, _host(source).clone()
    target.untyped_storage().fill_(0x7f)

    def complete():
        if stream is not _Current.stream:
            behaviour.delay()
            if source.untyped_storage().written > follows:
                return
        target.copy_(values)

    stream.downloads.append((next(_clock), complete))


def _copy(target, source, non_blocking=False):
    if _is_ours(target) != _is_ours(source):
        near = source if _is_ours(target) else target
        if near is target:
            counts["bytes_down"] += source.nbytes
        if not (non_blocking and hasattr(near.untyped_storage(), "is_pinned_for_sim")):
            _current.stream.synchronize()
        elif near is target:
            _download_later(target, source)
            return target
    _host(target).copy_(_host(source))
    _note_write(target)
    return target


def _note_write(tensor):
    tensor.untyped_storage().written = next(_clock)


def _to_copy(source, *, dtype=None, device=None, non_blocking=False, memory_format=None, **_):
    """PyTorch's own would ask for an allocator of pinned memory, which needs C++."""
    target = torch.empty_like(source, dtype=dtype, device=device, memory_format=memory_format)
    return _copy(_pin(target) if non_blocking and target.is_cpu else target, source, non_blocking)


@contextlib.contextmanager
def _own_generator():
    saved = torch.get_rng_state()
    torch.set_rng_state(_generator.get_state())
    yield
    _generator.set_state(torch.get_rng_state())
    torch.set_rng_state(saved)


def _kernel(operator, name):
    is_random = torch.Tag.nondeterministic_seeded in operator.tags

    def run(*arguments, **options):
        pairs, devices = {}, set()

        def unwrap(tensor):
            if _is_ours(tensor) or (tensor.dim() and name not in _TAKING_HOST_INDICES):
                devices.add(tensor.device)
            return pairs.setdefault(id(tensor), (tensor, _host(tensor)))[1]

        on_host = _map(unwrap, arguments)
        options = {key: _map(unwrap, value) for key, value in options.items()}
        if device := options.pop("device", None):
            devices = {device}
        if len(devices) > 1:
            raise RuntimeError(f"{operator} has tensors on several devices: {devices}")
        index = devices.pop().index
        index = _current.index if index is None else index
        if name in _WAITING or (name == "index" and any(
                mask is not None and mask.dtype is torch.bool for mask in arguments[1])):
            _current.stream.synchronize()
        with _own_generator() if is_random else contextlib.nullcontext():
            result = operator(*on_host, **options)
        if name.endswith("_"):
            _map(_note_write, arguments[0])
        for tensor, host in pairs.values():
            if tensor.shape != host.shape:  # an output was resized
                _wrap(host, index, into=tensor)
        known = {id(host): tensor for tensor, host in pairs.values()}
        return _map(lambda host: known[id(host)] if id(host) in known else _wrap(host, index),
                    result)

    return run


def _on_metadata(operator):
    return lambda *arguments, **options: operator.redispatch(_CPU, *arguments, **options)


def _register_kernels():
    has_kernel = torch._C._dispatch_has_kernel_for_dispatch_key
    for full_name in torch._C._dispatch_get_all_op_names():
        name, _, overload = full_name.removeprefix("aten::").partition(".")
        if (full_name.startswith("aten::") and name not in ("copy_", "_to_copy")
                and not has_kernel(full_name, "CompositeImplicitAutograd")
                and (has_kernel(full_name, "CPU") or name.startswith("_foreach_")
                     or name in ("convolution", "convolution_backward"))):
            operator = getattr(getattr(_aten, name), overload or "default")
            is_view = operator.is_view or name in ("set_", "is_set_to")
            _library.impl(operator, _on_metadata(operator) if is_view else _kernel(operator, name),
                          "PrivateUse1")
    _library.impl("copy_", _copy, "PrivateUse1")
    _library.impl("_to_copy", _to_copy, "PrivateUse1")
    # Without this, model.to() makes new parameters, and so unties tied weights.
    _library.impl("_has_compatible_shallow_copy_type", lambda *_: True, "PrivateUse1")


def _on_current_device(to):
    """The guard of a backend in Python cannot say which device is the current one."""
    return lambda tensor, *arguments, **options: to(
        tensor, *(f"sim:{_current.index}" if isinstance(argument, str) and argument == "sim"
                  else argument for argument in arguments), **options)


def install():
    def synchronize(device=None):
        _current.stream.synchronize()

    _setup_privateuseone_for_python_backend("sim", types.SimpleNamespace(
        is_available=lambda: True, is_initialized=lambda: True, _is_in_bad_fork=lambda: False,
        device_count=lambda: DEVICES, current_device=lambda: _current.index,
        device=lambda _: contextlib.nullcontext(), synchronize=synchronize,
        mem_get_info=lambda _: (behaviour.free_bytes, 1 << 40), empty_cache=lambda: None,
        manual_seed_all=_generator.manual_seed,
        get_rng_state=lambda device=0: _generator.get_state(),
        set_rng_state=lambda state, device=0: _generator.set_state(state),
        get_amp_supported_dtype=lambda: [torch.bfloat16, torch.float16]))
    _register_kernels()
    _blank.extend(map(_make_blank, range(DEVICES)))
    torch.autograd.set_multithreading_enabled(False)

    # A real backend provides the following in C++.
    vars(torch.accelerator).update(
        synchronize=synchronize, empty_cache=lambda: None,
        current_stream=lambda device=None: _current.stream,
        set_stream=lambda stream: setattr(_current, "stream", stream),
        current_device_index=lambda: _current.index,
        set_device_index=lambda index: setattr(_current, "index", index))
    torch.Stream = Stream
    torch.Tensor.pin_memory = _pin
    torch.Tensor.to = _on_current_device(torch.Tensor.to)
    clone = torch.UntypedStorage.clone
    torch.UntypedStorage.clone = lambda storage: (
        _label(storage.host.clone(), storage.device) if _is_ours(storage) else clone(storage))
