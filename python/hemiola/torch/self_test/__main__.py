"""Tests Hemiola on this machine's accelerators: `python -m hemiola.torch.self_test`.

It compares the bits of a job that loses its leader with those of a single process, measures the
throughput beside plain PyTorch and DistributedDataParallel, and prints a report for an issue. The
exit code is 1 if a check or a run of Hemiola fails.
"""

import argparse
import json
import os
import platform
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import torch

from ..._core import version

_PROGRAM = ["-m", "hemiola.torch.self_test._program"]
_TIMEOUT_SECONDS = 900


class _Trials:
    """Runs the program in new processes, and keeps the output of those that fail."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = vars(options)
        self.logs: dict[str, str] = {}

    def run(self, title: str, launcher: list[str], **plan: Any) -> dict[str, Any]:
        """Returns the program's result, which is empty if it has failed."""
        print(f"running: {title}", file=sys.stderr, flush=True)
        command = [sys.executable, *launcher, *_PROGRAM, json.dumps(self._options | plan)]
        with tempfile.TemporaryDirectory() as folder, open(Path(folder, "log"), "w") as log:
            with subprocess.Popen(command, cwd=folder, stdout=log, stderr=log,
                                  env={"OMP_NUM_THREADS": "1"} | os.environ) as process:
                try:
                    process.wait(_TIMEOUT_SECONDS)
                except subprocess.TimeoutExpired:
                    process.kill()
            results = [json.loads(path.read_text()) for path in Path(folder).glob("result.*")]
            if process.returncode == 0 and len({result["hash"] for result in results}) == 1:
                return results[0]
            lines = Path(log.name).read_text(errors="replace").splitlines()[-30:]
            self.logs[title] = "\n".join([*lines, f"exit code {process.returncode}, {results}"])
            return {}


def _on_nodes(nodes: int) -> list[str]:
    return ["-m", "hemiola", "run", "-n", str(nodes), sys.executable]


def _check(trials: _Trials, nodes: int, kind: str) -> tuple[list[str], bool]:
    alone = trials.run("alone", [], task="check")
    cases: dict[str, tuple[list[str], dict[str, Any]]] = {
        "alone again (are the kernels deterministic?)": ([], {}),
        f"{nodes} nodes, of which the leader is killed": (_on_nodes(nodes), {"kills": True})}
    if kind != "cpu":
        cases["alone, with sums on the CPU"] = ([], {"sum_on_device": False})
    lines, passes = ["| check | same bits as alone |", "|---|---|"], True
    for title, (launcher, plan) in cases.items():
        result = trials.run(title, launcher, task="check", **plan)
        is_equal = bool(alone) and result.get("hash") == alone["hash"]
        passes &= is_equal
        lines.append(f"| {title} | {'yes' if is_equal else 'NO' if result else 'FAILED'} |")
    return lines, passes


def _measure(trials: _Trials, nodes: int, kind: str) -> tuple[list[str], bool]:
    torchrun = ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1",
                f"--nproc-per-node={nodes}"]
    has_ddp = (torch.distributed.is_available()
               and kind in torch.distributed.Backend.default_device_backend_map
               and (kind == "cpu" or nodes <= torch.accelerator.device_count()))
    lines, passes = ["| training | tokens/s | warnings |", "|---|---|---|"], True
    for title, launcher, task in [("plain PyTorch", [], "plain"), ("Hemiola alone", [], "hemiola"),
                                  (f"DDP, {nodes} processes", torchrun, "ddp"),
                                  (f"Hemiola, {nodes} nodes", _on_nodes(nodes), "hemiola")]:
        if task == "ddp" and not has_ddp:
            lines.append(f"| {title} | | needs a backend, and a device for each process |")
        elif result := trials.run(title, launcher, task=task):
            lines.append(f"| {title} | {result['tokens_per_second']:.0f} | {result['warnings']} |")
        else:
            lines.append(f"| {title} | FAILED | |")
            passes &= task != "hemiola"
    return lines, passes


def main() -> int:
    accelerator = torch.accelerator.current_accelerator(check_available=True)
    kind = accelerator.type if accelerator else "cpu"
    count = torch.accelerator.device_count() if accelerator else 0
    parser = argparse.ArgumentParser(prog="python -m hemiola.torch.self_test", description=__doc__)
    for name, default, meaning in [("nodes", max(count, 2), "processes, at least 2"),
                                   ("width", 512 if count else 64, "of the transformer"),
                                   ("layers", 8 if count else 2, "of the transformer"),
                                   ("tokens", 512 if count else 32, "in an example"),
                                   ("steps", 20, "in each run, after two to warm up")]:
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{meaning} ({default})")
    options = parser.parse_args()
    if options.nodes < 2 or options.steps < 1 or options.width % 4:
        parser.error("it needs at least 2 nodes and 1 step, and a width that 4 divides")

    trials = _Trials(options)
    checks, is_exact = _check(trials, options.nodes, kind)
    speeds, has_run = _measure(trials, options.nodes, kind)
    name_of = getattr(torch.get_device_module(kind), "get_device_name", lambda index: kind)
    print(f"### Hemiola self-test: {'passed' if is_exact and has_run else 'FAILED'}\n",
          f"- Hemiola {version}, PyTorch {torch.__version__}, {platform.platform()}",
          f"- {os.cpu_count()} CPUs; devices: {', '.join(map(name_of, range(count))) or 'none'}",
          "- " + " ".join(f"--{name} {value}" for name, value in vars(options).items()),
          "", *checks, "", *speeds, sep="\n")
    for title, log in trials.logs.items():
        print(f"\n{title}:\n```\n{log}\n```")
    return 0 if is_exact and has_run else 1


if __name__ == "__main__":
    sys.exit(main())
