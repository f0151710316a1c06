"""Two network namespaces with a shaped link between them."""

import contextlib
import subprocess
from collections.abc import Iterator

NAMESPACES = ["hemiola-slow-0", "hemiola-slow-1"]
ADDRESSES = ["10.77.0.1", "10.77.0.2"]


def _sh(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


def _remove() -> None:
    for namespace in NAMESPACES:
        subprocess.run(["ip", "netns", "delete", namespace], stderr=subprocess.DEVNULL, check=False)


@contextlib.contextmanager
def link(rate: str) -> Iterator[None]:
    """`rate` is one of tc's, such as "100mbit", or "unshaped"."""
    _remove()
    try:
        for namespace in NAMESPACES:
            _sh(f"ip netns add {namespace}")
        _sh(f"ip link add veth0 netns {NAMESPACES[0]} type veth "
            f"peer name veth1 netns {NAMESPACES[1]}")
        for i, (namespace, address) in enumerate(zip(NAMESPACES, ADDRESSES)):
            _sh(f"ip -n {namespace} address add {address}/24 dev veth{i}")
            _sh(f"ip -n {namespace} link set veth{i} up && ip -n {namespace} link set lo up")
            if rate != "unshaped":
                _sh(f"tc -n {namespace} qdisc add dev veth{i} root tbf rate {rate} burst 128kb "
                    "latency 20ms")
        yield
    finally:
        _remove()
