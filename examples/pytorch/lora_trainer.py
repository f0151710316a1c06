"""Fine-tunes distilgpt2 with LoRA on a text file, using Hugging Face's Trainer.

    pip install torch transformers accelerate peft
    python lora_trainer.py --text book.txt                     # alone
    hemiola run -n 4 python lora_trainer.py --text book.txt    # on four nodes

Both commands give the same result if you set OMP_NUM_THREADS to the same value.

Only the import of Trainer differs from a script for one machine. The model is downloaded from the
Hugging Face Hub by each node. Its 82 million frozen parameters are never sent: a step exchanges
only the gradients of the adapters. Without --text, it learns from Python's language reference.
"""

import argparse
from pathlib import Path
from pydoc_data.topics import topics

import peft
import torch
import transformers

from hemiola.transformers import Trainer

MODEL = "distilbert/distilgpt2"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--text", type=Path, help="a UTF-8 file, the same on all nodes")
    parser.add_argument("--output", default="lora", help="the folder for the adapter")
    parser.add_argument("--steps", type=int, default=100)
    parser.add_argument("--context", type=int, default=128, help="tokens in an example")
    parser.add_argument("--micro-batches", type=int, default=8,
                        help="micro-batches per step, over all nodes")
    parser.add_argument("--micro-batch-size", type=int, default=2)
    return parser.parse_args()


def main() -> None:
    options = parse_arguments()
    text = options.text.read_text("utf-8") if options.text else "\n".join(topics.values())
    tokenizer = transformers.AutoTokenizer.from_pretrained(MODEL)
    tokens = torch.tensor(tokenizer(text, verbose=False).input_ids)
    if len(tokens) < 2 * options.context:
        raise SystemExit(f"the text has {len(tokens)} tokens, but needs {2 * options.context}")
    examples = [{"input_ids": window, "labels": window}
                for window in tokens.unfold(0, options.context, options.context)]
    held_out = max(1, len(examples) // 20)

    transformers.set_seed(1)
    model = peft.get_peft_model(
        transformers.AutoModelForCausalLM.from_pretrained(MODEL),
        peft.LoraConfig(task_type="CAUSAL_LM", r=8, lora_alpha=16, fan_in_fan_out=True))
    arguments = transformers.TrainingArguments(
        output_dir=options.output, max_steps=options.steps, learning_rate=1e-3,
        per_device_train_batch_size=options.micro_batch_size,
        per_device_eval_batch_size=options.micro_batch_size,
        gradient_accumulation_steps=options.micro_batches,
        logging_steps=10, eval_on_start=True, eval_strategy="steps",
        eval_steps=min(50, options.steps), save_steps=50)
    trainer = Trainer(model, arguments, train_dataset=examples[:-held_out],
                      eval_dataset=examples[-held_out:])
    trainer.train()
    trainer.save_model()
    trainer.save_state()


if __name__ == "__main__":
    main()
