"""The training loop of each system, as a generator that yields after every step."""

import contextlib
import functools
import itertools
import os
import time
from collections.abc import Callable, Iterator
from datetime import timedelta

import torch
import torch.distributed as dist
from torch import nn
from training import Training, log_step
from worker import Options, log, rank

Loop = Iterator[None]


def _endless_micro_batches(training: Training) -> Iterator[torch.Tensor]:
    loader = torch.utils.data.DataLoader(training.texts, training.shape.micro_batch_size,
                                         shuffle=True,
                                         generator=torch.Generator().manual_seed(rank()))
    return itertools.chain.from_iterable(itertools.repeat(loader))


def plain_loop(options: Options) -> Loop:
    """Plain PyTorch, which accumulates the gradients of the whole batch."""
    training = Training(options.model)
    data = _endless_micro_batches(training)
    for number in itertools.count():
        for texts in itertools.islice(data, options.micro_batches):
            training.compute(training.model, texts, 1 / options.micro_batches)
        training.update()
        log_step(number, options.micro_batches)
        yield


def hemiola_loop(options: Options) -> Loop:
    import hemiola.torch  # here, so that it does not count as memory of plain PyTorch

    training = Training(options.model)
    size = training.shape.micro_batch_size
    run = hemiola.torch.join(training.model, training.optimizer, quiet=True)
    loader = run.loader(training.texts, options.micro_batches * size, size)
    for _ in run.epochs():
        for step in loader:
            own = 0
            for texts in step:
                training.compute(training.model, texts)
                own += 1
            training.update()
            log_step(step.number, own, round(step.total_weight / size))
            yield


def ddp_loop(options: Options) -> Loop:
    training = Training(options.model)
    data = _endless_micro_batches(training)
    dist.init_process_group("gloo", f"tcp://127.0.0.1:{options.port}", rank=rank(),
                            world_size=options.workers)
    wrapper = nn.parallel.DistributedDataParallel(training.model)
    own = options.split[rank()]
    for number in itertools.count():
        for index in range(own):
            with wrapper.no_sync() if index < own - 1 else contextlib.nullcontext():
                training.compute(wrapper, next(data), options.workers / options.micro_batches)
        training.update()
        log_step(number, own, options.micro_batches)
        yield


def torchft_loop(options: Options) -> Loop:
    """torchft over Gloo. Each worker is a replica group.

    The gradients share one buffer, which takes a single allreduce. torchft's own wrapper for DDP is
    not used, because in version 0.2.0 it can fail an assertion when a peer is killed.
    """
    import torchft

    training = Training(options.model)
    data = _endless_micro_batches(training)
    parts = {"model": training.model, "optimizer": training.optimizer}

    def load(state: dict[str, dict]) -> None:
        for name, part in parts.items():
            part.load_state_dict(state[name])

    timeout = timedelta(seconds=10)
    store = dist.TCPStore("127.0.0.1", 0, is_master=True, wait_for_workers=False)
    manager = torchft.Manager(
        torchft.ProcessGroupGloo(timeout), load_state_dict=load,
        state_dict=lambda: {name: part.state_dict() for name, part in parts.items()},
        min_replica_size=2, timeout=timeout, rank=0, world_size=1, replica_id=f"worker{rank()}",
        hostname="127.0.0.1", store_addr="127.0.0.1", store_port=store.port,
        lighthouse_addr=f"http://127.0.0.1:{options.port}")
    parameters = list(training.model.parameters())
    sizes = [parameter.numel() for parameter in parameters]
    own = options.split[rank()]
    while True:
        manager.start_quorum()
        gradients = torch.zeros(sum(sizes))
        for parameter, gradient in zip(parameters, gradients.split(sizes)):
            parameter.grad = gradient.view_as(parameter)
        for texts in itertools.islice(data, own):
            training.compute(training.model, texts, options.workers / options.micro_batches)
        manager.allreduce(gradients).wait()
        if manager.should_commit():
            training.update()
            is_complete = manager.num_participants() == options.workers
            log_step(manager.current_step(), own if manager.is_participating() else 0,
                     options.micro_batches if is_complete else None)
        else:
            log("dropped_step")
        yield


def interleave(options: Options) -> None:
    """Alternates between Hemiola and a reference, so that drift of the host affects both alike.

    With one worker, the reference is the plain loop and the measure is CPU time, which for Hemiola
    includes the engine's threads. With several, the reference is DDP, the measure is wall time, and
    each worker has one core."""
    is_alone = options.workers == 1
    if not is_alone:
        os.sched_setaffinity(0, {sorted(os.sched_getaffinity(0))[rank()]})
    ours, reference = hemiola_loop(options), (plain_loop if is_alone else ddp_loop)(options)
    for loop in (ours, reference, ours, reference):  # the first steps allocate memory
        next(loop)

    def seconds_of_block(loop: Loop, clock: Callable[[], float]) -> float:
        began = clock()
        for _ in range(options.block_steps):
            next(loop)
        if not is_alone:
            dist.barrier()  # a worker that lags must not delay the other system
        return clock() - began

    while True:
        log("pair",
            hemiola=seconds_of_block(ours, time.process_time if is_alone else time.monotonic),
            reference=seconds_of_block(reference, time.thread_time if is_alone else time.monotonic))


def _train(loop: Callable[[Options], Loop], options: Options) -> None:
    for _ in loop(options):
        pass


ROLES = {"plain": functools.partial(_train, plain_loop),
         "hemiola": functools.partial(_train, hemiola_loop),
         "ddp": functools.partial(_train, ddp_loop),
         "torchft": functools.partial(_train, torchft_loop),
         "interleaved": interleave}
