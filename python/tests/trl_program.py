"""TRL's trainers with a tiny Llama. As a script, it runs SFT with LoRA on a stream, with faults."""

import os
import random
import sys

import datasets
import framework_faults as faults
import peft
import tokenizers
import torch
import transformers
import trl
from jobs import wait_for_join_requests
from transformers_program import TRACKERS, without_times

from hemiola.transformers import adapt

WORDS = ["<pad>", "<end>", *"abcdefghijklmn"]
# An epoch of 29 examples has four steps, the last with 5 examples in three micro-batches.
ARGUMENTS = dict(
    output_dir="output", per_device_train_batch_size=2, gradient_accumulation_steps=4,
    per_device_eval_batch_size=2, max_steps=6, learning_rate=0.01, logging_steps=3,
    eval_strategy="steps", eval_steps=4, save_steps=4, use_cpu=True, bf16=False, disable_tqdm=True)


def tokenizer():
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel(
        {word: number for number, word in enumerate(WORDS)}, unk_token="<pad>"))
    words.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    return transformers.PreTrainedTokenizerFast(tokenizer_object=words, pad_token="<pad>",
                                                eos_token="<end>")


def llama():
    torch.set_num_threads(1)
    torch.manual_seed(0)
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=len(WORDS), hidden_size=16, intermediate_size=16, num_hidden_layers=1,
        num_attention_heads=2, pad_token_id=0, eos_token_id=1, bos_token_id=None))


def texts(count, *columns):
    """Parts of the alphabet, of unequal lengths."""
    draw = random.Random(count).randint
    return datasets.Dataset.from_dict({
        column: [" " + " ".join(WORDS[draw(2, 7):draw(9, 16)]) for _ in range(count)]
        for column in columns})


def sft(wrap=adapt, **arguments):
    return wrap(trl.SFTTrainer)(
        llama(), trl.SFTConfig(**ARGUMENTS | arguments), processing_class=tokenizer(),
        train_dataset=texts(29, "text").to_iterable_dataset(), eval_dataset=texts(9, "text"),
        peft_config=peft.LoraConfig(r=2, target_modules=["v_proj"], task_type="CAUSAL_LM"))


def dpo(wrap=adapt, **arguments):
    columns = ("prompt", "chosen", "rejected")
    return wrap(trl.DPOTrainer)(
        llama(), llama(), trl.DPOConfig(**ARGUMENTS | arguments), processing_class=tokenizer(),
        train_dataset=texts(29, *columns), eval_dataset=texts(9, *columns))


def result_of(trainer):
    trainer.train()
    trainer.evaluate()
    trainer.save_model()
    return {"weights": faults.hash_of(trainer.model.parameters()),
            "history": [without_times(logs) for logs in trainer.state.log_history]}


def failing(trainer_class):
    class Failing(adapt(trainer_class)):
        def compute_loss(self, *arguments, **options):
            if self.state.global_step >= 4 and self.model.training and self.run.is_leader:
                faults.kill_first_at("first_kill")
            return super().compute_loss(*arguments, **options)

        def _save(self, *arguments, **options):
            super()._save(*arguments, **options)
            if not self.is_in_train:
                faults.kill_first_at("second_kill")

    return Failing


class WaitForJoin(transformers.TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        if os.path.islink("first_kill"):
            wait_for_join_requests(1)


if __name__ == "__main__":
    if sys.argv[1:] == ["faults"]:
        trainer = sft(failing, max_steps=24, report_to=TRACKERS)
        trainer.add_callback(WaitForJoin())
    else:
        trainer = sft(learning_rate=0)
    faults.note("results", result_of(trainer))
