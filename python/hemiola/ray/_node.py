"""The Ray actor that runs one node's process, and relays its control messages and output."""

import concurrent.futures
import contextlib
import os
import queue
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import zlib
from pathlib import Path
from typing import NamedTuple

import ray
from ray.exceptions import RayActorError

from .. import _core
from .._base.program import PROGRAM, killed_with_parent
from .._base.temp import process_temp_folder
from ._membership import generation_of, first_result, frame_of, read_proposals, watch

CHUNK = 1 << 24  # bytes of a file that are transferred in one call
DRAIN_TIMEOUT_S = 5  # for reading what a process that has ended has left in its pipes
BUILT_IN_NODE: tuple[list[str], str, dict[str, str]] = [PROGRAM, "node"], ".", {}


class PrivateFile(NamedTuple):
    """An argument of a user program's command that stands for a file in the actor's folder."""

    name: str


def file_version(path):
    with contextlib.suppress(OSError):
        status = os.stat(path)
        return status.st_size, status.st_mtime_ns
    return None


def chunks_of(path):
    with open(path, "rb") as file:
        yield from iter(lambda: file.read(CHUNK), b"")


def in_thread(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def read_until_eof(fd, on_data):
    """Calls on_data with everything that is read, and with b"" at the end."""
    with contextlib.suppress(OSError):
        while data := os.read(fd, 1 << 16):
            on_data(data)
    on_data(b"")


def fifo(path):
    """Returns (reader, writer). The reader sees no end of file while this writer is open."""
    os.mkfifo(path)
    writer = open(path, "r+b", buffering=0)  # unlike "wb", this does not wait for a reader
    return open(path, "rb", buffering=0), writer


@ray.remote(max_concurrency=8)
class HemiolaNode:
    """Owns a temporary folder and a process, both of which are removed when the actor ends."""

    def __init__(self):
        self.ray_working_dir = os.getcwd()  # the job's working_dir, if it has one
        os.chdir(process_temp_folder())
        self.messages, self.control = queue.Queue(), None
        self.port = socket.socket()  # reserves a port until the node listens on it

    def place(self):
        """Ray's id of this machine, its address, the node's port, and the private folder."""
        self.port.bind(("", 0))
        return (ray.get_runtime_context().get_node_id(), ray.util.get_node_ip_address(),
                self.port.getsockname()[1], os.getcwd())

    def link(self, name, path, known):
        """Links to `path` if it has the version `known` here. Returns False if it must be sent."""
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        is_visible = file_version(path) == known
        Path(name).symlink_to(path) if is_visible else Path(name).touch()
        return is_visible

    def link_checkpoint(self, name, folder, known):
        """Like link(), but links the folder, because the files in a checkpoint may not be links."""
        is_visible = file_version(Path(folder, "manifest.json")) == known
        if is_visible:
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).symlink_to(folder)
        return is_visible

    def link_target(self, name):
        return os.readlink(name) if os.path.islink(name) else None

    def create(self, name):
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).touch()

    def remove_checkpoint(self, name):
        os.unlink(name) if os.path.islink(name) else shutil.rmtree(name, ignore_errors=True)

    def version_of(self, name):
        return file_version(name)

    def append(self, name, data):
        with open(name, "ab") as file:
            file.write(data)

    def start(self, startup, stores, program=None):
        """`program` is a user program's (command, working directory, environment variables)."""
        self.control, child_end = socket.socketpair()
        listener = socket.create_server("membership", family=socket.AF_UNIX)
        in_thread(self._serve_membership, listener, stores)
        self.port.close()
        self.send_control(len(startup).to_bytes(4, "little"))  # must be there when the node starts
        command, folder, variables = self._adapted(*program) if program else BUILT_IN_NODE
        started = concurrent.futures.Future()
        in_thread(self._run, command, folder, variables, child_end, started)
        started.result()
        self.send_control(startup)

    def _adapted(self, command, folder, variables):
        """The user program with this machine's Python and paths."""
        if re.fullmatch(r"python[\d.]*", Path(command[0]).name) and (
                "/" not in command[0] or not os.path.exists(Path(folder, command[0]))):
            command = [sys.executable, *command[1:]]
        command = [os.path.abspath(word.name) if isinstance(word, PrivateFile) else word
                   for word in command]
        # Ray has made the driver's modules and those of the job's runtime_env importable here.
        paths = {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
        return (command, folder if os.path.isdir(folder) else self.ray_working_dir,
                variables | (paths if command[0] == sys.executable else {}))

    def _run(self, command, folder, variables, control, started):
        """Starts the process, which is tied to this thread, and relays it until it has ended."""
        try:
            events, events_writer = fifo("events")
            notes = _core.WorkNotes()
            fds = {"HEMIOLA_CONTROL_FD": control.fileno(), "HEMIOLA_WORK_FD": notes.fd}
            with control:
                process = subprocess.Popen(
                    killed_with_parent(command), cwd=folder, pass_fds=list(fds.values()),
                    process_group=0,
                    env={**os.environ, **variables, **{name: str(fd) for name, fd in fds.items()}},
                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        except OSError as error:
            started.set_exception(error)
            return
        started.set_result(None)
        files = {"out": process.stdout, "err": process.stderr, "control": self.control,
                 "events": events}
        relays = [in_thread(self._relay_channel, *pair) for pair in files.items()]
        status = process.wait()
        with contextlib.suppress(OSError):  # its children would keep the files open
            os.killpg(process.pid, signal.SIGKILL)
        events_writer.close()
        # A child that has left the process group may keep the pipes open for as long as it likes.
        deadline = time.monotonic() + DRAIN_TIMEOUT_S
        for thread in relays:
            thread.join(max(0.0, deadline - time.monotonic()))
        self.messages.put(("control", notes.report()))
        self.messages.put(("ended", status))

    def _relay_channel(self, channel, file):
        read_until_eof(file.fileno(), lambda data: self.messages.put((channel, data)))

    def _serve_membership(self, listener, stores):
        connection, lock, newest = listener.accept()[0], threading.Lock(), b""

        def notify(membership):
            nonlocal newest
            with lock:
                # Two threads call this, and the node must never see the generation decrease.
                newest = max(membership, newest, key=generation_of)
                connection.sendall(frame_of(newest))
        in_thread(watch, stores, notify)
        with contextlib.suppress(OSError, RayActorError):
            for proposal in read_proposals(connection):
                if other := first_result([store.propose.remote(*proposal) for store in stores]):
                    notify(other)

    def send_control(self, data):
        """Sends bytes on the node's control connection. Empty data closes it."""
        with contextlib.suppress(OSError):
            self.control.sendall(data) if data else self.control.shutdown(socket.SHUT_RDWR)

    def next_messages(self):
        """Waits for output, reports or the end of the node. Returns (channel, data) pairs."""
        return [self.messages.get() for _ in range(max(1, self.messages.qsize()))]

    def changed_files(self, patterns, known):
        """Returns (version, content) by name for the run's files whose version is not `known`."""
        found = {}
        for pattern in patterns:
            with contextlib.suppress(FileNotFoundError):
                for path in sorted(Path("run").glob(pattern)):
                    now, name = file_version(path), str(path.relative_to("run"))
                    if now != known.get(name):
                        found[name] = now, path.read_bytes()
        return found

    def hold(self, folder, files):
        """Hard-links the local files of a manifest for read(), because the node may replace them.

        Returns the names of those whose checksum is right.
        """
        shutil.rmtree("held", ignore_errors=True)
        os.mkdir("held")
        for name in files:
            with contextlib.suppress(FileNotFoundError):
                os.link(Path("run", folder, name), Path("held", name))
        checksums = dict.fromkeys(os.listdir("held"), 0)
        for name in checksums:
            for chunk in chunks_of(Path("held", name)):
                checksums[name] = zlib.crc32(chunk, checksums[name])
        return [name for name in checksums if checksums[name] == files[name]["crc32"]]

    def content(self, name):
        return Path(name).read_bytes() if os.path.exists(name) else None

    def read(self, name, at):
        with open(Path("held", name), "rb") as file:
            file.seek(at)
            return file.read(CHUNK)
