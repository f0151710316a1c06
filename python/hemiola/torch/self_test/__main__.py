"""Tests Hemiola on this machine's accelerators: `python -m hemiola.torch.self_test`.

It compares jobs that lose their leader with a single process, measures the parts of a step beside
plain PyTorch and DistributedDataParallel, and prints a report for an issue. The exit code is 1 if a
check or a run of Hemiola fails.
"""

import argparse
import importlib.util
import json
import math
import os
import platform
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import torch

from ..._core import version

_PROGRAM = "hemiola.torch.self_test._program"
_TRAINER_PROGRAM = "hemiola.transformers._self_test"
_TIMEOUT_SECONDS = 900
# Of a step. "exchange" is the rest, with the wait for others, and without what DDP overlaps.
_PARTS = ("compute", "add", "exchange", "update")
# How far the weights' changes may be apart, relative to their size.
_ROUNDING = {"float32": 0.02, "bfloat16": 0.25}

Result = dict[str, Any]


class _Report:
    """Runs the program in new processes, and keeps the output of those that fail."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = vars(options)
        self.lines: list[str] = []
        self.logs: dict[str, str] = {}
        self.passes = True

    def run(self, title: str, launcher: list[str], variables: dict[str, str] | None = None,
            program: str = _PROGRAM, **plan: Any) -> Result:
        """Returns the program's result, which is empty if it has failed."""
        print(f"running: {title}", file=sys.stderr, flush=True)
        command = [sys.executable, *launcher, "-m", program, json.dumps(self._options | plan)]
        environment = {"OMP_NUM_THREADS": "1"} | os.environ | (variables or {})
        with tempfile.TemporaryDirectory() as folder, open(Path(folder, "log"), "w") as log:
            with subprocess.Popen(command, cwd=folder, stdout=log, stderr=log,
                                  env=environment) as process:
                try:
                    process.wait(_TIMEOUT_SECONDS)
                except subprocess.TimeoutExpired:
                    process.kill()
            results = [json.loads(path.read_text()) for path in Path(folder).glob("result.*")]
            if process.returncode == 0 and results:
                hashes = {result.get("hash") for result in results}
                return results[0] | {"hash": hashes.pop() if len(hashes) == 1 else None}
            lines = Path(log.name).read_text(errors="replace").splitlines()[-30:]
            self.logs[title] = "\n".join([*lines, f"exit code {process.returncode}"])
            return {}

    def begin_table(self, *columns: str) -> None:
        self.lines += ["", _row(*columns), "|" + "---|" * len(columns)]

    def add(self, *cells: str, passes: bool = True) -> None:
        self.lines.append(_row(*cells))
        self.passes &= passes


def _row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def _on_nodes(nodes: int) -> list[str]:
    # A slower GPU is to be tested too, although it may not help.
    return ["-m", "hemiola", "run", "-n", str(nodes), "cluster.admit=all", sys.executable]


def _showing_one_model(names: list[str]) -> dict[str, str]:
    """The variables that hide all GPUs but those of the most common model."""
    if len(set(names)) < 2:
        return {}
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    entries = visible.split(",") if visible else map(str, range(len(names)))
    return {"CUDA_VISIBLE_DEVICES": ",".join(entry for entry, name in zip(entries, names)
                                             if name == max(names, key=names.count))}


def _compare_bits(report: _Report, nodes: int, names: list[str]) -> None:
    def run(title: str, launcher: list[str], **plan: Any) -> Result:
        return report.run(title, launcher, _showing_one_model(names), is_deterministic=True, **plan)

    def compare(title: str, reference: Result, launcher: list[str], **plan: Any) -> None:
        result = run(title, launcher, **plan)
        is_equal = bool(reference) and result.get("hash") == reference["hash"]
        report.add(title, "yes" if is_equal else "NO" if result else "FAILED", passes=is_equal)

    report.begin_table("deterministic algorithms, on one model of device", "same bits as alone")
    alone = run("alone", [])
    compare("alone again (are the kernels deterministic?)", alone, [])
    if names:
        compare("alone, with sums on the CPU", alone, [], sum_on_device=False)
    compare(f"{nodes} nodes, of which the leader is killed", alone, _on_nodes(nodes), kills=True)
    compare("the same with quantise(8)", run("alone with quantise(8)", [], compress="quantise(8)"),
            _on_nodes(nodes), kills=True, compress="quantise(8)")


def _compare_weights(report: _Report, nodes: int, has_graphs: bool) -> None:
    def compare(title: str, reference: Result, is_alone: bool = False, **plan: Any) -> None:
        result = report.run(title, [] if is_alone else _on_nodes(nodes), **plan)
        if not (result and reference):
            return report.add(title, "FAILED", passes=False)
        distance = (math.dist(result["changes"], reference["changes"])
                    / math.hypot(*reference["changes"]))
        is_near = distance <= _ROUNDING[plan.get("dtype", "float32")]
        report.add(title, f"{distance:.1e}{'' if is_near else ': TOO FAR'}", passes=is_near)

    report.begin_table(f"default settings, {nodes} nodes on all devices",
                       "relative distance from one process")
    plain = report.run("plain PyTorch", [], loop="plain")
    compare("the leader is killed", plain, kills=True)
    compare("bfloat16", plain, dtype="bfloat16")
    compare("torch.compile", plain, compiles=True)
    if has_graphs:
        graphs: dict[str, Any] = {"compiles": True, "compile_mode": "reduce-overhead"}
        compare("CUDA graphs", plain, **graphs)
        # The mean of a single replica is that replica.
        compare("CUDA graphs in local steps, alone", plain, True, scheme="gossip", **graphs)
    if all(map(importlib.util.find_spec, ("transformers", "accelerate"))):
        alone = report.run("Trainer alone", [], program=_TRAINER_PROGRAM)
        compare("Trainer", alone, program=_TRAINER_PROGRAM)
    else:
        report.add("Trainer", "needs transformers and accelerate")


def _measure(report: _Report, nodes: int, kind: str) -> None:
    torchrun = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1",
                f"--nproc-per-node={nodes}"]
    has_ddp = (torch.distributed.is_available()
               and kind in torch.distributed.Backend.default_device_backend_map
               and (kind == "cpu" or nodes <= torch.accelerator.device_count()))
    report.begin_table("training", "tokens/s", *(f"{part} (ms)" for part in _PARTS), "warnings")
    for title, launcher, loop in [("plain PyTorch", [], "plain"), ("Hemiola alone", [], "hemiola"),
                                  (f"DDP, {nodes} processes", torchrun, "ddp"),
                                  (f"Hemiola, {nodes} nodes", _on_nodes(nodes), "hemiola")]:
        if loop == "ddp" and not has_ddp:
            report.add(title, "needs a backend, and a device for each process")
        elif result := report.run(f"timing {title}", launcher, loop=loop, is_timed=True):
            parts = [f"{1000 * result[part]:.1f}" if part in result else "" for part in _PARTS]
            report.add(title, f"{result['tokens_per_second']:.0f}", *parts, result["warnings"])
        else:
            report.add(title, "FAILED", passes=loop != "hemiola")


def main() -> int:
    accelerator = torch.accelerator.current_accelerator(check_available=True)
    kind = accelerator.type if accelerator else "cpu"
    count = torch.accelerator.device_count() if accelerator else 0
    parser = argparse.ArgumentParser(prog="python -m hemiola.torch.self_test", description=__doc__)
    for name, default, meaning in [("nodes", max(count, 2), "processes, at least 2"),
                                   ("width", 512 if count else 64, "of the transformer"),
                                   ("layers", 8 if count else 2, "of the transformer"),
                                   ("tokens", 512 if count else 32, "in an example"),
                                   ("steps", 20, "in each run, after two to warm up"),
                                   ("backend", "inductor", "of torch.compile")]:
        parser.add_argument(f"--{name}", type=type(default), default=default,
                            help=f"{meaning} ({default})")
    options = parser.parse_args()
    if options.nodes < 2 or options.steps < 1 or options.width % 4:
        parser.error("it needs at least 2 nodes and 1 step, and a width that 4 divides")

    name_of = getattr(torch.get_device_module(kind), "get_device_name", lambda index: kind)
    names = list(map(name_of, range(count)))
    report = _Report(options)
    _compare_bits(report, options.nodes, names)
    _compare_weights(report, options.nodes, kind == "cuda" and options.backend == "inductor")
    _measure(report, options.nodes, kind)
    print(f"### Hemiola self-test: {'passed' if report.passes else 'FAILED'}\n",
          f"- Hemiola {version}, PyTorch {torch.__version__}, {platform.platform()}",
          f"- {os.cpu_count()} CPUs; devices: {', '.join(names) or 'none'}",
          "- " + " ".join(f"--{name} {value}" for name, value in vars(options).items()),
          *report.lines, sep="\n")
    for title, log in report.logs.items():
        print(f"\n{title}:\n```\n{log}\n```")
    return 0 if report.passes else 1


if __name__ == "__main__":
    sys.exit(main())
