"""A process warms up before it asks to join, so the others do not wait for it."""

import json
import re
from pathlib import Path

import hemiola.torch
import pytest
import torch
from device import fake_cuda
from jobs import Job, write_script

PROGRAM = Path(__file__).with_name("warm_up_program.py")
MAY_GROW = {"nodes": 1, "options": ["cluster.max_nodes=2"]}


def models_of(job):
    assert job.wait() == 0
    return re.findall(r"model (\w{64})", job.output)


@pytest.mark.parametrize("kind, fate", [
    ("plain", "waits"), ("accelerate", "waits"), ("trainer", "waits"), ("lightning", "waits"),
    ("plain", "hangs"), ("trainer", "lacks_memory")])
def test_the_survivor_goes_on_during_a_warm_up_and_keeps_the_bits(kind, fate):
    [expected] = models_of(Job(PROGRAM, kind, "alone"))
    [log] = Path().glob("micro-batches-*")
    assert len(log.read_text()) % 4 == 0, "a lone process needs no warm-up"
    job = Job(PROGRAM, kind, fate, nodes=2, options=["--verbose"])
    assert models_of(job) == [expected] * (1 if fate == "hangs" else 2)
    last = job.events("nodes_changed")[-1]
    assert (last["nodes_lost"], last["nodes_joined"]) == (1, fate != "hangs")
    assert "without a warm-up" not in job.output


def test_the_pause_of_a_join_includes_the_wait_for_a_cold_process():
    job = Job(write_script("""
        import os, pathlib, time, hemiola.torch, torch
        from jobs import wait_for_join_requests
        killed = pathlib.Path("killed")
        is_cold = killed.exists()
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters())
        run = hemiola.torch.join(model, optimizer)
        for step in run.loader(torch.ones(4, 1), 4, 1, steps=100):
            for x in step:
                time.sleep(3 if is_cold else 0.005)
                is_cold = False
                model(x).sum().backward()
            optimizer.step()
            if step.number == 3 and run.id == 1 and not killed.exists():
                killed.touch()
                os.kill(os.getpid(), 9)
            if step.number == 10 and run.id == 0:
                wait_for_join_requests(1)
        """), nodes=2, options=["--verbose", "--out=run"], env={"PYTHONPATH": str(PROGRAM.parent)})
    assert job.wait() == 0
    processes = json.loads(Path("run/record.json").read_text())["processes"]
    [join] = (incident for process in processes for incident in process.get("incidents", [])
              if incident["kind"] == "joined")
    assert join["pause_seconds"] > 2.5


def test_a_stream_keeps_its_place_and_a_generator_gets_no_warm_up():
    job = Job(write_script("""
        import hemiola.torch, torch

        class Counter(torch.utils.data.IterableDataset):
            count = 0

            def __iter__(self):
                while True:
                    self.count += 1
                    yield torch.tensor([float(self.count)])

        model = torch.nn.Linear(1, 1)
        run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
        loaders = [run.loader(stream, 2, 1, steps=1) for stream in (Counter(), iter(Counter()))]
        seen = []
        for loader in loaders:
            run.warm_up(lambda x: seen.append(x.item()), loader)
        assert seen == [1, 2, 3]
        for loader in loaders:
            for step in loader:
                for x in step:
                    model(x).sum().backward()
                    step.record(x.item())
                assert step.loss == 1.5
        """), **MAY_GROW)
    assert job.wait() == 0
    assert "the stream cannot be copied" in job.output


def test_on_a_full_gpu_it_only_warns_and_the_generators_continue_as_without_it():
    if reason := fake_cuda.why_unavailable():
        pytest.skip(reason)
    job = Job(write_script("""
        import random, hemiola.torch, numpy, torch
        torch.autograd.set_multithreading_enabled(False)  # its thread would race with the exit
        model = torch.nn.Embedding(25_000, 1000, device="cuda")  # 100 MB, and so is its gradient
        run = hemiola.torch.join(model, torch.optim.Adam(model.parameters()))
        loader = run.loader(torch.arange(4), 2, 1)

        def draw():
            return random.random(), numpy.random.rand(), torch.rand(1), torch.rand(1, device="cuda")

        run._random_state.restore()
        expected = draw(), draw()
        run._random_state.restore()
        first = draw()
        run.warm_up(lambda x: model(x.cuda()).sum().backward(), loader)
        assert (first, draw()) == expected
        """), env=fake_cuda.environment(devices=1, mb=350), **MAY_GROW)
    assert job.wait() == 0
    assert "the optimizer's state may not fit" in job.output


def test_an_update_in_the_warm_up_is_refused():
    job = Job(write_script("""
        import hemiola.torch, torch
        model = torch.nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters())
        run = hemiola.torch.join(model, optimizer)
        run.warm_up(lambda _: optimizer.step(), run.loader(torch.ones(4, 1), 2, 1))
        """), **MAY_GROW)
    assert job.wait() == 1
    assert "calls optimizer.step()" in job.output


@pytest.mark.parametrize("earlier", [lambda run: run.barrier(), lambda run: run.is_writer])
def test_a_warm_up_after_the_process_has_joined_is_refused_even_in_a_lone_process(earlier):
    model = torch.nn.Linear(1, 1)
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters())) as run:
        loader = run.loader(torch.ones(4, 1), 2, 1)
        earlier(run)
        with pytest.raises(hemiola.Error, match="too late"):
            run.warm_up(print, loader)
