"""Adapts a program that knows nothing of Hemiola, in the processes of a job.

The agent's sitecustomize.py (hemiola/agent/python_hook.cc) imports this module just before a
framework. Tools import frameworks in processes that never train, so nothing here takes the node's
place. A program that imports an adapter itself, or has joined, is left alone.
"""

import functools
import importlib.abc
import os
import sys
from collections.abc import Callable
from types import ModuleType
from typing import Any

_LINES_OF_PLAIN_LOOP = """
    run = hemiola.torch.join(model, optimizer)
    for step in run.loader(dataset, batch_size=256, micro_batch_size=16):
        for batch in step:
            ...    # up to loss.backward()
        optimizer.step()"""
_LINES_OF_ACCELERATE = """
    from hemiola.accelerate import Accelerator
    for epoch in accelerator.epochs(epochs):"""

_adapters_of_hook: set[str] = set()  # that the program has not imported itself


def _has_place() -> bool:
    place = sys.modules.get("hemiola._runtime.place")
    return bool(place and place.is_taken())


def _may_adapt(adapter: str) -> bool:
    if adapter not in sys.modules and not _has_place():
        _adapters_of_hook.add(adapter)
    return adapter in _adapters_of_hook


def _patch_accelerate(module: ModuleType) -> None:
    """With LOCAL_RANK it would start a process group."""
    initialise = module.PartialState.__init__

    @functools.wraps(initialise)
    def alone(*arguments: Any, **options: Any) -> None:
        from ._frameworks.environment import hiding_launcher
        with hiding_launcher():
            initialise(*arguments, **options)

    module.PartialState.__init__ = alone


def _patch_arguments(module: ModuleType) -> None:
    from ._frameworks.arguments import let_arguments_follow_writer
    let_arguments_follow_writer(module.TrainingArguments)


def _patch_transformers(module: ModuleType) -> None:
    @functools.wraps(module.Trainer.__init__)  # argument parsers read the signature of the class
    def new(cls: type, *_: Any, **__: Any) -> Any:  # Python then calls the __init__() of the result
        if _may_adapt("hemiola.transformers"):
            from .transformers import adapt
            cls = adapt(cls)
        return object.__new__(cls)

    module.Trainer.__new__ = staticmethod(new)


def _patch_lightning(module: ModuleType) -> None:
    initialise = module.Trainer.__init__

    @functools.wraps(initialise)
    def with_strategy(*arguments: Any, **options: Any) -> None:
        if _may_adapt("hemiola.lightning"):
            from . import _frameworks
            _frameworks.package_of_lightning = module.__name__.partition(".")[0]
            from .lightning._unchanged import adapt_options
            options = adapt_options(options)
        initialise(*arguments, **options)

    module.Trainer.__init__ = with_strategy


def _watch_optimizers(module: ModuleType) -> None:
    @functools.cache
    def warn() -> None:
        lines = _LINES_OF_ACCELERATE if _has_accelerator() else _LINES_OF_PLAIN_LOOP
        print("hemiola: warning: the program trains without having joined the job, so each node "
              f"has a model of its own; unless it joins later, its loop needs these lines:{lines}",
              file=sys.stderr, flush=True)

    def on_step(*_: object) -> None:
        if not _has_place():
            warn()

    if os.environ.get("HEMIOLA_NODE") == "0" and "HEMIOLA_CONTROL_FD" in os.environ:
        module.register_optimizer_step_post_hook(on_step)


def _has_accelerator() -> bool:
    state = sys.modules.get("accelerate.state")
    return bool(state and state.AcceleratorState._shared_state)


_PATCHES: dict[str, Callable[[ModuleType], None]] = {
    "accelerate.state": _patch_accelerate,
    "transformers.training_args": _patch_arguments,
    "transformers.trainer": _patch_transformers,
    "lightning.pytorch.trainer.trainer": _patch_lightning,
    "pytorch_lightning.trainer.trainer": _patch_lightning,
    "torch.optim.optimizer": _watch_optimizers}


class _Patcher(importlib.abc.MetaPathFinder):
    """Patches a module right after its import. Other finders decide where it is."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name not in _PATCHES:
            return None
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in sys.meta_path
                                  if finder is not self and hasattr(finder, "find_spec"))), None)
        if spec and spec.loader:
            execute = spec.loader.exec_module

            def execute_and_patch(module: ModuleType) -> None:
                execute(module)
                if module.__name__ == name:  # a loader may serve several modules
                    _PATCHES[name](module)

            spec.loader.exec_module = execute_and_patch  # type: ignore[method-assign]
        return spec


sys.meta_path.insert(0, _Patcher())
