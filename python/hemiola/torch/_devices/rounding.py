"""Describes what decides the last bits of this process's results, as far as that can be known."""

import os
import sys
import uuid

import numpy as np
import torch

_VARIABLES = ("ATEN_", "MKL_", "ONEDNN_", "DNNL_", "OPENBLAS_", "OMP_NUM_", "OMP_DYNAMIC", "NPY_",
              "CUBLAS", "CUDNN", "NVIDIA_TF32", "TORCH_ALLOW_TF32", "GLIBC_TUNABLES")
_THIS_PROCESS = uuid.uuid4()


def describe_rounding(device: torch.device) -> str:
    facts: list[object] = [
        sys.version_info[:2], os.confstr("CS_GNU_LIBC_VERSION"), np.__version__, torch.__version__,
        torch.get_num_threads(), torch.backends.cpu.get_cpu_capability(),
        torch.backends.mkldnn.enabled, device.type,
        sorted(item for item in os.environ.items() if item[0].startswith(_VARIABLES))]
    if name_of := getattr(torch.get_device_module(device.type), "get_device_name", None):
        facts.append(name_of(device.index))
    if device.type == "cuda" and torch.backends.cudnn.benchmark:
        facts.append(_THIS_PROCESS)  # each process chooses its kernels by timing them
    return repr(facts)
