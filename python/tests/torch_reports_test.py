"""The records of PyTorch jobs."""

import math
import time

import hemiola.torch
import pytest
import torch
from jobs import Job, write_script
from records import curves_of, seconds_spent


@pytest.mark.parametrize("kind", ["exact", "diloco", "embeddings"])
def test_the_record_has_the_learning_curves(kind):
    model = torch.nn.Sequential(hemiola.torch.Embedding("ids", dim=4) if kind == "embeddings"
                                else torch.nn.Embedding(20, 4), torch.nn.Linear(4, 1))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    ids = torch.arange(200) % 20
    run = hemiola.torch.join(model, optimizer, scheme="shared" if kind == "embeddings" else kind)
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
    steps = set() if kind == "embeddings" else {"steps_done"}  # each node takes its own there
    assert curves_of(folder) == {"loss", "running_loss", "output", "norm"} | steps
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
