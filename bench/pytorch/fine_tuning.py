"""Fine-tunes a pretrained language model on passages of English text."""

import bz2
import ctypes
import os
from pathlib import Path
from statistics import fmean

import torch
import transformers
from worker import log

CHARACTERS = 5_939_200  # of the file's beginning, from which all passages are drawn
TOKENS, VALIDATION_TEXTS = 64, 256
LEARNING_RATE, WARM_UP = 1e-4, 0.05
_M_TRIM_THRESHOLD, _M_MMAP_MAX = -1, -4


def prepare_process() -> None:
    """Call it before the first model is loaded."""
    # Reuse freed memory, as a GPU's allocator does. The page faults of each new gradient would
    # otherwise take a third of the time.
    ctypes.CDLL(None).mallopt(_M_MMAP_MAX, 0)
    ctypes.CDLL(None).mallopt(_M_TRIM_THRESHOLD, -1)
    os.environ["TOKENIZERS_PARALLELISM"] = "false"  # its threads would not survive the fork


class FineTuning:
    """Is made before the nodes are forked, because their namespaces cannot download the model."""

    def __init__(self, model: str, text: Path, steps: int, batch_size: int) -> None:
        count = steps * batch_size
        with bz2.open(text, "rt") as file:
            words = file.read(CHARACTERS)
        tokens = torch.tensor(transformers.AutoTokenizer.from_pretrained(model)(words).input_ids)
        texts = tokens[:len(tokens) // TOKENS * TOKENS].view(-1, TOKENS)
        texts = texts[torch.randperm(len(texts), generator=torch.Generator().manual_seed(0))]
        if count + VALIDATION_TEXTS > len(texts):
            raise ValueError(f"{steps} steps need more than the {len(texts)} passages of {text}")
        self.steps, self.texts, self._validation = steps, texts[:count], texts[-VALIDATION_TEXTS:]
        self.model = transformers.AutoModelForCausalLM.from_pretrained(model, dtype=torch.float32)
        self.model.train()
        self.optimizer = torch.optim.AdamW(self.model.parameters(), LEARNING_RATE, fused=True)
        self.scheduler = transformers.get_linear_schedule_with_warmup(
            self.optimizer, round(WARM_UP * steps), steps)

    def update(self, number: int, micro_batches: int) -> None:
        torch.nn.utils.clip_grad_norm_(self.model.parameters(), 1)
        self.optimizer.step()
        self.optimizer.zero_grad()
        self.scheduler.step()
        lines = Path("/proc/self/net/dev").read_text().split("\n")
        log("step", number=number, micro_batches=micro_batches,
            bytes_sent=sum(int(line.split(":")[1].split()[8]) for line in lines if "veth" in line))

    @torch.no_grad()
    def validation_loss(self) -> float:
        self.model.eval()
        loss = fmean(self.model(texts, labels=texts).loss.item()
                     for texts in self._validation.split(8))
        self.model.train()
        return loss
