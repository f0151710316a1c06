"""Fixtures and helpers for the tests that run the built program."""

import contextlib
import json
import os
import pathlib
import secrets
import signal
import socket
import subprocess
import time

import pytest

ROOT = pathlib.Path(__file__).resolve().parent.parent


def pytest_addoption(parser):
    parser.addoption("--program", default=str(ROOT / "build" / "hemiola"),
                     help="the hemiola that is tested")


# Limits on elapsed time hold only on an idle machine, so only bench/time_limits.sh enforces them.
TIMED = bool(os.environ.get("HEMIOLA_TIMED"))


def time_limit(seconds):
    """`seconds` in a timed run, and otherwise a generous limit that only catches a hang."""
    return seconds if TIMED else max(seconds, 30)


SMALL_JOB = """
[data]
kind = "synthetic"
generator = "ratings"
examples = 60_000
users = 400
items = 300

[model]
kind = "mf"
dim = 4

[train]
epochs = 4
"""


# With these stalls, a run lasts about as long on a fast machine as on a slow one.
STALL_1MS = ["--stall-chance=1", "--stall=1ms"]
# Under `rotate` a node may end without rows, and then writes no shard.
EVERY_NODE_HAS_ROWS = ["sync.scheme=bsp", "sync.placement=static"]

# The option with which a run records its events for Hemiola.events().
EVENTS_FILE = "events.jsonl"
EVENTS = f"--events={EVENTS_FILE}"


class Hemiola:
    """Runs the hemiola program in a test's temporary folder."""

    def __init__(self, program, folder):
        self.program = program
        self.folder = folder
        self.job = self.write("job.toml", SMALL_JOB)

    def write(self, name, text):
        path = self.folder / name
        if isinstance(text, bytes):
            path.write_bytes(text)
        else:
            path.write_text(text)
        return str(path)

    def environment(self, more=None):
        # Variables that a launcher such as Slurm may have set must not reach the program.
        base = {k: v for k, v in os.environ.items() if k in ("PATH", "HOME", "LANG", "TERM")}
        return {**base, **(more or {})}

    def run(self, *args, env=None, timeout=120):
        return subprocess.run([self.program, *args], cwd=self.folder, text=True,
                              capture_output=True, timeout=timeout, env=self.environment(env))

    def start(self, *args, env=None, **kwargs):
        options = {"cwd": self.folder, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
                   **kwargs}
        return subprocess.Popen([self.program, *args], text=True, env=self.environment(env),
                                **options)

    def succeed(self, *args, **kwargs):
        done = self.run(*args, **kwargs)
        assert done.returncode == 0, done.stderr
        return done

    def train(self, *args, **kwargs):
        return self.succeed("train", self.job, *args, **kwargs)

    def run_folder(self, out="runs/job"):
        """The folder of the newest run in `out`, or `out` itself if --out put a run there."""
        folder = self.folder / out
        return folder / os.readlink(folder / "latest") if (folder / "latest").exists() else folder

    def summary(self, out="runs/job"):
        return json.loads((self.run_folder(out) / "summary.json").read_text())

    def epochs_done(self, out="runs/job"):
        history = self.run_folder(out) / "metrics.jsonl"
        return len(history.read_text().splitlines()) if history.exists() else 0

    def events(self, kind=None, file=EVENTS_FILE):
        """The events so far of the runs that were given EVENTS: all, or those of one kind."""
        path = self.folder / file
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        return [event for event in map(json.loads, lines) if kind in (None, event["event"])]

    def wait_for_event(self, run, kind, condition=lambda event: True, file=EVENTS_FILE):
        """Waits for an event of this kind that meets the condition. Fails if `run` exits first."""
        wait_until(lambda: any(map(condition, self.events(kind, file))), while_running=[run])

    def wait_for_nodes(self, run, file=EVENTS_FILE, **totals):
        """Waits for a membership with these totals, and then for an epoch that ends under it."""
        def has_trained():
            later = self.events(file=file)
            while later and not (later[0]["event"] == "nodes_changed" and
                                 totals.items() <= later[0].items()):
                later.pop(0)
            return any(event["event"] == "epoch_finished" for event in later)

        wait_until(has_trained, while_running=[run])

    def memberships(self, file=EVENTS_FILE):
        """The number of nodes after each change of the membership."""
        return [event["nodes"] for event in self.events("nodes_changed", file)]

    def run_with_events(self, command, *args, **kwargs):
        """Returns the finished process and its events. Earlier events are discarded."""
        (self.folder / EVENTS_FILE).unlink(missing_ok=True)
        return self.run(command, EVENTS, *args, **kwargs), self.events()

    def failure_codes(self, file=EVENTS_FILE):
        return {event["code"] for event in self.events("run_failed", file)}

    def agents(self):
        """The process ids of the agents that launchers have started in this folder."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                pid = int(process.name)
                if (os.getsid(pid) == pid and self.folder.samefile(process / "cwd")
                        and b"\0join\0-\0" in (process / "cmdline").read_bytes()):
                    found.append(pid)
        return found

    def nodes_on(self, host):
        """The processes of the nodes on a host, if the stand-in for ssh sets TEST_HOST."""
        return [node for agent in self.agents() for node in children(agent)
                if f"TEST_HOST={host}\0" in pathlib.Path(f"/proc/{agent}/environ").read_text()]

    def refused(self, *args, status=1, env=None, timeout=60):
        """Checks that the program exits with `status` and a one-line error, and returns it."""
        done = self.run(*args, env=env, timeout=timeout)
        assert done.returncode == status, (done.returncode, done.stdout, done.stderr)
        lines = done.stderr.strip().splitlines()
        assert len(lines) == 1 and lines[0].startswith("hemiola: "), done.stderr
        return lines[0].removeprefix("hemiola: ")


@pytest.fixture
def hemiola(request, tmp_path):
    program = pathlib.Path(request.config.getoption("--program")).resolve()
    if not program.exists():
        pytest.fail(f"{program} is not built; run scripts/build.sh hemiola")
    hemiola = Hemiola(str(program), tmp_path)
    yield hemiola
    for agent in hemiola.agents():  # they outlive a killed launcher
        with contextlib.suppress(ProcessLookupError):
            os.kill(agent, signal.SIGKILL)


def children(pid):
    """The live child processes of `pid`, oldest first, even if process ids have wrapped around."""
    found = []
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = stat.read_text().rpartition(")")[2].split()
        except OSError:
            continue
        if int(fields[1]) == pid and fields[0] != "Z":
            found.append(int(stat.parent.name))
    pid_max = int(pathlib.Path("/proc/sys/kernel/pid_max").read_text())
    return sorted(found, key=lambda child: (child - pid) % pid_max)


def _process_file(pid, name):
    """Empty if the process has exited."""
    try:
        return pathlib.Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def local_agent_of(launcher):
    """The process id of the agent that the launcher has forked, or None."""
    return next((child for child in children(launcher)
                 if _process_file(child, "comm") == b"hemiola-agent\n"), None)


def descendants(pid):
    """The live processes below `pid`. Parents precede their children."""
    found = children(pid)
    return found + [below for child in found for below in descendants(child)]


def nodes_of(pid):
    """The nodes of a built-in model, oldest first, below an agent or a launcher's own agent."""
    return [child for child in children(local_agent_of(pid) or pid)
            if b"node" in _process_file(child, "cmdline").split(b"\0")]


def kill_and_await_replacement(run, node):
    before = set(nodes_of(run.pid))
    os.kill(node, signal.SIGKILL)
    wait_until(lambda: set(nodes_of(run.pid)) - before, while_running=[run])


def alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def wait_until(condition, seconds=60, while_running=()):
    """Fails on a timeout, or if a process in `while_running` exits first."""
    deadline = time.monotonic() + seconds
    while not condition():
        for process in while_running:
            assert process.poll() is None, process.communicate()[1]
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.02)


def free_port():
    """Returns a free port whose successor is free too, because under torchrun the launcher listens
    at MASTER_PORT + 1. Both ports are below the system's range of ephemeral ports."""
    while True:
        port = 12000 + 2 * secrets.randbelow(8000)
        with socket.socket() as one, socket.socket() as other:
            try:
                one.bind(("127.0.0.1", port))
                other.bind(("127.0.0.1", port + 1))
            except OSError:
                continue
            return port


TOKEN = secrets.token_hex(16)


def task_environment(rank, tasks, port, host="127.0.0.1"):
    """What torchrun gives one of its tasks, and the job's token."""
    return {"RANK": str(rank), "WORLD_SIZE": str(tasks), "MASTER_ADDR": host,
            "MASTER_PORT": str(port), "HEMIOLA_TOKEN": TOKEN}


def kill_and_wait(process):
    if process.poll() is None:
        process.send_signal(signal.SIGKILL)
    process.communicate()
