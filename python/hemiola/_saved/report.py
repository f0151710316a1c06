"""The report of a run as a Python object, and its display in notebooks.

A sandboxed frame keeps the page's scripts and styles apart from the notebook.
"""

import html
import os
from collections.abc import Iterable
from typing import Any

from .. import _core
from .._base.publish import open_atomically
from .._core import Error

FRAME_HEIGHT_PIXELS = 720


def _framed(page: str) -> str:
    return ('<iframe sandbox="allow-scripts" title="Hemiola report" style="width: 100%; '
            f'height: {FRAME_HEIGHT_PIXELS}px; border: 0; resize: vertical" '
            f'srcdoc="{html.escape(page)}"></iframe>')


def _paragraph(text: str) -> str:
    return f"<p>{html.escape(text)}</p>"


def notebook_html(name: str, folder: str) -> str:
    """The report of the run in `folder`, or else a sentence that says why there is none."""
    if not folder or not _core.has_record(folder):
        return _paragraph("This run has no record to show yet. The node that leads the job writes "
                          "one soon after training begins.")
    try:
        return _framed(_core.report_page([(name, folder)]))
    except Error as error:
        return _paragraph(f"This run cannot be shown: {error}")


class Report:
    """The report of a run, or a comparison of several. hemiola.report() makes it.

    A notebook displays it.

    Attributes:
        html: The page, which needs no other file and no network.
    """

    def __init__(self, names_and_folders: list[tuple[str, str]]) -> None:
        self._names = [name for name, _ in names_and_folders]
        self.html: str = _core.report_page(names_and_folders)

    def __repr__(self) -> str:
        return f"<Report of {', '.join(self._names)}>"

    def _repr_html_(self) -> str:
        return _framed(self.html)

    def save(self, path: str | os.PathLike) -> None:
        """Writes the page to a file or an fsspec URL."""
        with open_atomically(path) as file:
            file.write(self.html.encode())


def _name_and_folder(run: Any) -> tuple[str, str]:
    if isinstance(run, (str, os.PathLike)):
        path = os.path.expanduser(run)
        folder = path if _core.has_record(path) else _core.resolve_recorded_run(path)
        return folder, folder
    if not hasattr(run, "_name_and_folder"):
        raise Error("report() takes the name or folder of a run, a Run, a fitted estimator or a "
                    f"list of these, not a {type(run).__name__}")
    name, folder = run._name_and_folder()
    if not folder:
        raise Error("this process does not know the run's folder yet; call report() when training "
                    "has begun, or give it the folder")
    return name, folder


def report(runs: Any) -> Report:
    """Returns the report of a run as it is now, or the comparison of a list of runs.

    A run is given as a folder, as NAME/7, or as NAME for the newest run of that job. It may also be
    a Run, what its finish() returns, what hemiola.load() returns, or a fitted estimator.
    """
    is_one = isinstance(runs, str) or hasattr(runs, "_name_and_folder")
    listed = list(runs) if isinstance(runs, Iterable) and not is_one else [runs]
    if not listed:
        raise Error("report() needs at least one run, but the list is empty")
    return Report([_name_and_folder(run) for run in listed])
