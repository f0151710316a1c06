"""Runs the nodes of a job in Ray actors.

The ordinary supervisor runs on the Ray driver's machine, which adds no point of failure because the
actors end with the driver anyway. The Broker relays bytes between its stand-ins and the actors:

    supervisor -- stand-in -- Broker -- HemiolaNode actor -- `hemiola node`, or a user program
"""

import contextlib
import json
import os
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

from .. import _core
from .._base.program import PROGRAM
from .._base.temp import process_temp_folder
from .._core import Error
from ._files import RESUMED_CHECKPOINT, Collector, send_inputs
from ._membership import HemiolaMembershipStore, delete_memberships, watch
from ._node import HemiolaNode, in_thread, read_until_eof

PLACEMENT_TIMEOUT_S = 600  # for the first nodes; an autoscaler needs minutes
NO_OUTCOME = -1  # the node still runs, was killed, or is a program that does not use Hemiola


class Cancelled(Exception):
    """The supervisor no longer needs this node."""


def workers_for(startup):
    """The workers per node: the setting, or else the most that the free CPUs allow on all nodes."""
    if startup.is_set("cluster.workers"):
        return int(startup.setting("cluster.workers"))
    nodes = int(startup.setting("cluster.nodes"))
    free = [int(resources.get("CPU", 0))
            for resources in ray._private.state.available_resources_per_node().values()]
    return max((workers for workers in range(1, max(free, default=0) + 1)
                if sum(cpus // workers for cpus in free) >= nodes), default=1)


class Node:
    """One process of a node: the connection between its stand-in and its actor."""

    def __init__(self, broker, stand_in):
        self.broker, self.stand_in = broker, stand_in
        self.fds = dict(zip(("control", "out", "err"), socket.recv_fds(stand_in, 1, 3)[1]))
        self.actor = self.startup = self.machine = self.address = None
        self.running = self.preempted = False
        self.folder = ""  # the prefix by which the node's process reaches the actor's folder
        self.has_left = False  # whether the node has left the job gracefully
        self.outcome = NO_OUTCOME  # the exit status that the node's engine has reported
        self.holds_resumed_checkpoint = False  # whether the actor may have RESUMED_CHECKPOINT
        self.checkpoint_at_start = None  # the driver's newest checkpoint when the node started

    def serve(self):
        try:
            status = self.run()
        except (RayActorError, Cancelled):
            status = -signal.SIGKILL
        except Exception as error:  # the supervisor prints it as the node's reason
            self.write("control", _core.failure_report(f"Ray: {error}"))
            status = 1
        self.running = False
        # A node that has left a draining machine counts as lost, so that it is restarted elsewhere.
        lost = status < 0 or (self.preempted and self.has_left)
        if self.actor and (lost or self.has_left or self.address is None):
            ray.kill(self.actor)
            self.actor = None
        with contextlib.suppress(OSError), self.stand_in:
            if status < 0 and status != -signal.SIGKILL:
                self.stand_in.sendall(bytes([128 - status]))  # a crash, as a shell reports it
            elif not lost:
                self.stand_in.sendall(bytes([status]))
            self.stand_in.shutdown(socket.SHUT_RDWR)
        for fd in self.fds.values():
            os.close(fd)

    def run(self):
        if len(self.fds) < 3:
            raise Cancelled
        control = socket.socket(fileno=os.dup(self.fds["control"]))
        size = int.from_bytes(control.recv(4, socket.MSG_WAITALL), "little")
        self.startup = startup = _core.read_startup_message(control.recv(size, socket.MSG_WAITALL))
        workers = self.broker.register(self)
        program = self.broker.program
        options = {"num_cpus": workers, "scheduling_strategy": "SPREAD"}
        options |= program.actor_options if program else {}
        self.actor = HemiolaNode.options(**options).remote()
        placed = self.actor.place.remote()
        self.wait(lambda: ray.wait([placed], timeout=0)[0], f"an actor of {options}")
        self.machine, host, port, folder = ray.get(placed)
        settings = send_inputs(self.actor, startup, is_built_in=not program)
        if startup.resume:
            self.broker.collector.send_model_manifest(self.actor)
        if program:
            program.send_files(self.actor)
            self.folder = f"{folder}/"  # a user program has a different working directory
        else:
            settings["cluster.workers"] = str(workers)
            if startup.is_set("data.cache") and startup.setting("data.cache"):
                settings["data.cache"] = "cache"
        if shared := startup.setting("checkpoint.dir"):
            settings["checkpoint.dir"] = os.path.abspath(shared)
        else:
            # A placeholder for the newest checkpoint makes the node continue the numbering.
            for last in self.broker.collector.checkpoints()[-1:]:
                ray.get(self.actor.link.remote(f"run/checkpoints/{last.name}/.there", "", ()))
        self.address = f"tcp:{host}:{port}"
        rendezvous = self.wait(lambda: self.broker.rendezvous(startup))
        place = {"listen": f"tcp:0.0.0.0:{port}", "host": host, "out": f"{self.folder}run",
                 "resume": self.folder + RESUMED_CHECKPOINT,
                 "store_socket": f"{self.folder}membership",
                 "events_file": f"{self.folder}events", "rendezvous": rendezvous}
        self.open_events_file()
        self.checkpoint_at_start = self.broker.collector.newest_checkpoint()
        self.holds_resumed_checkpoint = bool(startup.resume)
        stores = self.broker.stores_for(startup)
        ray.get(self.actor.start.remote(startup.for_actor(place, settings), stores,
                                        program and program.start_for(startup)))
        self.running = True
        in_thread(self.forward, control)
        status = self.relay()
        self.broker.collect()
        # A program may catch the exception by which it leaves the job, and return a partial result.
        if program and status == 0 and self.outcome in (0, NO_OUTCOME):
            program.fetch_result(self.actor, startup)
        return status

    def open_events_file(self):
        """Does nothing if the job has no such file, or if it is a FIFO whose reader has gone."""
        with contextlib.suppress(OSError):
            fd = os.open(self.startup.events_file, os.O_WRONLY | os.O_APPEND | os.O_NONBLOCK)
            os.set_blocking(fd, True)
            self.fds["events"] = fd

    def wait(self, poll, need=None):
        """Returns the first true poll(). `need` names what is awaited, and enables the timeout."""
        start_time, announced = time.monotonic(), False
        while not (result := poll()):
            if select.select([self.stand_in, self.fds["control"]], [], [], 0.05)[0]:
                raise Cancelled
            waited = time.monotonic() - start_time if need else 0
            if waited > PLACEMENT_TIMEOUT_S and not self.startup.joins_later:
                raise Error(f"Ray has no free resources for node {self.startup.node}, which needs "
                            f"{need}; ask for fewer nodes or workers")
            if waited > 15 and not announced:
                print(f"hemiola: node {self.startup.node} waits for {need}", file=sys.stderr)
                announced = True
        return result

    def relay(self):
        reports = partial_line = b""
        while True:
            for channel, data in ray.get(self.actor.next_messages.remote()):
                if channel == "ended":
                    status = data if data < 0 or self.outcome == NO_OUTCOME else self.outcome
                    self.has_left = status == _core.left_status
                    # A user program's own exit code is passed on.
                    return data if self.broker.program else status
                if channel == "control":
                    reports += data
                    self.outcome = _core.reported_status(reports, NO_OUTCOME)
                    self.write(channel, data)
                elif channel == "events":
                    *lines, partial_line = (partial_line + data).split(b"\n")
                    for line in lines if channel in self.fds else ():
                        self.write(channel, self.event_for_driver(line))
                else:
                    self.write(channel, os.fsencode(self.text_for_driver(os.fsdecode(data))))

    def text_for_driver(self, text):
        return text.replace(f" {self.folder}run/", f" {self.startup.out}/")

    def event_for_driver(self, line):
        """The event as a whole line, with the driver's paths in place of the node's own."""
        event, node_folder = json.loads(os.fsdecode(line)), f"{self.folder}run"
        for field in event.keys() & {"folder", "path"}:
            if (path := Path(event[field])).is_relative_to(node_folder):
                event[field] = str(Path(self.startup.out, path.relative_to(node_folder)))
        if event.get("resumed_from"):
            event["resumed_from"] = self.startup.resume
        if "text" in event:
            event["text"] = self.text_for_driver(event["text"])
        return json.dumps(event, separators=(",", ":")).encode() + b"\n"

    def write(self, channel, data):
        with contextlib.suppress(OSError):
            while data:
                data = data[os.write(self.fds[channel], data):]

    def send_control(self, data):
        if actor := self.actor:
            with contextlib.suppress(RayActorError):
                ray.get(actor.send_control.remote(data))

    def forward(self, connection):
        with connection:
            read_until_eof(connection.fileno(),
                           lambda data: self.running and self.send_control(data))

    def drop_outdated_checkpoint(self, newest):
        """Removes the checkpoint from which the job has resumed, once the driver has a newer one.

        The node would otherwise restore lost rows from it. Without it, the job is restarted from
        the newer one.
        """
        is_outdated = self.holds_resumed_checkpoint and newest != self.checkpoint_at_start
        if is_outdated and (actor := self.actor):
            self.holds_resumed_checkpoint = False
            actor.remove_checkpoint.remote(RESUMED_CHECKPOINT)

    def leave_if_draining(self, draining):
        if self.running and not self.preempted and self.machine in draining:
            self.preempted = True
            self.write("err", f"hemiola: Ray is draining the machine of node {self.startup.node}; "
                              "the node leaves, and restarts elsewhere if others carry on the "
                              "job\n".encode())
            self.send_control(b"p")  # preemption (hemiola/net/leave_requests.h)


class Broker:
    """A context in which `hemiola train` runs on Ray if its command ends with `self.arguments`.

    With a UserProgram (_program.py) it is for `hemiola run`, which must get `self.arguments` as
    the program to run.
    """

    def __init__(self, program=None):
        self.program = program

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(dir=process_temp_folder())
        address, program = f"{self.folder.name}/broker", Path(self.folder.name, "node")
        script = Path(__file__).with_name("_stand_in.py")
        stand_in = [sys.executable, "-IS", str(script), address]
        program.write_text(f'#!/bin/sh\n[ "$1" = node ] || exec {shlex.quote(PROGRAM)} "$@"\n'
                           f'exec {shlex.join(stand_in)} "$HEMIOLA_CONTROL_FD"\n')
        program.chmod(0o700)
        self.arguments = ([str(program), "node"] if self.program
                          else ["--node-program", str(program)])
        self.listener = socket.create_server(address, family=socket.AF_UNIX)
        self.lock, self.closing = threading.Lock(), threading.Event()
        self.nodes, self.collector, self.workers = [], None, 0
        self.name, self.stores = f"hemiola/{secrets.token_hex(8)}", {}  # the stores by attempt
        self.threads = [in_thread(self.accept), in_thread(self.every_second, self.collect),
                        in_thread(self.every_second, self.check_draining)]
        return self

    def __exit__(self, failure, *_):
        self.closing.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        try:
            if not failure:
                self.collect()
        finally:
            for actor in filter(None, [node.actor for node in self.nodes]):
                ray.kill(actor)
            stores = sum(self.stores.values(), [])
            with contextlib.suppress(RayError):
                ray.get([store.close.remote() for store in stores], timeout=5)
                ray.get([store.newer.remote(0) for store in stores], timeout=5)  # the last call
            for store in stores:
                ray.kill(store)
            for thread in self.threads:
                thread.join()
            delete_memberships(self.name)
            self.listener.close()
            self.folder.cleanup()
        if not failure and self.lacks_results():
            raise Error("a machine was lost before its part of the job's results was fetched; "
                        "train again, or use --resume")

    def lacks_results(self):
        """Whether the model is incomplete, or the job has finished without a fetched summary.

        The leader writes the summary after the model, so the model was seen if the summary was.
        """
        if not self.collector:
            return False
        if self.collector.is_model_incomplete:
            return True
        return not self.collector.has_summary and any(node.outcome == 0 for node in self.nodes)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                node = Node(self, self.listener.accept()[0])
                self.threads.append(in_thread(node.serve))

    def register(self, node):
        """Kills the actor of the node's previous process. Returns the number of workers."""
        startup = node.startup
        # Until the job has begun, the nodes know only the first address of node 0. If that changes,
        # all of them are killed, and the supervisor starts the job again.
        moves_rendezvous = startup.node == 0 and startup.joins_later and startup.precedes_job
        with self.lock:
            for old in self.nodes:
                if (moves_rendezvous or old.startup.node == startup.node) and (actor := old.actor):
                    ray.kill(actor)
            self.nodes.append(node)
            self.collector = self.collector or Collector(startup)
            self.workers = self.workers or (1 if self.program else workers_for(startup))
        return self.workers

    def stores_for(self, startup):
        """The membership stores of this attempt, started on machines known to have Hemiola.

        An attempt lasts until the whole job is restarted.
        """
        def write_for_supervisor(membership):
            with contextlib.suppress(OSError):
                Path(f"{startup.store_socket}.draft").write_bytes(membership)
                os.replace(f"{startup.store_socket}.draft", f"{startup.store_socket}.view")

        def store_on(machine):
            affinity = NodeAffinitySchedulingStrategy(machine, soft=True)
            return HemiolaMembershipStore.options(scheduling_strategy=affinity).remote(
                f"{self.name}/{len(self.stores)}")
        with self.lock:
            if startup.store_socket and startup.attempt not in self.stores:
                machines = list({node.machine for node in self.nodes if node.machine})
                self.stores[startup.attempt] = stores = [store_on(m) for m in machines[:2]]
                ray.get([store.newer.remote(-1) for store in stores])
                in_thread(watch, stores, write_for_supervisor)
            return self.stores.get(startup.attempt)

    def rendezvous(self, startup):
        """The address of node 0, or None until all nodes have an actor and their data."""
        ready = {node.startup.node: node.address for node in self.nodes
                 if node.address and node.startup.attempt == startup.attempt}
        return ready.get(0) if len(ready) >= startup.nodes else None

    def every_second(self, work):
        while not self.closing.wait(1):
            with contextlib.suppress(OSError):  # the last collect() reports a full disk
                work()

    def collect(self):
        if not self.collector:
            return
        self.collector.collect([a for node in self.nodes if node.address and (a := node.actor)])
        # The nodes are listed first, because one that starts after the look-up could have a newer
        # checkpoint_at_start than `newest`, and would then drop a checkpoint that it still needs.
        running = [node for node in self.nodes if node.running]
        newest = self.collector.newest_checkpoint()
        for node in running:
            node.drop_outdated_checkpoint(newest)

    def check_draining(self):
        draining = ray._private.state.state.get_draining_nodes()
        for node in self.nodes:
            node.leave_if_draining(draining)
