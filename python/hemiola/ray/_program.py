"""A user program that runs as the nodes of a job on Ray.

It starts in the driver's working directory if the machine has that, and otherwise in the actor's.
"""

import os
import threading

import ray

from ._files import send
from ._node import PrivateFile

RESULT = PrivateFile("result")  # a file that a node may leave for the driver


class UserProgram:
    """`files` maps each PrivateFile in the command to the local file that it is a copy of."""

    def __init__(self, command, files=None, actor_options=None):
        self.command, self.files = command, files or {}
        # The thread count must be the same on all nodes, because rounding depends on it.
        self.threads = os.environ.get("OMP_NUM_THREADS", "1")
        cpus = int(self.threads) if self.threads.isdigit() else 1
        self.actor_options = {"num_cpus": cpus} | (actor_options or {})
        self.lock = threading.Lock()
        self.result = None  # the content of RESULT

    def send_files(self, actor):
        for private, path in self.files.items():
            send(actor, path, private.name)

    def start_for(self, startup):
        """The argument of HemiolaNode.start()."""
        variables = {name: text for name, text in startup.environment.items()
                     if not name.startswith("MASTER_")}  # that address is the driver's
        # An actor sees only the GPUs that Ray has reserved for it.
        variables |= {"LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "1", "OMP_NUM_THREADS": self.threads,
                      "PYTHONUNBUFFERED": "1"}
        return self.command, os.getcwd(), variables

    def fetch_result(self, actor, startup):
        """Prefers the result of a node that has taken part in the job from the start."""
        with self.lock:
            if RESULT in self.command and (self.result is None or not startup.joins_later):
                self.result = ray.get(actor.content.remote(RESULT.name)) or self.result
