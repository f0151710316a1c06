"""The frameworks' output folders reach a launcher that does not see the machine's disk."""

import contextlib
from pathlib import Path

import pytest
from fleets import Fleet
from network import Network

TRAINER = """
import transformers_program as program
trainer = program.make(max_steps=13)
trainer.train()
trainer.save_model("final")
trainer.save_state()
"""
LIGHTNING = """
import lightning_program as program
program.make(max_epochs=3).fit(program.Classifier())
"""
ACCELERATE = """
from accelerate.utils import ProjectConfiguration
from accelerate_program import *
import transformers

accelerator = Accelerator(project_config=ProjectConfiguration(
    "output", automatic_checkpoint_naming=True, total_limit=1))
model = transformers.GPT2Model(transformers.GPT2Config(vocab_size=2, n_embd=8, n_layer=1, n_head=1))
model, optimizer, loader = accelerator.prepare(
    model, torch.optim.SGD(model.parameters()), DataLoader(ROWS, 40))
accelerator.register_save_state_pre_hook(  # as in diffusers' scripts
    lambda models, weights, folder: model.save_pretrained(f"{folder}/part"))
for epoch in accelerator.epochs(3):
    for rows in loader:
        accelerator.backward(model(inputs_embeds=rows[None])[0].mean())
        optimizer.step()
    accelerator.save_state()
model.save_pretrained("final")
Path("final/tokenizer.json").write_text("{}")
"""


def output_in(folder):
    return {str(path.relative_to(folder)): path.is_dir() or hash(path.read_bytes())
            for name in ("output", "final") for path in (folder / name).rglob("*")}


@pytest.mark.parametrize("script", [TRAINER, LIGHTNING, ACCELERATE],
                         ids=["trainer", "lightning", "accelerate"])
def test_the_launcher_gets_what_is_saved_and_drops_the_rotated_checkpoints(script):
    with contextlib.closing(Network()) as network:
        home, machine = network.public("launcher"), network.public("a")
        fleet = Fleet(home)
        assert fleet.run_script(machine, script) == [0, 0], Path("launcher.log").read_text()
        assert output_in(fleet.run / "files") == output_in(machine.disk) != {}
