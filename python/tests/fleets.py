"""Runs fleet_program.py on the machines of network.py, and checks what reaches the launcher."""

import json
import os
import secrets
import subprocess
import sys
from pathlib import Path

import fleet_program
import hemiola
import numpy as np
from conftest import COMMAND, wait_until
from jobs import TIMEOUT_S, events_in

PORT = 7000
# No second machine helps so small a model.
ENVIRONMENT = os.environ | {"OMP_NUM_THREADS": "1", "HEMIOLA_SETTINGS": "cluster.admit=all"}


def notes(name):
    return Path(name).read_text().split() if Path(name).exists() else []


def exit_codes(*processes):
    return [process.wait(TIMEOUT_S) for process in processes]


class Fleet:
    """A job whose launcher trains nothing. A machine's output is in the file NAME.log."""

    def __init__(self, home, mode="exact_steps", program=None):
        self.home, self.mode, self.run = home, mode, home.disk / "run"
        self.token = secrets.token_hex()
        self.launcher = None
        self._program = program or [sys.executable, fleet_program.__file__, mode, os.getcwd()]

    def start(self, machine, *words, token=None):
        with open(f"{machine.name}.log", "a") as log:
            return subprocess.Popen([*machine.enter, *COMMAND, *words], stdin=subprocess.DEVNULL,
                                    stdout=log, stderr=log,
                                    env=ENVIRONMENT | {"HEMIOLA_TOKEN": token or self.token})

    def launch(self, *options):
        self.launcher = self.start(self.home, "run", *options, "--out=run", "--events=events",
                                   "--verbose", *self._program)

    def listen(self, *options):
        self.launch(f"--listen={PORT}", "-n", "0", *options)

    def kill_launcher(self):
        self.launcher.kill()
        self.launcher.wait()
        self.launcher = None

    def join(self, machine, *options, token=None):
        return self.start(machine, "join", f"{self.home.address}:{PORT}", *options, *self._program,
                          token=token)

    def add(self, machine, *options):
        """Joins, and waits until the machine trains. The first one becomes the leader."""
        agent = self.join(machine, *options)
        self.wait_for_training(machine)
        return agent

    def run_script(self, machine, *script):
        """Runs another program on one machine, and returns both exit codes."""
        self._program = ["env", f"PYTHONPATH={Path(__file__).parent}", sys.executable, "-c",
                         *script]
        self.listen()
        return exit_codes(self.launcher, self.join(machine))

    def events(self, kind, **fields):
        return events_in(self.home.disk / "events", kind, **fields)

    def wait_until(self, condition):
        def holds():
            assert not self.launcher or self.launcher.poll() is None, "the launcher has ended"
            return condition()

        return wait_until(holds, TIMEOUT_S)

    def wait_for_training(self, *machines):
        goals = {name: len(notes(name)) + 3 for name in (f"epochs-{m.name}" for m in machines)}
        self.wait_until(lambda: all(len(notes(name)) >= goal for name, goal in goals.items()))

    def wait_for_news(self, *machines):
        """Also waits until the launcher hears of the training."""
        self.wait_for_training(*machines)
        known = len(self.events("epoch_finished"))
        self.wait_until(lambda: self.events("epoch_finished")[known:])

    def finish(self, *agents):
        """Checks the results, and returns what the job has survived."""
        Path("finish").touch()
        assert set(exit_codes(self.launcher, *agents)) == {0}
        epochs = notes("trained")[-1]
        if self.mode == "tables":
            counts = hemiola.load(self.run).table("counts").pull(np.arange(50))
            assert np.array_equal(counts.ravel(),
                                  int(epochs) * np.bincount(fleet_program.IDS, minlength=50))
        else:
            Path("solo").mkdir()
            subprocess.run([*self._program[:-1], ".", epochs], cwd="solo", env=ENVIRONMENT,
                           check=True, stdout=subprocess.DEVNULL)
            model = self.run / "files/model.safetensors"
            if self.home.name in notes("starts") and not model.exists():  # its own node saved it
                model = self.home.disk / model.name
            assert model.read_bytes() == Path("solo/model.safetensors").read_bytes()
        assert {"metrics.jsonl", "record.json", "report.html"} <= set(os.listdir(self.run))
        return json.loads((self.run / "summary.json").read_text()).get("survived")
