// The calls of CUDA's runtime and driver that PyTorch and Hemiola make, without a GPU. The library
// is preloaded, and has the driver's name. Kernels are counted but not run; see ../fake_cuda.py.
//
// A function declares its parameters only up to the last one that it uses. Any call that is not
// here reaches the real runtime, and fails for lack of a driver.

#include <dlfcn.h>
#include <driver_types.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <memory>
#include <mutex>

#include "python/tests/device/runtime/gpus.h"
#include "python/tests/device/runtime/memory.h"
#include "python/tests/device/runtime/streams.h"

// Counters in ../fake_cuda.py has the same fields, and describes them.
struct Counters {
  long launches, waits, pinned_bytes, registered_bytes;
  long down_pinned, down_pageable, up_pinned, up_pageable, between;
  long has_context[fake_cuda::kMostGpus], used[fake_cuda::kMostGpus], peak[fake_cuda::kMostGpus];
  long error, hangs, registration_error, download_delay_us, download_error, skips_dma;
};

Counters fake_cuda_counters;

namespace fake_cuda {
namespace {

using Handle = long;  // of a stream or an event
using Lock = std::lock_guard<std::mutex>;

constexpr Handle kLastDefaultStream = 2;  // cudaStreamPerThread
constexpr size_t kSmallCopyBytes = 4096;  // these happen in spite of skips_dma

struct State {
  Allocations allocations;
  Streams streams;
  std::map<Handle, int> gpu_of_stream;
  std::map<Handle, VectorClock> events;
  Handle last_handle = kLastDefaultStream;
};

Counters& counters = fake_cuda_counters;
std::mutex mutex;  // for `counters` and `state`
// It is never destroyed, because other libraries call CUDA while the process exits.
State& state() {
  static State* const state = std::make_unique<State>().release();
  return *state;
}
bool is_bad_fork = false;
thread_local int current_device = 0;
thread_local int last_error = cudaSuccess;

// As in CUDA, every call fails in a process that was forked after a context was made.
void after_fork_in_child() {
  for (const long has_context : counters.has_context) is_bad_fork |= has_context != 0;
  if (is_bad_fork) counters.error = cudaErrorInitializationError;
  mutex.unlock();
}

[[gnu::constructor]] void watch_forks() {
  pthread_atfork([] { mutex.lock(); }, [] { mutex.unlock(); }, after_fork_in_child);
}

int sticky_error() { return static_cast<int>(counters.error); }
int fail(long error) { return last_error = static_cast<int>(error); }

// The physical number of a device, or -1. As in CUDA, the first call fixes the devices.
int gpu_of(int device) {
  static const auto* const gpus = std::make_unique<std::vector<int>>(visible_gpus()).release();
  return device >= 0 && device < std::ssize(*gpus) ? (*gpus)[device] : -1;
}

size_t capacity() { return setting("FAKE_CUDA_MB") * 1'000'000; }

int make_context() {
  if (counters.error) return sticky_error();
  if (gpu_of(current_device) < 0) return fail(cudaErrorNoDevice);
  counters.has_context[gpu_of(current_device)] = 1;
  return cudaSuccess;
}

StreamId stream_id(Handle stream, int device = current_device) {
  return stream > kLastDefaultStream ? stream : -1 - gpu_of(device);
}

// ---- waiting ----

int finish(const VectorClock& point) {
  if (counters.error) return sticky_error();
  state().streams.finish(point);
  if (state().streams.take_changed_upload()) {
    std::fputs("fake CUDA: the source of an upload has changed before a wait for it\n", stderr);
    counters.error = cudaErrorIllegalState;
  }
  return sticky_error();
}

// The point after all work on the current device.
VectorClock device_clock() {
  return state().streams.end_of([](StreamId stream) {
    return stream < 0 ? stream == stream_id(0)
                      : state().gpu_of_stream[stream] == gpu_of(current_device);
  });
}

// Other threads may call CUDA while this one is delayed.
int wait_for(auto find_point) {
  std::unique_lock lock(mutex);
  ++counters.waits;
  const VectorClock point = find_point();
  const bool has_side_download = state().streams.has_side_download(point);
  lock.unlock();
  while (counters.hangs) usleep(10'000);
  if (has_side_download && counters.download_delay_us) usleep(counters.download_delay_us);
  lock.lock();
  if (has_side_download && counters.download_error) counters.error = counters.download_error;
  return finish(point);
}

// ---- memory ----

void count_bytes(const Allocation& allocation, long sign) {
  const long bytes = sign * static_cast<long>(allocation.range.size);
  if (allocation.kind == Kind::kPinned) counters.pinned_bytes += bytes;
  if (allocation.kind == Kind::kRegistered) counters.registered_bytes += bytes;
  if (allocation.kind == Kind::kDevice) {
    const int gpu = allocation.gpu;
    counters.peak[gpu] = std::max(counters.peak[gpu], counters.used[gpu] += bytes);
  }
}

int add_allocation(Range range, Kind kind) {
  const Allocation allocation{range, kind, gpu_of(current_device)};
  state().allocations.add(allocation);
  count_bytes(allocation, 1);
  return cudaSuccess;
}

int allocate(void** address, size_t size, Kind kind) {
  const Lock lock(mutex);
  *address = nullptr;
  if (const int error = make_context(); error || size == 0) return error;
  if (kind == Kind::kDevice && counters.used[gpu_of(current_device)] + size > capacity()) {
    return fail(cudaErrorMemoryAllocation);
  }
  void* const start = mmap(nullptr, size, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (start == MAP_FAILED) return fail(cudaErrorMemoryAllocation);
  if (kind == Kind::kDevice) madvise(start, size, MADV_DONTFORK);
  return add_allocation({*address = start, size}, kind);
}

// As in CUDA, this waits for the devices.
int release(void* address, bool is_registered) {
  const Lock lock(mutex);
  const Allocation* const found = state().allocations.containing(address);
  if (!found || found->range.start != address ||
      (found->kind == Kind::kRegistered) != is_registered) {
    return fail(is_registered ? cudaErrorHostMemoryNotRegistered : cudaErrorInvalidValue);
  }
  if (const int error = finish(state().streams.end_of([](StreamId) { return true; }))) return error;
  count_bytes(*found, -1);
  if (!is_registered) munmap(address, found->range.size);
  state().allocations.remove(address);
  return cudaSuccess;
}

bool is_on_device(const Allocation* allocation) {
  return allocation && (allocation->kind == Kind::kDevice || allocation->kind == Kind::kManaged);
}

void count_copy(const Allocation* to, const Allocation* from, long size) {
  if (is_on_device(to) && is_on_device(from)) {
    to->gpu == from->gpu ? ++counters.launches : counters.between += size;
  } else if (is_on_device(from)) {
    (to ? counters.down_pinned : counters.down_pageable) += size;
  } else if (is_on_device(to)) {
    (from ? counters.up_pinned : counters.up_pageable) += size;
  }
}

int copy(Range target, Range source, Handle handle) {
  const Lock lock(mutex);
  if (counters.error || target.size == 0) return sticky_error();
  const Allocation* const to = state().allocations.containing(target.start);
  const Allocation* const from = state().allocations.containing(source.start);
  // CUDA also refuses a copy that continues in an adjacent registration.
  if ((to && target.end() > to->range.end()) || (from && source.end() > from->range.end())) {
    return fail(cudaErrorInvalidValue);
  }
  count_copy(to, from, static_cast<long>(target.size));
  if (counters.skips_dma && to && from && target.size >= kSmallCopyBytes) return cudaSuccess;

  Streams& streams = state().streams;
  const StreamId stream = stream_id(handle);
  if (is_on_device(from) && !is_on_device(to)) {
    streams.download(stream, target, source.start);
    return to ? cudaSuccess : finish(streams.clock(stream));  // pageable memory makes it block
  }
  if (is_on_device(to) && from && !is_on_device(from)) {
    streams.upload(stream, source, target.start);
  } else {
    std::memmove(target.start, source.start, target.size);
  }
  if (is_on_device(to)) streams.write(stream, target);
  return cudaSuccess;
}

int launch() {
  const Lock lock(mutex);
  ++counters.launches;
  return sticky_error();
}

template <typename T>
int answer(T* result, std::type_identity_t<T> value) {
  *result = value;
  return cudaSuccess;
}

int unsupported() { return cudaErrorNotSupported; }

}  // namespace

extern "C" {

// ---- errors ----

int cudaPeekAtLastError() { return counters.error ? sticky_error() : last_error; }
int cudaGetLastError() {
  const int error = cudaPeekAtLastError();
  last_error = cudaSuccess;
  return error;
}

// ---- devices ----

int cudaGetDeviceCount(int* count) {
  for (*count = 0; gpu_of(*count) >= 0;) ++*count;
  return *count ? cudaSuccess : fail(cudaErrorNoDevice);
}
int cudaGetDevice(int* device) {
  *device = current_device;
  return is_bad_fork ? sticky_error() : cudaSuccess;
}
int cudaSetDevice(int device) {
  const Lock lock(mutex);
  if (gpu_of(device) < 0) return fail(cudaErrorInvalidDevice);
  current_device = device;
  make_context();  // as since CUDA 12
  return is_bad_fork ? sticky_error() : cudaSuccess;
}
int cudaGetDeviceProperties(cudaDeviceProp* properties, int device) {
  const int gpu = gpu_of(device);
  if (gpu < 0) return fail(cudaErrorInvalidDevice);
  cudaDeviceProp& p = *properties = {};
  std::snprintf(p.name, sizeof p.name, "Fake GPU %d", setting("FAKE_CUDA_UNLIKE") ? gpu : 0);
  write_uuid(gpu, p.uuid.bytes);
  p.pciBusID = gpu;
  p.totalGlobalMem = capacity();
  // The rest is as on an RTX 4090.
  p.major = 8;
  p.minor = 9;
  p.multiProcessorCount = 128;
  p.warpSize = 32;
  p.maxThreadsPerBlock = p.maxThreadsDim[0] = p.maxThreadsDim[1] = 1024;
  p.maxThreadsDim[2] = 64;
  p.maxThreadsPerMultiProcessor = 1536;
  p.maxGridSize[0] = 0x7fffffff;
  p.maxGridSize[1] = p.maxGridSize[2] = 65535;
  p.sharedMemPerBlock = 49152;
  p.regsPerMultiprocessor = 65536;
  return cudaSuccess;
}
int cudaDeviceGetAttribute(int* value) { return answer(value, 1024); }
int cudaDeviceCanAccessPeer(int* can) { return answer(can, 0); }
int cudaDriverGetVersion(int* version) { return answer(version, 13020); }
int cudaDeviceSynchronize() { return wait_for(device_clock); }

// ---- memory ----

int cudaMalloc(void** address, size_t size) { return allocate(address, size, Kind::kDevice); }
int cudaHostAlloc(void** address, size_t size) { return allocate(address, size, Kind::kPinned); }
int cudaMallocHost(void** address, size_t size) { return cudaHostAlloc(address, size); }
int cudaMallocManaged(void** address, size_t size) {
  return allocate(address, size, Kind::kManaged);
}
int cudaFree(void* address) { return address ? release(address, false) : sticky_error(); }
int cudaFreeHost(void* address) { return cudaFree(address); }
int cudaMemPrefetchAsync() { return sticky_error(); }

int cudaHostRegister(void* address, size_t size) {
  const Lock lock(mutex);
  if (const int error = make_context()) return error;
  if (!address || size == 0) return fail(cudaErrorInvalidValue);
  if (const Allocation* const other = state().allocations.overlapping({address, size})) {
    return fail(other->kind == Kind::kRegistered ? cudaErrorHostMemoryAlreadyRegistered
                                                 : cudaErrorInvalidValue);
  }
  if (counters.registration_error) return fail(counters.registration_error);
  return add_allocation({address, size}, Kind::kRegistered);
}
int cudaHostUnregister(void* address) { return release(address, true); }

int cudaMemGetInfo(size_t* free, size_t* total) {
  const Lock lock(mutex);
  if (const int error = make_context()) return error;
  *total = capacity();
  return answer(free, *total - std::min<size_t>(*total, counters.used[gpu_of(current_device)]));
}
int cudaPointerGetAttributes(cudaPointerAttributes* attributes, void* address) {
  const Lock lock(mutex);
  *attributes = {};
  if (const Allocation* const found = state().allocations.containing(address)) {
    attributes->type = found->kind == Kind::kDevice    ? cudaMemoryTypeDevice
                       : found->kind == Kind::kManaged ? cudaMemoryTypeManaged
                                                       : cudaMemoryTypeHost;
    while (gpu_of(attributes->device) != found->gpu) ++attributes->device;
    attributes->devicePointer = address;
    attributes->hostPointer = found->kind == Kind::kDevice ? nullptr : address;
  }
  return cudaSuccess;
}

int cudaMemcpyAsync(void* to, const void* from, size_t size, cudaMemcpyKind, Handle stream) {
  return copy({to, size}, {from, size}, stream);
}
int cudaMemcpyPeerAsync(void* to, int, const void* from, int, size_t size, Handle stream) {
  return copy({to, size}, {from, size}, stream);
}
int cudaMemcpy(void* to, const void* from, size_t size) {
  if (const int error = copy({to, size}, {from, size}, 0)) return error;
  return wait_for([] { return state().streams.clock(stream_id(0)); });
}
int cudaMemsetAsync(void* to, int value, size_t size, Handle stream) {
  if (const int error = launch()) return error;
  const Lock lock(mutex);
  if (!counters.skips_dma) std::memset(to, value, size);
  state().streams.write(stream_id(stream), {to, size});
  return cudaSuccess;
}

// ---- streams and events ----

int cudaStreamCreateWithPriority(Handle* stream) {
  const Lock lock(mutex);
  *stream = state().last_handle += 2;  // PyTorch tells its own streams from others by the last bit
  state().gpu_of_stream[*stream] = gpu_of(current_device);
  return make_context();
}
int cudaDeviceGetStreamPriorityRange(int* least, int* greatest) {
  *least = 0;
  return answer(greatest, -5);
}
int cudaStreamWaitEvent(Handle stream, Handle event) {
  const Lock lock(mutex);
  state().streams.follow(stream_id(stream), state().events[event]);
  return sticky_error();
}
int cudaStreamSynchronize(Handle stream) {
  return wait_for([&] { return state().streams.clock(stream_id(stream)); });
}
// Work has always just finished when somebody asks, so that polling ends.
int cudaStreamQuery(Handle stream) {
  const Lock lock(mutex);
  return finish(state().streams.clock(stream_id(stream)));
}

int cudaEventCreateWithFlags(Handle* event) {
  const Lock lock(mutex);
  *event = state().last_handle += 2;
  return sticky_error();
}
int cudaEventDestroy(Handle event) {
  const Lock lock(mutex);
  state().events.erase(event);
  return cudaSuccess;
}
int cudaEventRecord(Handle event, Handle stream) {
  const Lock lock(mutex);
  state().events[event] = state().streams.clock(stream_id(stream));
  return sticky_error();
}
int cudaEventRecordWithFlags(Handle event, Handle stream) { return cudaEventRecord(event, stream); }
int cudaEventSynchronize(Handle event) {
  return wait_for([&] { return state().events[event]; });
}
int cudaEventQuery(Handle event) {
  const Lock lock(mutex);
  return finish(state().events[event]);
}

// No stream ever captures a graph.
int cudaStreamIsCapturing(Handle, int* status) {
  *status = cudaStreamCaptureStatusNone;
  return sticky_error();
}
int cudaStreamGetCaptureInfo(Handle, int* status) { return answer(status, 0); }
int cudaThreadExchangeStreamCaptureMode() { return cudaSuccess; }

// ---- PyTorch's own kernels ----

// The real runtime would record tens of thousands of kernels while PyTorch is imported.
void* __cudaRegisterFatBinary(void* binary) { return binary; }
void __cudaRegisterFatBinaryEnd() {}
void __cudaUnregisterFatBinary() {}
void __cudaRegisterFunction() {}
void __cudaRegisterVar() {}

int __cudaGetKernel(const void** kernel, const void* function) { return answer(kernel, function); }
int __cudaPushCallConfiguration() { return cudaSuccess; }
int __cudaPopCallConfiguration() { return cudaSuccess; }
int __cudaLaunchKernel() { return launch(); }
int cudaLaunchKernel() { return launch(); }
int cudaLaunchKernelExC() { return launch(); }
int cudaFuncSetAttribute() { return cudaSuccess; }
int cudaFuncGetAttributes(cudaFuncAttributes* attributes) {
  *attributes = {};
  attributes->ptxVersion = attributes->binaryVersion = 86;
  attributes->maxThreadsPerBlock = 1024;
  return cudaSuccess;
}
int cudaOccupancyMaxActiveBlocksPerMultiprocessor(int* blocks) { return answer(blocks, 4); }
int cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int* blocks) {
  return answer(blocks, 4);
}

// ---- the driver, whose error codes here equal those of the runtime ----

int cuInit() { return gpu_of(0) < 0 ? cudaErrorNoDevice : cudaSuccess; }
int cuDeviceGetCount(int* count) {
  for (*count = 0; gpu_of(*count) >= 0;) ++*count;
  return cuInit();
}
int cuDeviceGet(int* device, int index) {
  return gpu_of(index) < 0 ? cudaErrorInvalidDevice : answer(device, index);
}
int cuDeviceGetUuid_v2(char* bytes, int device) {
  if (gpu_of(device) < 0) return cudaErrorInvalidDevice;
  write_uuid(gpu_of(device), bytes);
  return cudaSuccess;
}
int cuDeviceGetUuid(char* bytes, int device) { return cuDeviceGetUuid_v2(bytes, device); }
int cuDevicePrimaryCtxGetState(int device, unsigned* flags, int* is_active) {
  *flags = 0;
  return answer(is_active, gpu_of(device) >= 0 && counters.has_context[gpu_of(device)]);
}
int cuCtxGetCurrent(Handle* context) { return answer(context, 1); }
int cudaGetDriverEntryPointByVersion(const char* name, void** function, unsigned,
                                     unsigned long long, int* status) {
  *function = dlsym(RTLD_DEFAULT, name);
  if (!*function) *function = reinterpret_cast<void*>(unsupported);
  return status ? answer(status, cudaDriverEntryPointSuccess) : cudaSuccess;
}

// ---- for ../fake_cuda.py and ../fake_kernels.py ----

int fake_cuda_physical_device(int device) { return gpu_of(device); }

// Like PyTorch's kernels, ours report the last error, even if another call has left it.
int fake_cuda_launch() {
  launch();
  return cudaGetLastError();
}
void fake_cuda_write(int device, Handle stream, void* address, size_t size) {
  const Lock lock(mutex);
  state().streams.write(stream_id(stream, device), {address, size});
}

}  // extern "C"
}  // namespace fake_cuda
