"""A temporary folder that is deleted when this process and its forks have ended in any way."""

import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

_folders: dict = {}  # by the system's temporary folder, which may change


def own_folder():
    place = tempfile.gettempdir()
    if not os.path.isdir(_folders.get(place, "")):
        folder = tempfile.mkdtemp(prefix="hemiola_")
        ended, _never_closed = os.pipe()
        # A shell waits until all processes have closed the pipe. Its second `rm` removes whatever
        # a terminating job has written in the meantime.
        sweep = 'trap "" TERM HUP; exec 3<&0; (read _ <&3; rm -rf "$0"; sleep 1; rm -rf "$0") &'
        subprocess.run(["/bin/sh", "-c", sweep, folder], stdin=ended, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, cwd="/", start_new_session=True, check=False)
        os.close(ended)
        _folders[place] = folder
    return _folders[place]


@contextlib.contextmanager
def scratch(name):
    with tempfile.TemporaryDirectory(prefix="data_", dir=own_folder()) as folder:
        yield Path(folder, name)
