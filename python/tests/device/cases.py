"""Tests in a process on the fake CUDA runtime. device_test.py runs them."""

import contextlib
import copy
import gc
import json
import math
import random
import warnings
from pathlib import Path

import fake_cuda
import hemiola.torch
import pytest
import torch
from hemiola.torch._devices import groups, hashes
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


def copied_bytes():
    return (counters.down_pinned + counters.down_pageable + counters.up_pinned
            + counters.up_pageable)


def random_values(size, limit):
    """Floats of the 80 biased exponents up to `limit`, with zeros and denormals."""
    exponents = (limit - torch.randint(80, size)).clamp(min=0)
    bits = exponents << 23 | torch.randint(1 << 23, size)
    return bits.int().view(torch.float32) * torch.randint(-1, 2, size)


def sums_of_random_gradients(device, precision, compress):
    model = nn.ParameterList(torch.zeros(size, dtype=dtype) for size, dtype in [
        (1, torch.float32), (7000, torch.float32), (33, torch.bfloat16), (999, torch.float64),
        (4096, torch.float32), (150, torch.float16), (700, torch.float32)])
    model.append(torch.zeros(9, 10).t())
    model.to(device)
    results = []
    with join(model, precision=precision, compress=compress) as run:
        for step in run.loader(range(30 * 5), 5, 1):
            limits = [random.choice([3, 63, 64, 90, 127, 137, 200, 235]) for _ in model]
            for _ in step:
                # In float32 a fused multiply-add would round other weights differently.
                weight = random.choice([0, 1, 3, 0.37, 12288] if precision == "fixed64"
                                       else [0, 1, 4])
                as_tensor = torch.tensor(weight, dtype=torch.float64, device=device)
                step.weight(random.choice([weight, as_tensor]))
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
    monkeypatch.setattr(groups, "BUCKET", 3000)
    on_device, on_host = (sums_of_random_gradients(device, precision, compress)
                          for device in (DEVICE, "cpu"))
    assert_same(on_device, on_host)
    if precision == "fixed64":  # also the signs of zeros
        assert_same(*([gradient.nan_to_num().signbit() for step in steps for gradient in step
                       if gradient is not None] for steps in (on_device, on_host)))


@pytest.mark.parametrize("compress", [None, "quantise(8)"])
@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16])
def test_a_result_in_16_bits_is_rounded_by_way_of_float32_as_in_a_larger_job(dtype, compress):
    def gradient_on(device):
        model = nn.ParameterList([torch.zeros(1 << 19, dtype=dtype)]).to(device)
        with join(model, compress=compress) as run:
            for step in run.loader(range(2), 2, 1):
                for _ in step:
                    step.weight(0.37 + step.micro_batch)
                    model[0].grad = torch.randn(1 << 19).to(model[0])
                return model[0].grad.cpu()

    assert_same(gradient_on(DEVICE), gradient_on("cpu"))


@pytest.mark.parametrize("options", [{"precision": "float32"}, {}, {"compress": "quantise(8)"}])
def test_a_program_runs_ahead_with_a_tensor_as_its_weight_batch_norm_and_a_loss_scaler(options):
    model = nn.Sequential(nn.Linear(64, 4), nn.BatchNorm1d(4)).to(DEVICE)
    optimizer, scaler = torch.optim.SGD(model.parameters()), torch.amp.GradScaler()
    x, was_busy = torch.randn(8, 64).to(DEVICE), []
    with torch.cuda.device(DEVICE), join(model, optimizer, state=[scaler], **options) as run:
        for step in run.loader(range(7 * 4), 4, 1):
            for _ in step:
                # The earlier steps make the first allocations, and end the check of the rounding.
                is_watched = step.number > 4
                if is_watched and step.micro_batch > 0:
                    was_busy.append(not torch.cuda.current_stream().query())
                    counters.skipped_s += 30
                scaler.scale(loss := model(x).sin().mean()).backward()
                if is_watched and step.micro_batch < 3:
                    fake_cuda.work(30)
                step.weight((x > 0).sum())
                step.record(loss)
            scaler.step(optimizer)
            scaler.update()
    assert was_busy == [True] * 6


def test_a_weight_on_the_device_is_checked_too():
    model = nn.Linear(1, 1).to(DEVICE)
    with pytest.raises(hemiola.Error, match="was given -2"), join(model) as run:
        for step in run.loader(range(4), 2, 1):
            for _ in step:
                model.bias.sum().backward()
                step.weight(torch.tensor(-2 * step.number, device=DEVICE))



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


@pytest.mark.parametrize("precision", ["fixed64", "float32"])
@pytest.mark.parametrize("value", [-math.inf, math.nan])
def test_a_buffer_cannot_change_a_value_that_was_not_finite(precision, value):
    model = nn.Linear(1, 1)
    model.register_buffer("count", torch.zeros(2))
    model.register_buffer("mask", torch.tensor([0, value]))
    model.register_buffer("largest", torch.zeros(2))
    with (pytest.raises(hemiola.Error, match="'largest' has changed a value"),
          join(model.to(DEVICE), precision=precision) as run):
        for step in run.loader(range(6), 2, 1):
            for _ in step:
                for buffer in model.count, model.mask:
                    buffer += 1
                model.largest.fill_(step.number)
            model.largest[1] = value
    assert step.number == 1


@pytest.mark.parametrize("micro_batches", [1, 3])
@pytest.mark.parametrize("leaks", [False, True])
def test_a_loss_that_leaks_into_another_optimizer_is_noticed_without_a_wait(leaks, micro_batches):
    model = nn.Sequential(nn.Linear(1, 1), nn.Linear(1, 1)).to(DEVICE)
    optimizers = [torch.optim.SGD(layer.parameters()) for layer in model]
    x = torch.ones(1, device=DEVICE)
    refusal = pytest.raises(hemiola.Error, match="different optimizers")
    with refusal if leaks else contextlib.nullcontext(), join(model, optimizers) as run:
        for step in run.loader(range(micro_batches), micro_batches, 1):
            for _ in step:
                waits = counters.waits_of_program
                model(x).backward()
                if not leaks:
                    optimizers[1].zero_grad(set_to_none=False)
                model[1](x).backward()
                assert counters.waits_of_program == waits
    assert not model[0].weight._backward_hooks


def test_constant_buffers_may_be_expanded_or_from_inference_mode():
    model = nn.Module()
    model.register_buffer("expanded", torch.ones(3, device=DEVICE).expand(2, 3))
    with torch.inference_mode():
        model.register_buffer("cached", torch.ones(3, device=DEVICE, dtype=torch.float64))
    changes = hemiola.torch._buffers.Buffers(model).take(hemiola.torch._buffers.Place(0, 1, 1))
    assert [change.tolist() for change in changes] == [[0] * 6, [0] * 3]
    assert model.expanded.sum() == 6 and model.cached.sum() == 3


def leave_only(free_bytes, monkeypatch):
    gc.collect()
    torch.cuda.empty_cache()
    torch.cuda.reset_peak_memory_stats(DEVICE)
    monkeypatch.setenv("FAKE_CUDA_MB", str((counters.used[DEVICE.index] + free_bytes) // 10**6))


def test_a_device_that_lacks_memory_gives_a_notice_and_the_same_result(monkeypatch):
    model, data = nn.Linear(300, 10_000), torch.randn(8, 300)
    expected, _ = train(model, "cpu", data)
    leave_only(6 * model.weight.nbytes, monkeypatch)  # for the layer, its gradient and its hash
    with pytest.warns(UserWarning, match="summed on the CPU"):
        assert_same(train(model, DEVICE, data)[0], expected)


@pytest.mark.filterwarnings("error:gradients are summed")
def test_frozen_weights_are_not_downloaded_and_take_no_room_in_the_sum(monkeypatch):
    model = nn.Sequential(nn.Linear(300, 10_000).requires_grad_(False), nn.Linear(10_000, 1))
    leave_only(6 * model[0].weight.nbytes, monkeypatch)
    assert train(model, DEVICE)[1] < model[0].weight.nbytes / 20


def take_steps(model, optimizer, loss_of, steps=3, **options):
    """Returns the run's state, and what each step has downloaded."""
    downloads = []
    with join(model, optimizer, settings={"checkpoint.every": "none"}, **options) as run:
        for step in run.loader(range(2 * steps), 2, 1) if steps else ():
            before = counters.down_pinned + counters.down_pageable
            for _ in step:
                loss_of(step).backward()
            downloads.append(counters.down_pinned + counters.down_pageable - before)
            optimizer.step()
        return run._stepper._state, downloads


def test_small_frozen_weights_are_in_the_state_but_not_downloaded_in_a_step():
    model = nn.Sequential(nn.Linear(400, 400).requires_grad_(False), nn.Linear(400, 1)).to(DEVICE)
    state, downloads = take_steps(model, torch.optim.SGD(model[1].parameters()),
                                  sum_of_output(model, 400), check_every=1)
    assert max(downloads) < model[0].weight.nbytes / 20
    saved, original = memoryview(b"".join(state.save())), model[0].weight.clone()
    model[0].weight.zero_()
    state.load(saved)
    assert torch.equal(model[0].weight, original)


def test_a_lone_node_downloads_only_the_magnitudes_of_a_compressed_sum():
    model = nn.Linear(1000, 1000).to(DEVICE)
    _, downloads = take_steps(model, torch.optim.SGD(model.parameters()),
                              sum_of_output(model, 1000), compress="quantise(8)")
    assert downloads[-1] == pytest.approx(model.weight.numel() / groups.BLOCK, rel=0.01)


def test_the_report_counts_the_time_that_our_kernels_take(monkeypatch):
    def add_slowly(*arguments, add=groups.Group.add):
        add(*arguments)
        fake_cuda.work(0.02)

    monkeypatch.setattr(groups.Group, "add", add_slowly)
    model, events = nn.Linear(1, 1).to(DEVICE), []
    with torch.cuda.device(DEVICE), join(model, folder="run", on_event=events.append) as run:
        for step in run.loader(range(4 * 4), 4, 1):
            for _ in step:
                model.bias.sum().backward()
                fake_cuda.work(0.1)
    times = json.loads(Path("run/record.json").read_text())["processes"][0]["step_times"]
    assert times["adding_seconds"] >= 2 * 4 * 0.02  # those of the last steps are not known yet
    [verdict] = [event["verdict"] for event in events if "verdict" in event]
    assert "Hemiola itself took" in verdict


def sum_of_output(model, width):
    return lambda _: model(torch.ones(width, device=next(model.parameters()).device)).sum()


@pytest.mark.filterwarnings("error:gradients are summed")
def test_an_earlier_peak_of_memory_costs_one_step_on_the_cpu(monkeypatch):
    model = nn.Linear(1000, 1000).to(DEVICE)
    leave_only(200_000_000, monkeypatch)
    torch.empty(190_000_000, dtype=torch.uint8, device=DEVICE)  # PyTorch keeps it in its cache
    _, downloads = take_steps(model, torch.optim.AdamW(model.parameters()),
                              sum_of_output(model, 1000))
    assert [down > model.weight.nbytes for down in downloads] == [True, False, False]


def test_a_lone_node_never_holds_all_its_results_in_float32(monkeypatch):
    monkeypatch.setattr(groups, "BUCKET", 10**5)
    model = nn.ParameterList(torch.zeros(10**5) for _ in range(20)).to(DEVICE, torch.bfloat16)
    leave_only(10**9, monkeypatch)
    before = torch.cuda.memory_allocated(DEVICE)
    take_steps(model, torch.optim.SGD(model.parameters()), lambda _: sum(map(torch.sum, model)),
               steps=1, precision="float32")
    sum_and_gradient = 4 + 2
    assert torch.cuda.max_memory_allocated(DEVICE) - before < (sum_and_gradient + 1.5) * 20 * 10**5


def test_an_expert_has_its_room_before_it_is_used():
    model, allocated = nn.ParameterList(torch.zeros(10**6) for _ in range(2)).to(DEVICE), []

    def loss_of(step):
        gc.collect()
        allocated.append(torch.cuda.memory_allocated(DEVICE))
        return model[len(allocated) == 2].sum()

    take_steps(model, torch.optim.SGD(model.parameters()), loss_of, steps=1)
    assert allocated[1] - allocated[0] >= 2 * 8 * 10**6


@pytest.mark.parametrize("options", [{}, {"precision": "float32"}, {"compress": "quantise(8)"}])
def test_a_model_on_two_gpus_has_a_sum_on_each(options):
    def train_on(*devices):
        torch.manual_seed(0)
        model = nn.Sequential(*(nn.Linear(512, 512).to(device) for device in devices))
        model[1].register_forward_pre_hook(lambda _, x: x[0].to(devices[1]))
        counters.between = 0
        take_steps(model, torch.optim.SGD(model.parameters()), sum_of_output(model, 512), **options)
        assert counters.between < model[0].weight.nbytes / 10
        return model.cpu().state_dict()

    assert_same(train_on("cuda:0", "cuda:1"), train_on("cpu", "cpu"))


@pytest.mark.parametrize("registration_error", [0, 2])
def test_the_gpu_uses_the_engines_memory_as_far_as_it_is_trained(registration_error, monkeypatch):
    model = nn.Sequential(nn.Linear(300, 3000).requires_grad_(False), nn.Linear(3000, 100))
    expected, _ = train(model, "cpu")
    monkeypatch.setattr(counters, "registration_error", registration_error)
    registered = []
    model[1].register_forward_hook(lambda *_: registered.append(counters.registered_bytes))
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        assert_same(train(model, DEVICE, sum_on_device=False)[0], expected)
    assert any("cannot pin" in str(one.message) for one in caught) == bool(registration_error)
    trained = model[1].weight.nbytes
    assert round(max(registered) / trained) == (0 if registration_error else 1)
    assert counters.registered_bytes == 0


@pytest.mark.parametrize("device, is_deterministic, options, precision, has_equal_bits", [
    ("cpu", False, {}, "fixed64", True), (DEVICE, False, {}, "float32", False),
    (DEVICE, True, {}, "fixed64", True), (DEVICE, True, {"precision": "float32"}, "float32", False),
    (DEVICE, False, {"settings": {"sync.compress": "quantise(8)"}}, "fixed64", False)])
def test_a_job_pays_for_equal_bits_where_it_can_have_them_and_says_so(
        device, is_deterministic, options, precision, has_equal_bits, request):
    request.addfinalizer(lambda: torch.use_deterministic_algorithms(True))
    torch.use_deterministic_algorithms(is_deterministic)
    events = []
    train(nn.Linear(300, 4), device, on_event=events.append, **options)
    [line] = [event["text"] for event in events if "exact steps" in event.get("text", "")]
    assert precision in line and ("the same bits on" in line) == has_equal_bits


def with_buffer(dtype):
    model = nn.Linear(8, 8)
    model.register_buffer("qweight", torch.zeros(1 << 20, dtype=dtype))
    return model.to(DEVICE), torch.optim.SGD(model.parameters())


def test_quantised_weights_in_a_buffer_are_neither_copied_nor_saved_until_they_change():
    model, optimizer = with_buffer(torch.int32)
    before, allocated, loss_of = torch.cuda.memory_allocated(DEVICE), [], sum_of_output(model, 8)
    model.register_forward_hook(lambda *_: allocated.append(torch.cuda.memory_allocated(DEVICE)))
    state, _ = take_steps(model, optimizer, loss_of)
    assert max(allocated) - before + sum(map(len, state.save())) < model.qweight.nbytes / 10
    model.qweight = model.qweight + 1
    other, _ = take_steps(*(pair := with_buffer(torch.int32)), sum_of_output(pair[0], 8))
    other.load(memoryview(b"".join(state.save())))
    assert pair[0].qweight.eq(1).all()


def test_a_micro_batch_may_change_a_large_buffer_of_counts_but_not_one_of_weights():
    def counts_in(dtype, view=torch.Tensor.detach):
        model, optimizer = with_buffer(dtype)
        take_steps(model, optimizer, lambda _: model.bias[0] + view(model.qweight).add_(1)[0])
        return model.qweight.max().item()

    assert counts_in(torch.int64) == 3
    for view in torch.Tensor.detach, lambda buffer: buffer.data:
        with pytest.raises(hemiola.Error, match="has changed the buffer 'qweight'"):
            counts_in(torch.uint8, view)


def test_a_script_that_overrules_the_choice_of_its_gpu_is_warned(monkeypatch):
    monkeypatch.setenv("HEMIOLA_GPUS", "3")
    with pytest.warns(UserWarning, match="has changed CUDA_VISIBLE_DEVICES"):
        train(nn.Linear(300, 1), DEVICE)


def test_a_data_set_with_a_generator_of_the_gpu_is_loaded_by_workers():
    class Data(list):
        def __init__(self):
            super().__init__(range(4))
            self.for_images = torch.Generator(DEVICE)

    with join(nn.Linear(1, 1).to(DEVICE)) as run:
        assert len(run.loader(Data(), 2, 1, num_workers=1)) == 2


@pytest.mark.parametrize("script, is_refused", [
    ("replays a graph", True), ("skips bad batches", False), ("only calibrates", False),
    ("needs no gradient", False)])
def test_lasting_updates_without_any_gradient_are_refused(script, is_refused):
    model = nn.Linear(1, 1)
    optimizer = torch.optim.SGD(model.parameters())
    refusal = pytest.raises(hemiola.Error, match="had no gradient")
    with refusal if is_refused else contextlib.nullcontext(), join(model, optimizer) as run:
        for step in run.loader(range(30), 1, 1):
            for _ in step:
                if step.number == 0 or (script == "skips bad batches" and step.number % 9 == 0):
                    model(torch.ones(1)).backward()
            if script == "needs no gradient":
                model.bias.data += 1
            if script != "only calibrates":
                optimizer.step()


@pytest.mark.parametrize("scheme", ["exact", "gossip"])
def test_micro_batches_may_write_their_gradients_to_the_same_memory_as_cuda_graphs_do(scheme):
    model = nn.ParameterList([torch.zeros(3)]).to(DEVICE)
    output_of_graph = torch.zeros(3, device=DEVICE)
    with join(model, scheme=scheme) as run:
        for step in run.loader(torch.tensor([1.0, 2, 4, 9]), 4, 1):
            for value in step:
                model[0].grad = output_of_graph.fill_(value.item())
            assert model[0].grad.tolist() == pytest.approx([4] * 3)


def test_torchao_may_quantise_frozen_weights_but_not_the_optimizer(tmp_path):
    import safetensors.torch
    from torchao.optim import AdamW8bit
    from torchao.quantization import Int8WeightOnlyConfig, quantize_
    model = nn.Sequential(nn.Linear(64, 64).requires_grad_(False), nn.Linear(64, 64))
    plain = copy.deepcopy(model)
    quantize_(model[0], Int8WeightOnlyConfig())
    with join(model, torch.optim.SGD(model[1].parameters())) as run:
        for step in run.loader(torch.ones(4, 64), 2, 1):
            for x in step:
                model(x).sum().backward()
            run.checkpoint()
        run.save(tmp_path / "model.safetensors")
    original = plain[0].weight.clone()
    safetensors.torch.load_model(plain, tmp_path / "model.safetensors")
    torch.testing.assert_close(plain[0].weight, original, rtol=0, atol=1e-3)
    with (pytest.raises(hemiola.Error, match="is a OptimState8bit"),
          torch.compiler.set_stance("force_eager")):
        take_steps(plain, AdamW8bit(plain[1].parameters()), sum_of_output(plain, 64))


@pytest.mark.parametrize("kind", ["PagedAdamW32bit", "PagedAdamW8bit"])
def test_bitsandbytes_keeps_a_loaded_state_in_paged_memory(kind):
    import bitsandbytes
    fake_cuda.install("bitsandbytes")

    def trained(steps):
        model = nn.Linear(400, 400).to(DEVICE)
        optimizer = getattr(bitsandbytes.optim, kind)(model.parameters())
        return take_steps(model, optimizer, sum_of_output(model, 400), steps)[0], optimizer

    def places(optimizer):
        return [{key: (value.device, hasattr(value, "is_paged"))
                 for key, value in state.items() if torch.is_tensor(value)}
                for state in optimizer.state.values()]

    source, expected = trained(2)
    saved = b"".join(source.save())
    for steps in 0, 1:  # a new process, and one that is repaired
        target, optimizer = trained(steps)
        target.load(memoryview(saved))
        assert places(optimizer) == places(expected) and b"".join(target.save()) == saved


@pytest.mark.parametrize("size", [1, 3, 8, 1 << 16, 400_000, 400_001])
def test_a_hash_is_that_of_the_cpu_and_notices_any_bit(size):
    data = torch.randint(256, [size + 1], dtype=torch.uint8)[1:]
    variants = {at: data.clone() for at in (0, size // 2, size - 1)}
    for at, variant in variants.items():
        variant[at] ^= 128
    variants["original"] = data
    variants["floats"] = data.float()
    found = hashes.hash_each(variants)
    assert len(set(found.values())) == len(variants)
    assert hashes.hash_each({key: value.to(DEVICE) for key, value in variants.items()}) == found


def test_the_sum_is_freed_when_local_steps_begin():
    model, allocated = nn.Linear(1000, 1000).to(DEVICE), []
    with join(model, scheme="diloco(2)", settings={"sync.warm_start": 0.5}) as run:
        for step in run.loader(range(4), 1, 1):
            for _ in step:
                allocated.append(torch.cuda.memory_allocated(DEVICE))
                model.weight.sum().backward()
    assert allocated[1] - allocated[3] >= model.weight.nbytes


def test_local_steps_end_as_on_the_cpu():
    model = nn.Sequential(nn.Linear(300, 4), nn.BatchNorm1d(4))
    assert_same(*(train(model, device, scheme="diloco(2)")[0] for device in (DEVICE, "cpu")))


def test_local_steps_weigh_by_a_tensor_as_on_the_cpu_and_skip_what_weighs_nothing():
    def results_on(device):
        model, results = nn.ParameterList([torch.zeros(3), torch.zeros(2)]).to(device), []
        with join(model, scheme="gossip") as run:
            for step in run.loader(torch.tensor([0.0, 3, 0, 1, 4, 0, 2, 2]), 4, 1, shuffle=False):
                for weight in step:
                    loss = (model[int(weight > 2)] + weight.item()).square().sum() / weight.item()
                    loss.backward()
                    step.weight(weight[0].to(device))
                    step.record(loss)
                results.append([[one.grad for one in model], step.total_weight, step.means])
        return results

    torch.testing.assert_close(results_on(DEVICE), results_on("cpu"), check_device=False)


@pytest.mark.parametrize("sparse", [False, True])
def test_local_steps_take_large_weights_in_float16_also_for_a_sparse_gradient(sparse):
    model = nn.ParameterList([torch.zeros(2, 1)]).to(DEVICE)
    with join(model, scheme="gossip") as run:
        for step in run.loader(range(2), 2, 1):
            for row in step:
                nn.functional.embedding(row.to(DEVICE), model[0], sparse=sparse).sum().backward()
                step.weight(torch.tensor(40_000, dtype=torch.float16, device=DEVICE))
            assert model[0].grad.cpu().to_dense().tolist() == [[0.5], [0.5]]


def test_a_local_step_without_an_exchange_copies_nothing_and_leaves_the_gpu_busy():
    model = nn.Sequential(nn.Linear(64, 64), nn.BatchNorm1d(64)).to(DEVICE)
    optimizer, x = torch.optim.SGD(model.parameters()), torch.randn(8, 64).to(DEVICE)
    steps, losses, was_busy = [], [], []
    with torch.cuda.device(DEVICE), join(model, optimizer, scheme="diloco(30)",
                                         settings={"sync.warm_start": 0}) as run:
        for _ in run.epochs(1):
            for step in run.loader(range(10), 1, 1):
                for _ in step:
                    if step.number == 2:  # after the first allocations
                        before = counters.drains, copied_bytes()
                    if step.number > 2:
                        was_busy.append(not torch.cuda.current_stream().query())
                        counters.skipped_s += 30
                    (loss := model(x * step.number).sin().mean()).backward()
                    if 2 <= step.number < 9:
                        fake_cuda.work(30)
                    step.weight((x > 0).sum())
                    step.record(loss)
                optimizer.step()
                steps.append(step)
                losses.append(loss.detach())
                drains, copied = counters.drains, copied_bytes()
    assert was_busy == [True] * 7 and drains == before[0]
    assert copied - before[1] == 8 * (8 + 4)  # the weight and the loss
    assert [step.loss for step in steps] == pytest.approx(torch.stack(losses).tolist())
    assert run.history[0]["loss"] == pytest.approx(torch.stack(losses).mean().item())


@pytest.mark.parametrize("scheme", [None, "shared", "diloco(2)"])
def test_the_dense_part_of_a_model_with_embeddings_trains_and_resumes_as_on_the_cpu(scheme):
    model = nn.Sequential(hemiola.torch.EmbeddingBag("bags", 4), nn.Linear(4, 1))
    ids = torch.arange(96).view(32, 3) % 17
    expected, _ = train(model, "cpu", ids, scheme=scheme)
    assert_same(train(model, DEVICE, ids, scheme=scheme, folder="run")[0], expected)
    assert_same(train(model, DEVICE, ids, scheme=scheme, folder="run", resume=True)[0], expected)
