"""Fine-tunes all of MiniLM to find the passage that follows another one, as Contriever does."""

import json
import os
import socket
import sys
import time
from pathlib import Path

import torch
import transformers

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
TOKENS, PAIRS, MICRO_BATCHES = 32, 8, 16  # of a passage, of a micro-batch, of a step
WARM_UP_SECONDS = float(os.environ.get("WARM_UP_SECONDS", 0))


def log(kind: str, **fields: object) -> None:
    """Tells hard_run.py. The monotonic clock is the same on all its machines."""
    event = {"kind": kind, "time": time.monotonic(), "machine": socket.gethostname(),
             "pid": os.getpid(), **fields}
    with open(os.environ["EVENTS"], "a") as file:
        file.write(json.dumps(event) + "\n")


class Task:
    def __init__(self) -> None:
        torch.manual_seed(0)
        transformers.logging.set_verbosity_error()
        transformers.logging.disable_progress_bar()
        self.steps = int(sys.argv[1])
        self.pairs = torch.load(Path(__file__).with_name("tokens.pt")).long().view(-1, 2, TOKENS)
        self.model = transformers.AutoModel.from_pretrained(MODEL, add_pooling_layer=False).train()
        self.optimizer = torch.optim.AdamW(self.model.parameters(), 5e-5, fused=True)
        self.scheduler = transformers.get_linear_schedule_with_warmup(
            self.optimizer, self.steps // 20, self.steps)
        self._computed: list[float] = []  # the CPU time of each micro-batch of this step
        self._warm_up_seconds = WARM_UP_SECONDS
        log("ready")

    def loss(self, model: torch.nn.Module, pairs: torch.Tensor) -> torch.Tensor:
        vectors = model(pairs.flatten(0, 1)).last_hidden_state.mean(1)
        first, second = torch.nn.functional.normalize(vectors).view(len(pairs), 2, -1).unbind(1)
        return torch.nn.functional.cross_entropy(20 * first @ second.T, torch.arange(len(pairs)))

    def compute(self, model: torch.nn.Module, pairs: torch.Tensor,
                scale: float = 1) -> torch.Tensor:
        time.sleep(self._warm_up_seconds)
        self._warm_up_seconds = 0
        while Path(os.environ["EVENTS"]).with_name(f"{socket.gethostname()}.hangs").exists():
            time.sleep(60)
        began = time.thread_time()
        loss = self.loss(model, pairs)
        (scale * loss).backward()
        self._computed.append(time.thread_time() - began)
        return loss

    def update(self, number: int) -> None:
        torch.nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        self.optimizer.step()
        self.optimizer.zero_grad()
        self.scheduler.step()
        log("step", number=number, computed=self._computed)
        self._computed = []
