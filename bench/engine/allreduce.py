#!/usr/bin/env python3
"""Compares our all-reduce with Open MPI and Gloo. They run in turns, so that a busy machine slows
all of them equally.

usage: bench/engine/allreduce.py [--build DIR] [--rounds N] [--nodes 2,4] [--bytes LIST]

Our processes are bound to cores, because otherwise the result would vary with their placement. Each
other library runs both with and without binding, and its better time counts: Gloo has a second
thread for the network, which may have to wait if it shares a core with the caller. For each number
of processes n, the script prints a table with:

- our median and minimum time over Unix sockets, and our median time over TCP;
- the bytes per second that all nodes send together, which is 2 (n - 1) D per all-reduce of D bytes;
- that rate as a share of the rate at which our transport streams between the same processes;
- our speed as a multiple of each other library's, as the median of the ratios within each turn.
  Shared memory is compared with our Unix sockets, and TCP, which Gloo always uses, with our TCP.

It needs Debian's openmpi-bin, libopenmpi-dev and libgloo-dev. A library that is not installed is
skipped with a notice.
"""
import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OUT = ROOT / "bench-results"
# Each other system, and which of our transports it is compared with.
PEERS = {"mpi shared memory": "ours", "mpi tcp": "ours tcp", "gloo ring": "ours tcp",
         "gloo halving": "ours tcp"}


def build(name, compiler, *libraries):
    """Compiles the benchmark of another library. Returns its path, or None if that fails."""
    program = OUT / f"allreduce_{name}"
    source = ROOT / f"bench/peers/allreduce_{name}.cc"
    command = [compiler, "-std=c++23", "-O3", f"-I{ROOT}", str(source), "-o", str(program),
               *libraries]
    if not shutil.which(compiler):
        print(f"skipped {name}: {compiler} is not installed")
        return None
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"skipped {name}: its program does not compile:\n{done.stderr[-500:]}")
        return None
    return program


def rounds_in(text):
    """Maps each size to the median and the minimum time of a round, in microseconds."""
    lines = [line.split() for line in text.splitlines() if line.startswith("ROUND ")]
    return {int(size): (float(median), float(least)) for _, size, median, least, _ in lines}


def run_ours(program, nodes, sizes, *more):
    command = [program, "--nodes", str(nodes), "--bytes", ",".join(map(str, sizes)), *more]
    text = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    rates = (float(line.split()[1]) for line in text.splitlines() if line.startswith("STREAM "))
    return rounds_in(text), next(rates, None)


def run_mpi(is_bound, program, nodes, sizes, *more):
    command = ["mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to",
               "core:overload-allowed" if is_bound else "none", *more, "-n", str(nodes),
               str(program), *map(str, sizes)]
    return rounds_in(subprocess.run(command, capture_output=True, text=True, check=True).stdout)


def run_gloo(is_bound, program, nodes, sizes, algorithm):
    def start(rank, folder):
        binding = ["taskset", "-c", str(rank % os.cpu_count())] if is_bound else []
        return subprocess.Popen(
            [*binding, program, algorithm, str(rank), str(nodes), folder, *map(str, sizes)],
            stdout=subprocess.PIPE, text=True)

    with tempfile.TemporaryDirectory() as folder:
        ranks = [start(rank, folder) for rank in range(nodes)]
        texts = [rank.communicate()[0] for rank in ranks]
    return rounds_in(texts[0])


def with_better_binding(run, *arguments):
    bound, unbound = run(True, *arguments), run(False, *arguments)
    return {size: min(bound[size], unbound[size]) for size in bound}


def run_turn(programs, nodes, sizes):
    """Runs each system once. Returns the times by system and size, and our streaming GB/s."""
    ours, mpi, gloo = programs
    times = {}
    times["ours"], rate = run_ours(ours, nodes, sizes)
    times["ours tcp"], _ = run_ours(ours, nodes, sizes, "--tcp")
    if mpi:
        times["mpi shared memory"] = with_better_binding(run_mpi, mpi, nodes, sizes)
        times["mpi tcp"] = with_better_binding(run_mpi, mpi, nodes, sizes,
                                               "--mca", "btl", "tcp,self")
    if gloo:
        times["gloo ring"] = with_better_binding(run_gloo, gloo, nodes, sizes, "ring")
        times["gloo halving"] = with_better_binding(run_gloo, gloo, nodes, sizes,
                                                    "halving_doubling")
    return times, rate


def size_text(size):
    return f"{size >> 20} MB" if size >= 1 << 20 else f"{size >> 10} KB"


def print_table(nodes, sizes, turns):
    peers = [peer for peer in PEERS if peer in turns[0][0]]
    rate = statistics.median(rate for _, rate in turns)
    print(f"\n{nodes} processes; our transport streams {rate:.2f} GB/s between them (median)\n")
    print("| size | ours | minimum | GB/s | of streaming | over tcp | "
          + " | ".join(f"x {p}" for p in peers) + " |")
    print("|---" * (6 + len(peers)) + "|")
    for size in sizes:
        def median(system, size=size):
            return statistics.median(times[system][size][0] for times, _ in turns)

        rates = [2e-3 * (nodes - 1) * size / times["ours"][size][0] for times, _ in turns]
        share = statistics.median(c / r for c, (_, r) in zip(rates, turns))
        least = min(times["ours"][size][1] for times, _ in turns)
        cells = [size_text(size), f"{median('ours'):.0f} us", f"{least:.0f} us",
                 f"{statistics.median(rates):.2f}", f"{share:.2f}",
                 f"{median('ours tcp'):.0f} us"]
        for peer in peers:
            ratio = statistics.median(t[peer][size][0] / t[PEERS[peer]][size][0] for t, _ in turns)
            cells.append(f"{ratio:.2f}")
        print("| " + " | ".join(cells) + " |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--nodes", default="2,4")
    parser.add_argument("--bytes", default=",".join(str(1024 * 4 ** i) for i in range(9)))
    arguments = parser.parse_args()
    OUT.mkdir(exist_ok=True)
    ours = ROOT / arguments.build / "bench/allreduce"
    if not ours.exists():
        sys.exit(f"there is no {ours}: build bench_allreduce first")
    programs = ours, build("mpi", "mpicxx"), build("gloo", "c++", "-lgloo", "-lpthread")
    sizes = [int(size) for size in arguments.bytes.split(",")]
    for nodes in map(int, arguments.nodes.split(",")):
        turns = [run_turn(programs, nodes, sizes) for _ in range(arguments.rounds)]
        print_table(nodes, sizes, turns)


if __name__ == "__main__":
    main()
