"""The actor of Ray in which a node lives. _ray.py is its other end."""

import contextlib
import os
import queue
import shutil
import socket
import subprocess
import threading
import zlib
from pathlib import Path

import ray
from ray.exceptions import RayActorError

from ._program import PROGRAM
from ._ray_keeper import epoch_of, first_answer, frame_of, proposals_on, watch
from ._temp import own_folder

PIECE = 1 << 24  # bytes of a file that travel at once


def stamp(path):
    with contextlib.suppress(OSError):
        about = os.stat(path)
        return about.st_size, about.st_mtime_ns
    return None


def pieces_of(path):
    with open(path, "rb") as file:
        yield from iter(lambda: file.read(PIECE), b"")


def beside(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def pump(fd, take):
    """Hands on all that is read, then b""."""
    with contextlib.suppress(OSError):
        while data := os.read(fd, 1 << 16):
            take(data)
    take(b"")


@ray.remote(max_concurrency=8)
class HemiolaNode:
    """Has a folder and a process. Both go with it: their input closes, however it dies."""

    def __init__(self):
        os.chdir(own_folder())
        self.said, self.control = queue.Queue(), None
        self.port = socket.socket()  # kept from others until the node listens

    def place(self):
        self.port.bind(("", 0))
        return (ray.get_runtime_context().get_node_id(), ray.util.get_node_ip_address(),
                self.port.getsockname()[1])

    def link(self, name, path, known):
        """True if this machine sees the file, so that it need not be sent."""
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        sees = stamp(path) == known
        Path(name).symlink_to(path) if sees else Path(name).touch()
        return sees

    def link_checkpoint(self, name, folder, known):
        """As link(), for a whole folder: the files in a checkpoint must not be links themselves."""
        sees = stamp(Path(folder, "manifest.json")) == known
        if sees:
            Path(name).symlink_to(folder)
        return sees

    def append(self, name, data):
        with open(name, "ab") as file:
            file.write(data)

    def start(self, order, keepers):
        self.control, theirs = socket.socketpair()
        beside(self._serve_views, socket.create_server("views", family=socket.AF_UNIX), keepers)
        self.port.close()
        self.hear(len(order).to_bytes(4, "little"))  # the node expects the size to be there
        with theirs:
            process = subprocess.Popen(
                [PROGRAM, "node"], env={**os.environ, "HEMIOLA_CONTROL_FD": str(theirs.fileno())},
                pass_fds=[theirs.fileno()], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.hear(order)
        beside(self._watch, process)

    def _pump(self, channel, file):
        pump(file.fileno(), lambda data: self.said.put((channel, data)))

    def _serve_views(self, listener, keepers):
        connection, lock, told = listener.accept()[0], threading.Lock(), b""

        def tell(view):
            nonlocal told
            with lock:
                told = max(view, told, key=epoch_of)  # two threads tell, and views never go back
                connection.sendall(frame_of(told))
        beside(watch, keepers, tell)
        with contextlib.suppress(OSError, RayActorError):
            for proposal in proposals_on(connection):
                if other := first_answer([keeper.propose.remote(*proposal) for keeper in keepers]):
                    tell(other)

    def _watch(self, process):
        files = {"out": process.stdout, "err": process.stderr, "control": self.control}
        for thread in [beside(self._pump, *pair) for pair in files.items()]:
            thread.join()
        self.said.put(("ended", process.wait()))

    def hear(self, data):
        with contextlib.suppress(OSError):
            self.control.sendall(data) if data else self.control.shutdown(socket.SHUT_RDWR)

    def news(self):
        """Waits until the node says something."""
        return [self.said.get() for _ in range(max(1, self.said.qsize()))]

    def texts(self, patterns, known):
        """Stamp and content of the run's files whose stamps are not the known ones."""
        found = {}
        for pattern in patterns:
            with contextlib.suppress(FileNotFoundError):
                for path in sorted(Path("run").glob(pattern)):
                    if (now := stamp(path)) != known.get(name := str(path.relative_to("run"))):
                        found[name] = now, path.read_bytes()
        return found

    def hold(self, folder, files):
        """Keeps a manifest's files that are here for read(), since the node may replace them."""
        shutil.rmtree("held", ignore_errors=True)
        os.mkdir("held")
        for name in files:
            with contextlib.suppress(FileNotFoundError):
                os.link(Path("run", folder, name), Path("held", name))
        sums = dict.fromkeys(os.listdir("held"), 0)
        for name in sums:
            for piece in pieces_of(Path("held", name)):
                sums[name] = zlib.crc32(piece, sums[name])
        return [name for name in sums if sums[name] == files[name]["crc32"]]

    def read(self, name, at):
        with open(Path("held", name), "rb") as file:
            file.seek(at)
            return file.read(PIECE)
