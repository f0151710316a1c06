"""Leaves a job one progress bar: the script's own in the leader, or else Hemiola's."""

import sys

from .._runtime.run import Run


class ProgressBars:
    """Every process runs the script, and so opens its tqdm bars."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._has_begun = False
        self._shows_own = False

    def choose(self, steps_done: int) -> None:
        """Call it in every step, because a script may open a bar at any time."""
        opened = getattr(getattr(sys.modules.get("tqdm"), "tqdm", None), "_instances", ())
        bars = [bar for bar in list(opened) if not bar.disable]
        has_missed_steps = steps_done > 0 and not self._has_begun  # its bars would never fill
        self._has_begun = True
        if bars and (has_missed_steps or not self._run.is_leader):
            while bars:
                bar = bars.pop()
                bar.leave = False
                bar.close()
        if self._shows_own != (not bars):
            self._shows_own = not bars
            self._run._engine.call("show_progress_bar", self._shows_own)

    def erase(self) -> None:
        if self._shows_own:
            self._run._engine.erase_progress_bar()
