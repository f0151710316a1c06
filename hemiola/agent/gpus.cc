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

#include "hemiola/error.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {
namespace {

constexpr const char* kVisibleGpus = "CUDA_VISIBLE_DEVICES";

std::shared_ptr<std::atomic<uint32_t>> shared_counter() {
  using Counter = std::atomic<uint32_t>;
  void* page =
      ::mmap(nullptr, sizeof(Counter), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (page == MAP_FAILED) throw std::bad_alloc();
  return {std::construct_at(static_cast<Counter*>(page), 0),
          [](Counter* at) { ::munmap(at, sizeof(Counter)); }};
}

// The driver knows what CUDA_VISIBLE_DEVICES and a scheduler's cgroup allow. It is asked in a
// child, because it starts threads and keeps its devices open.
uint32_t count_gpus() {
  void* driver = ::dlopen("libcuda.so.1", RTLD_LAZY);
  if (!driver) return 0;
  const auto initialise = reinterpret_cast<int (*)(unsigned)>(::dlsym(driver, "cuInit"));
  const auto get_count = reinterpret_cast<int (*)(int*)>(::dlsym(driver, "cuDeviceGetCount"));
  const pid_t child = initialise && get_count ? ::fork() : -1;
  if (child == 0) {
    int count = 0;
    ::_exit(initialise(0) == 0 && get_count(&count) == 0 ? count : 0);
  }
  int status = 0;
  return child > 0 && ::waitpid(child, &status, 0) == child && WIFEXITED(status)
             ? WEXITSTATUS(status)
             : 0;
}

}  // namespace

std::string gpus_of_rank(uint32_t rank, uint32_t per_node, uint32_t usable,
                         const std::string& allowed) {
  std::vector<std::string> names;
  std::istringstream entries(allowed);
  for (std::string name; std::getline(entries, name, ',');) names.push_back(name);
  while (names.size() < usable) names.push_back(std::to_string(names.size()));
  const uint32_t first = rank % (usable / per_node) * per_node;
  return fmt::format("{}", fmt::join(std::span(names).subspan(first, per_node), ","));
}

Gpus::Gpus(uint32_t per_node) : per_node_(per_node), usable_(shared_counter()) {}

void Gpus::confine(uint32_t rank) const {
  if (uint32_t none = 0; *usable_ == 0) usable_->compare_exchange_strong(none, count_gpus());
  const uint32_t usable = *usable_;
  if (usable < per_node_) {
    throw Error(fmt::format("--gpus-per-node is {}, but NVIDIA's driver shows {} on this machine",
                            per_node_, usable));
  }
  if (usable == 0) return;
  const std::string own =
      gpus_of_rank(rank, std::max(per_node_, 1u), usable, environment()[kVisibleGpus]);
  ::setenv(kVisibleGpus, own.c_str(), 1);
  ::setenv("LOCAL_RANK", "0", 1);
  ::setenv("LOCAL_WORLD_SIZE", "1", 1);
}

}  // namespace hemiola::fleet
