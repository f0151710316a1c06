#include "hemiola/agent/gpus.h"

#include <dlfcn.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <span>
#include <sstream>
#include <vector>

#include "hemiola/control/this_process.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {
namespace {

constexpr const char* kVisibleGpus = "CUDA_VISIBLE_DEVICES";

constexpr int kNoDevice = 100;  // CUDA_ERROR_NO_DEVICE

// Forked processes see each other's changes to it.
std::shared_ptr<GpuList> shared_list() {
  void* pages =
      ::mmap(nullptr, sizeof(GpuList), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) throw std::bad_alloc();
  return {std::construct_at(static_cast<GpuList*>(pages)),
          [](GpuList* at) { ::munmap(at, sizeof(GpuList)); }};
}

template <class... Arguments>
int call(void* driver, const char* name, Arguments... arguments) {
  const auto function = reinterpret_cast<int (*)(Arguments...)>(::dlsym(driver, name));
  return function ? function(arguments...) : kNoDevice;
}

int ask_driver(void* driver, GpuList& list) {
  int count = 0, error = call(driver, "cuInit", 0U);
  if (error == 0) error = call(driver, "cuDeviceGetCount", &count);
  count = std::min<int>(count, std::ssize(list.uuids));
  for (int index = 0, device = 0; index < count && error == 0; ++index) {
    error = call(driver, "cuDeviceGet", &device, index);
    if (error == 0) error = call(driver, "cuDeviceGetUuid", &list.uuids[index], device);
  }
  if (error == 0) list.count = count;
  return error;
}

// The driver knows what CUDA_VISIBLE_DEVICES and a scheduler's cgroup allow. It is asked in a
// child, because it starts threads and keeps its devices open.
std::shared_ptr<GpuList> list_gpus() {
  const std::shared_ptr<GpuList> list = shared_list();
  void* driver = ::dlopen("libcuda.so.1", RTLD_LAZY);
  const pid_t child = driver ? ::fork() : -1;
  if (child == 0) {
    if (const int error = ask_driver(driver, *list); error != 0 && error != kNoDevice)
      print_notice(
          fmt::format("warning: NVIDIA's driver cannot list the GPUs (CUDA error {})", error));
    ::_exit(0);
  }
  if (child > 0) ::waitpid(child, nullptr, 0);
  return list;
}

std::string names_by_uuid(const GpuList& list) {
  std::vector<std::string> names;
  for (const std::span<const uint8_t> uuid : std::span(list.uuids).first(list.count)) {
    const auto hex = [&](size_t first, size_t bytes) {
      return fmt::format("{:02x}", fmt::join(uuid.subspan(first, bytes), ""));
    };
    names.push_back(
        fmt::format("GPU-{}-{}-{}-{}-{}", hex(0, 4), hex(4, 2), hex(6, 2), hex(8, 2), hex(10, 6)));
  }
  return fmt::format("{}", fmt::join(names, ","));
}

}  // namespace

std::string gpus_of_rank(uint32_t rank, uint32_t per_node, uint32_t usable,
                         const std::string& allowed) {
  HEMIOLA_CHECK(0 < per_node && per_node <= usable);
  std::vector<std::string> names;
  std::istringstream entries(allowed);
  for (std::string name; std::getline(entries, name, ',');) names.push_back(name);
  while (names.size() < usable) names.push_back(std::to_string(names.size()));
  const uint32_t first = rank % (usable / per_node) * per_node;
  return fmt::format("{}", fmt::join(std::span(names).subspan(first, per_node), ","));
}

Gpus::Gpus(uint32_t per_node) : per_node_(per_node), first_(shared_list()) {}

void Gpus::confine(uint32_t rank) const {
  const std::shared_ptr<GpuList> now = list_gpus();
  if (first_->count == 0 && now->count > 0) {
    first_->uuids = now->uuids;
    first_->count = now->count.load();
  }
  const uint32_t usable = first_->count;
  if (usable < per_node_) {
    throw Error(fmt::format("--gpus-per-node is {}, but NVIDIA's driver shows {} on this machine",
                            per_node_, usable));
  }
  if (usable == 0) return;
  // Some scripts expect numbers, but those shift when a GPU vanishes.
  const std::string allowed =
      now->uuids == first_->uuids ? environment()[kVisibleGpus] : names_by_uuid(*first_);
  const std::string own = gpus_of_rank(rank, std::max(per_node_, 1u), usable, allowed);
  if (per_node_ > 0 && rank >= usable / per_node_) {
    print_notice(
        fmt::format("warning: two nodes share the GPUs {}, because this machine has {} in all and "
                    "--gpus-per-node is {}; use -n gpu",
                    own, usable, per_node_));
  }
  ::setenv(kVisibleGpus, own.c_str(), 1);
  ::setenv("HEMIOLA_GPUS", own.c_str(), 1);  // to notice a script that changes the other
  ::setenv("LOCAL_RANK", "0", 1);
  ::setenv("LOCAL_WORLD_SIZE", "1", 1);
}

}  // namespace hemiola::fleet
