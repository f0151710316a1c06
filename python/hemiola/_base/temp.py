"""A temporary folder that is deleted after this process and its forks exit or are killed."""

import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

_folders: dict = {}  # keyed by the system's temporary folder, which may change


def process_temp_folder():
    parent = tempfile.gettempdir()
    if not os.path.isdir(_folders.get(parent, "")):
        folder = tempfile.mkdtemp(prefix="hemiola_")
        read_end, _never_closed = os.pipe()
        # A background shell deletes the folder when all processes have closed the pipe's write end.
        # Its second `rm` removes whatever a terminating job has written in the meantime.
        script = 'trap "" TERM HUP; exec 3<&0; (read _ <&3; rm -rf "$0"; sleep 1; rm -rf "$0") &'
        subprocess.run(["/bin/sh", "-c", script, folder], stdin=read_end, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, cwd="/", start_new_session=True, check=False)
        os.close(read_end)
        _folders[parent] = folder
    return _folders[parent]


@contextlib.contextmanager
def temporary_path(name):
    with tempfile.TemporaryDirectory(prefix="data_", dir=process_temp_folder()) as folder:
        yield Path(folder, name)
