"""Tests of the fake CUDA runtime itself, in a process that has it. device_test.py runs them."""

import fake_cuda
import pytest
import torch

counters = fake_cuda.counters()
OUT_OF_MEMORY, ALREADY_REGISTERED, NOT_REGISTERED, LAUNCH_FAILURE = 2, 712, 713, 719


@pytest.fixture(autouse=True)
def without_faults_afterwards():
    yield
    counters.error = counters.registration_error = counters.download_error = 0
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


@pytest.mark.parametrize("other", ["cpu", "cuda:1"])
def test_a_kernel_refuses_tensors_of_two_devices(other):
    with pytest.raises(RuntimeError, match="same device"):
        torch.ones(2, device="cuda:0") + torch.ones(2, device=other)
