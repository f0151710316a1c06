"""PyTorch jobs in which a node has other weights, examples or results, and healthy ones that might
seem to. tests/steps/audits_test.cc has the oracles, and fleet_test.py the exclusion of machines."""

import copy
import cProfile
import json
import math
import random
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import torch
from hemiola.torch._data.sample import fingerprints_of_sample
from jobs import Job, write_script

PROGRAM = Path(__file__).with_name("mismatch_program.py")


def train(nodes, *plan, options=(), script=PROGRAM):
    return Job(script, *plan, nodes=nodes, options=["--out=run", *options])


def summary():
    return json.loads(Path("run/summary.json").read_text())


@pytest.fixture(scope="module")
def solo_model(tmp_path_factory):
    folder = tmp_path_factory.mktemp("solo")
    subprocess.run(["env", "OMP_NUM_THREADS=1", sys.executable, PROGRAM], cwd=folder, check=True)
    return (folder / "model.safetensors").read_bytes()


class Examples:
    def __init__(self, example):
        self.example = example

    def __len__(self):
        return 100

    def __getitem__(self, index):
        return self.example(index)


def differ(first, second):
    return any(a.tolerance != math.inf != b.tolerance and (
        a.hash != b.hash or math.dist(a.values, b.values) > max(a.tolerance, b.tolerance))
        for a, b in zip(*(fingerprints_of_sample(Examples(f)) for f in (first, second))))


def test_the_sample_tells_other_examples_from_harmless_differences():
    images = torch.randint(1, 255, (100, 3, 32, 32), dtype=torch.uint8)
    one_hot, own = torch.eye(100), random.Random(1)
    assert differ(lambda i: images[i], lambda i: images[99 - i])
    assert differ(lambda i: one_hot[i], lambda i: one_hot[i - 1])
    assert differ(lambda i: {"text": "a"}, lambda i: {"text": "b"})
    assert differ(lambda i: (own.random(), i), lambda i: (own.random(), i + 1))
    assert differ(lambda i: torch.rand(3) + i, lambda i: torch.rand(3) - i)

    assert not differ(lambda i: images[i], lambda i: images[i] + (images[i] % 5 == 0))
    assert not differ(lambda i: i / 3, lambda i: i / 3 * (1 + 1e-6))
    assert not differ(lambda i: f"/data/{i}.png", lambda i: f"/other/disk/{i}.png")
    assert not differ(*[lambda i: (torch.rand(3), np.random.rand(), random.random())] * 2)
    assert not differ(*[lambda i: (i * (own.random() < 0.2), i)] * 2)


LISTS = {"floats": lambda row: row.tolist(), "nested": lambda row: row.view(-1, 2, 2).tolist(),
         "pairs": lambda row: (1000 * row).long().view(-1, 2).tolist(),
         "bools": lambda row: (row > 0).tolist(), "texts": lambda row: [*map(str, row.tolist())],
         "mixed": lambda row: [[x, int(x), None] for x in row.tolist()],
         "numpy": lambda row: list(row.numpy()), "ids": lambda row: list((9 * row).int().numpy()),
         "sparse": lambda row: dict(enumerate(row.tolist()))}


@pytest.mark.parametrize("kind", LISTS)
def test_the_sample_takes_a_long_list_at_once_and_still_tells_it_from_others(kind):
    def calls(data):
        profile = cProfile.Profile()
        profile.runcall(fingerprints_of_sample, data)
        # A built-in function has a name instead of code.
        return sum(entry.callcount for entry in profile.getstats() if type(entry.code) is not str)

    rows = torch.randn(100, 4000, generator=torch.Generator().manual_seed(0))
    short, long = ([LISTS[kind](row[:size]) for row in rows[:4]] for size in (400, 4000))
    assert calls(long) < calls(short) + 1000
    assert differ(lambda i: short[i % 4], lambda i: short[3 - i % 4])
    assert not differ(lambda i: short[i % 4], lambda i: copy.copy(short[i % 4]))


def test_the_sample_has_fewer_examples_if_they_are_large():
    def read(size):
        loaded = []
        found = fingerprints_of_sample(Examples(lambda i: loaded.append(i) or torch.ones(size)))
        return len(set(loaded)), sorted(fingerprint.name for fingerprint in found)

    (of_small, names), (of_large, same_names) = read(10), read(240_000)
    assert (of_small, of_large) == (64, 16) and names == same_names
    assert differ(lambda i: torch.full([240_000], i / 1), lambda i: torch.full([240_000], -i / 1))


def test_the_sample_leaves_all_generators_as_they_were():
    def draws(samples):
        torch.manual_seed(1), np.random.seed(1), random.seed(1)
        data = Examples(lambda _: [torch.rand(()).item(), np.random.rand(), random.random(),
                                   data.own[0].random(), data.own[1].random(),
                                   torch.rand((), generator=data.own[2]).item()])
        data.own = [random.Random(1), np.random.default_rng(1), torch.Generator().manual_seed(1)]
        if samples:
            assert fingerprints_of_sample(torch.utils.data.Subset(data, range(50)))
        return data[0]

    assert draws(True) == draws(False)


def test_the_sample_restores_a_generator_of_a_module_or_a_closure(monkeypatch):
    own = np.random.default_rng(1)
    monkeypatch.setitem(globals(), "GENERATOR", np.random.default_rng(1))
    data = Examples(lambda _: own.random() + globals()["GENERATOR"].random())
    assert fingerprints_of_sample(data)
    assert own.random() == globals()["GENERATOR"].random() == np.random.default_rng(1).random()


def test_the_sample_opens_no_file_in_the_parent_of_loader_processes():
    loaded = []
    data = Examples(lambda index: loaded.append(index) or index)
    assert fingerprints_of_sample(data, num_workers=1) and not loaded


def test_a_stream_that_differs_later_on_the_leader_ends_the_job():
    job = Job(write_script("""
        import os, torch, hemiola.torch
        model = torch.nn.Linear(1, 1)
        run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
        stream = (torch.tensor([1.0 + (n > 10 and run.id == 0)]) for n in range(100))
        for step in run.loader(stream, 2, 1):
            for x in step:
                model(x).sum().backward()
    """), nodes=2)
    assert job.wait() == 1 and job.events("run_failed")[0]["code"] == "disputed"


def test_a_late_split_without_a_seed_ends_the_job_unless_it_only_warns():
    plan = "unseeded", "late_loader"
    job = train(2, *plan)
    assert job.wait() == 1 and not Path("model.safetensors").exists()
    assert all(word in job.output for word in ("node 1 on", " of example ", "without a seed"))
    job = Job(PROGRAM, *plan, nodes=2, options=["cluster.on_mismatch=warn"])
    assert job.wait() == 0 and "without a seed" in job.output


def test_the_adapters_compare_the_examples_too():
    job = Job(write_script("""
        import torch
        from hemiola.accelerate import Accelerator
        accelerator, model = Accelerator(gradient_accumulation_steps=2), torch.nn.Linear(1, 1)
        model, optimizer, loader = accelerator.prepare(
            model, torch.optim.SGD(model.parameters()),
            torch.utils.data.DataLoader(torch.rand(8, 1)))
        for _ in accelerator.epochs(1):
            for batch in loader:
                with accelerator.accumulate(model):
                    accelerator.backward(model(batch).sum())
                    optimizer.step()
    """), nodes=2)
    assert job.wait() == 1 and "in example 0" in job.output


# With `remedy` each node makes the same choice, as its message advises.
@pytest.mark.parametrize("plan, advice", [
    ("other_width", "parameter 0.bias = torch.float32 [301] there"),
    ("other_precision", "pass precision="), ("other_seed", "pass a seed to join()"),
    ("unseeded", "without a seed"), ("large_frozen", "the frozen tensor '1.weight'; load the")])
def test_a_job_runs_once_the_advice_about_its_difference_is_followed(plan, advice):
    job = train(2, plan)
    assert job.wait() == 1 and advice in job.output and not Path("model.safetensors").exists()
    offers_to_warn = "cluster.on_mismatch=warn" in job.output
    assert offers_to_warn == (plan in ("unseeded", "large_frozen"))
    if offers_to_warn:
        job = Job(PROGRAM, plan, nodes=2, options=["cluster.on_mismatch=warn"])
        assert job.wait() == 0 and advice in job.output
    job = Job(PROGRAM, plan, "remedy", nodes=2)
    assert job.wait() == 0 and "differs" not in job.output


def test_a_model_with_embeddings_under_a_scheme_runs_once_it_has_a_seed():
    script = write_script("""
        import sys, torch, hemiola.torch
        if "seeded" in sys.argv:
            torch.manual_seed(0)
        model = torch.nn.Sequential(hemiola.torch.Embedding("users", 4), torch.nn.Linear(4, 1))
        run = hemiola.torch.join(model, torch.optim.SGD(model[1].parameters()), scheme="bsp")
        for step in run.loader(torch.arange(8), 2):
            for users in step:
                model(users).sum().backward()
    """)
    job = Job(script, nodes=2)
    assert job.wait() == 1 and "files and seed" in job.output
    assert Job(script, "seeded", nodes=2).wait() == 0


def test_unseeded_frozen_layers_come_from_the_first_leader_through_a_kill_and_a_resume():
    assert Job(PROGRAM, "small_frozen", "longer", nodes=1).wait() == 0
    solo = Path("model.safetensors").read_bytes()
    assert train(2, "small_frozen", "kills", options=["--verbose", "cluster.admit=all"]).wait() == 0
    assert summary()["survived"]["nodes_joined"] == 1 and "faulty" not in summary()
    assert train(1, "small_frozen", "longer", options=["--resume"]).wait() == 0
    assert Path("model.safetensors").read_bytes() == solo


def test_local_steps_begin_with_the_frozen_layers_of_the_leader():
    job = Job(write_script("""
        import os, torch, hemiola.torch
        torch.manual_seed(0)
        model = torch.nn.Sequential(torch.nn.Linear(1, 1), torch.nn.Linear(1, 1))
        optimizer = torch.optim.SGD(model[0].parameters())
        model[1].requires_grad_(False)
        model[1].bias.fill_(float(os.environ["HEMIOLA_NODE"]))
        run = hemiola.torch.join(model, optimizer, scheme="diloco(2)")
        for step in run.loader(torch.ones(8, 1), 2):
            for x in step:
                assert model[1].bias == 0
                model(x).sum().backward()
            optimizer.step()
        assert run.sum(model[1].bias.item()) == 0
    """), nodes=2)
    assert job.wait() == 0 and "AssertionError" not in job.output


@pytest.mark.parametrize("late", [[], ["late_loader"], ["loader_in_epoch"]])
def test_a_resume_may_edit_the_script_but_warns_of_other_examples(late):
    shutil.copy(PROGRAM, "train.py")
    assert train(1, *late, script="train.py").wait() == 0
    Path("train.py").write_text(PROGRAM.read_text() + "edited = True")
    shutil.copytree("run", "first")
    job = train(2, "longer", *late, options=["--resume"], script="train.py")
    assert job.wait() == 0 and "differs" not in job.output
    job = Job(PROGRAM, "longer", "other_data", *late, nodes=1, options=["--resume=first"])
    assert job.wait() == 0 and " of example " in job.output


def test_nan_from_one_node_under_a_scaler_is_named():
    assert train(2, "nan").wait() == 0
    assert [(one["node"], one["last_good_step"]) for one in summary()["faulty"]] == [(1, 0)]


def test_a_leader_whose_weight_is_far_off_after_the_last_step_does_not_save_it(solo_model):
    assert train(3, "far_weight", "on_leader").wait() == 0
    assert Path("model.safetensors").read_bytes() == solo_model
    assert [(one["node"], one["last_good_step"]) for one in summary()["faulty"]] == [(0, 16)]


def test_a_leader_that_rounds_differently_is_named_once_and_saves_the_majoritys_model(solo_model):
    job = train(3, "last_bits", "on_leader")
    assert job.wait() == 0 and job.output.count("not bitwise reproducible") == 1
    assert "faulty" not in summary() and Path("model.safetensors").read_bytes() == solo_model
    assert (summary()["other_bits"]["node"], summary()["other_bits"]["step"]) == (0, 20)


def test_a_leader_whose_weights_have_turned_is_repaired_at_any_cost(solo_model):
    assert train(3, "turned", "on_leader").wait() == 0
    assert Path("model.safetensors").read_bytes() == solo_model


def test_two_nodes_that_disagree_save_both_sides_and_keep_the_checkpoint_they_agreed_on(solo_model):
    job = train(2, "far_weight", options=["checkpoint.every=1 epoch", "checkpoint.keep=1"])
    assert job.wait() == 1 and not Path("model.safetensors").exists()
    assert job.events("run_failed")[0]["code"] == "disputed"
    for node in (0, 1):
        assert f"--resume run/checkpoints/doubtful-node-{node}" in job.output
        resumed = Job(PROGRAM, nodes=1, options=[f"--resume=run/checkpoints/doubtful-node-{node}"])
        assert resumed.wait() == 0
        assert (Path("model.safetensors").read_bytes() == solo_model) == (node == 0)
    assert train(1, options=["--resume"]).wait() == 0
    assert Path("model.safetensors").read_bytes() == solo_model


def test_a_resume_names_the_doubtful_checkpoints_if_there_are_no_others():
    assert train(2, "far_weight").wait() == 1
    for option in ("--resume", "--resume=run"):
        job = train(1, options=[option])
        assert job.wait() == 1 and "--resume run/checkpoints/doubtful-node-0" in job.output


def test_each_remedy_for_a_value_that_a_node_keeps_for_itself_lets_the_job_run():
    script = write_script("""
        import os, random, sys, torch, hemiola.torch
        torch.manual_seed(0)
        model = torch.nn.Linear(4, 1)
        optimizer = torch.optim.SGD(model.parameters(), 1e-3)
        run = hemiola.torch.join(model, optimizer)
        own, registered = random.Random(run.id), run.state("counter", {"steps": 0})
        for step in run.loader(torch.randn(64, 4), 16, 2):
            for x in step:
                factor = {"own value": 1 + run.id, "own generator": 10 ** own.uniform(-3, 0),
                          "number": 1 + step.number, "state": 1 + registered["steps"],
                          "global generator": 10 ** random.uniform(-3, 0)}[sys.argv[1]]
                (factor * model(x).square().mean()).backward()
            optimizer.step()
            registered["steps"] += 1
    """)
    job = Job(script, "own value", nodes=2)
    assert job.wait() == 1 and "on_mismatch=warn" in job.output
    assert Job(script, "own value", nodes=2, options=["cluster.on_mismatch=warn"]).wait() == 0
    job = Job(script, "own generator", nodes=2)
    assert job.wait() == 0 and "global generators" in job.output
    for remedy in ("number", "state", "global generator"):
        job = Job(script, remedy, nodes=2)
        assert job.wait() == 0 and "warning" not in job.output


@pytest.mark.parametrize("plan", ["augments", "nondeterministic", "other_threads", "fp16",
                                  "augments fp16", "resamples", "own_buffers", "own_rate",
                                  "other_instructions fp16"])
def test_two_healthy_nodes_both_finish(plan):
    script = write_script(f"""
        import os, runpy
        if {"other_instructions" in plan} and os.environ["HEMIOLA_NODE"] == "1":
            os.environ |= dict(ATEN_CPU_CAPABILITY="default", MKL_ENABLE_INSTRUCTIONS="SSE4_2")
        runpy.run_path({str(PROGRAM)!r})
    """)
    job = train(2, *plan.split(), script=script)
    assert job.wait() == 0 and "survived" not in summary() and "undamaged" not in job.output
