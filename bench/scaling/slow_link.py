#!/usr/bin/env python3
"""All-reduce of 16 MB over a link of 1 Gbit/s: uncompressed floats compared with a codec.

usage: sudo bench/scaling/slow_link.py [--build DIR] [--rate 1gbit] [--codec 'quantise(4)']
                                       [--turns N]

Creates two network namespaces joined by a pair of virtual interfaces, both shaped by `tc tbf`, runs
build/bench/allreduce with a process in each, and removes them. The two variants take turns, and the
ratio is the median over the turns. It needs root and iproute2.
"""
import argparse
import statistics
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))  # pytorch/ has a compare.py too
from compare import ROOT, result  # noqa: E402

NAMESPACES = ["hemiola-slow-0", "hemiola-slow-1"]
BYTES = 16 << 20


def sh(command):
    subprocess.run(command, shell=True, check=True)


def build_link(rate):
    for namespace in NAMESPACES:
        sh(f"ip netns add {namespace}")
    sh(f"ip link add veth0 netns {NAMESPACES[0]} type veth peer name veth1 netns {NAMESPACES[1]}")
    for i, namespace in enumerate(NAMESPACES):
        inside = f"ip netns exec {namespace}"
        sh(f"{inside} ip address add 10.77.0.{i + 1}/24 dev veth{i}")
        sh(f"{inside} ip link set veth{i} up")
        sh(f"{inside} ip link set lo up")
        # Bursts may exceed the rate by 128 KB, and a packet is queued for at most 20 ms.
        sh(f"{inside} tc qdisc add dev veth{i} root tbf rate {rate} burst 128kb latency 20ms")


def remove_link():
    for namespace in NAMESPACES:
        subprocess.run(["ip", "netns", "delete", namespace], stderr=subprocess.DEVNULL, check=False)


def seconds(program, codec):
    """Returns the median time of one all-reduce."""
    command = [program, "--nodes", "2", "--bytes", str(BYTES), "--netns", ",".join(NAMESPACES),
               "--codec", codec]
    text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    return next(float(line.split()[2]) * 1e-6 for line in text.splitlines()
                if line.startswith("ROUND"))


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rate", default="1gbit")
    parser.add_argument("--codec", default="quantise(4)")
    parser.add_argument("--turns", type=int, default=3)
    arguments = parser.parse_args()
    program = ROOT / arguments.build / "bench/allreduce"
    if not program.exists():
        sys.exit(f"there is no {program}: build bench_allreduce first")
    remove_link()
    try:
        build_link(arguments.rate)
        turns = [(seconds(program, "none"), seconds(program, arguments.codec))
                 for _ in range(arguments.turns)]
    finally:
        remove_link()
    dense, compressed = (statistics.median(times) for times in zip(*turns))
    ratio = statistics.median(a / b for a, b in turns)
    print(f"16 MB over {arguments.rate}: dense {1e3 * dense:.1f} ms, {arguments.codec} "
          f"{1e3 * compressed:.1f} ms")
    return 0 if result("slow_link_codec_over_dense", ratio, "x", ">=3") else 1


if __name__ == "__main__":
    sys.exit(main())
