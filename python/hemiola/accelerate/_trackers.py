"""Starts Accelerate's trackers in the main process, and continues their runs in its successors."""

from collections.abc import Callable
from typing import Any

from .._frameworks.collectives import Collectives
from .._runtime.trackers import continuing, open_runs


class Trackers:
    """Before the job is joined, no process knows whether it leads, so their start is put off.

    Attributes:
        start: Starts the trackers in this process, and stores the configuration that it is given.
            It is None if there is nothing to start any more.
        early_logs: The calls of log() from before join().
    """

    def __init__(self) -> None:
        self.start: Callable[[dict[str, Any] | None], None] | None = None
        self.configuration: dict[str, Any] | None = None
        self.early_logs: list[Callable[[], None]] = []
        self._runs: dict[str, str] = {}

    def join(self, collectives: Collectives) -> None:
        def begin_runs() -> dict[str, str]:
            self._start_once(self.configuration)
            while self.early_logs:
                self.early_logs.pop(0)()
            return open_runs()

        self._runs = collectives.from_writer(begin_runs)

    def take_over(self) -> None:
        self._start_once(None)

    def _start_once(self, configuration: dict[str, Any] | None) -> None:
        start, self.start = self.start, None
        if start:
            with continuing(self._runs):
                start(configuration)
