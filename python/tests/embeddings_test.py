"""Tests hemiola.torch.Embedding and EmbeddingBag against PyTorch's modules, in jobs and exports."""

import copy
import json
import runpy
import sys
from contextlib import suppress
from pathlib import Path

import embeddings_program
import hemiola.torch
import numpy as np
import pytest
import torch
from conftest import ROOT
from hemiola._runtime.exit import end_open_run
from hemiola.torch import Embedding, EmbeddingBag
from hemiola.torch._embeddings.batch_ids import BatchIds
from hemiola.torch._table_steps.loader import _TablePass
from hemiola.torch._table_steps.progress import Schedule, prepare_schedules
from jobs import Job, write_script
from torch import nn
from torch.utils.data import TensorDataset

IDS = torch.arange(-20, 20) * (2**57 + 1)  # PyTorch's modules get the indices into these
only_under_a_scheme = pytest.mark.parametrize("join", ["ssp(3)"], indirect=True)


@pytest.fixture(params=["exact", "ssp(3)"])
def join(request):
    """hemiola.torch.join in either way. By default a batch is one micro-batch."""
    runs = []

    def join(model, optimizer=None, **options):
        run = hemiola.torch.join(model, optimizer, name="test", quiet=True,
                                 **{"scheme": request.param} | options)
        make_loader = run.loader
        run.loader = lambda data, size, micro_batch_size=None, **others: make_loader(
            data, size, micro_batch_size or size, **others)
        runs.append(run)
        return run

    torch.manual_seed(0)
    yield join
    for run in runs:
        with suppress(hemiola.Error), run:  # finishes the run, which raises if it has failed
            pass


def rows_of(module):
    return torch.from_numpy(module.table.pull(IDS))


def ragged_bags(examples):
    """Collates example numbers into bags of 0 to 4 ids, which repeat within and between bags."""
    bags = [np.random.default_rng(number).integers(len(IDS), size=number % 5)
            for number in examples]
    indices = torch.from_numpy(np.concatenate(bags))
    return {"indices": indices, "ids": IDS[indices], "target": torch.tensor(examples).sin(),
            "offsets": torch.tensor([0, *map(len, bags[:-1])]).cumsum(0)}


class BagModel(nn.Module):
    def __init__(self, bag, is_weighted):
        super().__init__()
        torch.manual_seed(1)
        self.bag, self.top = bag, nn.Linear(6, 1)
        self.weights = nn.Parameter(torch.rand(len(IDS))) if is_weighted else None

    def dense_optimizer(self):
        return torch.optim.SGD([p for name, p in self.named_parameters() if "bag" not in name], 0.1)

    def loss(self, batch, key):
        weights = None if self.weights is None else self.weights[batch["indices"]]
        pooled = self.bag(batch[key], batch["offsets"], per_sample_weights=weights)
        return (self.top(pooled).squeeze(1) - batch["target"]).square().mean()


@pytest.mark.parametrize("mode, is_weighted, micro_batch_size", [
    ("sum", False, None), ("mean", False, None), ("sum", True, None), ("sum", True, 5)])
@pytest.mark.parametrize("ours, theirs", [
    (hemiola.SGD(lr=1), torch.optim.SGD), (hemiola.Adagrad(lr=0.05), torch.optim.Adagrad),
    (hemiola.Adam(lr=0.01), torch.optim.SparseAdam)])
def test_100_steps_match_pytorch(join, ours, theirs, mode, is_weighted, micro_batch_size):
    model = BagModel(EmbeddingBag("bag", 6, mode, ours, hemiola.normal(0.5)), is_weighted)
    optimizer = model.dense_optimizer()
    run = join(model, optimizer)
    initial = rows_of(model.bag)
    reference = BagModel(nn.EmbeddingBag.from_pretrained(initial.clone(), freeze=False, mode=mode,
                                                         sparse=True), is_weighted)
    optimizers = [reference.dense_optimizer(), theirs(reference.bag.parameters(), lr=ours.lr)]
    batches = []

    def collate(examples):
        batches.append(examples)
        return ragged_bags(examples)

    for number, step in enumerate(run.loader(range(1200), 12, micro_batch_size, collate_fn=collate,
                                             prefetch_steps=0)):
        for batch in step:
            loss = model.loss(batch, "ids")
            loss.backward()
            step.record(loss)
        optimizer.step()
        expected = reference.loss(ragged_bags(sum(batches, [])), "indices")
        expected.backward()
        for reference_optimizer in optimizers:
            reference_optimizer.step()
            reference_optimizer.zero_grad()
        batches.clear()
        assert (step.number, step.loss) == (number, pytest.approx(expected.item(), abs=1e-5))
    assert run.steps_done == 100 and (rows_of(model.bag) - initial).abs().max() > 0.1
    assert (rows_of(model.bag) - reference.bag.weight).abs().max() < 1e-5
    for name, parameter in model.named_parameters():
        assert (parameter - reference.get_parameter(name)).abs().max() < 1e-5


@pytest.mark.parametrize("rows, padding", [(None, 0), (8, -8)])
@pytest.mark.parametrize("mode", [None, "sum", "mean", "weighted"])
def test_padding_is_neither_stored_nor_trained_as_in_pytorch(join, mode, rows, padding):
    ids = torch.randint(8, (12, 5)) * (torch.rand(12, 5) < 0.6)
    ids[3], ids[8:] = 0, 0
    bag = {"mode": "mean" if mode == "mean" else "sum"} if mode else {}
    ours = (EmbeddingBag if mode else Embedding)(
        "e", 3, optimizer=hemiola.SGD(lr=1), init=hemiola.normal(1), rows=rows, padding_idx=padding,
        **bag)
    run = join(ours)
    initial = torch.from_numpy(ours.table.lookup(range(8))) * (torch.arange(8) > 0)[:, None]
    theirs = (nn.EmbeddingBag if mode else nn.Embedding).from_pretrained(
        initial, freeze=False, padding_idx=0, **bag)
    optimizer = torch.optim.SGD(theirs.parameters(), 1)
    for step in run.loader(TensorDataset(ids, torch.rand(12, 5)), 4, shuffle=False):
        for batch, weights in step:
            given = {"per_sample_weights": weights} if mode == "weighted" else {}
            found, expected = ours(batch, **given), theirs(batch, **given)
            torch.testing.assert_close(found, expected)
            found.sin().mean().backward()
            expected.sin().mean().backward()
        optimizer.step()
        optimizer.zero_grad()
    assert rows or run.count_rows(ours.table) == len(ids.unique()) - 1


def test_modules_that_share_a_table_take_one_step_and_need_no_dense_optimizer(join):
    shared = dict(optimizer=hemiola.Adagrad(lr=0.1), init=hemiola.normal(1))
    model = nn.ModuleList([Embedding("t", 3, **shared), EmbeddingBag("t", 3, "mean", **shared)])
    run = join(model)
    weight = rows_of(model[0]).requires_grad_()
    optimizer = torch.optim.Adagrad([weight], lr=0.1)
    indices = torch.randint(len(IDS), (50, 4))
    for step in run.loader(TensorDataset(IDS[indices], indices), 8, num_workers=1):
        for ids, rows in step:  # a column, several columns, and ids that cannot be predicted
            (model[0](ids[:, 0]).relu_() * model[1](ids[:, 1:])
             * model[0](ids.flip(0))[:, 2]).mean().backward()
            (weight[rows[:, 0]].relu() * weight[rows[:, 1:]].mean(1)
             * weight[rows.flip(0)][:, 2]).mean().backward()
        optimizer.step()
        optimizer.zero_grad()
    assert (rows_of(model[0]) - weight).abs().max() < 1e-5


def test_without_shuffling_the_examples_come_in_the_order_of_the_data_or_the_sampler(join):
    run = join(Embedding("t", 3))
    for options in ({"shuffle": False}, {"sampler": range(99, -1, -1)}):
        seen = [ids for step in run.loader(range(100), 4, **options) for ids in step]
        assert torch.cat(seen).tolist() == list(options.get("sampler", range(100)))


def test_the_position_of_ids_in_one_batch_locates_the_ids_in_another():
    def views(batch):
        return [batch["x"][1], batch["x"][1][:, 2], batch["x"][1][:, 1:3].unsqueeze(2),
                batch["flat"].view(-1, 1)]

    first = {"x": [torch.ones(3), torch.arange(12).view(3, 4)], "flat": torch.arange(5)}
    second = {"x": [torch.ones(2), torch.arange(20, 32)[4:].view(2, 4)], "flat": torch.arange(7)}
    known = BatchIds(first)
    for view, expected in zip(views(first), views(second)):
        assert torch.equal(BatchIds(second).at(known.place_of(view)).flatten(), expected.flatten())
    assert BatchIds([]).at(known.place_of(first["flat"])) is None
    assert known.place_of(first["flat"] + 1) is None and known.place_of(first["x"][1][1:]) is None


def test_ids_that_differ_from_the_predicted_ones_get_their_own_rows(join):
    def overlapping(examples):
        sequence = torch.stack(examples)
        return sequence[:-1], sequence[1:]

    model = Embedding("e", 2)
    run = join(model)
    for step in run.loader(IDS, 8, collate_fn=overlapping):
        for x, y in step:
            y.numpy()[-1] = 7  # PyTorch does not notice this change
            for ids in (y, x):
                assert torch.equal(model(ids), torch.from_numpy(model.table.pull(ids)))


@only_under_a_scheme
def test_a_short_last_batch_is_not_cut_into_single_examples(join):
    loader = join(Embedding("e", 2)).loader(torch.arange(13), 8)
    shares = _TablePass(loader, bytes(4), 0).shares(range(2), nodes=4)
    assert [len(share.positions) for share in shares] == [2, 2, 2, 2, 2, 3]


@only_under_a_scheme
def test_a_validation_loader_does_not_change_the_training_loss(join):
    model = Embedding("e", 2)
    run = join(model)
    for _ in run.epochs(1):
        for step in run.loader(IDS, 8):
            for ids in step:
                model(ids).sum().backward()
                step.record(1)
        with torch.inference_mode():
            for step in run.loader(IDS, 8):
                for ids in step:
                    step.record(2 + model(ids).sum())
    assert run.history[0]["loss"] == 1


@only_under_a_scheme
def test_the_loader_prefetches_the_next_step_and_pulls_all_tables_together(join, monkeypatch):
    model = nn.ModuleList([Embedding("a", 2), Embedding("b", 2)])
    run, calls = join(model), []
    table_calls = model[0].source._calls
    for name in ("pull", "prefetch"):
        def spy(ids, *steps, name=name, call=getattr(table_calls, name)):
            calls.append((name, {table: keys.tolist() for table, keys in ids.items()}))
            return call(ids, *steps)
        monkeypatch.setattr(table_calls, name, spy)
    for step in run.loader(TensorDataset(torch.arange(512).view(-1, 2)), 1):
        for (ids,) in step:
            (model[0](ids[:, 0]) * model[1](ids[:, 1])).sum().backward()
    pulls = [ids for name, ids in calls if name == "pull" and ids][2:]  # after the first step
    prefetches = [ids for name, ids in calls if name == "prefetch" and ids]
    assert len(pulls) == 255 and all(ids.keys() == {"a", "b"} for ids in pulls)
    # Every step is prefetched except the first of each of the 64 blocks, and the run's second step.
    assert len(prefetches) == 64 * 3 - 1
    assert all(calls.index(("prefetch", ids)) < calls.index(("pull", ids)) for ids in prefetches)


def test_look_ups_that_do_not_train_change_nothing(join):
    model = nn.ModuleList([Embedding("trained", 2), Embedding("frozen", 2).requires_grad_(False)])
    run = join(model.train())
    before = rows_of(model[1])
    for step in run.loader(IDS, 8):
        for ids in step:
            (model[0](ids) * model[1](ids)).sum().backward()
            with torch.no_grad():
                model[0](ids + 1)
    model[0](IDS + 2)
    assert [run.count_rows(module.table) for module in model] == [len(IDS), 0]
    assert torch.equal(rows_of(model[1]), before)
    with pytest.raises(hemiola.Error, match="cannot be trained"):
        model[0](IDS).sum().backward()


def test_rows_train_in_eval_mode_as_in_pytorch_and_load_state_dict_warns(join):
    model = nn.Sequential(EmbeddingBag("t", 1, "sum", hemiola.SGD(lr=1), hemiola.constant(0)),
                          nn.Linear(1, 1))
    nn.init.ones_(model[1].weight)
    for step in join(model.eval(), torch.optim.SGD(model.parameters(), 0)).loader(IDS, 8):
        for ids in step:
            model(ids[:, None]).sum().backward()
    assert rows_of(model[0]).eq(-1).all()
    with pytest.warns(match="leaves the rows of `t`"):
        model.load_state_dict(model.state_dict())


def test_a_backward_pass_after_the_loop_over_micro_batches_is_refused(join):
    model = Embedding("e", 2)
    with pytest.raises(hemiola.Error, match="cannot be trained"):
        for step in join(model).loader(IDS, 8):
            for ids in step:
                loss = model(ids).sum()
            loss.backward()


def test_an_evaluation_creates_no_rows_even_if_a_plain_pull_would():
    script = write_script("""
        import hemiola.torch, torch
        model = torch.nn.ModuleList(hemiola.torch.Embedding(name, 2) for name in ("a", "b"))
        run = hemiola.torch.join(model, scheme="async", settings={"sync.placements.b": "intent"})
        ids = torch.arange(1000)
        for is_training, data in [(True, ids), (False, ids + 1000)]:
            model.train(is_training)
            for step in run.loader(data, 20):
                for batch in step:
                    loss = (model[0](batch) * model[1](batch)).sum()
                    if is_training:
                        loss.backward()
        model.train()
        with torch.no_grad():
            run.mean((model[0](batch) * model[1](batch)).sum() for batch in run.shard(ids + 2000))
        assert [run.count_rows(module.table) for module in model] == [1000, 1000]
        model[0].table.pull(ids + 3000)  # the control
        assert run.count_rows(model[0].table) > 1000
    """)
    assert Job(script, nodes=2).wait() == 0


def test_an_id_gets_its_row_when_enough_steps_have_used_it(join):
    model = Embedding("e", 2, admit_after=2)
    run = join(model)
    for step in run.loader(torch.tensor([[1, 2, 2], [1, 3, 4]]), 1):
        for ids in step:
            model(ids).sum().backward()
    assert run.owned_keys(model.table).tolist() == [1]
    expected = model.eval()(torch.arange(5))
    hemiola.torch.load_model(model, run.finish().folder)
    assert torch.equal(model(torch.arange(5)), expected)


def test_load_model_is_not_mistaken_for_a_warm_start(join):
    model = Embedding("e", 2)
    run = join(model)
    for step in run.loader(IDS, 8):
        for ids in step:
            model(ids).sum().backward()
    trained, folder = rows_of(model), run.finish().folder
    hemiola.torch.load_model(model, folder)
    with pytest.raises(hemiola.Error, match="resume="):
        join(model)
    join(model, resume=folder + "/model")
    with pytest.raises(hemiola.Error, match="resume="):
        hemiola.torch.load_model(model, folder)
    assert torch.equal(rows_of(model), trained)
    hemiola.torch.load_model(copy.deepcopy(model), folder)


def test_ids_that_the_program_changes_in_place_are_not_pulled_as_they_were(join):
    model = Embedding("e", 2, rows=4)
    run = join(model)
    for step in run.loader(torch.arange(100, 140), 8):
        for ids in step:
            ids %= 4
            model(ids).sum().backward()
    assert run.steps_done == 5


def test_wrong_arguments_of_a_look_up_raise_an_error(join):
    model = nn.ModuleList([Embedding("e", 2, rows=5), EmbeddingBag("s", 2, "sum"),
                           EmbeddingBag("m", 2, "mean")])
    ids, offsets = torch.arange(4), torch.tensor([0, 2])
    with pytest.raises(hemiola.Error, match="join"):
        model[0](ids)
    join(model)
    for number, *arguments in [
            (0, ids.float()), (0, [1]), (0, ids + 2), (0, ids.to("meta")), (1, ids),
            (1, ids.view(2, 2), offsets), (1, ids.view(1, 2, 2)), (1, ids, offsets.float()),
            (1, ids, offsets + 1), (1, ids, offsets * 3), (1, ids, torch.tensor([0, 3, 2])),
            (1, ids, offsets[:0]), (1, ids, offsets, torch.ones(3)),
            (1, ids, offsets, torch.ones(4).double()), (2, ids, offsets, torch.ones(4))]:
        with pytest.raises(hemiola.Error, match=f"`{model[number].name}`"):
            model[number](*arguments)
    assert model[2](ids[:0], offsets * 0).tolist() == [[0, 0], [0, 0]]
    assert model[1](ids[:0], offsets[:0]).shape == model[0](ids[:0]).shape == (0, 2)
    assert torch.equal(model[1](ids.int(), offsets.int()), model[1](ids.view(2, 2)))
    assert copy.deepcopy(model)[0].source is None


def test_an_unsupported_configuration_raises_an_error_that_names_the_cause(join):
    def with_linear(**options):
        model = nn.Sequential(Embedding("e", 2), nn.Linear(2, 1, **options))
        return dict(model=model, optimizer=torch.optim.SGD(model.parameters()))

    for cause, arguments in {
            "precision": with_linear() | dict(scheme="bsp", precision="float32"),
            "GradScaler": with_linear() | dict(state=[torch.amp.GradScaler("cpu")]),
            "no optimizer": with_linear() | dict(scheme="bsp", optimizer=None),
            "not in the model": with_linear() | dict(scheme="bsp",
                                                     optimizer=with_linear()["optimizer"]),
            "float64": with_linear(dtype=torch.float64) | dict(scheme="bsp"),
            "`dense`": dict(model=Embedding("dense", 2)),
            "`dim`": dict(model=nn.Sequential(Embedding("e", 2), Embedding("e", 3)))}.items():
        with pytest.raises(hemiola.Error, match=cause):
            join(**arguments)
    for cause, make in {"name": lambda: Embedding(10, 2), "dim": lambda: Embedding("e", 0),
                        "mode": lambda: EmbeddingBag("e", 2, "max"),
                        "optimizer": lambda: Embedding("e", 2, None)}.items():
        with pytest.raises(hemiola.Error, match=cause):
            make()


@pytest.mark.parametrize("join, mistake, cause", [
    ("ssp(3)", "rows", "step 1: .*NaN"), ("ssp(3)", "dense", "step 1: .*NaN"),
    ("ssp(3)", "replace", "'1.bias'"), ("ssp(3)", "unfreeze", "'1.weight'"),
    ("ssp(3)", "break", "break"), ("exact", "rows", "`e` is NaN .* step 1"),
    ("exact", "unfreeze", "'1.weight'")], indirect=["join"])
def test_a_mistake_in_the_loop_is_an_error_and_not_a_wrong_model(join, mistake, cause):
    model = nn.Sequential(Embedding("e", 2), nn.Linear(2, 1))
    model[1].weight.requires_grad_(False)
    optimizer = torch.optim.SGD(model.parameters())
    run = join(model, optimizer)
    model[1].weight.requires_grad_(mistake == "unfreeze")
    with pytest.raises(hemiola.Error, match=cause) as raised:
        for step in run.loader(IDS, 8):
            for ids in step:
                (model(ids).sum() * (torch.inf if mistake == "rows" else 1)).backward()
                if mistake == "break":
                    break
            if mistake == "dense":
                model[1].bias.grad.fill_(torch.nan)
            if mistake == "replace":
                model[1].bias.data = torch.zeros(1)
            optimizer.step()
    assert (raised.value.code == "diverged") == (mistake in ("rows", "dense"))


@pytest.mark.parametrize("is_chained", [False, True])
def test_a_scheduler_is_held_back_and_advanced_to_the_position_of_the_job(is_chained):
    optimizer = torch.optim.SGD([torch.zeros(1)], lr=1)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
    if is_chained:
        scheduler = torch.optim.lr_scheduler.ChainedScheduler([scheduler])
    schedule = Schedule(scheduler)
    for index in [0, 1, 1, 1, 5, 6, 6]:
        prepare_schedules([schedule], index)
        assert optimizer.param_groups[0]["lr"] == 0.5**index
        optimizer.step()
        scheduler.step()
        assert schedule.end_step()
    schedule.begin_pass()
    for index in [0, 4]:  # a scheduler that the program steps once per epoch is left alone
        prepare_schedules([schedule], index)
        assert not schedule.end_step() and optimizer.param_groups[0]["lr"] == 0.5**7


def test_two_schedulers_of_one_optimizer_catch_up_in_turns():
    def rates_at(indices):
        optimizer = torch.optim.SGD([torch.zeros(1)], lr=1)
        schedulers = [torch.optim.lr_scheduler.LinearLR(optimizer, total_iters=8),
                      torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 10, eta_min=0.1)]
        schedules = list(map(Schedule, schedulers))
        for index in indices:
            prepare_schedules(schedules, index)
            yield optimizer.param_groups[0]["lr"]
            optimizer.step()
            for scheduler, schedule in zip(schedulers, schedules):
                scheduler.step()
                assert schedule.end_step()

    undisturbed, indices = list(rates_at(range(10))), [0, 1, 5, 5, 6, 9]
    assert list(rates_at(indices)) == [undisturbed[index] for index in indices]


def test_a_job_starts_from_pretrained_vectors_and_its_export_rejects_a_different_model(join):
    def make(hidden=300, name="a"):
        return nn.Sequential(Embedding(name, 2), nn.Linear(2, hidden))

    vectors, first, second = torch.randn(len(IDS), 2), make(), make()
    hemiola.torch.write_model("pretrained", first, {"a": (IDS, vectors)})
    run = join(second, torch.optim.SGD(second.parameters()), resume="pretrained")
    with pytest.warns(UserWarning, match="dense.safetensors lacks the rows of `a`") as warned:
        run.save("dense.safetensors")
        run.save("again.safetensors")
    folder, served = run.finish().folder, make()
    assert [folder in str(warning.message) for warning in warned] == [True]
    hemiola.torch.load_model(served, folder)
    assert torch.equal(served(IDS), first[1](vectors)) and Path("dense.safetensors").exists()
    for other in (make(hidden=301), make(name="b"), make()[:1], make().append(nn.Linear(1, 1))):
        with pytest.raises(hemiola.Error):
            hemiola.torch.load_model(other, folder)


def check_export():
    model = embeddings_program.Model()
    hemiola.torch.load_model(model, embeddings_program.NAME)
    expected = json.loads(Path("predictions.json").read_text())
    assert embeddings_program.predictions_of(model) == pytest.approx(expected, abs=1e-6)


def test_a_job_survives_a_kill_resumes_on_other_nodes_and_predicts_the_same_from_its_export():
    single_node_loss = embeddings_program.train(4, scheme="shared")
    check_export()
    assert single_node_loss < 0.52  # guessing gives 0.69, and the true probabilities give 0.49
    script = embeddings_program.__file__
    assert Job(script, 3, "kill", nodes=2, options=["--verbose", "sync.scheme=ssp(3)"]).wait() == 0
    assert hemiola.load(embeddings_program.NAME).summary["survived"]["nodes_lost"] == 1
    assert Job(script, 4, nodes=3, options=["--resume", "sync.scheme=ssp(3)"]).wait() == 0
    result = hemiola.load(embeddings_program.NAME).result
    assert result["epoch"] == 4 and result["log_loss"] == pytest.approx(single_node_loss, rel=0.005)
    check_export()


def test_a_job_whose_dense_part_is_averaged_survives_a_kill_resumes_and_predicts_the_same():
    job = Job(embeddings_program.__file__, 3, "kill", nodes=2,
              options=["--verbose", "sync.scheme=diloco"])
    assert job.wait() == 0
    record = hemiola.load(embeddings_program.NAME)
    assert record.summary["sync"].startswith("diloco")
    assert record.summary["survived"]["nodes_lost"] == 1 and record.result["log_loss"] < 0.52
    check_export()
    assert embeddings_program.train(4, scheme="diloco", resume=True) < 0.52
    check_export()


def test_nodes_with_different_embeddings_raise_an_error():
    job = Job(write_script("""
        import os, hemiola.torch, torch
        model = hemiola.torch.Embedding("users", 4 + int(os.environ["HEMIOLA_NODE"]))
        run = hemiola.torch.join(model)
        try:
            next(iter(run.loader(torch.arange(10), 2, 1)))
        except (hemiola.Error, hemiola.JobEnded) as error:
            open(f"error-{run.id}", "w").write(str(error))
            raise
    """), nodes=2)
    assert job.wait() == 1
    assert any("a different model" in path.read_text() for path in Path().glob("error-*"))


def run_example(name, monkeypatch, *arguments):
    monkeypatch.setattr(sys, "argv", [f"{name}.py", *arguments])
    runpy.run_path(str(ROOT / f"examples/pytorch/{name}.py"), run_name="__main__")
    end_open_run()
    return hemiola.runs()[0].result


def test_the_click_model_learns_generated_clicks(monkeypatch):
    result = run_example("clicks", monkeypatch, "--examples=30000", "--batch-size=256")
    assert result["log_loss"] < 0.55  # predicting the mean click rate gives 0.60


def test_the_click_model_reads_criteo_lines(monkeypatch):
    Path("lines.tsv").write_text("".join(
        "\t".join([str(n % 2), "", "-1", *["3"] * 11, "ab"[n % 2], *[""] * 25]) + "\n"
        for n in range(400)))
    result = run_example("clicks", monkeypatch, "--criteo", "lines.tsv", "lines.tsv",
                         "--batch-size=4")
    assert result["log_loss"] < 0.1 and result["rows"] == 27


def test_the_two_tower_model_learns(monkeypatch):
    result = run_example("two_towers", monkeypatch, "--visits=20000")
    assert result["recall_at_20"] > 0.2  # guessing gives 0.01


class TwoLayers(nn.Module):
    """Has two dense layers of the same size, of which one is frozen, and counts its calls."""

    def __init__(self, frozen):
        super().__init__()
        torch.manual_seed(0)
        self.rows = Embedding("rows", 4)
        self.layers = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4))
        self.layers[frozen].requires_grad_(False)
        self.register_buffer("calls", torch.tensor(0))

    def forward(self, ids):
        self.calls = self.calls + 1
        return self.layers(self.rows(ids)).square().mean()


def train_two_layers(join, frozen, epochs, **options):
    model = TwoLayers(frozen)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    with join(model, optimizer, **options) as run:
        loader = run.loader(torch.arange(8), 4)
        for _ in run.epochs(epochs):
            for step in loader:
                for ids in step:
                    model(ids).backward()
                optimizer.step()
                optimizer.zero_grad()
    return model


@pytest.mark.parametrize("resume", [True, "runs/test/1/model"])
def test_saved_weights_are_not_restored_into_another_layer_of_the_same_size(join, resume):
    train_two_layers(join, frozen=0, epochs=1)
    with pytest.raises(hemiola.Error) as raised:
        train_two_layers(join, frozen=1, epochs=2, resume=resume)
    assert raised.value.code == "incompatible"


def test_written_weights_are_not_loaded_into_another_layer_of_the_same_size(join):
    hemiola.torch.write_model("pretrained", TwoLayers(frozen=0), {})
    train_two_layers(join, frozen=0, epochs=1, resume="pretrained")
    with pytest.raises(hemiola.Error) as raised:
        train_two_layers(join, frozen=1, epochs=1, resume="pretrained")
    assert raised.value.code == "incompatible"


def test_a_resumed_run_knows_what_an_earlier_epoch_has_frozen_and_unfrozen(join):
    for epochs in (1, 2):
        model = nn.Sequential(Embedding("rows", 1), nn.Linear(1, 1))
        with join(model, torch.optim.SGD(model.parameters(), 0.1), resume=epochs > 1) as run:
            model[1].weight.requires_grad_(False)
            for epoch in run.epochs(epochs):
                if epoch == 0:
                    model[0].requires_grad_(False)
                    model[1].weight.requires_grad_(True)
            assert model[1].weight.requires_grad and not model[0](IDS).requires_grad


def test_a_buffer_to_which_the_model_assigns_new_tensors_is_restored(join):
    train_two_layers(join, frozen=0, epochs=1)
    assert train_two_layers(join, frozen=0, epochs=2, resume=True).calls == 4


@only_under_a_scheme
def test_the_extra_state_of_a_module_is_restored_if_the_checkpoint_has_it(join, monkeypatch):
    train_two_layers(join, frozen=0, epochs=1)
    loaded = []
    monkeypatch.setattr(TwoLayers, "get_extra_state", lambda self: {"calls": int(self.calls)})
    monkeypatch.setattr(TwoLayers, "set_extra_state", lambda _, state: loaded.append(state))
    train_two_layers(join, frozen=0, epochs=2, resume=True)
    assert not loaded
    train_two_layers(join, frozen=0, epochs=3, resume=True)
    assert loaded == [{"calls": 4}]


def test_a_frozen_parameter_that_the_script_changes_is_restored(join):
    for epochs in (1, 2, 3):
        torch.manual_seed(0)
        model = nn.Sequential(Embedding("rows", 1), nn.Linear(1, 1).requires_grad_(False))
        nn.init.zeros_(model[1].bias)
        with join(model, resume="auto") as run:
            for _ in run.epochs(epochs):
                for step in run.loader(torch.arange(2), 2):
                    for ids in step:
                        model(ids).sum().backward()
                    model[1].bias.data.add_(1)
        assert model[1].bias == epochs


@pytest.mark.parametrize("edit", [{"optimizer": torch.optim.AdamW}, {"shape": (3, 2)},
                                  {"has_scheduler": True}])
def test_resuming_with_another_optimizer_shape_or_state_is_refused(join, edit):
    def train(epochs, optimizer=torch.optim.Adam, shape=(2, 3), has_scheduler=False):
        model = nn.Module()
        model.rows, model.weights = Embedding("rows", 1), nn.Parameter(torch.zeros(shape))
        optimizer = optimizer(model.parameters())
        state = [torch.optim.lr_scheduler.StepLR(optimizer, 1)] if has_scheduler else []
        with join(model, optimizer, state=state, resume="auto") as run:
            for _ in run.epochs(epochs):
                for step in run.loader(torch.arange(2), 2, 2):
                    for ids in step:
                        (model.rows(ids).sum() + model.weights.sum()).backward()
                    optimizer.step()

    train(1)
    with pytest.raises(hemiola.Error) as refusal:
        train(2, **edit)
    assert refusal.value.code == "incompatible"
