#include "data/files/late_parts.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

enum PartState : uint32_t { kAway, kAsked, kCame };

}  // namespace

struct LateParts::Area {
  Area(std::byte* at, size_t bytes, size_t part_bytes, int to, std::function<void(size_t)> how)
      : data(at),
        size(bytes),
        part(part_bytes),
        wishes(to),
        bring(std::move(how)),
        states((bytes + part_bytes - 1) / part_bytes) {}

  bool has(const std::byte* at) const { return at >= data && at < data + size; }
  void wish(size_t i) {
    uint32_t away = kAway;
    if (i >= states.size() || !states[i].compare_exchange_strong(away, kAsked)) return;
    std::byte* const at = data + i * part;
    while (::write(wishes, &at, sizeof at) < 0 && errno == EINTR) {
    }
  }

  std::byte* const data;
  const size_t size, part;
  const int wishes;
  const std::function<void(size_t)> bring;
  std::vector<std::atomic<uint32_t>> states;  // PartState
};

namespace {

// Those that signals look at.
std::array<std::atomic<LateParts::Area*>, 256> late_areas;

// Calls nothing that a signal handler must not call.
void read_late_part(int, siginfo_t* info, void*) {
  const int error = errno;
  const auto* at = static_cast<const std::byte*>(info->si_addr);
  for (const auto& slot : late_areas) {
    LateParts::Area* const area = slot.load();
    if (!area || !area->has(at)) continue;
    const size_t i = static_cast<size_t>(at - area->data) / area->part;
    area->wish(i);
    area->wish(i + 1);
    while (area->states[i] != kCame) area->states[i].wait(kAsked);
    const size_t begin = i * area->part;
    ::mprotect(area->data + begin, std::min(area->part, area->size - begin), PROT_READ);
    errno = error;
    return;
  }
  ::signal(SIGSEGV, SIG_DFL);  // a true error, which now comes again
}

}  // namespace

LateParts::LateParts() {
  HEMIOLA_CHECK(::pipe2(wishes_, O_CLOEXEC) == 0);
  struct sigaction action {};
  action.sa_sigaction = read_late_part;
  action.sa_flags = SA_SIGINFO;
  ::sigaction(SIGSEGV, &action, nullptr);
}

LateParts::~LateParts() {
  for (const int end : wishes_) ::close(end);
}

std::shared_ptr<const void> LateParts::add(std::byte* data, size_t size, size_t part,
                                           std::function<void(size_t)> bring) {
  const std::lock_guard lock(mutex_);
  Area& area = areas_.emplace_back(data, size, part, wishes_[1], std::move(bring));
  for (auto& slot : late_areas) {
    Area* none = nullptr;
    if (!slot.compare_exchange_strong(none, &area)) continue;
    HEMIOLA_CHECK(::mprotect(data, size, PROT_NONE) == 0);
    return {&area, [&slot](const void*) { slot = nullptr; }};
  }
  return nullptr;
}

void LateParts::serve() {
  for (std::byte* at = nullptr;;) {
    const ssize_t got = ::read(wishes_[0], &at, sizeof at);
    if (got < 0 && errno == EINTR) continue;
    if (got != sizeof at || !at) break;
    Area* area = nullptr;
    {
      const std::lock_guard lock(mutex_);
      // The last one: an earlier map may have had the same address.
      const auto found =
          std::find_if(areas_.rbegin(), areas_.rend(), [&](const Area& a) { return a.has(at); });
      area = &*found;
    }
    const size_t i = static_cast<size_t>(at - area->data) / area->part;
    area->bring(i);
    area->states[i] = kCame;
    area->states[i].notify_all();
  }
  stop();  // the next thread
}

void LateParts::stop() {
  std::byte* const none = nullptr;
  HEMIOLA_CHECK(::write(wishes_[1], &none, sizeof none) == sizeof none);
}

}  // namespace hemiola
