"""The programs of device_test.py: `program.py FUNCTION ARGUMENT...`.

Each process that reaches the end writes what the function returns to result.PID.
"""

import json
import os
import random
import signal
import sys
import time
from functools import partial
from pathlib import Path
from unittest import mock

import fake_cuda
import hemiola.torch
import torch
from hemiola.torch._buffers import Place
from hemiola.torch._sums import StepSums
from jobs import wait_for_join_requests
from safetensors.torch import load_file
from torch import nn
from torch_program import hash_of, is_first_at, wait_for

counters = fake_cuda.counters()


def result_of(model):
    """`gpus` are the physical ones on which this process has made a context."""
    assert all(parameter.is_cuda for parameter in model.parameters())
    return {"gpus": [gpu for gpu, has_context in enumerate(counters.has_context) if has_context],
            "hash": hash_of(model.cpu())}


class Average:
    """An object of state= that takes over the tensor which it is given."""

    def __init__(self, like):
        self.value = torch.zeros_like(like)

    def state_dict(self):
        return {"value": self.value}

    def load_state_dict(self, state):
        self.value = state["value"]


def with_faults(plan, compress):
    """A transformer with dropout and a CNN with BatchNorm, whose downloads are late."""
    device, delays = hemiola.torch.device(), random.Random()
    hemiola.torch._devices.groups.BUCKET = 256
    text = nn.Sequential(nn.Embedding(16, 8), nn.TransformerEncoderLayer(8, 2, 16, 0.2),
                         nn.Linear(8, 16, bias=False))
    text[2].weight = text[0].weight
    cnn = nn.Sequential(nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.ReLU(), nn.Conv2d(4, 2, 3))
    frozen = nn.Linear(512, 512).requires_grad_(False)  # only large sums are pinned, and so late
    model = nn.ModuleList([text, cnn, frozen]).to(device)
    data = torch.utils.data.TensorDataset(torch.randint(16, (64, 3)), torch.randn(64, 1, 6, 6))
    optimizer, average = torch.optim.AdamW(model.parameters(), 0.01), Average(cnn[0].bias)
    run = hemiola.torch.join(model, optimizer, state=[average], compress=compress)
    for _ in run.epochs(4):
        for step in run.loader(data, 16, 4):
            counters.download_delay_us = delays.randrange(20_000)
            for words, images in step:
                if plan == "faults" and step.number >= 7 and is_first_at("device_failed"):
                    counters.download_error = 719
                loss = text(words.to(device)).sin().mean() + cnn(images.to(device)).cos().mean()
                (loss * (1e6 if step.number == 6 else 1)).backward()  # that step is repeated
                step.record(loss)
            optimizer.step()
            average.value.lerp_(cnn[0].bias.detach(), 0.1)
            if plan == "faults":
                cause_faults(run, step.number)
        run.checkpoint()
    model.register_buffer("average", average.value)
    run.finish()
    return result_of(model)


def cause_faults(run, step):
    if step == 1 and run.is_leader and is_first_at("leader_killed"):
        os.kill(os.getpid(), signal.SIGKILL)
    if step == 4:
        wait_for_join_requests(1)
    if step == 10:
        wait_for("checkpoint_saved")
        Path("ready_to_stop").touch()
        signal.pause()


def with_default_sums():
    """Its sums are so large that they are pinned."""
    torch.use_deterministic_algorithms(False)
    device = hemiola.torch.device()
    model = nn.Sequential(nn.Linear(512, 512), nn.Tanh(), nn.Linear(512, 1)).to(device)
    initial, optimizer = model[2].weight.detach().clone(), torch.optim.SGD(model.parameters(), 0.01)
    with hemiola.torch.join(model, optimizer) as run:
        for step in run.loader(torch.randn(20 * 8, 512), 8, 1):
            counters.download_delay_us = random.randrange(5_000)
            for x in step:
                (model(x.to(device)) - 1).square().mean().backward()
                time.sleep(0.005)  # so both nodes get some
            optimizer.step()
    return result_of(model) | {"changes": (model[2].weight - initial.cpu()).tolist(),
                               "pinned": counters.pinned_bytes, "down": counters.down_pinned}


def exchanges(spare_mb):
    """What each step has cost, in bytes for each parameter, with only so much memory to spare."""
    torch.use_deterministic_algorithms(False)
    device, size = hemiola.torch.device(), 3 << 20
    model = nn.ParameterList(torch.zeros(size // 3) for _ in range(3)).to(device)
    optimizer, costs, kept, held = torch.optim.SGD(model.parameters(), 1), [], [], []

    def begin_step(sums, original=StepSums.begin_step):
        original(sums)
        held.append(torch.cuda.memory_allocated())

    StepSums.begin_step = begin_step
    with hemiola.torch.join(model, optimizer, settings={"checkpoint.every": "none"}) as run:
        for step in run.loader(torch.arange(8 * 4.0), 4, 1, shuffle=False):
            # The node decides in this step. The comparison of the models at the end needs more.
            spare = int(spare_mb) if step.number == 2 else 1000
            os.environ["FAKE_CUDA_MB"] = str(torch.cuda.max_memory_reserved() // 10**6 + spare)
            counters.up_pinned = counters.up_pageable = 0
            before, held[:] = torch.cuda.memory_allocated(), []
            for x in step:
                for parameter in model:
                    parameter.grad = torch.full_like(parameter, x.item())
                time.sleep(0.05)  # so both nodes get some
            costs.append({"up": counters.up_pinned / size, "pageable": counters.up_pageable / size,
                          "more_memory": (held[0] - before) / size})
            optimizer.step()
            kept.append(model[0].grad)
            optimizer.zero_grad()
    return {"costs": costs, "kept": [gradient[0].item() for gradient in kept],
            "weights": torch.cat(list(model)).unique().tolist()}


def kilobytes_of(field):
    return int(Path("/proc/self/status").read_text().partition(f"{field}:")[2].split()[0])


def periodic_checkpoint(variant):
    """Each step adds 1 to the state. The costs are in units of its size."""
    if variant == "control":
        del hemiola.torch._safetensors._Download.is_download
    model = nn.Linear(1, 1).to(hemiola.torch.device())
    # In pieces, because the fake device needs twice a tensor's memory to download it.
    state = [Average(model.weight.new_empty(1 << 20)) for _ in range(16)]
    size, folder = sum(piece.value.nbytes for piece in state), Path("run/checkpoints/ckpt-000001")
    costs, resident = {}, 0
    run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()), state=state)
    loaders = [run.loader(range(1), 1, 1, steps=steps) for steps in (3, 10**6)]
    for epoch in run.epochs(2):
        if epoch == 1:
            costs = {"down": (counters.down_pinned + counters.down_pageable) / size,
                     "memory": (kilobytes_of("VmHWM") - resident) * 1024 / size}
        for step in loaders[epoch]:
            for _ in step:
                model.bias.sum().backward()
            for piece in state:
                piece.value += 1
            if epoch == 1 and (folder / "manifest.json").exists():
                break
        counters.down_pinned = counters.down_pageable = 0
        Path("/proc/self/clear_refs").write_text("5")  # resets the peak
        resident = kilobytes_of("VmRSS")
    saved = torch.cat([tensor for path in folder.glob("*.safetensors")
                       for tensor in load_file(path).values() if tensor.numel() == 1 << 20])
    return costs | {"saved": [saved.min().item(), saved.max().item()]}


def beside_a_cpu(*precision):
    torch.use_deterministic_algorithms(False)
    model = nn.Linear(1, 1).to("cuda" if os.environ["HEMIOLA_NODE"] == "0" else "cpu")
    options = {"precision": precision[0]} if precision and not model.weight.is_cuda else {}
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters()), **options) as run:
        run.barrier()


def losing_a_gpu(gpu):
    """The script takes what it finds, and trains until the test has seen enough."""
    device = torch.device("cuda" if torch.cuda.is_available() else "cpu")
    model, is_replacement = nn.Linear(1, 1).to(device), os.environ["HEMIOLA_RESTARTS"] != "0"
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters())) as run:
        for step in run.loader(range(2), 2, 1, steps=10**6):
            if step.number == 2 and os.environ["HEMIOLA_NODE"] == gpu and not is_replacement:
                fake_cuda.lose_device(gpu)
                os.kill(os.getpid(), signal.SIGKILL)
            for _ in step:
                model.bias.sum().backward()
            time.sleep(0.1)
            if run.sum(Path("enough").exists()):
                break
    return is_replacement


def straggler():
    """One node stays in its second micro-batch until the other has the step's result."""
    model = nn.Linear(1, 1, bias=False).to(hemiola.torch.device())
    run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
    gradients = []
    for step in run.loader(torch.arange(8.0).repeat(8)[:, None], 8, 1, shuffle=False):
        for count, x in enumerate(step):
            model(x.to(model.weight.device)).sum().backward()
            if step.number > 1 and count == 1 and is_first_at("stalled"):
                while not Path(f"done.{step.number}").exists():
                    time.sleep(0.01)
        Path(f"done.{step.number}").touch()
        gradients.append(model.weight.grad.item())
    return gradients


def costs(layers, *shares):
    """The means of 64 steps, with each of these numbers of micro-batches on each node."""
    torch.use_deterministic_algorithms(False)
    device = hemiola.torch.device()
    hemiola.torch._devices.groups.BUCKET = 4096  # as many buckets as a large model has
    model = nn.Sequential(*(nn.BatchNorm1d(64) if layer % 4 == 1 else nn.Linear(64, 64, bias=False)
                            for layer in range(int(layers)))).to(device)
    optimizer = torch.optim.SGD(model.parameters(), 1e-4, foreach=True)
    x = torch.randn(4, 64).to(device)  # so plain PyTorch would never wait
    run = hemiola.torch.join(model, optimizer)
    results, micro_batches = [], 0
    for count in (int(share) * run.workers for share in shares):
        for step in run.loader(range(65 * count), count, 1):
            if step.index == 1:
                counters.waits = counters.down_pinned = counters.down_pageable = micro_batches = 0
            for _ in step:
                loss = model(x).sin().mean()
                loss.backward()
                step.record(loss, loss)
                micro_batches += 1
            optimizer.step()
        results.append({"micro_batches": micro_batches / 64, "waits": counters.waits / 64,
                        "bytes_down": (counters.down_pinned + counters.down_pageable) / 64,
                        "parameters": sum(map(torch.numel, model.parameters()))})
    return results


def embeddings(scheme):
    device = hemiola.torch.device()
    model = nn.Sequential(hemiola.torch.Embedding("ids", 4), nn.Linear(4, 1)).to(device)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    with hemiola.torch.join(model, optimizer, scheme=scheme) as run:
        for _ in run.epochs(3):
            for step in run.loader(torch.arange(256) % 9, 8):
                for ids in step:
                    (model(ids) - 3).square().mean().backward()
                optimizer.step()
        error = (model.eval()(torch.arange(9)) - 3).abs().max().item()
    return result_of(model) | {"error": error}


def averaged(scheme, dtype):
    """Takes the steps of three rounds of diloco(30), on a model whose minimum is 3 everywhere."""
    device = hemiola.torch.device()
    model = nn.ParameterList([torch.zeros(300_000), torch.zeros(8, 50).t()])
    model.to(device, getattr(torch, dtype))
    optimizer, copied = torch.optim.SGD(model.parameters(), 0.1), []
    settings = {"sync.warm_start": 0} if scheme.startswith("diloco") else {}
    with hemiola.torch.join(model, optimizer, scheme=scheme, settings=settings) as run:
        for step in run.loader(range(8), 8, 1, steps=95):
            copied.append(counters.down_pinned + counters.up_pinned)
            for _ in step:
                for parameter in model:
                    parameter.grad = parameter.detach() - 3
            optimizer.step()
    size = sum(parameter.nbytes for parameter in model)
    return {"copies": (copied[-1] - copied[0]) / size, "staged": counters.pinned_bytes / size,
            "error": max((parameter - 3).abs().max().item() for parameter in model)
            } | result_of(model)


class Watch:
    """Notes in which types a layer computes, and whether the training changes it."""

    def __init__(self, layer):
        self._layer, self._initial, self._types = layer, layer.weight.detach().cpu().clone(), set()
        layer.register_forward_hook(lambda _, __, output: self._types.add(str(output.dtype)))

    def result(self):
        weight = self._layer.weight.detach().cpu()
        assert weight.isfinite().all() and not torch.equal(weight, self._initial)
        return {"types": sorted(self._types)}


def small_model():
    return nn.Sequential(nn.Linear(3, 4), nn.BatchNorm1d(4), nn.Dropout())


def small_loader():
    """Its worker is forked from a process that uses CUDA."""
    return torch.utils.data.DataLoader(torch.randn(32, 3), 4, num_workers=1, pin_memory=True)


def compiled_loop(dtype):
    device, model = hemiola.torch.device(), small_model()
    watch, loss_of = Watch(model[0]), torch.compile(lambda y: y.sin().mean(), backend="aot_eager")
    optimizer = torch.optim.AdamW(model.to(device).parameters())
    scaler = torch.amp.GradScaler(init_scale=2.0**21)  # the first steps overflow
    with hemiola.torch.join(model, optimizer, state=[scaler]) as run:
        for step in run.loader(torch.randn(160, 3), 16, 4):
            for x in step:
                with torch.autocast("cuda", getattr(torch, dtype)):
                    loss = loss_of(model(x.to(device)))
                scaler.scale(loss).backward()
            scaler.step(optimizer)
            scaler.update()
    assert scaler.get_scale() < 2.0**21
    return watch.result() | result_of(model)


def accelerate(dtype):
    from hemiola.accelerate import Accelerator
    accelerator = Accelerator(mixed_precision={"float16": "fp16", "bfloat16": "bf16"}[dtype],
                              gradient_accumulation_steps=4, compress="quantise(8)")
    layers = small_model()
    watch = Watch(layers[0])
    model, optimizer, loader = accelerator.prepare(
        layers, torch.optim.AdamW(layers.parameters(), fused=True), small_loader())
    for _ in accelerator.epochs(3):
        for x in loader:
            accelerator.backward(model(x).sin().mean())
            optimizer.step()
            optimizer.zero_grad()
    return watch.result() | result_of(layers)


def lightning(dtype):
    import lightning.pytorch as pl
    from hemiola.lightning import Strategy

    class Module(pl.LightningModule):
        def __init__(self):
            super().__init__()
            self.layers = small_model()

        def training_step(self, x):
            self.log("loss", loss := self.layers(x).float().sin().mean())
            return loss

        def validation_step(self, x):
            self.log("mean", self.layers(x).mean())

        def on_train_end(self):  # after this, Lightning moves the model to the CPU
            self.result = result_of(self)

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters(), fused=True)

    model, loader = Module(), small_loader()
    watch = Watch(model.layers[0])
    pl.Trainer(devices=1, strategy=Strategy(), max_epochs=3, accumulate_grad_batches=4,
               precision={"float16": "16-mixed", "bfloat16": "bf16-mixed"}[dtype],
               logger=False).fit(model, loader, loader)
    return watch.result() | model.result


def language_model():
    import transformers
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=16, hidden_size=64, intermediate_size=64, num_hidden_layers=1,
        num_attention_heads=2, attention_dropout=0.1))


def train_with_trainer(model, layer, dtype, **options):
    import transformers
    from hemiola.transformers import Trainer
    watch, data = Watch(layer), [{"input_ids": x, "labels": x} for x in torch.randint(16, (24, 4))]
    trainer = Trainer(model, transformers.TrainingArguments(
        "out", max_steps=3, per_device_train_batch_size=2, gradient_accumulation_steps=4,
        bf16=dtype == "bfloat16", fp16=dtype == "float16", report_to=[], save_steps=2,
        eval_strategy="steps", eval_steps=2, **options), train_dataset=data, eval_dataset=data)
    trainer.train()
    trainer.run.finish()
    assert trainer.accelerator.device == model.device
    return watch.result() | result_of(model)


def trainer(dtype):
    model = language_model()
    return train_with_trainer(model, model.lm_head, dtype)


def qlora(dtype):
    """As in the usual scripts, the model is on a GPU before the Trainer exists."""
    import bitsandbytes
    import hemiola.transformers  # noqa: F401
    import peft
    import transformers
    fake_cuda.install("bitsandbytes")
    language_model().save_pretrained(name := f"model.{os.getpid()}")
    model = transformers.AutoModelForCausalLM.from_pretrained(
        name, quantization_config=transformers.BitsAndBytesConfig(
            load_in_4bit=True, bnb_4bit_quant_type="nf4", bnb_4bit_compute_dtype=dtype))
    layer = model.model.layers[0].self_attn
    assert isinstance(layer.v_proj, bitsandbytes.nn.Linear4bit)
    model = peft.prepare_model_for_kbit_training(model)  # this turns on gradient checkpointing
    # With a rank of 64, an adapter is large enough for an optimizer state of 8 bits.
    model = peft.get_peft_model(model, peft.LoraConfig(
        r=64, target_modules=["v_proj"], task_type="CAUSAL_LM"))
    return train_with_trainer(model, layer.v_proj.lora_B.default, dtype, optim="paged_adamw_8bit")


def products():
    """The name, the UUID and a matrix product of each GPU."""
    x, results = torch.randn(4, 4), []
    for index in range(torch.cuda.device_count()):
        properties, on_gpu = torch.cuda.get_device_properties(index), x.cuda(index)
        results.append({"name": properties.name, "uuid": str(properties.uuid),
                        "product": (on_gpu @ on_gpu).tolist()})
    return results


def launches_of_sums():
    """Those of each micro-batch after the first step, for as many tensors as GPT-2 has."""
    torch.use_deterministic_algorithms(False)
    model, counts = nn.ParameterList(torch.empty(1000) for _ in range(148)).cuda(), []
    gradients = list(map(torch.empty_like, model))
    with hemiola.torch.join(model, torch.optim.SGD(model.parameters())) as run:
        for step in run.loader(range(8), 4, 1):
            for _ in step:
                counts.append(counters.launches)
                for parameter, gradient in zip(model, gradients):
                    parameter.grad = gradient
    return [after - before for before, after in zip(counts[4:], counts[5:])]


def failing_device(place):
    torch.use_deterministic_algorithms(False)
    # Some releases of PyTorch ask the device this whenever they seed it.
    torch.cuda.manual_seed_all = lambda _: torch.cuda.is_current_stream_capturing()
    model = nn.Linear(1, 1).cuda()
    run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
    loader = run.loader(range(2), 2, 1)

    def compute(_):
        counters.error = 710  # an assertion in a kernel
        model.bias.item()

    if place == "warm_up":
        run.warm_up(compute, loader)
    for _ in run.epochs(1):
        for step in loader:
            for batch in step:
                compute(batch)


def late_error():
    """The kernel of a micro-batch fails while the program is in the next one."""
    model = nn.Linear(1, 1).cuda()
    run = hemiola.torch.join(model, torch.optim.SGD(model.parameters()))
    for step in run.loader(range(8), 4, 1, shuffle=False):
        for example in step:
            counters.error = 710 if example == 6 else 0
            model.bias.sum().backward()


def costs_of_buffers(*depths):
    """The launches and waits of remember(), take() and apply(), for each number of layers."""
    torch.use_deterministic_algorithms(False)

    def costs_of(function, *arguments):
        launches, waits = counters.launches, counters.waits_of_program
        function(*arguments)
        return counters.launches - launches, counters.waits_of_program - waits

    def costs_with(layers):
        model = nn.ModuleList(nn.BatchNorm2d(64, momentum=[0.1, None][layer % 2],
                                             dtype=[torch.float32, torch.bfloat16][layer % 3 == 0])
                              for layer in range(layers))
        for layer in model:
            layer.register_module("inner", nn.Module())
            layer.inner.register_buffer("mask", torch.ones(8, 8, dtype=torch.bool))
            layer.inner.register_buffer("codes", torch.ones(8, 8))
        buffers = hemiola.torch._buffers.Buffers(model.cuda())
        results = [None if "mask" in name or name == "0.inner.codes" else torch.ones(size)
                   for name, size, _ in buffers.declarations]
        for _ in range(2):  # the first step also examines the device
            costs = [costs_of(buffers.remember), costs_of(buffers.take, Place(0, 1, 2))]
            torch.cuda.synchronize()  # as the end of a step does
            costs.append(costs_of(buffers.apply, results))
        return costs

    return [costs_with(int(layers)) for layers in depths]


class Waits(nn.Linear):
    """A model that notes the waits and the pageable uploads from each forward pass to the next."""

    def __init__(self):
        super().__init__(3, 3)
        self.marks, self.drains = [], []
        self.of_steps = torch.zeros(2, dtype=torch.int64)  # within ExactStep, as in a plain loop

    def forward(self, x, labels=None, **_):
        self.marks.append(self.counts() - self.of_steps)
        self.drains.append(counters.drains)
        return {"loss": super().forward(x).sin().mean()}

    def counts(self):
        return torch.tensor([counters.waits_of_program, counters.up_pageable])

    def leaving_out_steps(self, micro_batches):
        def without_counts(step):
            batches = micro_batches(step)
            while True:
                before, batch = self.counts(), next(batches, None)
                self.of_steps += self.counts() - before
                if batch is None:
                    return
                yield batch

        return without_counts

    def most_within_last_step(self):
        return torch.stack(self.marks[-4:]).diff(dim=0).amax(0).tolist()


def fit_with_trainer(model, data, scheme):
    import hemiola.transformers
    import transformers

    class WithComponents(hemiola.transformers.Trainer if scheme else transformers.Trainer):
        """It collects metrics as sentence-transformers does."""
        accum_loss_components = {"train": {}}  # noqa: RUF012

        def compute_loss(self, model, inputs, **_):
            loss, sums = model(**inputs)["loss"], self.accum_loss_components["train"]
            sums["part"] = sums.get("part", 0) + loss.detach()
            return loss

    arguments = transformers.TrainingArguments(
        "out", num_train_epochs=1, per_device_train_batch_size=2, gradient_accumulation_steps=4,
        fp16=scheme != "diloco", logging_nan_inf_filter=False, report_to=[], save_strategy="no")
    trainer = WithComponents(model, arguments, train_dataset=data,
                             **{"scheme": scheme} if scheme else {})
    trainer.train()
    return scheme and trainer.run


def fit_with_lightning(model, data, scheme):
    import lightning.pytorch as pl
    from hemiola.lightning import Strategy

    class Module(pl.LightningModule):
        def training_step(self, batch):
            self.log("loss", loss := self.model(**batch)["loss"])
            return loss

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters())

    module, strategy = Module(), Strategy(scheme=scheme) if scheme else "auto"
    module.model = model
    pl.Trainer(devices=1, strategy=strategy, max_epochs=1, accumulate_grad_batches=4, logger=False,
               precision="bf16-mixed" if scheme == "diloco" else "16-mixed",
               enable_progress_bar=False, enable_checkpointing=False).fit(
        module, torch.utils.data.DataLoader(data, 2, pin_memory=True))
    return scheme and strategy.run


def fit_with_accelerate(model, data, scheme):
    import accelerate
    from hemiola.accelerate import Accelerator
    accelerate.state.AcceleratorState._reset_state(reset_partial_state=True)
    accelerator = (partial(Accelerator, scheme=scheme) if scheme else accelerate.Accelerator)(
        mixed_precision="bf16" if scheme == "diloco" else "fp16", gradient_accumulation_steps=4,
        dataloader_config=accelerate.DataLoaderConfiguration(non_blocking=True))
    model, optimizer, loader = accelerator.prepare(
        model, torch.optim.AdamW(model.parameters()),
        torch.utils.data.DataLoader(data, 2, pin_memory=True))
    for _ in accelerator.epochs(1) if scheme else range(1):
        for batch in loader:
            with accelerator.accumulate(model):
                accelerator.backward(model(**batch)["loss"])
                optimizer.step()
                optimizer.zero_grad()
    return scheme and accelerator.run


def waits_under(framework):
    """Between two micro-batches of a step: for the framework alone, in exact and in local steps.

    The last number says how often the GPU's queue has been emptied between two local steps.
    """
    data = [{"x": torch.randn(3), "labels": torch.ones(3, dtype=torch.int64)} for _ in range(32)]
    step, results = hemiola.torch._exact_loader.ExactStep, []
    for scheme in None, "exact", "diloco":
        model = Waits()
        with (mock.patch.object(step, "_micro_batches",
                                model.leaving_out_steps(step._micro_batches)),
              mock.patch.dict(os.environ)):
            if run := globals()[f"fit_with_{framework}"](model, data, scheme):
                assert run._stepper.engine.is_local == (scheme == "diloco")
                run.finish()
        results.append(model.most_within_last_step())
    return [*results, model.drains[-4] - model.drains[-5]]


def launches():
    """Those of an operation on a list, which PyTorch's own code does in one kernel."""
    tensors = [torch.zeros(4, device="cuda") for _ in range(8)]
    counters.launches = 0
    torch._foreach_add_(tensors, 1)
    return {"launches": counters.launches, "values": tensors[0].tolist()}


if __name__ == "__main__":
    torch.manual_seed(0)
    torch.use_deterministic_algorithms(True)
    result = globals()[sys.argv[1]](*sys.argv[2:])
    Path(f"result.{os.getpid()}").write_text(json.dumps(result))
