"""Machines made of namespaces, each with its own name, disk and network stack."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from conftest import wait_until

# Every machine has its disk at the same path, and cannot see those of the others.
BOOT = """hostname $0; ip link set lo up
    mount --bind disks/$0 home; mkdir -p -m 700 /tmp/hemiola-0
    for folder in disks /run /tmp/hemiola-0; do mount -t tmpfs -o mode=700 none $folder; done
    cd home; echo; exec cat"""
NAT = """table ip nat {
    chain out { type nat hook postrouting priority 100; oifname own masquerade; }
    chain ports { type nat hook prerouting priority -100; }
    chain closed { type filter hook input priority 0; policy drop; }
}"""
PRIVATE_ADDRESS = "192.168.0.2"  # of every machine behind a NAT


def needs(*programs):
    if missing := [program for program in programs if not shutil.which(program)]:
        pytest.skip(f"needs {', '.join(missing)}; run scripts/setup.sh --dev")


class Machine:
    def __init__(self, name):
        self.name, self.disk = name, Path("disks", name).absolute()
        self.address = None  # behind a NAT, the address is the router's
        self.disk.mkdir(parents=True)
        self._holder = subprocess.Popen(["unshare", "-nmu", "sh", "-ec", BOOT, name],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._holder.stdout.readline()
        self.enter = ["nsenter", f"--target={self._holder.pid}", "-n", "-m", "-u", "-w",
                      "env", "TMPDIR=/run"]
        self.enter_disk = [word for word in self.enter if word != "-n"]  # keeps the network

    def shell(self, script):
        return subprocess.check_output([*self.enter, "sh", "-ec", script], text=True)

    def plug_into(self, other, port, address):
        self.shell(f"ip link add own type veth peer name {port} netns {other._holder.pid}\n"
                   f"ip address add {address}/24 dev own; ip link set own up")
        other.shell(f"ip link set {port} up")
        self._ends_of_link = [(self, "own"), (other, port)]

    def limit(self, megabits):
        """Shapes its link in both directions."""
        for machine, device in self._ends_of_link:
            machine.shell(f"tc qdisc replace dev {device} root tbf rate {megabits}mbit "
                          "burst 128kb latency 50ms")

    def processes(self, name=""):
        """The ids of the processes whose names begin like this."""
        found, own = [], os.readlink(f"/proc/{self._holder.pid}/ns/net")
        for path in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (os.readlink(path / "ns/net") == own and int(path.name) != self._holder.pid
                        and (path / "comm").read_text().startswith(name)):
                    found.append(int(path.name))
        return found

    def peers_of_nodes(self):
        """The addresses with which its nodes have TCP connections."""
        return set(re.findall(r'([\d.]+):\d+ +users:\(\("python', self.shell("ss -tnp")))

    def kill(self, name=""):
        """Returns whether there was such a process."""
        pids = self.processes(name)
        for number in signal.SIGSTOP, signal.SIGKILL:  # so that none reacts to the end of another
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
        return bool(pids)

    def vanish(self):
        """As in a power cut, the others get no packet."""
        self.shell("ip link set own down")
        wait_until(lambda: not self.kill())

    def close(self):
        wait_until(lambda: not self.kill())
        self._holder.communicate()


class Network:
    def __init__(self):
        needs("ip", "ss", "nft", "unshare", "nsenter")
        if subprocess.run(["unshare", "-nmu", "true"]).returncode != 0:
            pytest.skip("namespaces need root")
        Path("home").mkdir()
        self._switch = Machine("switch")
        self._switch.shell("ip link add bridge up type bridge")
        self.machines = [self._switch]

    def public(self, name):
        self.machines.append(machine := Machine(name))
        machine.address, port = f"10.78.0.{len(self.machines)}", f"port{len(self.machines)}"
        machine.plug_into(self._switch, port, machine.address)
        self._switch.shell(f"ip link set {port} master bridge")
        return machine

    def behind_nat(self, name, forwards=()):
        """`forwards` has pairs of a port of its router and one of its own."""
        router = self.public(f"router-of-{name}")
        self.machines.append(machine := Machine(name))
        machine.address = router.address
        machine.plug_into(router, "lan", PRIVATE_ADDRESS)
        machine.shell("ip route add default via 192.168.0.1")
        router.shell(f"ip address add 192.168.0.1/24 dev lan; nft '{NAT}'\n"
                     "echo 1 > /proc/sys/net/ipv4/ip_forward")
        for outer, inner in forwards:
            router.shell(f"nft add rule nat ports iifname own tcp dport {outer} "
                         f"dnat to {PRIVATE_ADDRESS}:{inner}")
        return machine

    def close(self):
        for machine in self.machines:
            machine.close()
