"""A healthy job with the habits of real ones on GPUs. No check may refuse, remove or stop a node.

It trains in bfloat16 on the fake CUDA runtime. Each process chooses its own kernels, warms up
slowly, and compiles again for each new length. The examples are lists of floats, the model has a
frozen head that nobody seeds, and the writer evaluates for a long time. awkward_test.py also edits
its comments while it runs. tests/steps/awkward.h is the same job for the simulator.

Its argument is a folder that all machines see. A file `fault` in a machine's own folder makes that
machine faulty.
"""

import copy
import random
import socket
import sys
import time
from pathlib import Path

import hemiola.torch
import torch
from torch import nn

WIDTH, LAYERS, CLASSES, STEPS = 64, 7, 8, 16
WARM_UP_S, COMPILATION_S, EVALUATION_S = 6, 1, 8  # a micro-batch takes about 0.02


class TunedLinear(nn.Linear):
    """Splits its sums in one of several ways, as an autotuner does that times them."""

    def forward(self, x):
        parts = self.parts_for(len(x))
        products = map(nn.functional.linear, x.chunk(parts, -1), self.weight.chunk(parts, -1))
        return sum(products, self.bias)

    @staticmethod
    def parts_for(length, winners={}):  # noqa: B006
        if length not in winners:
            time.sleep(COMPILATION_S if winners else WARM_UP_S)
            winners[length] = random.SystemRandom().choice([1, 2, 4])
        return winners[length]


def make_model():
    head = nn.Linear(WIDTH, CLASSES)  # PEFT trains a copy of such a head
    torch.manual_seed(0)
    layers = [TunedLinear(WIDTH, WIDTH) for _ in range(LAYERS)]
    for layer in layers:
        nn.init.normal_(layer.weight, std=0.4)  # so that rounding grows as in a deep model
    body = nn.Sequential(*(part for layer in layers for part in (layer, nn.Tanh())))
    parts = {"body": body, "head": copy.deepcopy(head), "original": head.requires_grad_(False)}
    return nn.ModuleDict(parts).to("cuda", torch.bfloat16)


def make_examples():
    """One in thirty has an unusual length."""
    lengths = [4 if number % 30 else 5 + number // 30 for number in range(STEPS * 8)]
    return [{"features": (x := torch.randn(length, WIDTH)).tolist(),
             "labels": x[:, :CLASSES].argmax(1).tolist()} for length in lengths]


def loss_of(model, example):
    features = torch.tensor(example["features"]).to("cuda", torch.bfloat16)
    scores = model["head"](model["body"](features)).float()
    return nn.functional.cross_entropy(scores, torch.tensor(example["labels"]).cuda())


def main(shared):
    fault = Path("fault").read_text() if Path("fault").exists() else ""
    torch.use_deterministic_algorithms((shared / "deterministic").exists())
    model, examples = make_model(), make_examples()
    optimizer = torch.optim.AdamW([p for p in model.parameters() if p.requires_grad], 1e-3)
    average = torch.optim.swa_utils.AveragedModel(model["head"])
    run = hemiola.torch.join(model, optimizer, state=[average])
    last = run.state("last", {"loss": 0.0})
    loader = run.loader(examples, batch_size=8, micro_batch_size=1, collate_fn=lambda one: one[0])
    for epoch in run.epochs():
        for step in loader:
            for example in step:
                if fault == "labels":
                    example = example | {"labels": [(n + 1) % CLASSES for n in example["labels"]]}
                loss = loss_of(model, example)
                (loss * {"loss": 1.5, "nan": torch.nan, "huge": 1e12}.get(fault, 1)).backward()
                step.record(loss)
            optimizer.step()
            average.update_parameters(model["head"])
            if fault == "weight" and step.number % STEPS == 8:
                model["body"][2].weight.data[3, 5] = 100
        with torch.no_grad():  # with each node's own kernels
            last["loss"] = sum(loss_of(model, one).item() for one in examples[1:9])
        if epoch % 4 == 0:
            run.once(lambda: time.sleep(EVALUATION_S))
        with open(shared / f"epochs-{socket.gethostname()}", "a") as file:
            print(epoch + 1, file=file)
        if run.sum((shared / "finish").exists()):
            break
    run.save("model.safetensors")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
