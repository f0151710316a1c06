"""Hugging Face's Trainer on unequal and unreliable machines, with the same result as on one.

    from hemiola.transformers import Trainer    # in place of: from transformers import Trainer
    trainer = hemiola.transformers.adapt(SFTTrainer)(model, ...)    # for a library's subclass

A batch of per_device_train_batch_size examples is a micro-batch, and gradient_accumulation_steps of
them are one step of the whole job, however many nodes it has. On a slow network, pass
scheme="diloco"; the result then does depend on the nodes. See docs/python/frameworks.md.
"""

from .._base.optional import import_optional
from .._frameworks import check_version

for _package in ("torch", "accelerate", "transformers"):
    import_optional(_package, "hemiola.transformers")
check_version("accelerate")
check_version("transformers")

from .._frameworks.environment import hide_launcher  # noqa: E402

hide_launcher()

from transformers import TrainingArguments  # noqa: E402

from .._frameworks.arguments import let_arguments_follow_writer  # noqa: E402
from ._adapt import adapt  # noqa: E402
from ._trainer import Trainer  # noqa: E402

let_arguments_follow_writer(TrainingArguments)

__all__ = ["Trainer", "adapt"]
