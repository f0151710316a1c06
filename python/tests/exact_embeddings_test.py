"""Embeddings in exact steps: the same bits in every kind of loop, whichever nodes take part."""

from pathlib import Path

import exact_embeddings_program as program
import hemiola.torch
import pytest
import torch
from framework_faults import notes
from hemiola._runtime.exit import end_open_run
from jobs import Job, write_script


def saved_hash(loop="indices"):
    model = program.Model()
    whole = torch.nn.ModuleDict({"model": model}) if loop == "lightning" else model
    hemiola.torch.load_model(whole, hemiola.runs()[0].path)
    return model.hash()


@pytest.mark.parametrize("loop", program.LOOPS)
def test_three_nodes_with_a_kill_and_a_join_match_a_single_process(loop):
    assert Job(program.__file__, loop).wait() == 0
    assert Job(program.__file__, loop, "kill", nodes=3, options=["--verbose"]).wait() == 0
    summary = hemiola.runs()[0].summary
    assert summary["sync"] == "exact" and summary["survived"]["nodes_joined"] == 1
    assert notes("hashes") == [saved_hash(loop)] * 4


def test_with_one_copy_a_loss_returns_the_job_to_its_checkpoint_and_changes_no_bit():
    assert Job(program.__file__, "indices").wait() == 0
    job = Job(write_script(f"""
        import sys
        sys.path.append({str(Path(program.__file__).parent)!r})
        import exact_embeddings_program as program

        def after_step(run):
            if run.steps_done == 5:
                run.checkpoint()
            if run.steps_done == 12:
                program.kill_first_at("kill")

        program.after_step = after_step
        program.note("hashes", program.LOOPS["indices"]().eval().hash())
    """), nodes=2, options=["sync.copies=1"])
    assert job.wait() == 0
    assert job.events("run_started")[-1]["resumed_from"]
    assert notes("hashes") == [saved_hash()] * 3


def test_a_growing_table_gives_up_second_copies_before_the_job_runs_out_of_memory():
    def train(rows):
        job = Job(write_script(f"""
            import hemiola.torch, torch
            model = hemiola.torch.Embedding("rows", 256, hemiola.SGD(lr=1))
            run = hemiola.torch.join(model)
            for step in run.loader(torch.arange({rows}), 512, 128):
                for ids in step:
                    model(ids).sum().backward()
        """), nodes=2, options=["cluster.memory_mb=40"])
        return job.wait(), [event["text"] for event in job.events("log")]

    code, warnings = train(45_000)  # 46 MB, and each node has room for 32
    assert code == 0 and any("no second copy" in text for text in warnings)
    assert train(80_000)[0] != 0


def test_the_rate_of_the_rows_follows_trainers_scheduler(monkeypatch):
    rates = []
    monkeypatch.setattr(hemiola.Table, "set_learning_rate",
                        lambda table, rate: table.name == "others" and rates.append(rate))
    with pytest.warns(match="max_grad_norm neither clips"):
        program.trainer(max_steps=4, max_grad_norm=1.0)
    end_open_run()
    assert rates == pytest.approx([0.05, 0.0375, 0.025, 0.0125])


def test_a_checkpoint_of_a_framework_is_not_combined_with_other_rows():
    with pytest.raises(hemiola.Error, match="load_best_model_at_end"):
        program.trainer(load_best_model_at_end=True, save_steps=5)
    with pytest.warns(match="ckpt lacks the rows"):
        program.lightning()
    end_open_run()
    with pytest.warns(match="output lacks the rows"):
        program.trainer(max_steps=1, saves=True)
    end_open_run()
    with pytest.raises(hemiola.Error, match="ckpt_path"):
        program.lightning(ckpt_path=next(Path().glob("checkpoints/*.ckpt")))


def test_accelerate_warns_that_clipping_misses_the_rows():
    from hemiola.accelerate import Accelerator

    accelerator, model = Accelerator(), program.Model()
    accelerator.prepare(model, torch.optim.SGD(model.parameters(), lr=0.1),
                        torch.utils.data.DataLoader(program.examples(8, seed=1)))
    for _ in accelerator.epochs(1):
        with pytest.warns(match="neither clips"):
            accelerator.clip_grad_norm_(model.parameters(), 1)


def test_an_adapter_refuses_a_scheme():
    with pytest.raises(hemiola.Error, match="only in exact steps"):
        program.accelerate(scheme="ssp(3)")


def test_a_step_that_only_the_rows_have_taken_causes_a_warning():
    model = program.Model()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    with hemiola.torch.join(model, optimizer) as run, pytest.warns(match="was skipped") as caught:
        for step in run.loader(program.examples(40, seed=1), 8, 8):
            for batch in step:
                model(**batch)["loss"].backward()
            if step.index != 2:
                optimizer.step()
    assert len(caught) == 1


def train_one_table(epochs, scheme="exact", **options):
    model = torch.nn.Sequential(hemiola.torch.Embedding("rows", 2), torch.nn.BatchNorm1d(2))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    with hemiola.torch.join(model, optimizer, name="test", scheme=scheme, **options) as run:
        loader = run.loader(torch.arange(8), 4, 4)
        for _ in run.epochs(epochs):
            for step in loader:
                for ids in step:
                    model(ids).exp().mean().backward()
                optimizer.step()
        return model.eval()(torch.arange(8)).tolist()


@pytest.mark.parametrize("first, second", [("exact", "ssp(3)"), ("ssp(3)", "exact")])
def test_the_other_way_takes_the_saved_model_but_refuses_the_checkpoint(first, second):
    trained = train_one_table(1, first)
    assert train_one_table(0, second, resume="runs/test/1/model") == trained
    with pytest.raises(hemiola.Error, match="under the scheme") as refusal:
        train_one_table(2, second, resume="runs/test/1")
    assert refusal.value.code == "incompatible"


@pytest.mark.parametrize("setting", ["sync.placement=nups", "sync.sampling=local"])
def test_a_setting_of_the_parameter_server_is_not_ignored(setting):
    with pytest.raises(hemiola.Error, match=setting.partition("=")[0]):
        train_one_table(1, settings=[setting])
