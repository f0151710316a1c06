"""Gives the fake CUDA runtime its values, by running the CPU's kernels on the device's memory."""

import contextlib
import ctypes
import functools
import os
import warnings

import fake_cuda
import torch

_CPU = torch.device("cpu")
_CPU_KEY = torch._C.DispatchKeySet(torch._C.DispatchKey.CPU)

# PyTorch's own code for these launches no kernel.
_KEPT = {"empty", "empty_strided", "resize_", "set_", "is_set_to", "record_stream", "is_pinned",
         "_pin_memory", "_local_scalar_dense", "_fused_sdp_choice", "_efficientzerotensor",
         "as_strided", "view", "_reshape_alias", "unfold", "view_as_real", "view_as_complex",
         "_nested_view_from_buffer"}
# On a GPU these wait, because the host needs their result or its size.
_WAITING = {"equal", "nonzero", "masked_select", "_unique2", "unique_dim", "unique_consecutive",
            "bincount"}
_INDEXING = {"index", "index_put_", "_index_put_impl_"}  # their indices may be on the host
_IS_UNLIKE = os.environ["FAKE_CUDA_UNLIKE"] != "0"
_UNLIKE = os.environ["FAKE_CUDA_UNLIKE_KERNELS"].split(",") if _IS_UNLIKE else []

_runtime = fake_cuda.library()
_runtime.fake_cuda_launch.argtypes = [ctypes.c_int, ctypes.c_long]
_runtime.fake_cuda_write.argtypes = [ctypes.c_int, ctypes.c_long, ctypes.c_void_p, ctypes.c_size_t]
_libraries = []  # a library's kernels end with it


def _map(function, value):
    if isinstance(value, torch.Tensor):
        return function(value)
    if isinstance(value, (list, tuple)):
        return type(value)([_map(function, item) for item in value])
    return value


def _on_host(tensor):
    """A tensor of the CPU with the same memory."""
    storage = tensor.untyped_storage()
    alias = torch._C._construct_storage_from_data_pointer(storage.data_ptr(), _CPU,
                                                          storage.nbytes())
    return torch.empty(0, dtype=tensor.dtype, device=_CPU).set_(
        alias, tensor.storage_offset(), tensor.shape, tensor.stride())


def _launch(index):
    if error := _runtime.fake_cuda_launch(index, torch._C._cuda_getCurrentRawStream(index)):
        raise torch.AcceleratorError(f"CUDA error: {torch.cuda.CudaError(error)}")


def _note_write(tensor):
    if (index := tensor.get_device()) >= 0:
        _runtime.fake_cuda_write(index, torch._C._cuda_getCurrentRawStream(index),
                                 tensor.data_ptr(), tensor.numel() * tensor.element_size())


def _fill(tensor, values):
    _on_host(tensor).copy_(values)
    _note_write(tensor)
    return tensor


def _copy(target, source, non_blocking=False):
    if not isinstance(source, torch.Tensor):  # Python gets a wrapped number as a number
        return target.fill_(source)
    if target.device != source.device:  # PyTorch's own code calls cudaMemcpyAsync
        return torch.ops.aten.copy_.default.redispatch(_CPU_KEY, target, source, non_blocking)
    _launch(target.get_device())
    return _fill(target, _on_host(source))


@contextlib.contextmanager
def _drawing_from(generator):
    """Makes the CPU's random numbers a function of a CUDA generator's state, and advances that."""
    saved, offset = torch.get_rng_state(), generator.get_offset()
    generator.set_offset(offset + 4)
    torch.default_generator.manual_seed(hash((generator.initial_seed(), offset)))
    try:
        yield
    finally:
        torch.set_rng_state(saved)


def _with_half_to_float(softmax):
    return lambda x, dim, half_to_float: softmax(x.float() if half_to_float else x, dim, False)


def _with_input_dtype(backward):
    return lambda gradient, output, dim, dtype: backward(gradient, output, dim,
                                                         gradient.dtype).to(dtype)


# The CPU's kernels lack the conversions that autocast asks of these.
_WRAPPERS = {"_softmax": _with_half_to_float, "_softmax_backward_data": _with_input_dtype,
             "_log_softmax": _with_half_to_float, "_log_softmax_backward_data": _with_input_dtype}


class _Operands:
    """The tensors of one call, and their aliases on the host."""

    def __init__(self):
        self.devices = set()
        self.has_host_tensor = False  # other than a scalar
        self._aliases = {}  # by the id of the tensor
        self._tensors = {}  # by the id of the alias

    def alias(self, tensor):
        if id(tensor) not in self._aliases:
            if tensor.is_cuda:
                self.devices.add(tensor.device)
                # An output that is still empty must be able to grow.
                alias = (_on_host(tensor) if tensor.numel() else
                         torch.empty(tensor.shape, dtype=tensor.dtype, device=_CPU))
            else:
                self.has_host_tensor |= tensor.dim() > 0
                alias = tensor
            self._aliases[id(tensor)], self._tensors[id(alias)] = alias, tensor
        return self._aliases[id(tensor)]

    def write_back(self, tensor):
        alias = self._aliases[id(tensor)]
        if tensor.shape != alias.shape:
            _fill(tensor.resize_(alias.shape), alias)
        else:
            _note_write(tensor)

    def result(self, alias, device):
        if id(alias) in self._tensors:
            return self._tensors[id(alias)]
        return _fill(torch.empty_like(alias, device=device), alias)


class _Kernel:
    def __init__(self, full_name):
        self._namespace, _, rest = full_name.partition("::")
        self._name, _, overload = rest.partition(".")
        self._overloads = getattr(getattr(torch.ops, self._namespace), self._name)
        self._operator = self._compute = getattr(self._overloads, overload or "default")
        if not overload and self._name in _WRAPPERS:
            self._compute = _WRAPPERS[self._name](self._operator)
        self._is_random = torch.Tag.nondeterministic_seeded in self._operator.tags
        self._parameters = [parameter.name for parameter in self._operator._schema.arguments]
        self._is_tensor = [isinstance(parameter.type, torch.TensorType)
                           for parameter in self._operator._schema.arguments]
        self._written = [parameter.name for parameter in self._operator._schema.arguments
                         if parameter.alias_info and parameter.alias_info.is_write]

    def __call__(self, arguments, options):
        operands = _Operands()
        host_arguments = _map(operands.alias, arguments)
        host_options = {name: _map(operands.alias, value) for name, value in options.items()}
        if self._is_mixed(operands):
            if self._name.startswith("_foreach_"):  # PyTorch then takes one tensor after another
                return self._operator.redispatch(_CPU_KEY, *arguments, **options)
            raise RuntimeError(f"Expected all tensors to be on the same device in {self._operator}")
        device = host_options.pop("device", None) or operands.devices.pop()
        if device.index is None:
            device = torch.device("cuda", torch.cuda.current_device())
        _launch(device.index)
        if self._waits(arguments):
            torch.cuda.current_stream(device).synchronize()
        # Python gets a wrapped number as a number, which may need another overload.
        has_number = any(is_tensor and isinstance(value, (int, float))
                         for is_tensor, value in zip(self._is_tensor, arguments))
        compute = self._overloads if has_number else self._compute
        with self._randomness(host_options, device):
            result = compute(*host_arguments, **host_options)
        if self._name in _UNLIKE and result is not None:
            _map(functools.partial(_change_last_bits, device), result)
        given = dict(zip(self._parameters, arguments)) | options
        _map(operands.write_back, [given.get(name) for name in self._written])
        return _map(lambda alias: operands.result(alias, device), result)

    def _is_mixed(self, operands):
        # Other libraries pass managed memory as tensors of the CPU.
        may_use_host = self._name in _INDEXING or self._namespace != "aten"
        return len(operands.devices) > 1 or (operands.has_host_tensor and not may_use_host)

    def _waits(self, arguments):
        return self._name in _WAITING or (self._name == "index" and any(
            index is not None and index.dtype is torch.bool for index in arguments[1]))

    def _randomness(self, options, device):
        if not self._is_random:
            return contextlib.nullcontext()
        generator = options.get("generator") or torch.cuda.default_generators[device.index]
        if "generator" in options:
            options["generator"] = None
        return _drawing_from(generator)


def _change_last_bits(device, result):
    if result.is_floating_point():
        result.mul_(1 - fake_cuda.physical_device(device.index) * torch.finfo(result.dtype).eps / 2)


# A process uses few of the operators, and looking all of them up would take seconds.
_kernel_of = functools.cache(_Kernel)


def _run(full_name, /, *arguments, **options):
    return _kernel_of(full_name)(arguments, options)


def _hide_from_compiler(function):
    """Like torch.compiler.disable(), which would import the whole compiler."""
    frames = torch._C._dynamo.eval_frame
    skip = frames._FrameAction.SKIP
    frames.set_code_exec_strategy(function.__code__, frames._FrameExecStrategy(skip, skip))


def register(namespace):
    """Replaces the CUDA kernels of all operators in the namespace."""
    kernels = {name: functools.partial(_run, name)
               for name in torch._C._dispatch_get_registrations_for_dispatch_key("CUDA")
               if name.startswith(f"{namespace}::")
               and name.partition("::")[2].partition(".")[0] not in _KEPT}
    if namespace == "aten":
        kernels["aten::copy_"] = _copy
        _hide_from_compiler(_run)
        _hide_from_compiler(_copy)
        # These have no counterparts on the CPU.
        torch.backends.cudnn.enabled = False
        for attention in ("flash", "mem_efficient", "cudnn"):
            getattr(torch.backends.cuda, f"enable_{attention}_sdp")(False)
    _libraries.append(library := torch.library.Library(namespace, "IMPL"))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # that kernels are replaced
        for name, kernel in kernels.items():
            library.m.impl(name, "CUDA", kernel, False)  # library.impl() would look each one up
