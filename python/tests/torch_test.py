"""hemiola.torch in one process, compared with plain PyTorch."""

import copy
import json
import os
import random
import runpy
import signal
import sys
from collections import Counter
from contextlib import suppress
from pathlib import Path

import hemiola
import hemiola.torch
import numpy as np
import pytest
import safetensors.torch
import torch
from conftest import ROOT
from hemiola.torch import _parameters
from hemiola.torch._prefetch import Prefetcher
from hemiola.torch._state import TrainingState
from torch import nn
from torch.nn.utils import prune
from torch.nn.functional import cross_entropy

LARGE = 300_000  # a frozen parameter of so many floats is not sent


@pytest.fixture
def join():
    """hemiola.torch.join, by default with SGD. The runs end with the test."""
    runs = []

    def join(model, optimizer=None, **options):
        optimizer = optimizer or torch.optim.SGD(model.parameters(), lr=0.1)
        runs.append(hemiola.torch.join(model, optimizer, name="test", quiet=True, **options))
        return runs[-1]

    torch.manual_seed(0)
    yield join
    for run in runs:
        with suppress(hemiola.Error), run:  # finishes the run, or fails it after an error
            pass


def whole_batch(run, data, micro_batch_size, compute):
    """Runs one step over all the data, in order, and returns it."""
    for step in run.loader(data, len(data), micro_batch_size, shuffle=False):
        for batch in step:
            compute(step, batch)
    return step


def test_the_loss_of_a_transformer_stays_within_1e_5_of_a_plain_loop_for_300_steps(join):
    initial_model = nn.Sequential(
        nn.Embedding(20, 16),
        nn.TransformerEncoderLayer(16, 2, 32, 0.1, "gelu", batch_first=True),
        nn.Linear(16, 20))
    data = torch.randint(20, (160, 8))

    def set_up():
        model = copy.deepcopy(initial_model)
        optimizer = torch.optim.AdamW(model.parameters(), lr=3e-3)
        scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 300)

        def update():
            nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            optimizer.step()
            scheduler.step()
            optimizer.zero_grad()

        return model, optimizer, scheduler, update

    def loss_of(tokens):
        return cross_entropy(model(tokens).flatten(0, 1), ((tokens + tokens[:, :1]) % 20).flatten())

    model, optimizer, scheduler, update = set_up()
    run = join(model, optimizer, state=[scheduler])
    steps = []
    for _ in run.epochs(30):
        for step in run.loader(data, batch_size=16, micro_batch_size=6):
            micro_batches = {}
            for tokens in step:
                micro_batches[step.micro_batch] = tokens, torch.get_rng_state()
                loss = loss_of(tokens)
                loss.backward()
                step.record(loss)
            update()
            assert step.number == len(steps)
            steps.append((step.loss, micro_batches.values()))

    model, _, _, update = set_up()
    gaps = []
    for exact_loss, micro_batches in steps:
        for tokens, random_state in micro_batches:
            torch.set_rng_state(random_state)
            loss = loss_of(tokens) * len(tokens) / 16
            loss.backward()
            exact_loss -= loss.item()
        update()
        gaps.append(abs(exact_loss))
    print(f"largest gap: {max(gaps):.1e}")
    assert len(gaps) == 300 and max(gaps) <= 1e-5 and steps[-1][0] < 0.9 * steps[0][0]


def test_the_first_adam_update_of_distilgpt2_is_within_1e_4_of_that_from_a_float64_sum(join):
    from transformers import AutoModelForCausalLM, AutoTokenizer

    model = AutoModelForCausalLM.from_pretrained("distilbert/distilgpt2").train()
    text = (ROOT / "LICENSE").read_text()
    tokens = AutoTokenizer.from_pretrained("distilbert/distilgpt2")(" ".join(text.split()[:400]))
    sums = [torch.zeros_like(parameter, dtype=torch.float64) for parameter in model.parameters()]
    added = set()

    def compute(step, batch):
        model(batch, labels=batch).loss.backward()
        if step.micro_batch not in added:  # the engine may ask for a micro-batch twice
            added.add(step.micro_batch)
            for total, parameter in zip(sums, model.parameters()):
                total.add_(parameter.grad, alpha=1 / 8)

    def first_update(gradient):
        parameter = torch.zeros_like(gradient)
        parameter.grad = gradient
        torch.optim.Adam([parameter], fused=True).step()
        return parameter

    whole_batch(join(model), torch.tensor(tokens.input_ids[:256]).view(8, 32), 1, compute)
    squares = np.zeros(2)
    for total, parameter in zip(sums, model.parameters()):
        expected = first_update(total.float())
        squares += [(first_update(parameter.grad) - expected).square().sum().item(),
                    expected.square().sum().item()]
    error = (squares[0] / squares[1]) ** 0.5
    print(f"relative error: {error:.1e}")
    assert error <= 1e-4


@pytest.mark.parametrize("precision", ["fixed64", "float32"])
def test_every_kind_of_parameter_gets_the_gradient_of_the_whole_batch(join, precision):
    model = nn.ModuleDict({
        "sparse": nn.Embedding(50, 4, sparse=True), "tied": nn.Embedding(50, 4, sparse=True),
        "bf16": nn.Embedding(50, 4, dtype=torch.bfloat16),
        "float64": nn.Embedding(50, 4, dtype=torch.float64),
        "frozen": nn.Embedding(50, 4).requires_grad_(False), "unused": nn.Linear(1, 1),
        "channels_last": nn.Conv2d(2, 2, 2).to(memory_format=torch.channels_last),
        "others": nn.ParameterList([torch.tensor(2.0), torch.zeros(0)])})
    plain = copy.deepcopy(model)

    def loss_of(model, ids):
        rows = sum(model[name](ids) for name in list(model)[:5]) * model.others[0]
        if ids[0] == 0:
            rows = rows + 0 * model.tied.weight.sum()  # a dense gradient in one micro-batch
        images = model.channels_last(rows.float().repeat(1, 2).view(-1, 2, 2, 2))
        return (images.square().mean((1, 2, 3)) * (ids != 7)).mean()  # row 7 has a gradient of 0

    data = torch.tensor([0, 3, 3, 7, 9, 11, 3])
    whole_batch(join(model, precision=precision), data, 3,
                lambda step, ids: loss_of(model, ids).backward())
    loss_of(plain, data).backward()
    for (name, ours), theirs in zip(model.named_parameters(), plain.parameters()):
        if theirs.grad is None:
            assert ours.grad is None, name
            continue
        assert ours.grad.is_sparse == (name == "sparse.weight")
        assert ours.grad.is_sparse or ours.grad.stride() == ours.stride()
        tolerance = 2e-2 if name == "bf16.weight" else 1e-5
        torch.testing.assert_close(ours.grad.to_dense(), theirs.grad.to_dense(), rtol=tolerance,
                                   atol=tolerance / 10)
    assert model.sparse.weight.grad.coalesce().indices().tolist() == [[0, 3, 7, 9, 11]]


@pytest.mark.parametrize("compress, error", [("quantise(8)", 0.03), ("quantise(4)", 0.4)])
def test_compression_rounds_the_gradients_but_not_the_buffers(join, compress, error):
    model = nn.Sequential(nn.Linear(64, 128, bias=False), nn.BatchNorm1d(128))
    plain, data = copy.deepcopy(model), torch.randn(96, 64)
    for step in join(model, compress=compress).loader(data, 32, 32, shuffle=False):
        plain.zero_grad()
        for x in step:
            for each in (model, plain):
                each(x).sin().mean().backward()
        ours, theirs = model[0].weight.grad, plain[0].weight.grad
        assert error / 10 < (ours - theirs).norm() / theirs.norm() < error
    torch.testing.assert_close(model[1].running_var, plain[1].running_var)


@pytest.mark.parametrize("options, message", [
    ({"compress": "bf16"}, "choose \"quantise"), ({"compress": "quantise(2)"}, "choose \"quantise"),
    ({"compress": "quantise(8)", "precision": "float32"}, "leave the precision out")])
def test_a_compression_that_exact_steps_lack_is_refused(join, options, message):
    with pytest.raises(hemiola.Error, match=message):
        join(nn.Linear(1, 1), **options)


@pytest.mark.parametrize("compress, scale, warns", [
    (None, 1e-3, False), ("quantise(8)", 1e-3, True), ("quantise(8)", 3e-2, False),
    ("quantise(8)", 1e8, True), ("quantise(4)", 3e-2, True), ("quantise(4)", 1, False),
    ("quantise(4)", 0, False)])
def test_gradients_that_rounding_would_bury_get_a_warning(join, recwarn, compress, scale, warns):
    torch.manual_seed(0)
    model, data = nn.Linear(32, 32), torch.randn(64, 32) * torch.tensor([1, scale]).repeat(16)
    for step in join(model, compress=compress).loader(data, 16, 4):
        for x in step:
            model(x).square().mean().backward()
    assert any("values in 'weight'" in str(each.message) for each in recwarn) == warns


def test_the_bias_of_attention_keys_has_no_gradient_to_bury(join, recwarn):
    torch.manual_seed(0)
    model, data = nn.MultiheadAttention(32, 4, batch_first=True), torch.randn(64, 8, 32)
    for step in join(model, compress="quantise(8)").loader(data, 16, 4):
        for x in step:
            model(x, x, x)[0].square().mean().backward()
    assert not any("values in '" in str(each.message) for each in recwarn)


def test_a_setting_overrides_the_argument_for_compression(join):
    model = nn.Linear(100, 1)
    with pytest.raises(hemiola.Error, match="topk"):
        join(model, compress="quantise(8)", settings={"sync.compress": "topk(0.1)"})


def test_a_checkpoint_whose_grid_is_damaged_gives_way_to_the_one_before(capfd):
    def train(epochs, folder):
        torch.manual_seed(0)
        model, data = nn.Linear(100, 1), torch.randn(8, 100)
        optimizer = torch.optim.SGD(model.parameters(), 0.01)
        with hemiola.torch.join(model, optimizer, folder=folder, resume="auto",
                                compress="quantise(4)") as run:
            for _ in run.epochs(epochs):
                for step in run.loader(data, 4, 2):
                    for x in step:
                        model(x).square().mean().backward()
                    optimizer.step()
                run.checkpoint()
        return model.weight

    train(2, "run")
    newest = max(Path("run/checkpoints").glob("*/state.grid"))
    newest.write_bytes(bytes(newest.stat().st_size))
    assert torch.equal(train(3, "run"), train(3, "uninterrupted"))
    assert "state.grid" in "".join(capfd.readouterr())


def test_a_resume_names_its_step_and_a_change_of_the_compression(capfd):
    for epochs, (compress, is_new) in enumerate([(None, False), ("quantise(8)", True),
                                                 ("quantise(8)", False), ("quantise(4)", True),
                                                 (None, True)], 1):
        model = nn.Linear(100, 1)
        optimizer = torch.optim.SGD(model.parameters(), 0.01)
        with hemiola.torch.join(model, optimizer, folder="run", resume="auto",
                                compress=compress) as run:
            for _ in run.epochs(epochs):
                for step in run.loader(torch.ones(8, 100), 4, 2):
                    for x in step:
                        model(x).square().mean().backward()
                    optimizer.step()
        output = "".join(capfd.readouterr())
        assert ("sync.compress is now" in output) == is_new, epochs
        assert epochs == 1 or f"after step {2 * (epochs - 1)}\n" in output


def test_step_weights_give_the_mean_over_tokens_even_if_a_micro_batch_has_none(join):
    model = nn.Embedding(5, 5)
    plain = copy.deepcopy(model)
    targets = torch.tensor([[1, 2, 3], [4, -100, -100], [-100, -100, -100]])

    def loss_of(model, targets):
        return cross_entropy(model(targets.clamp(min=0).flatten()), targets.flatten())

    def compute(step, targets):
        loss = loss_of(model, targets)
        loss.backward()
        step.weight((targets >= 0).sum())
        step.record(loss, step.micro_batch)

    step = whole_batch(join(model), targets, 1, compute)
    loss = loss_of(plain, targets)
    loss.backward()
    torch.testing.assert_close(model.weight.grad, plain.weight.grad)
    assert step.total_weight == 4 and step.means == pytest.approx((loss.item(), 0.25))


def test_running_statistics_and_counters_match_plain_pytorch(join):
    class Counting(nn.Module):
        def __init__(self):
            super().__init__()
            self.register_buffer("calls", torch.tensor(2**40))
            self.register_buffer("mask", torch.tensor([0, -torch.inf]))

        def forward(self, x):
            self.calls = self.calls + 1
            return x

    twice = nn.BatchNorm1d(3, momentum=0.3)
    instance_norm = nn.InstanceNorm1d(3, track_running_stats=True)
    model = nn.Sequential(instance_norm, nn.BatchNorm1d(3), twice, twice,
                          nn.BatchNorm1d(3, momentum=None), instance_norm, Counting())
    plain = copy.deepcopy(model)
    run = join(model)
    for data in 3 * torch.randn(2, 14, 3, 5) + 1:
        whole_batch(run, data, 4, lambda step, batch: model(batch).sum().backward())
        for batch in data.split(4):
            plain(batch)
        torch.testing.assert_close(model.state_dict(), plain.state_dict())


class RandomDataset:
    def __len__(self):
        return 23

    def __getitem__(self, index):
        return index, random.random(), np.random.rand(), torch.rand(()).item()


def test_micro_batches_depend_only_on_the_seed_and_cover_each_pass_once(join):
    def passes(seed=1, **options):
        run = join(nn.Linear(1, 1), seed=seed)
        loader = run.loader(RandomDataset(), batch_size=10, micro_batch_size=4, collate_fn=list,
                            **options)
        seen = [{(step.index, step.micro_batch): (batch, torch.rand(()).item())
                 for step in loader for batch in step} for _ in range(2)]
        run.finish()
        return seen

    first, second = passes()
    assert [first, second] == passes(num_workers=2) != passes(seed=2)
    orders = [[example[0] for batch, _ in one.values() for example in batch]
              for one in (first, second)]
    assert orders[0] != orders[1] and sorted(orders[0]) == sorted(orders[1]) == list(range(23))
    assert [len(first[key][0]) for key in sorted(first)] == [4, 4, 2, 4, 4, 2, 3]
    assert len(passes(drop_last=True)[0]) == 6
    noise = [number for batch, dropout in [*first.values(), *second.values()]
             for number in (dropout, *batch[0][1:])]
    assert len(set(noise)) == len(noise)


def test_a_predicted_micro_batch_is_loaded_ahead_and_any_other_on_demand():
    def load(key):
        with open("loaded", "a") as file:
            file.write(key)
        return key

    prefetcher = Prefetcher(load, processes=1)
    for key, upcoming in [("a", "bc"), ("b", "c"), ("x", "")]:
        assert prefetcher.get(key, upcoming) == key
    prefetcher.close()
    assert Path("loaded").read_text() == "abcx"


@pytest.mark.parametrize("fail, cause", [(lambda _: 1 / 0, "ZeroDivisionError"),
                                         (lambda _: os.kill(os.getpid(), signal.SIGKILL), "-9")])
def test_a_loader_process_that_fails_raises_an_error(join, fail, cause):
    loader = join(nn.Linear(1, 1)).loader(range(8), 4, 2, collate_fn=fail, num_workers=2)
    with pytest.raises(RuntimeError, match=cause):
        [batch for step in loader for batch in step]


class Holder:
    def __init__(self, content):
        self.content = content

    def state_dict(self):
        return self.content

    def load_state_dict(self, content):
        self.content = content


def hashes_of(state):
    return state.hash(), state.weights()[0]


def test_the_state_is_a_safetensors_file_without_copies_or_large_frozen_parameters():
    def set_up(content):
        model = nn.Sequential(nn.Linear(3, 3, dtype=torch.bfloat16), nn.BatchNorm1d(3),
                              nn.Linear(600, 600).requires_grad_(False))
        optimizer = torch.optim.Adam(model.parameters())
        holder = Holder(content)
        return model, optimizer, holder, TrainingState(model, [optimizer], [holder])

    content = {1: (None, -np.inf, b"\0", {2}), "counts": Counter([3]), "type": torch.int8,
               "numpy": [np.float32(0.1), np.arange(3)], "sparse": torch.eye(2).to_sparse(),
               "empty": torch.zeros(0, 2)}
    model, optimizer, _, state = set_up(content)
    model[0].weight.grad = torch.ones_like(model[0].weight)
    optimizer.step()
    optimizer.state[model[0].weight]["float32_moment"] = torch.rand(3, 3)
    parts = state.save()
    assert any(np.shares_memory(part, model[1].weight.detach().numpy()) for part in parts[1:])
    names = safetensors.torch.load(b"".join(parts))
    assert {"model.0.weight", "model.2.bias"} <= names.keys() and "model.2.weight" not in names

    other_model, other_optimizer, holder, other = set_up({})
    assert hashes_of(other) != hashes_of(state)
    other.load(memoryview(b"".join(parts)))
    assert hashes_of(other) == hashes_of(state) and repr(holder.content) == repr(content)
    torch.testing.assert_close(other_optimizer.state_dict()["state"],
                               optimizer.state_dict()["state"], rtol=0, atol=0)
    other_optimizer.param_groups[0]["lr"] *= 2
    assert hashes_of(other) != hashes_of(state)


@pytest.mark.parametrize("scheme", ["exact", "diloco"])
def test_a_frozen_parameter_that_the_script_changes_is_restored(join, scheme):
    for epochs in (1, 2, 3):
        torch.manual_seed(0)
        model = nn.ModuleList([nn.Linear(1, 1), nn.Linear(1, LARGE).requires_grad_(False)])
        nn.init.zeros_(model[1].bias)
        with join(model, scheme=scheme, resume="auto") as run:
            for _ in run.epochs(epochs):
                for step in run.loader(torch.ones(2, 1), 2, 2):
                    for batch in step:
                        model[0](batch).sum().backward()
                    model[1].bias.data.add_(1)  # which PyTorch's version counter does not see
        assert (model[1].bias == epochs).all()


def train_beside_frozen(join, epochs, small, large, **options):
    """The numbers fill two frozen parameters. Returns what the small one has in the end."""
    model = nn.ParameterDict({"trained": torch.ones(1), "small": torch.full([1], small),
                              "large": torch.full([LARGE], large)}).requires_grad_(False)
    with join(model, torch.optim.SGD([model["trained"].requires_grad_()]), resume="auto",
              **options) as run:
        for _ in run.epochs(epochs):
            whole_batch(run, torch.ones(2), 1, lambda *_: model["trained"].sum().backward())
    return model["small"].item()


def test_a_resume_loads_small_frozen_parameters_and_names_a_large_one_that_differs(join):
    train_beside_frozen(join, 1, small=1.0, large=1.0)
    for _ in range(2):
        with pytest.raises(hemiola.Error, match="tensor 'large'.*cluster.on_mismatch=warn"):
            train_beside_frozen(join, 2, small=1.0, large=2.0)
    assert train_beside_frozen(join, 2, small=2.0, large=1.0) == 1
    train_beside_frozen(join, 3, small=1.0, large=2.0, settings={"cluster.on_mismatch": "warn"})


def test_the_frozen_copy_of_a_head_is_sent_although_the_layers_before_it_are_as_large():
    layers = [nn.Linear(600, 600).requires_grad_(False) for _ in range(5)]
    model = nn.Sequential(*layers, copy.deepcopy(layers[-1]).requires_grad_())
    frozen = _parameters.FrozenParameters(dict(model.named_parameters()), sends_small=True)
    assert [name for name in frozen.to_send() if "weight" in name] == ["4.weight"]
    assert len(frozen.fingerprints()) == 4


@pytest.mark.parametrize("breaks", [False, True])
@pytest.mark.parametrize("scheme", ["exact", "gossip", "bsp"])
def test_a_finished_run_that_has_pruned_its_model_is_resumed_without_that(join, scheme, breaks):
    for epochs in (1, 1, 3):
        model = nn.ParameterDict({"weight": torch.zeros(2)})
        if scheme == "bsp":
            model.rows = hemiola.torch.Embedding("rows", 1)
        optimizer = torch.optim.SGD(model.parameters(), lr=1)
        with join(model, optimizer, scheme=scheme, resume="auto") as run:
            for epoch in run.epochs(epochs + breaks):
                for step in run.loader(torch.ones(1), 1, 1):
                    for _ in step:
                        (-model.weight.sum()).backward()
                    optimizer.step()
                if breaks and epoch == epochs - 1:
                    break
            assert model.weight.tolist() == [epochs, epochs]
            model.weight.data[0] = 0
            run.save("pruned.safetensors")
        assert safetensors.torch.load_file("pruned.safetensors")["weight"].tolist() == [0, epochs]


def train_two_parameters(join, epochs, groups=("ab",), **settings):
    """Resumes or begins to train parameters with the gradients 1 and -1. Returns their momentum."""
    model = nn.ParameterDict({name: torch.zeros(1) for name in "ab"})
    optimizer = torch.optim.SGD([{"params": [model[name] for name in group]} for group in groups],
                                **{"lr": 0.1, "momentum": 0.5} | settings)
    with join(model, optimizer, resume="auto") as run:
        for _ in run.epochs(epochs):
            for step in run.loader(torch.ones(1), 1, 1):
                for _ in step:
                    (model["a"] - model["b"]).backward()
                optimizer.step()
                optimizer.zero_grad()
    return [optimizer.state[model[name]]["momentum_buffer"].item() for name in "ab"]


def test_parameters_keep_their_optimizer_state_when_they_are_resumed_in_another_order(join):
    train_two_parameters(join, 1)
    assert train_two_parameters(join, 2, groups=["ba"]) == [1.5, -1.5]


def test_resuming_with_a_parameter_in_another_group_is_refused(join):
    train_two_parameters(join, 1, groups=["a", "b"])
    with pytest.raises(hemiola.Error, match="group 0") as refusal:
        train_two_parameters(join, 2, groups=["b", "a"])
    assert refusal.value.code == "incompatible"


def test_each_resume_warns_of_a_learning_rate_that_the_checkpoint_overrides(join):
    train_two_parameters(join, 1)
    for epochs in (2, 3):
        with pytest.warns(UserWarning, match="lr=0.01 has no effect"):
            train_two_parameters(join, epochs, lr=0.01)


def test_a_changed_frozen_parameter_is_sent_and_the_hashes_still_agree():
    models = [nn.Linear(1, 1) for _ in range(2)]
    for model in models:
        model.bias.requires_grad_(False)
    sender, receiver = (TrainingState(model, [torch.optim.SGD(model.parameters())], [])
                        for model in models)
    models[0].bias.add_(1)
    before = hashes_of(sender)
    receiver.load(memoryview(b"".join(sender.save())))
    assert models[1].bias == models[0].bias
    assert hashes_of(receiver) == hashes_of(sender) == before


def test_training_continues_from_a_state_that_was_loaded_in_inference_mode():
    model = nn.Linear(1, 1)
    optimizer = torch.optim.Adam(model.parameters())
    state = TrainingState(model, [optimizer], [])
    for _ in range(2):
        model(torch.ones(1)).backward()
        optimizer.step()
        with torch.inference_mode():
            weights = model.weight.data
            model.weight.data = weights.clone()  # as when a script swaps in a moving average
            state.load(memoryview(b"".join(state.save())))
            model.weight.data = weights
    assert optimizer.state[model.bias]["step"] == 2


def test_a_model_can_be_hashed_after_the_script_has_removed_a_buffer():
    model = prune.identity(nn.Linear(2, 2), "weight")
    state = TrainingState(model, [torch.optim.SGD(model.parameters())], [])
    with_mask = hashes_of(state)
    prune.remove(model, "weight")
    assert hashes_of(state) != with_mask


def test_a_saved_model_with_tied_and_frozen_weights_loads_with_safetensors(join):
    def make():
        model = nn.Sequential(nn.Embedding(5, 3), nn.BatchNorm1d(3).requires_grad_(False),
                              nn.Linear(3, 5))
        model[2].weight = model[0].weight
        return model

    model, loaded = make(), make()
    join(model).save("new/model.safetensors")
    safetensors.torch.load_model(loaded, "new/model.safetensors")
    torch.testing.assert_close(loaded.state_dict(), model.state_dict(), rtol=0, atol=0)
    assert os.listdir("new") == ["model.safetensors"]


def wrapped(wrapper):
    """Bypasses the constructor of `wrapper`, which needs a process group."""
    model = wrapper.__new__(wrapper)
    nn.Module.__init__(model)
    model._fsdp_wrapped_module = nn.Linear(1, 1)
    return dict(model=model, optimizer=torch.optim.SGD(model._fsdp_wrapped_module.parameters()))


def test_unsupported_arguments_are_rejected_with_an_error_that_names_the_cause(join):
    from torch.distributed.fsdp import FullyShardedDataParallel

    model = nn.Linear(1, 1)
    for cause, arguments in {
            "FullyShardedDataParallel": wrapped(FullyShardedDataParallel),
            "DistributedDataParallel": wrapped(nn.parallel.DistributedDataParallel),
            "SyncBatchNorm": dict(model=nn.Sequential(nn.SyncBatchNorm(2))),
            "Uninitialized": dict(model=nn.LazyLinear(2)),
            "max_norm": dict(model=nn.Embedding(2, 2, max_norm=1)),
            "meta": dict(model=nn.Linear(1, 1, device="meta")),
            "complex": dict(model=nn.Linear(1, 1, dtype=torch.complex64)),
            "LBFGS": dict(model=model, optimizer=torch.optim.LBFGS(model.parameters())),
            "none of": dict(model=nn.Linear(1, 1), optimizer=torch.optim.SGD(model.parameters())),
            "bsp": dict(model=model, scheme="bsp"),
            "state_dict": dict(model=model, state=[3]),
            "state.0.f": dict(model=model, state=[Holder({"f": print})])}.items():
        with pytest.raises(hemiola.Error, match=cause):
            join(**arguments)
    run = join(model)
    for cause, arguments in {"__iter__": (1, 1, 1), "0 examples": ([], 1, 1),
                             "DataLoader": (torch.utils.data.DataLoader([1]), 1, 1),
                             "micro_batch_size": ([1], 1, 0)}.items():
        with pytest.raises(hemiola.Error, match=cause):
            run.loader(*arguments)


@pytest.mark.parametrize("mistake", ["'bias'", "optimizer.step", "parameters are changed", "break",
                                     "second time", "'weight_mask'", "state.0."])
def test_a_mistake_in_the_loop_is_an_error_and_not_a_wrong_model(join, mistake):
    model = nn.Linear(1, 1)
    model.bias.requires_grad_(False)
    # A fused optimizer does not raise the version counters of its parameters.
    optimizer = torch.optim.Adam([model.weight], fused=True)
    outside = nn.BatchNorm1d(1, affine=False).train(mistake == "state.0.")
    with torch.inference_mode():
        teacher = nn.BatchNorm1d(1)
    model.register_buffer("weight_mask", None)
    run = join(model, optimizer, state=[outside, teacher])
    model.bias.requires_grad_(mistake == "'bias'")
    model.register_buffer("weight_mask", torch.ones(1), persistent=mistake == "'weight_mask'")
    with pytest.raises(hemiola.Error, match=mistake):
        for step in run.loader(torch.ones(4, 1), 2, 1):
            for batch in step:
                model(batch).sum().backward()
                if mistake == "optimizer.step":
                    optimizer.step()
                if mistake == "parameters are changed":
                    model.weight.detach().add_(1)
                outside(torch.rand(2, 1))
                if mistake == "break":
                    break
            if mistake == "second time":
                list(step)


@pytest.mark.parametrize("loop", [lambda loader: [x for x, y in loader],
                                  lambda loader: [batch["x"] for batch in loader]])
def test_a_step_that_is_taken_for_a_batch_names_the_missing_loop(join, loop):
    with pytest.raises(hemiola.Error, match="for batch in step"):
        loop(join(nn.Linear(1, 1)).loader(range(4), 2, 1))


@pytest.mark.parametrize("scheme, remedy", [("exact", "state="), ("gossip", "bfloat16")])
def test_a_scaler_that_join_was_not_given_is_refused_if_it_is_enabled(join, scheme, remedy):
    def train(scaler):
        model = nn.Linear(1, 1)
        optimizer = torch.optim.SGD(model.parameters())
        for step in join(model, optimizer, scheme=scheme).loader(torch.ones(1, 1), 1, 1):
            for x in step:
                scaler.scale(model(x)).backward()
            scaler.step(optimizer)

    train(torch.amp.GradScaler("cpu", enabled=False))
    with pytest.raises(hemiola.Error, match=remedy):
        train(torch.amp.GradScaler("cpu"))


@pytest.mark.parametrize("name, limit, learns", [
    ("fashion_mnist", 1500, lambda metrics: metrics["accuracy"] > 0.6),
    ("transformer", 300, lambda metrics: metrics["validation_loss"] < 4)])
def test_the_example_learns(name, limit, learns, monkeypatch):
    monkeypatch.setattr(sys, "argv", [f"{name}.py", f"--limit={limit}"])
    runpy.run_path(str(ROOT / f"examples/pytorch/{name}.py"), run_name="__main__")
    (metrics,) = Path("runs").glob("*/1/metrics.jsonl")
    last = json.loads(metrics.read_text().splitlines()[-1])
    assert learns(last | last.get("metrics", {})) and Path(f"{name}.safetensors").exists()


def test_the_validation_loss_of_the_transformer_example_is_the_mean_over_tokens(monkeypatch):
    # The validation has one batch of short lines, and one of a single long line.
    validation = [b"%02d" % number for number in range(16)] + [b"a" * 60]
    Path("text").write_bytes(b"\n".join(validation + [b"%d" % n for n in range(100, 253)]))
    monkeypatch.setattr(sys, "argv", ["transformer.py", "--text=text", "--epochs=1"])
    example = runpy.run_path(str(ROOT / "examples/pytorch/transformer.py"), run_name="__main__")
    model = example["Transformer"]().eval()
    model.load_state_dict(safetensors.torch.load_file("transformer.safetensors"), strict=False)
    inputs, targets = example["pad"](validation)
    expected = cross_entropy(model(inputs).flatten(0, 1), targets.flatten()).item()
    (folder,) = Path("runs").glob("*/1")
    last = json.loads((folder / "metrics.jsonl").read_text().splitlines()[-1])
    assert (last | last.get("metrics", {}))["validation_loss"] == pytest.approx(expected, rel=1e-4)


def test_the_seed_among_the_settings_decides_the_order_of_the_data(join):
    def order(**options):
        with join(nn.Linear(1, 1), **options) as run:
            return [number for step in run.loader(torch.arange(16), 16, 16)
                    for batch in step for number in batch.tolist()]

    assert order(settings={"job.seed": 5}) == order(seed=5) != order()


def test_a_value_that_is_not_finite_does_not_spread_through_its_buffer(join):
    model = nn.Linear(1, 1)
    model.register_buffer("values", torch.tensor([1, torch.nan, -torch.inf]))
    whole_batch(join(model), torch.zeros(2, 1), 2, lambda step, batch: model.values[0].add_(1))
    expected = torch.tensor([2, torch.nan, -torch.inf])
    torch.testing.assert_close(model.values, expected, equal_nan=True)


def test_a_table_takes_updates_in_bfloat16():
    with hemiola.join(name="test", quiet=True) as run:
        table = run.table("table", dim=2)
        table.push([7], torch.tensor([[0.5, 2]], dtype=torch.bfloat16))
        assert table.pull([7]).tolist() == [[0.5, 2]]


@pytest.mark.parametrize("has_embedding", [False, True])
@pytest.mark.parametrize("mistake", ["'bias' was frozen", "'late' was added"])
def test_a_tensor_that_would_not_be_averaged_is_refused(join, mistake, has_embedding):
    model = nn.Linear(1, 1)
    model.bias.requires_grad_(False)
    if has_embedding:
        model.rows = hemiola.torch.Embedding("rows", 1)
    run = join(model, scheme="bsp" if has_embedding else "gossip")
    with pytest.raises(hemiola.Error, match=mistake):
        for step in run.loader(torch.ones(4, 1), 2):
            for batch in step:
                model.bias.requires_grad_("bias" in mistake)
                model.register_buffer("late", torch.ones(1), persistent="late" in mistake)
                model(batch).sum().backward()
            model.bias.requires_grad_(False)


def test_a_model_that_begins_with_identity_masks_can_be_pruned_during_training(join):
    model = nn.Linear(2, 1)
    prune.identity(model, "weight")
    run = join(model)
    for step in run.loader(torch.ones(4, 2), 2, micro_batch_size=1):
        for batch in step:
            model(batch).sum().backward()
        if step.number == 0:
            prune.l1_unstructured(model, "weight", amount=1)
    assert model.weight_mask.sum() == 1


def test_a_buffer_that_starts_at_infinity_cannot_change(join):
    model = nn.Linear(1, 1)
    model.register_buffer("largest", torch.tensor(-torch.inf))
    with pytest.raises(hemiola.Error, match="largest"):
        whole_batch(join(model), torch.zeros(2, 1), 2, lambda step, batch: model.largest.fill_(1))


def test_a_tuple_of_tensors_is_not_collated_as_a_data_set_of_two_examples(join):
    with pytest.raises(hemiola.Error, match="collate_fn"):
        list(join(nn.Linear(1, 1)).shard((torch.zeros(8), torch.ones(8)), 4, collate_fn=list))


@pytest.mark.parametrize("scheme", ["exact", "gossip"])
def test_training_ends_after_the_step_that_makes_a_weight_nan(join, scheme):
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    run = join(model, optimizer, scheme=scheme)
    with pytest.raises(hemiola.Error, match="`weight` .* after step 3,") as raised:
        for step in run.loader(torch.tensor([[1], [1], [torch.nan], [1]]), 1, 1, shuffle=False):
            for x in step:
                model(x).sum().backward()
            optimizer.step()
    assert raised.value.code == "diverged" and step.number == 2


@pytest.mark.parametrize("name, value, is_saved", [
    ("weight", torch.inf, False), ("running_mean", torch.nan, False), ("bias", torch.nan, False),
    ("weight", 3e38, True), ("running_mean", -torch.inf, True), ("bias", -torch.inf, True)])
def test_save_refuses_values_that_are_not_finite_except_for_masks(join, name, value, is_saved):
    model = nn.BatchNorm1d(2)
    model.bias.data[0] = -torch.inf
    run = join(model)
    getattr(model, name).data.fill_(value)
    with suppress(hemiola.Error):
        run.save("model.safetensors")
    assert os.path.exists("model.safetensors") == is_saved


def test_a_loader_is_refused_for_an_evaluation_but_not_for_training_in_eval_mode(join):
    model, data = nn.Linear(2, 1).eval(), torch.ones(4, 2)
    run = join(model)
    whole_batch(run, data, 2, lambda _, x: model(x).sum().backward())
    with pytest.raises(hemiola.Error, match="shard"):
        whole_batch(run, data, 2, lambda _, x: model(x))
