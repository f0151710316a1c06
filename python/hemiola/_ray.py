"""Runs the nodes of a job in actors of Ray.

The usual launcher runs here, beside the driver, whose death would end the actors anyway. It makes
the secret and decides what starts again. But each process that it starts only stands in for a node.
The Broker asks Ray for an actor, and passes bytes between both. Other actors keep the membership.
"""

import contextlib
import os
import re
import secrets
import select
import shlex
import signal
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

import ray
from ray.exceptions import RayActorError, RayError
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

from . import _core
from ._core import Error
from ._program import PROGRAM
from ._ray_files import Collector, send_inputs
from ._ray_keeper import HemiolaKeeper, forget, watch
from ._ray_node import HemiolaNode, beside, pump
from ._temp import own_folder

PATIENCE_S = 600  # for room at the start: an autoscaler needs minutes


class Unwanted(Exception):
    """The launcher has no use for this node any more."""


def workers_for(order):
    """The free CPUs in equal shares that fit on the machines."""
    if order.names("cluster.workers"):
        return int(order.setting("cluster.workers"))
    nodes = int(order.setting("cluster.nodes"))
    free = [int(has.get("CPU", 0))
            for has in ray._private.state.available_resources_per_node().values()]
    return max((share for share in range(1, max(free, default=0) + 1)
                if sum(cpus // share for cpus in free) >= nodes), default=1)


class Node:
    """One life of a node, between its stand-in and its actor."""

    def __init__(self, broker, stand_in):
        self.broker, self.stand_in = broker, stand_in
        self.fds = dict(zip(("control", "out", "err"), socket.recv_fds(stand_in, 1, 3)[1]))
        self.actor = self.order = self.machine = self.address = None
        self.runs = self.warned = False

    def live(self):
        try:
            status = self.run()
        except (RayActorError, Unwanted):
            status = -signal.SIGKILL
        except Exception as error:  # the launcher prints it as the node's reason
            self.write("control", _core.failure_report(f"Ray: {error}"))
            status = 1
        self.runs = False
        # Who has left a machine that will go counts as lost, so that it starts again elsewhere.
        lost = status < 0 or (self.warned and status == _core.left_status)
        if self.actor and (lost or status == _core.left_status or self.address is None):
            ray.kill(self.actor)
            self.actor = None
        with contextlib.suppress(OSError), self.stand_in:
            self.stand_in.sendall(b"" if lost else bytes([status]))
            self.stand_in.shutdown(socket.SHUT_RDWR)
        for fd in self.fds.values():
            os.close(fd)

    def run(self):
        if len(self.fds) < 3:
            raise Unwanted
        control = socket.socket(fileno=os.dup(self.fds["control"]))
        size = int.from_bytes(control.recv(4, socket.MSG_WAITALL), "little")
        self.order = order = _core.read_order(control.recv(size, socket.MSG_WAITALL))
        workers = self.broker.enrol(self)
        self.actor = HemiolaNode.options(num_cpus=workers, scheduling_strategy="SPREAD").remote()
        placed = self.actor.place.remote()
        self.wait(lambda: ray.wait([placed], timeout=0)[0], f"an actor of num_cpus={workers}")
        self.machine, host, port = ray.get(placed)
        settings = send_inputs(self.actor, order) | {"cluster.workers": str(workers)}
        if order.names("data.cache") and order.setting("data.cache"):
            settings["data.cache"] = "packed"
        if shared := order.setting("checkpoint.dir"):
            settings["checkpoint.dir"] = os.path.abspath(shared)
        else:
            for last in self.broker.collector.checkpoints()[-1:]:  # so that numbers go on
                ray.get(self.actor.link.remote(f"run/checkpoints/{last.name}/.there", "", ()))
        self.address = f"tcp:{host}:{port}"
        self.wait(lambda: self.broker.rendezvous(order))
        place = {"listen": f"tcp:0.0.0.0:{port}", "host": host, "out": "run", "views": "views",
                 "resume": "resume", "rendezvous": self.broker.rendezvous(order)}
        keepers = self.broker.keepers_for(order)
        ray.get(self.actor.start.remote(order.moved(place, settings), keepers))
        self.runs = True
        beside(self.forward, control)
        status = self.relay()
        self.broker.collect()
        return status

    def wait(self, is_there, need=None):
        begun, said = time.monotonic(), False
        while not is_there():
            if select.select([self.stand_in, self.fds["control"]], [], [], 0.05)[0]:
                raise Unwanted
            waited = time.monotonic() - begun if need else 0
            if waited > PATIENCE_S and not self.order.later:
                raise Error(f"no room for node {self.order.node}, which needs {need}; ask for "
                            "fewer nodes or workers")
            if waited > 15 and not said:
                print(f"hemiola: node {self.order.node} waits for {need}", file=sys.stderr)
                said = True

    def relay(self):
        reports = b""
        while True:
            for channel, data in ray.get(self.actor.news.remote()):
                if channel == "ended":
                    return data if data < 0 else _core.reported_status(reports, data)
                if channel == "control":
                    reports += data
                    self.write(channel, data)
                    continue
                # What a node says of its folder, as it holds for the one here.
                data = re.sub(rb".*; copy them together\n", b"", data)
                self.write(channel, data.replace(b" run/", os.fsencode(f" {self.order.out}/")))

    def write(self, channel, data):
        with contextlib.suppress(OSError):
            while data:
                data = data[os.write(self.fds[channel], data):]

    def tell(self, data):
        if actor := self.actor:
            with contextlib.suppress(RayActorError):
                ray.get(actor.hear.remote(data))

    def forward(self, connection):
        with connection:
            pump(connection.fileno(), lambda data: self.runs and self.tell(data))

    def heed(self, going):
        if self.runs and not self.warned and self.machine in going:
            self.warned = True
            self.write("err", f"hemiola: Ray takes the machine of node {self.order.node} away; the "
                              "node leaves and starts again elsewhere\n".encode())
            self.tell(b"p")


class Broker:
    """While it is entered, `hemiola train` with its `words` has the nodes run on Ray."""

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(dir=own_folder())
        address, program = f"{self.folder.name}/broker", Path(self.folder.name, "node")
        script = Path(__file__).with_name("_ray_stand_in.py")
        stand_in = [sys.executable, "-IS", str(script), address]
        program.write_text(f'#!/bin/sh\n[ "$1" = node ] || exec {shlex.quote(PROGRAM)} "$@"\n'
                           f'exec {shlex.join(stand_in)} "$HEMIOLA_CONTROL_FD"\n')
        program.chmod(0o700)
        self.words = ["--node-program", str(program)]
        self.listener = socket.create_server(address, family=socket.AF_UNIX)
        self.lock, self.over = threading.Lock(), threading.Event()
        self.nodes, self.collector, self.workers = [], None, 0
        self.name, self.keepers = f"hemiola/{secrets.token_hex(8)}", {}  # by attempt
        self.threads = [beside(self.accept), beside(self.each_second, self.collect),
                        beside(self.each_second, self.heed_notices)]
        return self

    def __exit__(self, failure, *_):
        self.over.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        try:
            if not failure:
                self.collect()
        finally:
            for actor in filter(None, [node.actor for node in self.nodes]):
                ray.kill(actor)
            keepers = sum(self.keepers.values(), [])
            with contextlib.suppress(RayError):
                ray.get([keeper.close.remote() for keeper in keepers], timeout=5)
                ray.get([keeper.newer.remote(0) for keeper in keepers], timeout=5)  # the last call
            for keeper in keepers:
                ray.kill(keeper)
            for thread in self.threads:
                thread.join()
            forget(self.name)
            self.listener.close()
            self.folder.cleanup()
        if not failure and self.collector and self.collector.knows_nothing:
            raise Error("a machine went away with its part of the last model; train again, or "
                        "--resume")

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                node = Node(self, self.listener.accept()[0])
                self.threads.append(beside(node.live))

    def enrol(self, node):
        """Ends the actor of the node's last life. Returns the number of workers."""
        with self.lock:
            for old in self.nodes:
                if old.order.node == node.order.node and (actor := old.actor):
                    ray.kill(actor)
            self.nodes.append(node)
            self.collector = self.collector or Collector(node.order)
            self.workers = self.workers or workers_for(node.order)
        return self.workers

    def keepers_for(self, order):
        """They begin on two machines of nodes, which are known to have Hemiola."""
        def show_launcher(view):
            with contextlib.suppress(OSError):
                Path(f"{order.views}.draft").write_bytes(view)
                os.replace(f"{order.views}.draft", f"{order.views}.view")

        def keeper_on(machine):
            near = NodeAffinitySchedulingStrategy(machine, soft=True)
            return HemiolaKeeper.options(scheduling_strategy=near).remote(
                f"{self.name}/{len(self.keepers)}")
        with self.lock:
            if order.views and order.attempt not in self.keepers:
                machines = list({node.machine for node in self.nodes if node.machine})
                self.keepers[order.attempt] = keepers = [keeper_on(m) for m in machines[:2]]
                ray.get([keeper.newer.remote(-1) for keeper in keepers])
                beside(watch, keepers, show_launcher)
            return self.keepers.get(order.attempt)

    def rendezvous(self, order):
        """Where node 0 listens, once all have a place and their data."""
        ready = {node.order.node: node.address for node in self.nodes
                 if node.address and node.order.attempt == order.attempt}
        return ready.get(0) if len(ready) >= int(order.setting("cluster.nodes")) else None

    def each_second(self, work):
        while not self.over.wait(1):
            with contextlib.suppress(OSError):  # a full disk is named by the last collect()
                work()

    def collect(self):
        if self.collector:
            self.collector.collect([a for node in self.nodes if node.address and (a := node.actor)])

    def heed_notices(self):
        going = ray._private.state.state.get_draining_nodes()
        for node in self.nodes:
            node.heed(going)
