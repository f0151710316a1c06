"""--micro-batches-at-once: a node computes several micro-batches as one, for the same training."""

import os
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import pytest
from conftest import COMMAND
from device import fake_cuda
from framework_faults import notes
from jobs import TIMEOUT_S, Job, free_address, write_script

PROGRAM = Path(__file__).with_name("at_once_program.py")
OPTION = "--micro-batches-at-once"
FLOAT32 = "sync.precision=float32"


def results_of(*arguments, **options):
    Path("sizes").unlink(missing_ok=True)
    job = Job(PROGRAM, *arguments, **options)
    assert job.wait() == 0
    results = notes("results")
    Path("results").unlink()
    return job, results


def largest_sizes():
    """By node, for each of its processes."""
    by_process = defaultdict(dict)
    for node, process, size in notes("sizes"):
        by_process[node][process] = max(by_process[node].get(process, 0), size)
    return {node: list(sizes.values()) for node, sizes in by_process.items()}


def sizes_in_report(run="run"):
    return [int(size) for size in re.findall(r'"at_once": ?(\d+)',
                                             Path(run, "report.html").read_text())]


def assert_within_rounding(results, expected):
    for result in results:
        assert result["weights"] == pytest.approx(expected["weights"], abs=2e-5)
        assert result["logs"] == pytest.approx(expected["logs"], rel=1e-4)


@pytest.mark.parametrize("kind", ["plain", "prefetching", "stream", "trainer", "lightning",
                                  "accelerate"])
def test_unequal_sizes_train_like_a_lone_process_through_a_kill_and_a_join(kind):
    _, [expected] = results_of(kind)
    job, results = results_of(kind, "kill", nodes=3,
                              options=[OPTION, "1,2,8", FLOAT32, "--verbose", "--out=run"])
    assert len(results) == 3 and os.path.islink("kill")
    assert_within_rounding(results, expected)
    sizes = largest_sizes()
    assert (sizes[0], sizes[1], len(sizes[2])) == ([1], [2], 2) and 2 < max(sizes[2]) <= 8
    assert sizes_in_report() == [1, 2, 8]
    assert job.output.count("dropout masks depend on the machine") == 1
    assert "differs" not in job.output and "changes what" not in job.output


@pytest.mark.parametrize("kind", ["plain", "trainer", "lightning"])
def test_local_steps_of_one_node_stay_the_same(kind):
    options = ["sync.scheme=local(2)"]
    _, [expected] = results_of(kind, nodes=1, options=options)
    _, results = results_of(kind, nodes=1, options=[*options, OPTION, "8"])
    assert largest_sizes() == {0: [8]}
    assert_within_rounding(results, expected)


@pytest.mark.parametrize("kind, sizes", [("plain", "8"), ("trainer", "8"), ("plain", "8,8")])
def test_the_last_node_to_run_out_of_memory_loses_no_step(kind, sizes):
    _, [expected] = results_of(kind)
    job, results = results_of(kind, "memory", nodes=sizes.count(",") + 1,
                              options=[OPTION, sizes, FLOAT32, "--out=run"])
    assert_within_rounding(results, expected)
    assert "8 micro-batches at once have failed" in job.output
    assert "from the beginning" not in job.output
    if sizes == "8":  # it halves a size that has fitted
        assert largest_sizes() == {0: [8, 4, 1]}
        assert job.output.count("the job resumes from") == 2


def test_a_lack_of_memory_in_the_update_saves_nothing():
    job = Job(PROGRAM, "plain", "update", nodes=1, options=[OPTION, "8", FLOAT32])
    assert job.wait() == 1
    assert not job.events("checkpoint_saved") and "from now on" not in job.output


@pytest.mark.parametrize("kind", ["trainer", "lightning"])
@pytest.mark.parametrize("loss", ["sum", "noisy"])
def test_a_loss_that_changes_with_the_size_is_named_and_one_that_is_only_noisy_is_not(kind, loss):
    job, _ = results_of(kind, loss, nodes=1, options=[OPTION, "8", FLOAT32])
    assert ("changes what this program learns" in job.output) == (loss == "sum")


@pytest.fixture(autouse=True)
def helpers_on_path(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(PROGRAM.parent))


def on_fake_gpus():
    if reason := fake_cuda.why_unavailable():
        pytest.skip(reason)
    return fake_cuda.environment(devices=2)


def test_compression_works_on_gpus_which_promise_no_bits():
    settings = {"env": on_fake_gpus(), "nodes": 2}
    _, [expected, _] = results_of("plain", options=["sync.compress=quantise(8)"], **settings)
    _, results = results_of("plain", options=["sync.compress=quantise(8)", OPTION, "1,8"],
                            **settings)
    assert largest_sizes() == {0: [1], 1: [8]}
    assert results[0] == results[1]
    assert results[0]["weights"] == pytest.approx(expected["weights"], abs=0.02)


@pytest.mark.parametrize("warms_up", [False, True])
def test_a_node_that_was_given_too_much_for_its_gpu_recovers_by_itself(warms_up):
    job = Job(write_script(f"""
        import os, time, hemiola.torch, torch
        from framework_faults import note
        node = int(os.environ["HEMIOLA_NODE"])
        os.environ["FAKE_CUDA_MB"] = ["1000", "100"][node]
        model = torch.nn.Linear(1, 1).to(hemiola.torch.device())
        optimizer = torch.optim.SGD(model.parameters())
        run = hemiola.torch.join(model, optimizer)
        loader = run.loader(torch.ones(32, 1), 32, 1, steps=10**6)

        def compute(x):
            activations = torch.empty(len(x), 30_000_000, dtype=torch.uint8, device="cuda")
            time.sleep(0.01)
            model(x.cuda()).mean().backward()

        if {warms_up}:
            run.warm_up(compute, loader)
        for step in loader:
            for x in step:
                compute(x)
                note("sizes", [node, os.getpid(), len(x)])
                step.record(node)
            optimizer.step()
            if step.number > 3 and step.loss > 0:
                break
        """), nodes=2, options=[OPTION, "16", "--out=run"], env=on_fake_gpus())
    assert job.wait() == 0
    assert "at once have failed, so this node takes 1 from" in job.output
    assert sum(event["nodes_lost"] for event in job.events("nodes_changed")[-1:]) == (not warms_up)
    assert largest_sizes()[0] == [16] and largest_sizes()[1][-1] == 1
    assert sizes_in_report() == [16, 1]


SMALL_JOB = """
    import sys, time, hemiola.torch, torch
    from framework_faults import note
    case = sys.argv[1]
    model = torch.nn.Sequential(torch.nn.Linear(1, 2), torch.nn.BatchNorm1d(2))
    model[1].train(case == "statistics")
    optimizer = torch.optim.SGD(model.parameters())
    run = hemiola.torch.join(model, optimizer)
    collate = (lambda rows: torch.stack(rows[:2])) if case == "collation" else None
    for step in run.loader(torch.arange(16.0)[:, None], 16, 2, steps=10**6, collate_fn=collate):
        for x in step:
            if case == "inside":
                model[1].train(step.number >= 3)
            model(x.view(2, 1) if case == "shape" else x).mean().backward()
            note("sizes", [0, 0, len(x) // 2])
            step.record(len(sys.argv) > 2)
            time.sleep(0.01)
        optimizer.step()
        model[1].train(case == "statistics" or (case == "later" and step.number >= 2))
        if step.number > 5 and (step.loss > 0 or run.workers == 1 and case != "join"):
            break
    """


def small_job(case, *options):
    return Job(write_script(SMALL_JOB), case, nodes=1, options=options)


@pytest.mark.parametrize("case, options, words", [
    ("bits", [], FLOAT32), ("bits", ["sync.compress=quantise(8)"], "deterministic algorithms"),
    ("statistics", [FLOAT32], "the layer '1'"), ("collation", [FLOAT32], "keeps only the first")])
def test_what_would_change_the_training_is_refused(case, options, words):
    job = small_job(case, OPTION, "4", *options)
    assert job.wait() == 1
    assert words in job.output and not Path("sizes").exists()


def test_statistics_that_are_trained_only_later_cost_no_work():
    job = small_job("later", OPTION, "4", FLOAT32)
    assert job.wait() == 0
    assert [size for *_, size in notes("sizes")] == [4] * 6 + [1] * 32
    assert job.output.count("because the layer '1'") == 1


@pytest.mark.parametrize("case, words", [("inside", "has begun to compute statistics"),
                                         ("shape", "shape '[2, 1]' is invalid")])
def test_what_shows_only_in_a_micro_batch_costs_one_restart(case, words):
    job = small_job(case, OPTION, "4", FLOAT32)
    assert job.wait() == 0
    assert job.output.count("so this node takes 1 from now on") == 1 and words in job.output
    assert [size for *_, size in notes("sizes")][-32:] == [1] * 32


def test_a_file_that_the_data_set_opens_is_not_shared_by_the_loader_processes():
    job = Job(write_script("""
        import os, hemiola.torch, torch

        class Numbers(torch.utils.data.Dataset):
            def __len__(self):
                return 16

            def __getitem__(self, index):
                assert os.getpid() != node
                return torch.tensor([float(index)])

        node, model = os.getpid(), torch.nn.Linear(1, 1)
        run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
        for step in run.loader(Numbers(), 8, 1, num_workers=2):
            for x in step:
                assert len(x) == 4
                model(x).mean().backward()
        """), nodes=1, options=[OPTION, "4", FLOAT32])
    assert job.wait() == 0


def test_a_machine_that_joins_a_job_with_equal_bits_takes_one_at_a_time(monkeypatch):
    monkeypatch.setenv("HEMIOLA_TOKEN", "a secret of the test, which is long enough")
    monkeypatch.setenv("OMP_NUM_THREADS", "1")
    address = free_address()
    job = small_job("join", "--listen", address, "cluster.admit=all")
    joined = subprocess.run([*COMMAND, "join", address, OPTION, "4", sys.executable, "train.py",
                             "join", "joined"], capture_output=True, text=True, timeout=TIMEOUT_S)
    assert (job.wait(), joined.returncode) == (0, 0)
    assert "one micro-batch at a time, because the job promises equal bits" in joined.stderr
    assert largest_sizes() == {0: [1]}


@pytest.mark.parametrize("words", [["run", "-n", "3", OPTION, "2,4", "true"],
                                   ["run", "-n", "0", "--listen", "7070", OPTION, "2", "true"],
                                   ["join", "a:7070", OPTION, "2,4", "true"],
                                   ["join", "train", OPTION, "2"], ["run", OPTION, "0", "true"]])
def test_sizes_that_fit_no_nodes_are_refused(words):
    result = subprocess.run([*COMMAND, *words], capture_output=True, text=True, timeout=TIMEOUT_S)
    assert result.returncode in (1, 2) and OPTION in result.stderr
