"""The training of hemiola.torch.self_test, with Trainer's loop."""

import torch
import transformers

from ..torch.self_test._program import main
from ._trainer import Trainer


def _fit(model: torch.nn.Module, optimizer: torch.optim.Optimizer, data: torch.Tensor) -> None:
    steps, micro_batches, examples, _ = data.shape
    arguments = transformers.TrainingArguments(
        "out", max_steps=steps, per_device_train_batch_size=examples, report_to=[],
        gradient_accumulation_steps=micro_batches, save_strategy="no", disable_tqdm=True)
    Trainer(model, arguments, train_dataset=[{"words": words} for words in data.flatten(0, 2)],
            optimizers=(optimizer, None)).train()


if __name__ == "__main__":
    main(_fit)
