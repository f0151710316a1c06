"""Machines in namespaces, whose packets this process delays and throttles. It needs root.

The kernel's netem would do the same, but many kernels of virtual machines lack it.
"""

import contextlib
import ctypes
import fcntl
import heapq
import itertools
import os
import select
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

SUBNET = "10.79.0"
# A machine has its own name and /run, and waits for its address before it runs the command.
BOOT = f"""hostname $0; mkdir -p -m 700 /tmp/hemiola-0
    for folder in /run /tmp/hemiola-0; do mount -t tmpfs -o mode=700 none $folder; done
    echo; read address; exec > log 2>&1
    ip link set lo up; ip link set wire up txqueuelen 10000; ip address add $address dev wire
    ip route add {SUBNET}.0/24 dev wire congctl cubic; "$@" """
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
TUN_WITH_VIRTIO_HEADER, SEGMENTATION_OFFLOAD, VIRTIO_HEADER_BYTES = 0x5001, 3, 10


@dataclass
class Queue:
    """One direction of a link. It drops the packets that would wait for longer than `limit`."""
    bytes_per_second: float
    limit: float
    delay: float = 0
    free_at: float = 0

    def arrival(self, size: int, now: float) -> float | None:
        if self.free_at - now > max(self.limit, 100e3 / self.bytes_per_second):
            return None
        self.free_at = max(self.free_at, now) + size / self.bytes_per_second
        return self.free_at + self.delay


@dataclass
class Site:
    up: Queue
    down: Queue


@dataclass
class Port:
    device: int
    site: Site
    card: Queue  # for packets within the site
    is_behind_nat: bool


@dataclass(order=True)
class Packet:
    due: float
    number: int
    queues: list[Queue] = field(compare=False)
    device: int = field(compare=False)
    data: bytes = field(compare=False)


def open_tunnel(pid: int) -> int:
    """Creates the interface `wire` in that process's namespace."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{pid}/ns/net") as other:
        assert setns(other.fileno(), 0) == 0
        try:
            device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wire", TUN_WITH_VIRTIO_HEADER))
            fcntl.ioctl(device, TUNSETOFFLOAD, SEGMENTATION_OFFLOAD)  # Python needs large packets
        finally:
            assert setns(own.fileno(), 0) == 0
    return device


class Network:
    """The machines get the addresses SUBNET.1, SUBNET.2 and so on."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._stack = stack
        self._ports: list[Port] = []
        self._packets: list[Packet] = []
        self._numbers = itertools.count()

    def start(self, folder: Path, command: list[str], environment: dict[str, str], site: Site,
              card: Queue, is_behind_nat: bool) -> None:
        """Runs the command in `folder`, on a new machine that is named like it."""
        process = self._stack.enter_context(subprocess.Popen(
            ["unshare", "-nmup", "--kill-child", "--mount-proc", "sh", "-ec", BOOT, folder.name,
             *command], cwd=folder, env=environment | {"TMPDIR": "/run"}, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True))
        self._stack.callback(process.kill)
        assert process.stdout and process.stdout.readline()
        self._ports.append(Port(open_tunnel(process.pid), site, card, is_behind_nat))
        self._stack.callback(os.close, self._ports[-1].device)
        print(f"{SUBNET}.{len(self._ports)}", file=process.stdin, flush=True)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()
        thread = threading.Thread(target=self._serve, args=[stop])
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def _serve(self, stop: threading.Event) -> None:
        while not stop.is_set():
            while self._packets and self._packets[0].due <= time.monotonic():
                self._forward(heapq.heappop(self._packets))
            wait = self._packets[0].due - time.monotonic() if self._packets else 0.05
            ports = {port.device: port for port in self._ports}
            for device in select.select(list(ports), [], [], max(wait, 0.001))[0]:
                with contextlib.suppress(OSError):
                    while True:
                        self._route(ports[device], os.read(device, 66_000))

    def _route(self, sender: Port, data: bytes) -> None:
        header = data[VIRTIO_HEADER_BYTES:VIRTIO_HEADER_BYTES + 40]
        is_plain_ipv4, host = header[0] == 0x45, header[19]
        if not is_plain_ipv4 or not 0 < host <= len(self._ports):
            return
        receiver = self._ports[host - 1]
        is_local = receiver.site is sender.site
        opens_connection = header[9] == socket.IPPROTO_TCP and header[33] & 0x12 == 0x02
        if receiver.is_behind_nat and opens_connection and not is_local:
            return
        queues = [sender.card] if is_local else [sender.site.up, receiver.site.down]
        self._forward(Packet(time.monotonic(), 0, queues, receiver.device, data))

    def _forward(self, packet: Packet) -> None:
        if not packet.queues:
            with contextlib.suppress(OSError):
                os.write(packet.device, packet.data)
        elif (due := packet.queues.pop(0).arrival(len(packet.data), packet.due)) is not None:
            packet.due, packet.number = due, next(self._numbers)
            heapq.heappush(self._packets, packet)
