"""Tests in a process on the fake CUDA runtime. device_test.py runs them."""

import copy
import gc
import math
import random

import fake_cuda
import hemiola.torch
import pytest
import torch
from hemiola.torch._devices import device_sum, hashes
from torch import nn

DEVICE = torch.device("cuda:1")
counters = fake_cuda.counters()
torch.use_deterministic_algorithms(True)
torch.utils.deterministic.fill_uninitialized_memory = False  # it would add a kernel to most others


def join(model, optimizer=None, **options):
    optimizer = optimizer or torch.optim.SGD(model.parameters(), lr=0.1)
    return hemiola.torch.join(model, optimizer, name="test", quiet=True, **options)


def assert_same(one, other):
    torch.testing.assert_close(one, other, rtol=0, atol=0, equal_nan=True, check_device=False)


def random_values(size, limit):
    """Floats of the 80 biased exponents up to `limit`, with zeros and denormals."""
    exponents = (limit - torch.randint(80, size)).clamp(min=0)
    bits = exponents << 23 | torch.randint(1 << 23, size)
    return bits.int().view(torch.float32) * torch.randint(-1, 2, size)


def sums_of_random_gradients(device, precision, compress):
    model = nn.ParameterList(torch.zeros(size, dtype=dtype) for size, dtype in [
        (1, torch.float32), (7000, torch.float32), (33, torch.bfloat16), (999, torch.float64),
        (4096, torch.float32)]).to(device)
    results = []
    with join(model, precision=precision, compress=compress) as run:
        for step in run.loader(range(30 * 5), 5, 1):
            limits = [random.choice([3, 63, 64, 90, 127, 137, 200, 235]) for _ in model]
            for _ in step:
                # In float32 a fused multiply-add would round other weights differently.
                step.weight(random.choice([0, 1, 3, 0.37, 12288] if precision == "fixed64"
                                          else [0, 1, 4]))
                for parameter, limit in zip(model, limits):
                    values = random_values(parameter.shape, limit)
                    if random.random() < 0.03:
                        values[-1] = random.choice([math.nan, -math.inf, 3e38])
                    if random.random() < 0.6:
                        parameter.grad = values.to(parameter)
            results.append([p.grad if p.grad is None else p.grad.cpu().clone() for p in model])
    return results


@pytest.mark.parametrize("precision, compress", [
    ("fixed64", None), ("float32", None), ("fixed64", "quantise(8)"), ("fixed64", "quantise(4)")])
def test_the_sum_has_the_bits_of_the_engines_kernel(precision, compress, monkeypatch):
    monkeypatch.setattr(device_sum, "_BUCKET", 3000)
    assert_same(sums_of_random_gradients(DEVICE, precision, compress),
                sums_of_random_gradients("cpu", precision, compress))


def train(model, device, data=None, **options):
    """Returns the trained state of a copy of the model, and the bytes that were downloaded."""
    model = copy.deepcopy(model).to(device)
    data = torch.linspace(-1, 1, 32 * 300).view(32, 300).sin() if data is None else data
    counters.down_pinned = counters.down_pageable = 0
    with join(model, **options) as run:
        for _ in run.epochs(2):
            for step in run.loader(data, 16, 4):
                for x in step:
                    loss = (model(x.to(device)) - 1).square().mean()
                    loss.backward()
                    step.record(loss)
                torch.optim.SGD(model.parameters(), lr=0.1).step()
            run.checkpoint()
    downloaded = counters.down_pinned + counters.down_pageable
    return model.cpu().state_dict(), downloaded


@pytest.mark.parametrize("compress", [None, "quantise(4)"])
def test_statistics_and_masks_end_as_on_the_cpu(compress):
    model = nn.Sequential(nn.Linear(300, 4), nn.BatchNorm1d(4), nn.BatchNorm1d(4, momentum=None))
    model.register_buffer("mask", torch.tensor([0, -math.inf]))
    assert_same(*(train(model, device, compress=compress)[0] for device in (DEVICE, "cpu")))


def leave_no_room_for_sums_of(layer, monkeypatch):
    """What remains suffices for the layer, its gradient and its hash."""
    gc.collect()
    torch.cuda.empty_cache()
    capacity = counters.used[DEVICE.index] + 6 * layer.weight.nbytes
    monkeypatch.setenv("FAKE_CUDA_MB", str(capacity // 10**6))


def test_a_device_that_lacks_memory_gives_a_notice_and_the_same_result(monkeypatch):
    model, data = nn.Linear(300, 10_000), torch.randn(8, 300)
    expected, _ = train(model, "cpu", data)
    leave_no_room_for_sums_of(model, monkeypatch)
    with pytest.warns(UserWarning, match="summed on the CPU"):
        assert_same(train(model, DEVICE, data)[0], expected)


@pytest.mark.filterwarnings("error:gradients are summed")
def test_frozen_weights_are_not_downloaded_and_take_no_room_in_the_sum(monkeypatch):
    model = nn.Sequential(nn.Linear(300, 10_000).requires_grad_(False), nn.Linear(10_000, 1))
    leave_no_room_for_sums_of(model[0], monkeypatch)
    assert train(model, DEVICE)[1] < model[0].weight.nbytes / 20


@pytest.mark.parametrize("size", [1, 3, 1 << 16, 400_001])
def test_a_hash_is_that_of_the_cpu_and_notices_any_bit(size):
    data = torch.randint(256, [size + 1], dtype=torch.uint8)[1:]
    variants = {at: data.clone() for at in (0, size // 2, size - 1)}
    for at, variant in variants.items():
        variant[at] ^= 128
    variants["original"] = data
    found = hashes.hash_each(variants)
    assert len(set(found.values())) == len(variants)
    assert hashes.hash_each({key: value.to(DEVICE) for key, value in variants.items()}) == found


def test_local_steps_end_as_on_the_cpu():
    model = nn.Sequential(nn.Linear(300, 4), nn.BatchNorm1d(4))
    assert_same(*(train(model, device, scheme="diloco(2)")[0] for device in (DEVICE, "cpu")))


@pytest.mark.parametrize("scheme", [None, "shared", "diloco(2)"])
def test_the_dense_part_of_a_model_with_embeddings_trains_and_resumes_as_on_the_cpu(scheme):
    model = nn.Sequential(hemiola.torch.EmbeddingBag("bags", 4), nn.Linear(4, 1))
    ids = torch.arange(96).view(32, 3) % 17
    expected, _ = train(model, "cpu", ids, scheme=scheme)
    assert_same(train(model, DEVICE, ids, scheme=scheme, folder="run")[0], expected)
    assert_same(train(model, DEVICE, ids, scheme=scheme, folder="run", resume=True)[0], expected)
