"""Network namespaces that stand in for three machines on one switch."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
from collections.abc import Iterator

import pytest

ADDRESS = "10.78.0.{}"  # machine n has the address ADDRESS.format(n + 1)
HOSTS = [ADDRESS.format(n + 1) for n in range(3)]

# A replacement for ssh that runs a command in the namespace of host N.
SSH = """#!/bin/sh
n=$((${{1##*.}} - 1))
echo "a line from the login script"
export TEST_HOST=$1
exec ip netns exec {name}-$n sh -c "$2"
"""


def ip(*arguments: str, check: bool = True) -> bool:
    return subprocess.run(["ip", *arguments], check=check, capture_output=True).returncode == 0


@contextlib.contextmanager
def three_machines(name: str) -> Iterator[None]:
    """Creates the namespaces NAME-0 to NAME-2 and NAME-switch, or skips the test."""
    switch, namespaces = f"{name}-switch", [f"{name}-{n}" for n in range(3)]
    if os.geteuid() != 0 or not shutil.which("ip") or not ip("netns", "add", switch, check=False):
        pytest.skip("needs root, iproute2 and network namespaces")
    try:
        ip("-n", switch, "link", "add", "bridge", "type", "bridge")
        ip("-n", switch, "link", "set", "bridge", "up")
        for n, namespace in enumerate(namespaces):
            ip("netns", "add", namespace)
            ip("link", "add", "own", "netns", namespace, "type", "veth", "peer", "name",
               f"port{n}", "netns", switch)
            ip("-n", namespace, "address", "add", HOSTS[n] + "/24", "dev", "own")
            ip("-n", namespace, "link", "set", "own", "up")
            ip("-n", namespace, "link", "set", "lo", "up")
            ip("-n", switch, "link", "set", f"port{n}", "master", "bridge")
            ip("-n", switch, "link", "set", f"port{n}", "up")
        yield
    finally:
        for namespace in (switch, *namespaces):
            pids = subprocess.run(["ip", "netns", "pids", namespace], capture_output=True).stdout
            for pid in pids.split():  # agents outlive a killed launcher
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
            ip("netns", "delete", namespace, check=False)


def host_options(name: str, folder: pathlib.Path) -> list[str]:
    """Makes the launcher start its nodes on those machines, which have no route back to it."""
    ssh = folder / "ssh"
    ssh.write_text(SSH.format(name=name))
    ssh.chmod(0o755)
    return ["--hosts", ",".join(HOSTS), "--ssh", str(ssh), "cluster.admit=all"]
