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
#include <thread>

#include "python/tests/device/runtime/bus.h"
#include "python/tests/device/runtime/gpus.h"
#include "python/tests/device/runtime/memory.h"
#include "python/tests/device/runtime/streams.h"

// Counters in ../fake_cuda.py has the same fields, and describes them.
struct Counters {
  long launches, waits, waits_of_program, drains, pinned_bytes, registered_bytes;
  long down_pinned, down_pageable, up_pinned, up_pageable, between;
  long has_context[fake_cuda::kMostGpus], used[fake_cuda::kMostGpus], peak[fake_cuda::kMostGpus];
  long error, hangs, registration_error, download_delay_us, download_error, skips_dma, skipped_s;
};

Counters fake_cuda_counters;

namespace fake_cuda {
namespace {

using Handle = long;  // of a stream or an event
using Lock = std::unique_lock<std::mutex>;
using namespace std::chrono_literals;

constexpr Handle kLastDefaultStream = 2;      // cudaStreamPerThread
constexpr size_t kStagedUploadBytes = 65536;  // a larger upload from pageable memory blocks
// Under skips_dma, downloads up to this size yield this byte. It makes a small positive number in
// every floating-point type, such as 0.046 in float32.
constexpr size_t kSmallDownloadBytes = 16384;
constexpr int kPlausibleByte = 0x3d;

struct State {
  Allocations allocations;
  Streams streams;
  std::map<Handle, int> gpu_of_stream;
  std::map<Handle, Point> events;
  BusLane uploads[kMostGpus], downloads[kMostGpus];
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
thread_local Handle configured_stream = 0;  // of the kernel that is being launched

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

// ---- time ----

Time now() { return std::chrono::steady_clock::now() + std::chrono::seconds(counters.skipped_s); }

// When work that is enqueued now can start.
Time next_start(StreamId stream) { return std::max(now(), state().streams.end_of(stream).time); }

void enqueue_on_bus(StreamId stream, BusLane& lane, size_t bytes) {
  static const long bytes_per_ns = setting("FAKE_CUDA_BUS_GBPS");
  if (bytes_per_ns == 0) return;
  const Time present = now();
  const Time end = lane.reserve(present, next_start(stream), Duration(1 + bytes / bytes_per_ns));
  state().streams.enqueue(stream, end);
}

// ---- waiting ----

// The main thread waits for autograd's threads in backward().
bool is_program_thread() {
  char name[16] = {};
  pthread_getname_np(pthread_self(), name, sizeof name);
  return gettid() == getpid() || std::string_view(name).starts_with("pt_autograd");
}

// Other threads may call CUDA meanwhile, or let the clock skip.
void block_until(const Point& point, Lock& lock) {
  if (is_program_thread()) counters.drains += state().streams.drain(point);
  lock.unlock();
  while (now() < point.time) {
    std::this_thread::sleep_for(std::min<Duration>(point.time - now(), 100ms));
  }
  lock.lock();
}

int finish(const Point& point) {
  if (counters.error) return sticky_error();
  state().streams.finish(point);
  if (state().streams.take_changed_upload()) {
    std::fputs("fake CUDA: the source of an upload has changed before a wait for it\n", stderr);
    counters.error = cudaErrorIllegalState;
  }
  return sticky_error();
}

// The point after all work on the current device.
Point end_of_device() {
  return state().streams.end_of_all([](StreamId stream) {
    return stream < 0 ? stream == stream_id(0)
                      : state().gpu_of_stream[stream] == gpu_of(current_device);
  });
}

int query(const Point& point) {
  return now() < point.time && !counters.error ? cudaErrorNotReady : finish(point);
}

// A wait that the caller has asked for, unlike one that a copy or a release implies.
int wait_for(auto find_point) {
  Lock lock(mutex);
  ++counters.waits;
  counters.waits_of_program += is_program_thread();
  const Point point = find_point();
  const bool has_side_download = state().streams.has_side_download(point);
  block_until(point, lock);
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

int add_allocation(Range range, Kind kind, bool is_read_only = false) {
  const Allocation allocation{range, kind, gpu_of(current_device), is_read_only};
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
  Lock lock(mutex);
  const Point end = state().streams.end_of_all([](StreamId) { return true; });
  block_until(end, lock);
  const Allocation* const found = state().allocations.containing(address);
  if (!found || found->range.start != address ||
      (found->kind == Kind::kRegistered) != is_registered) {
    return fail(is_registered ? cudaErrorHostMemoryNotRegistered : cudaErrorInvalidValue);
  }
  if (const int error = finish(end)) return error;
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
  Lock lock(mutex);
  if (counters.error || target.size == 0) return sticky_error();
  const Allocation* const to = state().allocations.containing(target.start);
  const Allocation* const from = state().allocations.containing(source.start);
  // CUDA also refuses a copy that continues in an adjacent registration.
  if ((to && target.end() > to->range.end()) || (from && source.end() > from->range.end())) {
    return fail(cudaErrorInvalidValue);
  }
  const bool is_download = is_on_device(from) && !is_on_device(to);
  const bool is_upload = is_on_device(to) && !is_on_device(from);
  const bool is_pageable = !to || !from;
  if (is_download && to && to->is_read_only) return fail(cudaErrorInvalidValue);
  count_copy(to, from, static_cast<long>(target.size));

  Streams& streams = state().streams;
  const StreamId stream = stream_id(handle);
  if (is_download) enqueue_on_bus(stream, state().downloads[from->gpu], target.size);
  if (is_upload) enqueue_on_bus(stream, state().uploads[to->gpu], target.size);
  if (counters.skips_dma) {
    streams.enqueue(stream);
    if (is_download && target.size <= kSmallDownloadBytes) {
      std::memset(target.start, kPlausibleByte, target.size);
    } else if (is_pageable) {
      std::memmove(target.start, source.start, target.size);
    }
  } else if (is_download) {
    streams.download(stream, target, source.start);
  } else {
    if (is_upload && !is_pageable) {
      streams.upload(stream, source, target.start);
    } else {
      std::memmove(target.start, source.start, target.size);
    }
    if (is_on_device(to)) streams.write(stream, target);
  }

  const bool blocks = is_download || (is_upload && target.size > kStagedUploadBytes);
  if (!is_pageable || !blocks) return cudaSuccess;
  const Point end = streams.end_of(stream);
  block_until(end, lock);
  return is_download ? finish(end) : cudaSuccess;  // an upload may return before it has ended
}

int launch(Handle stream, int device = current_device) {
  const Lock lock(mutex);
  ++counters.launches;
  state().streams.enqueue(stream_id(stream, device));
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
int cudaDeviceSynchronize() { return wait_for(end_of_device); }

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

int cudaHostRegister(void* address, size_t size, unsigned flags) {
  const Lock lock(mutex);
  if (const int error = make_context()) return error;
  const bool is_read_only = flags & cudaHostRegisterReadOnly;
  if (size == 0 || !is_accessible({address, size}, !is_read_only))
    return fail(cudaErrorInvalidValue);
  if (const Allocation* const other = state().allocations.overlapping({address, size})) {
    return fail(other->kind == Kind::kRegistered ? cudaErrorHostMemoryAlreadyRegistered
                                                 : cudaErrorInvalidValue);
  }
  if (counters.registration_error) return fail(counters.registration_error);
  return add_allocation({address, size}, Kind::kRegistered, is_read_only);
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
  return wait_for([] { return state().streams.end_of(stream_id(0)); });
}
int cudaMemsetAsync(void* to, int value, size_t size, Handle stream) {
  if (const int error = launch(stream); error || counters.skips_dma) return error;
  const Lock lock(mutex);
  std::memset(to, value, size);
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
  return wait_for([&] { return state().streams.end_of(stream_id(stream)); });
}
int cudaStreamQuery(Handle stream) {
  const Lock lock(mutex);
  return query(state().streams.end_of(stream_id(stream)));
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
  Point& point = state().events[event] = state().streams.end_of(stream_id(stream));
  point.time = next_start(stream_id(stream));
  return sticky_error();
}
int cudaEventRecordWithFlags(Handle event, Handle stream) { return cudaEventRecord(event, stream); }
int cudaEventSynchronize(Handle event) {
  return wait_for([&] { return state().events[event]; });
}
int cudaEventQuery(Handle event) {
  const Lock lock(mutex);
  return query(state().events[event]);
}
int cudaEventElapsedTime(float* ms, Handle first, Handle second) {
  const Lock lock(mutex);
  const Time from = state().events[first].time, until = state().events[second].time;
  if (now() < std::max(from, until)) return cudaErrorNotReady;
  *ms = std::chrono::duration<float, std::milli>(until - from).count();
  return sticky_error();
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
int __cudaPushCallConfiguration(dim3, dim3, size_t, Handle stream) {
  return answer(&configured_stream, stream);
}
int __cudaPopCallConfiguration(dim3*, dim3*, size_t*, Handle* stream) {
  return answer(stream, configured_stream);
}
int __cudaLaunchKernel(void*, dim3, dim3, void**, size_t, Handle stream) { return launch(stream); }
int cudaLaunchKernel(void*, dim3, dim3, void**, size_t, Handle stream) { return launch(stream); }
int cudaLaunchKernelExC(const cudaLaunchConfig_t* config) {
  return launch(reinterpret_cast<Handle>(config->stream));
}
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
int fake_cuda_launch(int device, Handle stream) {
  launch(stream, device);
  return cudaGetLastError();
}
void fake_cuda_work(int device, Handle handle, long nanoseconds) {
  const Lock lock(mutex);
  const StreamId stream = stream_id(handle, device);
  state().streams.enqueue(stream, next_start(stream) + Duration(nanoseconds));
}
void fake_cuda_write(int device, Handle stream, void* address, size_t size) {
  const Lock lock(mutex);
  state().streams.write(stream_id(stream, device), {address, size});
}

}  // extern "C"
}  // namespace fake_cuda
