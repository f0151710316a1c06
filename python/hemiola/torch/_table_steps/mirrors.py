"""Keeps the dense part of a model on a device in step with the replica that the engine averages."""

import functools
from collections.abc import Callable
from typing import Any

import torch

from .._replica import Replica

# These are too frequent to copy the model for. They change the replica only after a failure.
_CALLS_WITHIN_A_STEP = ("pull", "push", "prefetch", "add", "draw")


class Mirrors:
    """Both sides may change, so `_agreed` holds the values at which they were last equal."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._agreed = [mirror.clone() for mirror in replica.mirrors]

    def around(self, call: Callable[..., Any]) -> Callable[..., Any]:
        """Decorates Engine.call()."""
        def mirrored_call(method: str, *arguments: Any) -> Any:
            if method.startswith(_CALLS_WITHIN_A_STEP):
                return call(method, *arguments)
            self.merge()
            if method == "once":
                arguments = (functools.partial(self._call_back, *arguments),)
            result = call(method, *arguments)
            if self._engine_has_changed():
                self._replica.read_mirrors()
                self._agree()
            return result
        return mirrored_call

    def _call_back(self, function: Callable[[], Any]) -> Any:
        self.merge()
        result = function()
        self.merge()
        return result

    def merge(self) -> None:
        """Gives each side the changes of the other."""
        mirrors = self._replica.mirrors
        averaged = [mirror.clone() for mirror in mirrors] if self._engine_has_changed() else []
        self._replica.write_mirrors()
        if averaged:
            for mirror, agreed, of_engine in zip(mirrors, self._agreed, averaged):
                mirror.sub_(agreed).add_(of_engine)
            self._replica.read_mirrors()
        self._agree()

    def _engine_has_changed(self) -> bool:
        return not all(map(torch.equal, self._replica.mirrors, self._agreed))

    def _agree(self) -> None:
        torch._foreach_copy_(self._agreed, self._replica.mirrors)
