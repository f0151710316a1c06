"""Emulates machines of unequal speeds by limiting processes with the CPU quotas of cgroups.

Unlike a sleep in the training loop, a quota also slows the optimizer and the communication. It is
harsher than a slow machine in one respect: a process that has used up its quota answers no message
until the next period. The period is therefore short.
"""

import contextlib
import os
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Self

PERIOD_US = 5000
CGROUPS = Path("/sys/fs/cgroup")


class Quotas:
    """One control group for each share of a core. Linux refuses less than 1 ms in a period."""

    def __init__(self, shares: Sequence[float], period_us: int = PERIOD_US) -> None:
        self._shares = shares
        self._period_us = period_us
        self._is_version_1 = (CGROUPS / "cpu/cpu.cfs_quota_us").exists()
        self._root = CGROUPS / "cpu" if self._is_version_1 else CGROUPS
        self._groups: list[Path] = []
        self._cores = sorted(os.sched_getaffinity(0))
        if len(self._cores) < 2 or not os.access(self._root, os.W_OK):
            raise RuntimeError(f"CPU quotas need two cores and the right to write to {self._root}")

    def __enter__(self) -> Self:
        for number, share in enumerate(self._shares):
            group = self._root / f"hemiola-bench-{os.getpid()}-{number}"
            group.mkdir()
            self._groups.append(group)
            period, quota = self._period_us, round(share * self._period_us)
            # The high weight keeps other processes from taking a part of the quota.
            settings = ({"cfs_period_us": period, "cfs_quota_us": quota, "shares": 20000}
                        if self._is_version_1 else {"max": f"{quota} {period}", "weight": 2000})
            for name, value in settings.items():
                (group / f"cpu.{name}").write_text(str(value))
        return self

    def __exit__(self, *_: object) -> None:
        for group in self._groups:
            # A process that is exiting cannot be moved, and stays in the group for a moment.
            while pids := (group / "cgroup.procs").read_text().split():
                with contextlib.suppress(ProcessLookupError):
                    (self._root / "cgroup.procs").write_text(pids[0])
                time.sleep(0.05)
            group.rmdir()

    def enter(self, number: int) -> None:
        """Puts this process, and those that it will start, under the n-th share."""
        (self._groups[number] / "cgroup.procs").write_text(str(os.getpid()))

    def assign(self, pids: Sequence[int]) -> None:
        """Gives the n-th process, with all its threads, the n-th share.

        The first has a core to itself, and the shares of the others must fit into a second core.
        """
        for number, (pid, group) in enumerate(zip(pids, self._groups, strict=True)):
            (group / "cgroup.procs").write_text(str(pid))
            for thread in os.listdir(f"/proc/{pid}/task"):
                with contextlib.suppress(ProcessLookupError):
                    os.sched_setaffinity(int(thread), {self._cores[min(number, 1)]})
