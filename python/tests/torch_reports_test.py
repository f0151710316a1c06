"""The records of PyTorch jobs, and the example that writes curves for TensorBoard."""

import math
import runpy
import time
from pathlib import Path

import hemiola.torch
import pytest
import torch
from conftest import ROOT
from jobs import Job, write_script
from records import curves_of, seconds_spent
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

EXAMPLE = ROOT / "examples/pytorch/tensorboard_curves.py"


def tensorboard_curve(name):
    scalars = EventAccumulator("curves").Reload().Scalars(name)
    return [(scalar.step, scalar.value) for scalar in scalars]


def test_the_example_writes_its_curves_for_tensorboard():
    runpy.run_path(str(EXAMPLE), run_name="__main__")
    accuracy = tensorboard_curve("accuracy")
    assert [step for step, _ in accuracy] == [1000, 2000, 3000, 4000, 5000]
    assert accuracy[-1][1] > 0.9 and tensorboard_curve("running_loss")


def test_the_next_leader_continues_the_curves_in_tensorboard():
    job = Job(write_script(f"""
        import os, runpy, signal, threading
        import hemiola

        curves = runpy.run_path("{EXAMPLE}")["TensorBoardCurves"]("curves")
        has_written_epoch_2 = threading.Event()

        def on_event(event):
            curves(event)
            if event["event"] == "epoch_finished" and event["epoch"] == 2:
                has_written_epoch_2.set()

        run = hemiola.join(on_event=on_event)
        for epoch in run.epochs(4):
            run.barrier()
            if epoch == 2 and os.environ["RANK"] == os.environ["HEMIOLA_RESTARTS"] == "0":
                has_written_epoch_2.wait()
                os.kill(os.getpid(), signal.SIGKILL)
            run.barrier()
            run.log(score=10 * epoch)
        """), nodes=2, options=["--min-nodes", "1"])
    assert job.wait() == 0
    assert sorted(tensorboard_curve("score")) == [(1000, 0), (2000, 10), (3000, 20), (4000, 30)]
    assert len(list(Path("curves").iterdir())) >= 2


@pytest.mark.parametrize("kind", ["exact", "diloco", "embeddings"])
def test_the_record_has_the_learning_curves(kind):
    model = torch.nn.Sequential(hemiola.torch.Embedding("ids", dim=4) if kind == "embeddings"
                                else torch.nn.Embedding(20, 4), torch.nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    ids = torch.arange(200) % 20
    run = hemiola.torch.join(model, optimizer, scheme=None if kind == "embeddings" else kind)
    loader = run.loader(ids, batch_size=20, micro_batch_size=10)
    for _ in run.epochs(3):
        for step in loader:
            for batch in step:
                loss = (model(batch) - 1).square().mean()
                loss.backward()
                step.record(loss)
            optimizer.step()
            optimizer.zero_grad()
            run.plot(norm=model[1].weight.norm())
            if step.number == 5:
                time.sleep(0.2)  # the shortest time between two reports of the running loss
        with torch.no_grad():
            run.log(output=run.mean(model(batch).mean() for batch in run.shard(ids, 50)))
    folder = run.finish().folder
    assert curves_of(folder) == {"loss", "running_loss", "output", "norm"}
    assert seconds_spent(folder, "evaluating") > 0


def test_the_report_names_a_node_that_was_made_slow():
    # The micro-batches sleep, so that their duration hardly depends on the load of the machine.
    job = Job(write_script("""
        import time
        import hemiola.torch, torch

        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
        run = hemiola.torch.join(model, optimizer)
        for step in run.loader(torch.ones(120, 1), batch_size=8, micro_batch_size=1):
            for x in step:
                model(x).sum().backward()
                time.sleep(0.04)
            optimizer.step()
        """), nodes=2, options=["--slow-node", "1:3x"])
    assert job.wait() == 0
    [report] = job.events("report_written")
    assert (report["cause"], report["node"]) == ("slow_node", 1)


@pytest.mark.parametrize("scheme", ["exact", "local(4)"])
def test_steps_without_a_finite_loss_do_not_lower_the_loss_of_the_epoch(scheme):
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), lr=0)
    with hemiola.torch.join(model, optimizer, scheme=scheme, quiet=True) as run:
        for _ in run.epochs(2):
            for step in run.loader(torch.ones(80, 1), batch_size=10, micro_batch_size=5):
                for batch in step:
                    model(batch).sum().backward()
                    step.record(float("inf") if step.index < 4 else 10 * step.index)
                optimizer.step()
                optimizer.zero_grad()
                if step.index == 3:
                    run.barrier()  # ends a period of local steps that has no loss at all
    assert [(epoch["samples"], epoch["loss"]) for epoch in run.history] == [(80, 55)] * 2


@pytest.mark.parametrize("scheme", ["exact", "local(4)"])
def test_an_epoch_in_which_no_loss_is_finite_does_not_report_the_loss_0(scheme):
    model = torch.nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), lr=0)
    with hemiola.torch.join(model, optimizer, scheme=scheme, quiet=True) as run:
        for _ in run.epochs(1):
            for step in run.loader(torch.ones(20, 1), batch_size=10, micro_batch_size=5):
                for batch in step:
                    model(batch).sum().backward()
                    step.record(math.nan)
                optimizer.step()
    assert not math.isfinite(run.history[0]["loss"])
