"""Hugging Face's Accelerate. Importing it takes seconds, so few tests start a multi-node job."""

import contextlib
import os
import runpy
from pathlib import Path

import accelerate
import accelerate_program as program
import pytest
import torch
import tracked
from accelerate.utils import GradientAccumulationPlugin, ProjectConfiguration
from framework_faults import notes
from jobs import Job, write_script
from torch.utils.data import DataLoader

import hemiola
from hemiola.accelerate import Accelerator
from hemiola.torch._data.stream import WINDOW_STEPS

EXAMPLE = Path(__file__).parents[2] / "examples/pytorch/diffusion_accelerate.py"


@pytest.fixture(autouse=True)
def without_accelerates_singletons():
    def reset():
        accelerate.state.AcceleratorState._reset_state(reset_partial_state=True)
        accelerate.state.GradientState._reset_state()

    reset()
    yield
    reset()


def outcome():
    """What must not depend on the nodes. Each of them notes its evaluations and models."""
    return {"evaluations": sorted(set(map(tuple, notes("evaluations")))),
            "models": sorted(set(map(tuple, notes("models")))), "epochs": notes("epochs"),
            "final": Path("output/final").read_text(), "steps": set(notes("steps")),
            "states": {path: path.read_bytes() for path in Path("output").rglob("*.safetensors")}}


def outcome_alone(*words):
    os.mkdir("alone")
    with contextlib.chdir("alone"):
        program.main(*words).run.finish()
        return outcome()


def run_with_faults(*words, options=()):
    job = Job(program.__file__, "faults", *words, nodes=2, options=["--verbose", *options],
              env=tracked.ENV)
    assert job.wait() == 0
    killed = {int(os.readlink(name)) for name in ("kill_2", "kill_11", "kill_in_save")}
    (saver,) = notes("savers")
    assert len(killed | {saver}) == 4


@pytest.mark.parametrize("data", ["indices", "stream"])
def test_killing_the_leader_in_steps_and_in_the_final_save_changes_no_result(data):
    run_with_faults(data)
    assert outcome() == outcome_alone(data)
    assert notes("arrivals") == [0, 0, 5, 13]


@pytest.mark.parametrize("data", ["indices", "stream"])
def test_stopping_and_resuming_changes_no_result(data):
    assert Job(program.__file__, "interrupt", data, nodes=2).wait() == 130
    assert Job(program.__file__, data, nodes=1, options=["--resume=auto"]).wait() == 0
    assert notes("arrivals")[-1] > 7
    assert outcome() == outcome_alone(data)


def test_all_leaders_write_to_one_run_of_each_tracker():
    run_with_faults("track")
    logged = tracked.only_run("quality")
    expected = [value for step, value in outcome()["evaluations"] if step != 17]
    assert logged["mlflow"][1:] == logged["tensorboard"][1:] == expected
    assert logged["wandb"][-3:] == expected[-3:]  # W&B loses the buffer of a killed process


@pytest.mark.parametrize("scheme", ["diloco", "gossip", "groups", "backup_workers"])
def test_under_local_steps_all_nodes_have_the_same_metrics_and_end_epochs_with_one_model(scheme):
    options = [f"sync.scheme={scheme}"]
    if scheme == "diloco":
        run_with_faults(options=options)
    else:
        data = "stream" if scheme == "gossip" else "indices"
        assert Job(program.__file__, data, nodes=2, options=options).wait() == 0
    result = outcome()
    steps, losses = zip(*result["evaluations"])
    assert steps == (5, 10, 15, 17, 20, 23) and losses[-1] < losses[0]
    assert len(result["models"]) == 5 and len(result["states"]) == 6


def test_the_job_fails_if_the_leader_dies_while_it_saves_inside_the_last_step():
    script = write_script("""
        from accelerate_program import *
        accelerator, model = Accelerator(gradient_accumulation_steps=2), make_model(0)
        model, optimizer, loader = accelerator.prepare(
            model, torch.optim.SGD(model.parameters()), DataLoader(ROWS, 4))
        for epoch in accelerator.epochs(1):
            for rows in loader:
                accelerator.backward(loss_of(model, rows))
                optimizer.step()
                if accelerator.steps_done == 3:
                    if accelerator.is_main_process:
                        faults.wait_until(Path("passed").exists)
                        kill_first_at("kill")
                    Path("passed").touch()
                    break
        """)
    job = Job(script, nodes=2, env={"PYTHONPATH": str(Path(__file__).parent)})
    assert job.wait() != 0
    assert "the main process has failed in the last step" in job.output


def test_a_question_that_only_another_node_asks_in_the_last_step_is_no_failure_of_the_leader():
    script = write_script("""
        from accelerate_program import *
        accelerator, model = Accelerator(gradient_accumulation_steps=2), make_model(0)
        model, optimizer, loader = accelerator.prepare(
            model, torch.optim.SGD(model.parameters()), DataLoader(ROWS, 4))
        for epoch in accelerator.epochs(1):
            for rows in loader:
                accelerator.backward(loss_of(model, rows))
                optimizer.step()
                if not accelerator.run.is_leader:  # as `index % 10 == 0` can be, with enumerate()
                    accelerator.log({"rows": len(rows)})
        """)
    assert Job(script, nodes=2, env={"PYTHONPATH": str(Path(__file__).parent)}).wait() == 0


def prepared(accelerator, data=program.ROWS):
    model = program.make_model(dropout=0)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.02, momentum=0.9)
    return accelerator.prepare(model, optimizer, DataLoader(data, 4),
                               torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.95))


def test_compress_reaches_the_engine():
    accelerator = Accelerator(compress="bf16")
    with pytest.raises(hemiola.Error, match="exact steps cannot use"):
        prepared(accelerator)
        next(iter(accelerator.epochs(1)))


@pytest.mark.parametrize("precision", ["no", "bf16", "fp16"])
def test_alone_the_weights_agree_with_those_of_stock_accelerate(precision):
    def train(accelerator):
        if precision == "fp16":  # Accelerate has no scaler on a CPU; this one overflows at first
            accelerator.scaler = torch.amp.GradScaler("cpu", 2.0**30, backoff_factor=2.0**-22)
            accelerator.native_amp = True
        model, optimizer, loader, scheduler = prepared(accelerator)
        steps = []
        for epoch in getattr(accelerator, "epochs", range)(3):
            for rows in loader:
                with accelerator.accumulate(model):
                    accelerator.backward(program.loss_of(model, rows))
                    if accelerator.sync_gradients:
                        accelerator.clip_grad_norm_(model.parameters(), 5)
                    optimizer.step()
                    scheduler.step()
                    optimizer.zero_grad()
                if accelerator.sync_gradients:
                    steps.append((accelerator.optimizer_step_was_skipped,
                                  accelerator.gradient_state.end_of_dataloader))
        return model.state_dict(), steps

    options = {"gradient_accumulation_steps": 4, "mixed_precision": precision}
    expected, expected_steps = train(accelerate.Accelerator(**options))
    weights, steps = train(ours := Accelerator(**options))
    ours.run.finish()
    assert steps == expected_steps and steps[0][0] == (precision == "fp16")
    torch.testing.assert_close(weights, expected, atol=1e-5, rtol=0)


@pytest.mark.parametrize("kind", [program.Rows, program.Stream])
def test_a_new_process_reads_no_more_examples_after_many_steps_than_after_few(kind, monkeypatch):
    monkeypatch.setattr(program, "EXAMPLES", 4 * 5 * WINDOW_STEPS)
    monkeypatch.setattr(program, "ROWS", torch.randn(program.EXAMPLES, 8))

    def crash_at(step):
        """Returns the iterations that the process has run, and the examples that it has read."""
        accelerator = Accelerator(join_options={"folder": f"run_{step}", "resume": "auto"})
        model, optimizer, loader, _ = prepared(accelerator, data := kind())
        epochs, iterations = accelerator.epochs(3), 0
        with pytest.raises(InterruptedError), accelerator.run:
            for epoch in epochs:
                for rows in loader:
                    if accelerator.steps_done == step:
                        raise InterruptedError
                    accelerator.backward(program.loss_of(model, rows))
                    optimizer.step()
                    iterations += 1
                    if accelerator.steps_done == step:
                        accelerator.run.checkpoint()
        return iterations, data.reads

    few, many = 3, 3 + 14 * WINDOW_STEPS
    assert [crash_at(step)[0] for step in (few, many)] == [few, many]
    iterations, reads = crash_at(many)
    assert iterations == 0 and reads == crash_at(few)[1]


def test_a_trigger_ends_a_pass_after_its_step_and_automatic_checkpoints_are_rotated():
    accelerator = Accelerator(gradient_accumulation_steps=4, project_config=ProjectConfiguration(
        "output", automatic_checkpoint_naming=True, total_limit=2))
    model, optimizer, loader, _ = prepared(accelerator)
    for epoch in accelerator.epochs(3):
        losses, batches = {}, enumerate(loader)  # this variable hides the `break`
        for _, rows in batches:
            accelerator.backward(loss := program.loss_of(model, rows))
            optimizer.step()
            losses[rows.sum().item()] = loss.item()
            accelerator.set_trigger()
            if accelerator.check_trigger():
                break
        assert accelerator.step_loss == pytest.approx(sum(losses.values()) / 4)
        with torch.no_grad():
            assert torch.equal(torch.cat(list(loader)), program.ROWS)
        accelerator.save_state()
    accelerator.save_model(model, "model")
    accelerator.run.finish()
    assert sorted(os.listdir("output/checkpoints")) == ["checkpoint_2", "checkpoint_3"]

    stock = accelerate.Accelerator()
    loaded = prepared(stock)[0]
    stock.load_state("output/checkpoints/checkpoint_3")
    torch.testing.assert_close(loaded.state_dict(), model.state_dict(), atol=0, rtol=0)


@pytest.mark.parametrize("mistake", [
    "without accelerator.backward", "a second time", "without optimizer.step", "middle of a step",
    "learning rate has changed", "added now", "miss this init_trackers"])
def test_a_loop_that_would_go_wrong_is_refused(mistake):
    accelerator = Accelerator(gradient_accumulation_steps=4)
    model, optimizer, loader, scheduler = prepared(accelerator)
    epochs = accelerator.epochs(1)
    with pytest.raises(hemiola.Error, match=mistake), accelerator.run:
        for epoch in epochs:
            for rows in loader:
                for _ in range({"without accelerator.backward": 0,
                                "a second time": 2}.get(mistake, 1)):
                    accelerator.backward(program.loss_of(model, rows))
                if mistake == "middle of a step":
                    break
                {"without optimizer.step": lambda: None,
                 "learning rate has changed": lambda: optimizer.param_groups[0].update(lr=1),
                 "added now": lambda: accelerator.register_for_checkpointing(scheduler),
                 "miss this init_trackers": lambda: accelerator.init_trackers("late"),
                 }.get(mistake, optimizer.step)()


@pytest.mark.parametrize("method", [None, "prepare", "register_for_checkpointing"])
def test_a_scheduler_that_a_new_process_would_not_get_causes_a_warning(method, recwarn):
    accelerator, model = Accelerator(), program.make_model(dropout=0)
    optimizer = torch.optim.SGD(model.parameters())
    scheduler = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer)
    accelerator.prepare(model, optimizer, DataLoader(program.ROWS, 4))
    if method:
        getattr(accelerator, method)(scheduler)
    list(accelerator.epochs(1))
    accelerator.run.finish()
    places = [warning.filename for warning in recwarn if "start anew" in str(warning.message)]
    assert places == ([] if method else [__file__])


@pytest.mark.parametrize("call, message", [
    (lambda: Accelerator(fsdp_plugin=object()), "whole model"),
    (lambda: Accelerator(gradient_accumulation_plugin=GradientAccumulationPlugin(
        2, sync_with_dataloader=False)), "two epochs"),
    (lambda: Accelerator().load_state("checkpoint"), "--resume"),
    (lambda: Accelerator().epochs(1), "prepare"),
    (lambda: Accelerator().backward(torch.ones(())), "accelerator.epochs")])
def test_what_cannot_work_is_refused(call, message):
    with pytest.raises(hemiola.Error, match=message):
        call()


def test_the_example_learns_to_draw_points_on_a_circle():
    example = runpy.run_path(str(EXAMPLE))
    example["accelerator"].run.finish()
    assert example["distance"] < 0.15  # noise has 0.55
    assert Path("output/model.safetensors").exists()
