"""The program that torch_faults_test.py runs on several nodes: `torch_program.py PLAN`.

Its model has a transformer with dropout, a CNN with BatchNorm, and every special kind of parameter.
The processes cause the plan's faults themselves at fixed steps, and wait until the job has reacted.
Each process that reaches the end writes its results to result.PID.json.
"""

import hashlib
import json
import os
import random
import signal
import sys
import time
from pathlib import Path

import hemiola.torch
import numpy as np
import torch
from jobs import wait_for_join_requests
from torch import nn

EPOCHS = 4  # each has 10 steps, the last of which has a smaller batch


class Examples(torch.utils.data.Dataset):
    """Images and texts, which are augmented with all three random generators."""

    def __len__(self):
        return 300

    def __getitem__(self, index):
        label = index % 4
        image = torch.randn(1, 6, 6) + label + random.random()
        return image, torch.from_numpy(np.random.randint(8, size=5) + 8 * label), label


class Model(nn.Module):
    def __init__(self, width=8):
        super().__init__()
        self.cnn = nn.Sequential(nn.Conv2d(1, width, 3), nn.BatchNorm2d(width), nn.ReLU(),
                                 nn.Flatten(), nn.Linear(16 * width, 8))
        self.words = nn.Embedding(32, 8)
        self.transformer = nn.TransformerEncoderLayer(8, 2, 16, dropout=0.1, batch_first=True)
        self.tied = nn.Linear(8, 32, bias=False)
        self.tied.weight = self.words.weight
        self.sparse = nn.Embedding(1000, 8, sparse=True)
        self.half_precision = nn.Linear(8, 8, dtype=torch.bfloat16)
        self.rarely_used = nn.Parameter(torch.zeros(8))
        self.frozen = nn.Parameter(torch.arange(8.0) / 8, requires_grad=False)
        self.unfrozen_later = nn.Parameter(torch.ones(8), requires_grad=False)

    def forward(self, images, words):
        text = self.transformer(self.words(words) + self.sparse(words)).mean(1)
        hidden = self.cnn(images) * self.unfrozen_later + text + self.frozen
        hidden = hidden + self.half_precision(hidden.bfloat16())
        if random.random() < 0.05:
            hidden = hidden + self.rarely_used
        return self.tied(hidden)


def hash_of(*modules):
    tensors = [tensor for module in modules for tensor in module.state_dict().values()]
    return hashlib.sha256(b"".join(t.double().numpy().tobytes() for t in tensors)).hexdigest()


def events(kind):
    lines = Path("events.jsonl").read_text().split("\n")[:-1]
    return [event for event in map(json.loads, lines) if event["event"] == kind]


def wait_for(kind, condition=lambda event: True):
    deadline = time.monotonic() + 300
    while not any(map(condition, events(kind))):
        assert time.monotonic() < deadline, f"waited in vain for the event {kind}"
        time.sleep(0.05)


def is_first_at(fault):
    """True in the one process of the job that gets here first."""
    try:
        os.symlink(str(os.getpid()), fault)
        return True
    except FileExistsError:
        return False


def fault_in_micro_batch(plan, number):
    if plan == "chaos" and number == 3 and is_first_at("killed"):
        os.kill(os.getpid(), signal.SIGKILL)
    if plan == "chaos" and number == 14 and is_first_at("frozen"):
        os.kill(os.getpid(), signal.SIGSTOP)
    if (plan == "node_0" and number >= 12 and os.environ["HEMIOLA_NODE"] == "0"
            and is_first_at("killed")):
        os.kill(os.getpid(), signal.SIGKILL)
    if plan == "exception" and number == 3:
        raise KeyError("a mistake in the program")
    if plan == "out_of_memory" and number == 3 and is_first_at("failed"):
        torch.empty(2**60, dtype=torch.uint8)


def fault_before_update(plan, number, run):
    if plan == "chaos" and number == 12 and run.is_leader and is_first_at("leader_killed"):
        os.kill(os.getpid(), signal.SIGKILL)
    if plan == "chaos" and number == 16:
        wait_for("nodes_changed", lambda event: event["nodes_lost"] >= 3)
        if is_first_at("thawed"):
            try:
                os.kill(int(os.readlink("frozen")), signal.SIGCONT)
            except ProcessLookupError:
                pass  # the supervisor has ended it already
    if plan == "chaos" and number == 24:
        wait_for_join_requests(3)
    if plan == "restart" and number == 25 and is_first_at("job_killed"):
        wait_for("checkpoint_saved")
        os.kill(int(Path("supervisor").read_text()), signal.SIGKILL)
    if plan == "restart" and number == 27 and not os.path.exists("resumed"):
        signal.pause()  # this process ends when the supervisor is killed


def main(plan):
    # Each process has its own seed. The job starts from the weights of the leader, node 0.
    node = int(os.environ.get("HEMIOLA_NODE", 0))
    torch.manual_seed(node + 10 * int(os.environ.get("HEMIOLA_RESTARTS", 0)))
    model = Model(width=9 if plan == "another_model" and node == 1 else 8)
    dense = [p for name, p in model.named_parameters() if name not in ("sparse.weight", "frozen")]
    optimizer = torch.optim.AdamW(dense, lr=0.01)
    sparse_optimizer = torch.optim.SparseAdam(model.sparse.parameters(), lr=0.01)
    scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 10 * EPOCHS)
    scaler = torch.amp.GradScaler("cpu", growth_interval=7)
    average = torch.optim.swa_utils.AveragedModel(model.cnn)

    run = hemiola.torch.join(model, [optimizer, sparse_optimizer],
                             state=[scheduler, scaler, average], check_every=4, seed=1)
    loader = run.loader(Examples(), batch_size=32, micro_batch_size=4,
                        num_workers=0 if plan == "alone" else 1)

    def train(faults):
        model.train()
        for step in loader:
            for images, words, labels in step:
                loss = nn.functional.cross_entropy(model(images, words), labels)
                overflows = step.number == 21 and step.micro_batch == 2
                scaler.scale(loss * float("inf") if overflows else loss).backward()
                step.weight(1 + labels.sum())
                step.record(loss)
                fault_in_micro_batch(faults, step.number)
            fault_before_update(faults, step.number, run)
            scaler.unscale_(optimizer)
            nn.utils.clip_grad_norm_(dense, 1 + torch.rand(()).item())
            scaler.step(optimizer)
            scaler.step(sparse_optimizer)
            scaler.update()
            scheduler.step()
            average.update_parameters(model.cnn)

    for epoch in run.epochs(EPOCHS):
        if epoch == 1:
            model.unfrozen_later.requires_grad_()
        train(plan)
        model.eval()
        accuracy = run.mean((model(images, words).argmax(1) == labels).float().mean()
                            for images, words, labels in run.shard(Examples(), batch_size=64))
        run.log(accuracy=accuracy)
        run.checkpoint()
    run.save("model.safetensors")
    result = {"hash": hash_of(model, average), "accuracy": accuracy, "scale": scaler.get_scale(),
              "random": [random.random(), np.random.rand(), torch.rand(()).item()]}

    if node == 1:
        model.words.weight.data *= 1.1  # too much to be left for later, too little for a verdict
    train(None)
    Path(f"result.{os.getpid()}.json").write_text(json.dumps([result, hash_of(model)]))
    print(result["hash"])


if __name__ == "__main__":
    main(sys.argv[1])
