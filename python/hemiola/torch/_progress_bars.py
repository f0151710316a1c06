"""Leaves a job one progress bar: the script's own in the leader, or else Hemiola's."""

import sys

from .._runtime.run import Run


def _no_display(*_: object, **__: object) -> bool:
    return False


class ProgressBars:
    """Every process runs the script, and so opens its tqdm bars."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._has_begun = False
        self._shows_own = False

    def choose(self, steps_done: int) -> None:
        """Call it in every step, because a script may open a bar at any time."""
        opened = getattr(getattr(sys.modules.get("tqdm"), "tqdm", None), "_instances", ())
        bars = [bar for bar in list(opened) if not bar.disable and bar.display is not _no_display]
        has_missed_steps = steps_done > 0 and not self._has_begun  # its bars would never fill
        self._has_begun = True
        hides = has_missed_steps or not self._run._is_leader
        for bar in bars if hides else ():
            bar.clear()
            bar.leave, bar.display = False, _no_display  # a closed bar would not count either
        shows_own = hides or not bars
        if shows_own != self._shows_own:
            self._shows_own = shows_own
            self._run._engine.call("show_progress_bar", shows_own)

    def erase(self) -> None:
        if self._shows_own:
            self._run._engine.erase_progress_bar()
