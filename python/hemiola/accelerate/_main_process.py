"""Makes `if accelerator.is_main_process:` work like Run.once(), although the block has no end mark.

The first question opens a *section*. The writer gets True at once, and closes the section before
its next collective operation. The others wait for that and get False, unless the writer has failed:
its successor then gets True. Until that operation, every further question has the same answer.

Within a step nobody waits, because the nodes run different iterations, and local steps must not
wait for each other. A block that a failure interrupts there is noticed, but not repeated.
"""

from collections.abc import Callable

from .. import _core
from .._base.publish import follow_changes, versions_in_copy
from .._frameworks.collectives import Collectives
from .._runtime.exit import flush_output


class MainProcess:
    def __init__(self, collectives: Collectives) -> None:
        self._collectives = collectives
        self._run = collectives.run
        self.before_closing: Callable[[], None] = lambda: None  # called on the writer
        self._waits = True
        self._answer_in_section: bool | None = None
        self._files_before_section: dict[str, tuple[int, ...]] = {}
        self._has_asked_in_step = False  # in the last iteration, and without waiting
        self._answer_in_step = False  # if it has not asked, the one that it would have got
        self.has_failed_in_last_step = False  # of the last pass, after the script had asked

    def is_writer(self) -> bool:
        """Never waits. It is false while a new process repeats what the job has already done."""
        return self._run.is_writer and (not self._run._engine.is_open or self._run._has_state)

    def is_this_one(self) -> bool:
        if not (self._waits and self._run._engine.is_open):
            self._has_asked_in_step, self._answer_in_step = True, self.is_writer()
            return self._answer_in_step
        if self._answer_in_section is None:
            while not (writes := self.is_writer()) and not self._collectives.any(False):
                pass
            self._answer_in_section = writes
            self._files_before_section = versions_in_copy() if writes else {}
            _core.note_repeatable_work()
            self._run._engine.before_next_collective = self._close_section
        return self._answer_in_section

    def begin_iteration(self) -> None:
        self._waits = self._has_asked_in_step = False
        self._answer_in_step = self.is_writer()

    def meet(self) -> None:
        """A barrier. The nodes then run the same code, and so can wait, until the next step."""
        self._run.barrier()
        self._waits = True

    def end_pass(self) -> None:
        """A collective operation."""
        self.meet()
        asked, survived = self._collectives.sum([self._has_asked_in_step, self._answer_in_step])
        self.has_failed_in_last_step = asked > 0 and survived == 0

    def _close_section(self) -> None:
        has_written, self._answer_in_section = self._answer_in_section, None
        if has_written:
            self.before_closing()
            follow_changes(self._files_before_section)
            flush_output()
            self._collectives.any(True)
        self._run._random_state.advance()
