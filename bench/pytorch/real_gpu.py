#!/usr/bin/env python3
"""What do exact steps cost on a real GPU, beside the plain loop and beside DDP over Gloo?

    python bench/pytorch/real_gpu.py [gpt2] [resnet50] [lora] [exchange] [--tiny]

A model's part compares a lone node with the plain loop. The model has random weights, and is
trained with AdamW under autocast to bfloat16, in steps of eight micro-batches. The loops take
turns, and each figure is the median of a loop's steps. The micro-batches are meant for a large GPU.

In `exchange`, two nodes sum 124 M gradients in float32, with Hemiola and with Gloo in turn. It
measures from the end of the later backward pass on the device until both nodes have the result
there. They share a GPU if there is only one.

--tiny only shows that the benchmark works, also on the fake runtime.
"""

import argparse
import contextlib
import itertools
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import hemiola.torch
import torch
import torch.distributed as dist
from jobs import SILENCE_S
from report import Report
from worker import log, rank

MICRO_BATCHES = 8
ROUNDS, STEPS, WARM_UP_STEPS = 2, 6, 2  # the steps include those of the warm-up
LOOPS = {"plain": None, "exact": {}, "quantised": {"compress": "quantise(8)"}}
JOIN_OPTIONS = {"quiet": True, "settings": {"checkpoint.every": "none"}}

EXCHANGES = 12
EXCHANGED_TENSORS = 124
BUCKET_VALUES = 25 * 2**20 // 4  # as in DDP
MICRO_BATCH_S = 0.1  # long enough that both nodes get one

Case = tuple[torch.nn.Module, dict[str, torch.Tensor]]  # a model and its micro-batch


def _text(tiny: bool) -> dict[str, torch.Tensor]:
    return dict.fromkeys(("input_ids", "labels"),
                         torch.randint(64, (1, 8)) if tiny else torch.randint(32000, (8, 1024)))


def gpt2(tiny: bool) -> Case:
    from transformers import GPT2Config, GPT2LMHeadModel
    sizes = {"n_embd": 24, "n_layer": 1} if tiny else {}
    return GPT2LMHeadModel(GPT2Config(use_cache=False, **sizes)), _text(tiny)


def resnet50(tiny: bool) -> Case:
    from transformers import ResNetConfig, ResNetForImageClassification
    sizes = {"depths": [1], "hidden_sizes": [16]} if tiny else {}
    model = ResNetForImageClassification(ResNetConfig(num_labels=1000, **sizes))
    images = torch.randn((2, 3, 16, 16) if tiny else (128, 3, 224, 224))
    return (model.to(memory_format=torch.channels_last),
            {"pixel_values": images.to(memory_format=torch.channels_last),
             "labels": torch.arange(len(images))})


def lora(tiny: bool) -> Case:
    """The frozen model has the shape of TinyLlama, with 1.1 billion parameters."""
    from peft import LoraConfig, get_peft_model
    from transformers import AutoModelForCausalLM, LlamaConfig
    width, inner, layers, words = (64, 64, 1, 64) if tiny else (2048, 5632, 22, 32000)
    config = LlamaConfig(hidden_size=width, intermediate_size=inner, num_hidden_layers=layers,
                         vocab_size=words, num_key_value_heads=4, use_cache=False)
    model = AutoModelForCausalLM.from_config(config, dtype=torch.bfloat16)
    return get_peft_model(model, LoraConfig(r=16, target_modules="all-linear")), _text(tiny)


MODELS = {"gpt2": gpt2, "resnet50": resnet50, "lora": lora}


def ends_of_steps(case: Case, options: dict[str, str] | None) -> Iterator[float]:
    """Trains, and yields the time after each step. `options` are those of join(), if it is used."""
    model, batch = case
    optimizer = torch.optim.AdamW([parameter for parameter in model.parameters()
                                   if parameter.requires_grad], 1e-4, fused=True)
    with contextlib.ExitStack() as stack:
        if options is None:
            steps: Any = [range(MICRO_BATCHES)] * STEPS
        else:
            run = hemiola.torch.join(model, optimizer, **JOIN_OPTIONS, **options)
            stack.enter_context(run)
            steps = run.loader(range(STEPS * MICRO_BATCHES), MICRO_BATCHES, 1)
        for step in steps:
            for _ in step:
                with torch.autocast("cuda", torch.bfloat16):
                    loss = model(**batch).loss
                (loss / MICRO_BATCHES if options is None else loss).backward()
            optimizer.step()
            optimizer.zero_grad()
            torch.cuda.synchronize()  # as for logging the loss
            yield time.perf_counter()


def _summary(seconds: list[float]) -> str:
    return (f"{1e3 * statistics.median(seconds):.1f} ms ({1e3 * min(seconds):.1f} to "
            f"{1e3 * max(seconds):.1f} in {len(seconds)} steps)")


def compare_alone(report: Report, model: str, tiny: bool) -> None:
    with torch.device("cuda"):
        case = MODELS[model](tiny)
    seconds: dict[str, list[float]] = defaultdict(list)
    for loop in list(LOOPS) * ROUNDS:
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            ends = list(ends_of_steps(case, LOOPS[loop]))[WARM_UP_STEPS - 1:]
        seconds[loop] += [after - before for before, after in itertools.pairwise(ends)]
    for loop, times in seconds.items():
        print(f"{model}, {loop}: {_summary(times)}")
    for loop in ("exact", "quantised"):
        ratio = statistics.median(seconds[loop]) / statistics.median(seconds["plain"])
        report.result(f"{model}_{loop}_to_plain", ratio, "x")


def _recorded_event() -> torch.cuda.Event:
    event = torch.cuda.Event(enable_timing=True)
    event.record()
    return event


def _log_exchange(system: str, step: int, backward_ends: list[torch.cuda.Event]) -> None:
    """Waits for the result, and puts the device's times on the clock that the nodes share."""
    (end := _recorded_event()).synchronize()
    now = time.monotonic()
    log(system, step=step, end=now,
        backward_ends=[now - event.elapsed_time(end) / 1e3 for event in backward_ends])


def exchange_as_node(tiny: bool) -> None:
    torch.cuda.set_device(rank() % torch.cuda.device_count())
    torch.manual_seed(0)  # audits compare the nodes' gradients
    size = 100 if tiny else 10**6
    model = torch.nn.ParameterList(torch.zeros(size, device="cuda")
                                   for _ in range(EXCHANGED_TENSORS))
    gradient = torch.randn(EXCHANGED_TENSORS * size, device="cuda")
    buckets = torch.empty_like(gradient)
    optimizer = torch.optim.SGD(model.parameters())
    with hemiola.torch.join(model, optimizer, precision="float32", **JOIN_OPTIONS) as run:
        dist.init_process_group("gloo", f"file://{os.getcwd()}/gloo", rank=rank(), world_size=2)
        for step in run.loader(range(2 * (WARM_UP_STEPS + EXCHANGES)), 2, 1):
            backward_ends = []
            for _ in step:
                time.sleep(MICRO_BATCH_S)
                torch.autograd.backward(list(model), gradient.split(size))
                backward_ends.append(_recorded_event())
            _log_exchange("hemiola", step.index, backward_ends)
            optimizer.step()
            optimizer.zero_grad()

            buckets.copy_(gradient)
            torch.cuda.synchronize()
            dist.barrier()
            backward_ends = [_recorded_event()]
            for work in [dist.all_reduce(bucket, async_op=True)
                         for bucket in buckets.split(BUCKET_VALUES)]:
                work.wait()
            _log_exchange("gloo", step.index, backward_ends)
            dist.barrier()
    dist.destroy_process_group()


def compare_exchanges(report: Report, tiny: bool) -> None:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", "hemiola", "run", "-n", "2", "cluster.admit=all",
                        sys.executable, Path(__file__).resolve(), "--node", *["--tiny"] * tiny],
                       cwd=folder, env={"GLOO_SOCKET_IFNAME": "lo"} | dict(os.environ),
                       timeout=SILENCE_S, check=True)
        events = list(map(json.loads, Path(folder, "events.jsonl").read_text().splitlines()))
    seconds: dict[str, list[float]] = {"hemiola": [], "gloo": []}
    for system, step in itertools.product(seconds, range(WARM_UP_STEPS, WARM_UP_STEPS + EXCHANGES)):
        nodes = [event for event in events if (event["kind"], event["step"]) == (system, step)]
        # A node that has computed nothing sends less, and one that computes a duplicate ends later.
        if [len(node["backward_ends"]) for node in nodes] == [1, 1]:
            seconds[system].append(max(node["end"] for node in nodes)
                                   - max(node["backward_ends"][0] for node in nodes))
    if not seconds["hemiola"]:
        report.fail("exchange: in no step did each node compute one micro-batch")
        return
    for system, times in seconds.items():
        print(f"exchange, {system}: {_summary(times)}")
    ratio = statistics.median(seconds["hemiola"]) / statistics.median(seconds["gloo"])
    report.result("exchange_to_gloo", ratio, "x")


def main() -> int:
    parts = [*MODELS, "exchange"]
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", help=", ".join(parts))
    parser.add_argument("--tiny", action="store_true")
    parser.add_argument("--node", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_intermixed_args()
    if unknown := [part for part in arguments.parts if part not in parts]:
        parser.error(f"there is no part '{unknown[0]}'")
    if not torch.cuda.is_available():
        sys.exit("this benchmark needs a GPU with CUDA")
    if arguments.node:
        exchange_as_node(arguments.tiny)
        return 0

    # The nodes run in another folder.
    paths = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    os.environ["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, paths))
    report = Report()
    print(f"{torch.cuda.get_device_name()}, PyTorch {torch.__version__}")
    for part in arguments.parts or parts:
        if part in MODELS:
            compare_alone(report, part, arguments.tiny)
        else:
            compare_exchanges(report, arguments.tiny)
        torch.cuda.empty_cache()
    return 0 if report.is_success else 1


if __name__ == "__main__":
    sys.exit(main())
