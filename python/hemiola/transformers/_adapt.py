"""Puts Hemiola's Trainer between a library's subclass and Hugging Face's Trainer."""

import functools
from collections.abc import Mapping
from typing import Any

import transformers

from .._core import Error
from ._trainer import Trainer


@functools.cache
def adapt(trainer_class: type) -> Any:
    """Returns a subclass of transformers.Trainer as if it were derived from Hemiola's Trainer.

        trainer = hemiola.transformers.adapt(SFTTrainer)(model, ...)

    The new class also takes Trainer's arguments `scheme`, `compress` and `join_options`.
    """
    if not (isinstance(trainer_class, type) and issubclass(trainer_class, transformers.Trainer)):
        raise Error(f"adapt() takes a subclass of transformers.Trainer, not {trainer_class!r}; "
                    "write adapt(SFTTrainer)(model, ...)")
    if trainer_class is transformers.Trainer:
        return Trainer
    if issubclass(trainer_class, Trainer):
        return trainer_class

    class Adapted(trainer_class, Trainer):  # type: ignore[misc, valid-type]
        def __init__(self, *arguments: Any, scheme: str = "exact", compress: str | None = None,
                     join_options: Mapping[str, Any] | None = None, **options: Any) -> None:
            super().__init__(*arguments, **options)
            self._join_options = {"scheme": scheme, "compress": compress, **(join_options or {})}

    Adapted.__name__ = Adapted.__qualname__ = trainer_class.__name__
    return Adapted
