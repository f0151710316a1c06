"""Hugging Face's Accelerate on unequal and unreliable machines, with the same result as on one.

    from hemiola.accelerate import Accelerator    # in place of: from accelerate import Accelerator

A batch of the DataLoader is a micro-batch, and gradient_accumulation_steps of them are one step of
the whole job, however many nodes it has. Loop over Accelerator.epochs(), and take the number of the
step from Accelerator.steps_done. See docs/python/accelerate.md.
"""

from .._base.optional import import_optional
from .._frameworks import check_version

for _package in ("torch", "accelerate"):
    import_optional(_package, "hemiola.accelerate")
check_version("accelerate")

from .._frameworks.environment import hide_launcher  # noqa: E402

hide_launcher()

from ._accelerator import Accelerator  # noqa: E402

__all__ = ["Accelerator"]
