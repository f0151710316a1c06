#include "hemiola/agent/local_ranks.h"

#include <fcntl.h>
#include <unistd.h>

#include "hemiola/unstable/core/hash.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola::fleet {
namespace {

// Schedulers hide devices with variables, or by denying access to their files.
std::string visible_devices(const Environment& environment) {
  std::string devices;
  for (const auto& [name, value] : environment) {
    if (name.ends_with("_VISIBLE_DEVICES")) devices += name + value;
  }
  for (const std::string& name : names_in("/dev")) {
    if (name.starts_with("nvidia") && ::access(("/dev/" + name).c_str(), R_OK) == 0)
      devices += name;
  }
  return devices;
}

}  // namespace

LocalRanks::LocalRanks(const std::string& file, const std::string& run_id,
                       const Environment& environment, uint32_t slots)
    : file_(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)),
      first_byte_(hash_bytes(run_id + visible_devices(environment)) >> 2) {
  if (slots > 0) of_slot(slots - 1);
}

bool LocalRanks::are_shared() const {
  constexpr off_t kMostRanks = 1 << 16;
  struct flock bytes{
      .l_type = F_WRLCK, .l_start = static_cast<off_t>(first_byte_), .l_len = kMostRanks};
  return ::fcntl(file_.get(), F_OFD_GETLK, &bytes) == 0 && bytes.l_type != F_UNLCK;
}

uint32_t LocalRanks::of_slot(uint32_t slot) {
  for (uint32_t rank = ranks_.empty() ? 0 : ranks_.back() + 1; ranks_.size() <= slot; ++rank) {
    struct flock byte{
        .l_type = F_WRLCK, .l_start = static_cast<off_t>(first_byte_ + rank), .l_len = 1};
    if (::fcntl(file_.get(), F_OFD_SETLK, &byte) == 0 || errno != EAGAIN) ranks_.push_back(rank);
  }
  return ranks_[slot];
}

}  // namespace hemiola::fleet
