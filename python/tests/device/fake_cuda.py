"""Runs the real torch.cuda of PyTorch's CUDA wheel on a machine without a GPU.

    python fake_cuda.py ARGUMENT...        such as: -m hemiola run -n gpu python train.py

The library in runtime/ replaces CUDA, and fake_kernels.py computes the values on the CPU. PyTorch's
allocators, streams, events, generators, copies and autograd threads are the real ones, and so are
the branches for CUDA in other libraries. runtime/streams.h says which missing waits it exposes. It
cannot show a GPU's numerics or speed, Triton, cuDNN, NCCL or CUDA graphs.

Kernels take no time, but work() does, and so do copies if `bus_gbps` is set. Waits, queries and the
times of events follow that. Each process has the time of its GPUs to itself.

A test starts processes with environment(). The other functions are for those processes.
"""

import ctypes
import functools
import hashlib
import importlib.util
import os
import subprocess
import sys
import tempfile
from pathlib import Path

_FOLDER = Path(__file__).resolve().parent
_ROOT = _FOLDER.parents[2]
_MOST_GPUS = 16

# Each is passed on as FAKE_CUDA_NAME.
_SETTINGS = {
    "devices": 2,
    "mb": 24000,  # of memory on each GPU
    "values": 1,  # with 0 nothing is computed, and `launches` counts PyTorch's own kernels
    "bus_gbps": 0,  # whole GB/s in each direction between the host and a GPU; 0 is unlimited
    "unlike": 0,  # with 1 each GPU has another name, and other last bits in `unlike_kernels`
    "unlike_kernels": "mm,addmm,bmm",
    "lost": "lost_gpus",  # the file of lose_device(), from the process's working directory
}


def _fields(*names, length=None):
    return [(name, ctypes.c_long * length if length else ctypes.c_long) for name in names]


class Counters(ctypes.Structure):
    """What one process has done, and the faults that it may set for itself."""

    _fields_ = [
        *_fields(
            "launches",
            "waits",  # calls that synchronize a device, a stream or an event
            "waits_of_program",  # those of the main thread and of autograd's threads
            # How often these threads have waited for all that was enqueued on a default stream,
            # also in a copy or by freeing memory. It does not depend on how long the work takes.
            "drains"),
        # The host memory that cudaHostAlloc and cudaHostRegister now hold.
        *_fields("pinned_bytes", "registered_bytes"),
        # The bytes that were copied. Registered memory counts as pinned.
        *_fields("down_pinned", "down_pageable", "up_pinned", "up_pageable", "between"),
        # By physical GPU. The bytes include those that PyTorch has cached.
        *_fields("has_context", "used", "peak", length=_MOST_GPUS),
        *_fields(
            "error",  # a sticky error, such as 719
            "hangs",  # waits last as long as this is set
            "registration_error",  # cudaHostRegister fails with this, which is not sticky
            "download_delay_us",  # of a wait for a download on another than the default stream
            "download_error",  # such a wait makes this the sticky error
            # For benchmarks without values. Only pageable memory is really copied, no missing wait
            # is exposed, and all numbers in a download of up to 16 KB are finite and positive.
            "skips_dma",
            "skipped_s",  # the GPUs' clock is this far ahead, so adding to it ends long work
        )]


def _headers():
    """The folders with CUDA's headers. Only Triton has some that the runtime's include."""
    packages = Path(importlib.util.find_spec("torch").origin).parents[1]
    return [path.parent for pattern in ("nvidia/*", "triton/backends/nvidia")
            for path in packages.glob(f"{pattern}/include/driver_types.h")]


def why_unavailable():
    """Returns an empty string if the fake runtime can be used. It does not import PyTorch."""
    torch = importlib.util.find_spec("torch")
    if not (torch and Path(torch.origin).with_name("lib").joinpath("libtorch_cuda.so").exists()):
        return "the fake CUDA runtime needs a CUDA build of PyTorch"
    return "" if _headers() else "the fake CUDA runtime needs the headers in NVIDIA's wheels"


def _build_into(folder):
    # Exported templates would replace those of every other library.
    (exports := folder / "exports").write_text("{ global: cu*; __cuda*; fake_cuda_*; local: *; };")
    subprocess.run([os.environ.get("CXX", "c++"), "-std=c++23", "-Wall", "-shared", "-fPIC",
                    f"-Wl,-soname,libcuda.so.1,--version-script={exports}", f"-I{_ROOT}",
                    *(f"-isystem{path}" for path in _headers()), _FOLDER / "runtime/runtime.cc",
                    "-o", folder / "libcuda.so.1"], check=True)
    # `import torch` calls install(), as it loads a vendor's package.
    (plug_in := folder / "fake_cuda-1.dist-info").mkdir()
    (plug_in / "METADATA").write_text("Name: fake_cuda\nVersion: 1\n")
    (plug_in / "entry_points.txt").write_text("[torch.backends]\nfake_cuda = fake_cuda:install\n")


@functools.cache
def _built():
    """The folder with the library. Of several processes that build it, the first one wins."""
    inputs = [Path(__file__), *sorted(_FOLDER.glob("runtime/*")), _headers()[0] / "driver_types.h"]
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in inputs)).hexdigest()
    folder = _ROOT / "build/fake_cuda" / digest[:16]
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
            (draft := Path(scratch, "draft")).mkdir()
            _build_into(draft)
            try:
                draft.rename(folder)
            except OSError:
                if not folder.exists():
                    raise
    return folder


def environment(**settings):
    """All variables for a process on the fake runtime. `settings` are those of _SETTINGS."""
    if unknown := settings.keys() - _SETTINGS.keys():
        raise TypeError(f"unknown settings {sorted(unknown)}; there are {list(_SETTINGS)}")
    paths = [_built(), _FOLDER, *filter(None, [os.environ.get("PYTHONPATH")])]
    return os.environ | {
        "LD_PRELOAD": str(_built() / "libcuda.so.1"),
        "PYTHONPATH": os.pathsep.join(map(str, paths)),
        "OMP_NUM_THREADS": "1",
        # These keep PyTorch and transformers from compiling or fetching kernels.
        "TORCH_DISABLE_NATIVE_JIT": "1", "USE_HUB_KERNELS": "NO", "HF_HUB_OFFLINE": "1",
    } | {f"FAKE_CUDA_{name.upper()}": str(int(value) if isinstance(value, bool) else value)
         for name, value in (_SETTINGS | settings).items()}


@functools.cache
def library():
    return ctypes.CDLL("libcuda.so.1")


def counters():
    return Counters.in_dll(library(), "fake_cuda_counters")


def work(seconds):
    """Occupies the current stream like a kernel that takes this long, but counts no launch."""
    import torch
    stream = torch.cuda.current_stream()
    library().fake_cuda_work(stream.device_index, ctypes.c_long(stream.cuda_stream),
                             ctypes.c_long(round(seconds * 1e9)))


def physical_device(index=0):
    """The GPU that this process calls cuda:INDEX. The number is also the first byte of its UUID."""
    return library().fake_cuda_physical_device(index)


def lose_device(gpu):
    """Hides a physical GPU from the processes that have not yet used CUDA."""
    with open(os.environ.get("FAKE_CUDA_LOST", _SETTINGS["lost"]), "a") as file:
        print(gpu, file=file)


def install(namespace="aten"):
    """PyTorch calls this. Call it again after importing a library with operators of its own."""
    if os.environ["FAKE_CUDA_VALUES"] != "0":
        import fake_kernels
        fake_kernels.register(namespace)


if __name__ == "__main__":
    given = {name: value for name, value in os.environ.items() if name.startswith("FAKE_CUDA_")}
    os.execve(sys.executable, [sys.executable, *sys.argv[1:]], environment() | given)
