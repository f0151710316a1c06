"""The iterable of Run.epochs()."""

import dis
import inspect
import sys
from collections.abc import Callable, Generator
from types import FrameType

from .engine import Engine


def is_at_break(frame: FrameType | None) -> bool:
    """Whether the caller of a generator is dropping its `for` loop's iterator, which cannot raise.

    If this misses a break, the checkpoint merely waits for the script's next call.
    """
    # Generators in between may be those of a progress bar.
    while frame and (frame.f_code.co_flags & inspect.CO_GENERATOR
                     or frame.f_code is Engine.break_out_of.__code__):
        frame = frame.f_back
    return frame is not None and (
        dis.opname[frame.f_code.co_code[frame.f_lasti]] in ("POP_TOP", "POP_ITER"))


def noticing_break[T](engine: Engine, loop: Generator[T]) -> Generator[T]:
    try:
        for item in loop:  # noqa: UP028 (`yield from` would close the loop before we can look)
            yield item
    except GeneratorExit:
        if is_at_break(sys._getframe()):
            engine.break_out_of(loop)
        raise
    finally:
        loop.close()


class Epochs:
    """Only the `for` statement owns the generator, so a `break` closes it at once.

    A generator that a variable or a progress bar refers to would stay open.
    """

    def __init__(self, engine: Engine, loop: Callable[[int | None], Generator[int]],
                 count: int | None) -> None:
        self._engine, self._loop, self._count = engine, loop, count

    def __len__(self) -> int:
        if self._count is None:
            raise TypeError("epochs() without a count has no length")
        return self._count

    def __iter__(self) -> Generator[int]:
        return noticing_break(self._engine, self._loop(self._count))
