"""Decides whether a path from a checkpoint or from another node may be used.

A job keeps the folders of its first leader, because their names may contain the time or a version.
Apart from that, only the script chooses where files are read, written and deleted.
"""

import re
import warnings

ANY_NAME = "*"
_TIME = "[0-9](?:[-_:T]?[0-9]){3,}"  # or a date; shorter numbers tell users or experiments apart


def _expression(pattern: str) -> str:
    # In a URL, another number could mean another bucket or host.
    parts = [pattern] if "://" in pattern else re.split(_TIME, pattern)
    return _TIME.join(map(re.escape, parts)).replace(re.escape(ANY_NAME), "[^/.~][^/]*")


def may_adopt(path: str, *own: str) -> bool:
    """Whether `path` differs from one of `own` only in times and at ANY_NAME. Warns if not."""
    is_chain = "::" in path  # of fsspec's file systems
    if path in own or (not is_chain and any(re.fullmatch(_expression(one), path) for one in own)):
        return True
    warnings.warn(f"the job has used the path {path!r}, which is ignored because this script has "
                  f"{own[0]!r}; give all processes of a job the same paths", stacklevel=2)
    return False
