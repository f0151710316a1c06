"""Tests of the fake CUDA runtime itself, in a process that has it. device_test.py runs them."""

import mmap
import os
import threading
import time

import fake_cuda
import numpy as np
import pytest
import torch

counters = fake_cuda.counters()
INVALID_VALUE, OUT_OF_MEMORY = 1, 2
ALREADY_REGISTERED, NOT_REGISTERED, LAUNCH_FAILURE = 712, 713, 719
PORTABLE, READ_ONLY = 1, 8  # flags of cudaHostRegister
HOUR = 3600  # work of this length ends only when a test lets the clock skip


@pytest.fixture(autouse=True)
def without_faults_afterwards():
    yield
    counters.error = counters.registration_error = counters.download_error = 0
    counters.skips_dma = 0
    counters.skipped_s += 10 * HOUR
    torch.cuda.synchronize()


def download_on(stream, tensor):
    with torch.cuda.stream(stream):
        return tensor.to("cpu", non_blocking=True)


def test_an_operand_may_be_a_number():
    tensor = torch.arange(4, device="cuda")
    assert (tensor % 3).tolist() == [0, 1, 2, 0] and (tensor & 1).tolist() == [0, 1, 0, 1]
    assert (tensor * 0.5).tolist() == [0, 0.5, 1, 1.5]


def test_a_download_holds_garbage_until_somebody_waits_for_it():
    tensor, stream = torch.ones((), device="cuda"), torch.cuda.current_stream()
    before = stream.record_event()
    copy = download_on(stream, tensor)
    after = stream.record_event()
    before.synchronize()
    torch.cuda.Stream().synchronize()
    assert copy != 1
    after.synchronize()
    assert copy == 1


def test_a_download_that_does_not_follow_the_last_write_stays_garbage():
    tensor, side = torch.zeros((), device="cuda"), torch.cuda.Stream()
    side.wait_stream(torch.cuda.current_stream())
    tensor.add_(1)
    racing = download_on(side, tensor)
    side.wait_stream(torch.cuda.current_stream())
    ordered = download_on(side, tensor)
    torch.cuda.synchronize()
    assert ordered == 1 and racing not in (0, 1)


def test_the_source_of_an_upload_may_change_only_after_a_wait():
    source = torch.ones(4).pin_memory()
    source.to("cuda", non_blocking=True)
    torch.cuda.synchronize()
    source.add_(1)
    source.to("cuda", non_blocking=True)
    source.add_(1)
    with pytest.raises(torch.AcceleratorError):
        torch.cuda.synchronize()


def test_a_stream_may_use_a_pinned_buffer_in_both_directions_without_a_wait():
    buffer = torch.ones(()).pin_memory()
    for _ in range(3):
        buffer.copy_(buffer.to("cuda", non_blocking=True) * 2, non_blocking=True)
    torch.cuda.synchronize()
    assert buffer == 8


def test_a_failed_download_fails_all_later_work():
    tensor, side = torch.ones((), device="cuda"), torch.cuda.Stream()
    counters.download_error = LAUNCH_FAILURE
    assert tensor.item() == 1
    download_on(side, tensor)
    for work in (side.synchronize, tensor.neg, tensor.neg):
        with pytest.raises(torch.AcceleratorError):
            work()


def assert_only_the_next_kernel_fails():
    with pytest.raises(torch.AcceleratorError):
        torch.ones(1, device="cuda")
    torch.ones(1, device="cuda")


def test_registered_memory_is_pinned_and_counted_apart():
    cudart, memory = torch.cuda.cudart(), torch.zeros(100, dtype=torch.uint8)
    pinned, downloaded = counters.pinned_bytes, counters.down_pinned
    assert int(cudart.cudaHostRegister(memory.data_ptr(), 100, 0)) == 0
    assert memory.is_pinned()
    memory.copy_(torch.ones_like(memory, device="cuda"))
    assert (counters.registered_bytes, counters.pinned_bytes) == (100, pinned)
    assert counters.down_pinned == downloaded + 100
    assert int(cudart.cudaHostRegister(memory.data_ptr() + 99, 8, 0)) == ALREADY_REGISTERED
    assert_only_the_next_kernel_fails()
    assert int(cudart.cudaHostUnregister(memory.data_ptr())) == 0
    assert not memory.is_pinned() and counters.registered_bytes == 0


def test_a_failed_registration_leaves_an_error_that_is_not_sticky():
    cudart, memory = torch.cuda.cudart(), torch.zeros(1)
    counters.registration_error = OUT_OF_MEMORY
    assert int(cudart.cudaHostRegister(memory.data_ptr(), 4, 0)) == OUT_OF_MEMORY
    assert_only_the_next_kernel_fails()
    assert int(cudart.cudaHostUnregister(memory.data_ptr())) == NOT_REGISTERED
    assert_only_the_next_kernel_fails()


@pytest.mark.filterwarnings("ignore:The given NumPy array is not writable")
def test_read_only_memory_is_registered_only_as_such_and_only_for_uploads(tmp_path):
    (tmp_path / "ones").write_bytes(b"\1" * 100)
    with open(tmp_path / "ones", "rb") as file:
        mapping = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
    cudart, memory = torch.cuda.cudart(), torch.from_numpy(np.frombuffer(mapping, np.uint8))
    assert int(cudart.cudaHostRegister(memory.data_ptr(), 100, PORTABLE)) == INVALID_VALUE
    assert_only_the_next_kernel_fails()
    assert int(cudart.cudaHostRegister(memory.data_ptr(), 100, PORTABLE | READ_ONLY)) == 0
    uploaded = memory.to("cuda", non_blocking=True)
    assert memory.is_pinned() and uploaded.sum() == 100
    with pytest.raises(torch.AcceleratorError):
        memory.copy_(uploaded)
    assert int(cudart.cudaHostUnregister(memory.data_ptr())) == 0


def timed_event(stream=None):
    event = torch.cuda.Event(enable_timing=True, blocking=True)
    event.record(stream)
    return event


def test_work_occupies_its_stream_and_those_that_follow_it():
    stream, follower, other = torch.cuda.current_stream(), torch.cuda.Stream(), torch.cuda.Stream()
    fake_cuda.work(HOUR)
    first = timed_event()
    fake_cuda.work(HOUR)
    second = timed_event()
    follower.wait_event(first)
    assert other.query() and not (stream.query() or follower.query() or first.query())
    counters.skipped_s += HOUR
    assert first.query() and follower.query() and not (second.query() or stream.query())
    counters.skipped_s += HOUR
    assert stream.query() and first.elapsed_time(second) == 1000 * HOUR


def register_and_unregister():
    cudart, memory = torch.cuda.cudart(), torch.zeros(1)
    cudart.cudaHostRegister(memory.data_ptr(), 4, 0)
    cudart.cudaHostUnregister(memory.data_ptr())


def free_memory():
    torch.empty(1 << 24, device="cuda")
    torch.cuda.empty_cache()


@pytest.mark.parametrize("wait", [
    torch.cuda.synchronize, lambda: timed_event().synchronize(), register_and_unregister,
    free_memory, lambda: torch.empty(1).copy_(torch.empty(1, device="cuda"), non_blocking=True),
    lambda: torch.empty(1 << 20).to("cuda", non_blocking=True)])
def test_a_wait_lasts_until_the_work_has_ended_and_is_a_drain(wait):
    began, drains = time.monotonic(), counters.drains
    fake_cuda.work(0.02)
    wait()
    assert time.monotonic() - began >= 0.02 and counters.drains > drains


def test_only_a_wait_of_the_program_for_its_latest_work_is_a_drain():
    def counts_of(wait):
        before = np.array([counters.waits, counters.waits_of_program, counters.drains])
        wait()
        return list([counters.waits, counters.waits_of_program, counters.drains] - before)

    def wait_in_another_thread():
        (thread := threading.Thread(target=torch.cuda.synchronize)).start()
        thread.join()

    tensor = torch.ones((), device="cuda", requires_grad=True)
    earlier = timed_event()
    loss = tensor * 2
    assert counts_of(earlier.synchronize) == [1, 1, 0]
    assert counts_of(wait_in_another_thread) == [1, 0, 0]
    assert counts_of(timed_event().synchronize) == [1, 1, 1]
    assert counts_of(torch.cuda.synchronize) == [1, 1, 0]
    tensor.register_hook(lambda _: torch.cuda.synchronize())
    assert counts_of(loss.backward) == [1, 1, 1]


def test_copies_share_each_direction_of_the_bus_once_their_streams_are_ready():
    size = 10**8
    host = torch.empty(size, dtype=torch.uint8, pin_memory=True)
    device = torch.empty_like(host, device="cuda")
    counters.skips_dma = 1
    fake_cuda.work(HOUR)
    start = timed_event()

    def end_of_copy(target, source, delay=0):
        with torch.cuda.stream(stream := torch.cuda.Stream()):
            stream.wait_event(start)
            fake_cuda.work(delay)
            target.copy_(source, non_blocking=True)
            return timed_event()

    ends = [end_of_copy(host, device, delay=1), end_of_copy(host, device),
            end_of_copy(host, device), end_of_copy(device, host)]
    counters.skipped_s += 2 * HOUR
    ms = size / int(os.environ["FAKE_CUDA_BUS_GBPS"]) / 1e6
    assert [start.elapsed_time(end) for end in ends] == pytest.approx([1000 + ms, ms, 2 * ms, ms])


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float16, torch.float32, torch.float64])
def test_without_dma_a_small_download_has_plausible_values(dtype):
    counters.skips_dma = 1
    assert all(0 < value < 2 for value in torch.zeros(3, dtype=dtype, device="cuda").tolist())


@pytest.mark.parametrize("other", ["cpu", "cuda:1"])
def test_a_kernel_refuses_tensors_of_two_devices(other):
    with pytest.raises(RuntimeError, match="same device"):
        torch.ones(2, device="cuda:0") + torch.ones(2, device=other)
