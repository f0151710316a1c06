// Verifies a checkpoint's checksums a little at a time. Reading gigabytes in one call during
// recovery would hold up the node's heartbeats, and it would be taken for failed.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>
#include <vector>

#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

class GradualVerifier {
 public:
  GradualVerifier(std::string folder, const Manifest& manifest);

  // Reads at most `max_bytes`, and returns true when all files have been verified. Throws Error,
  // which names the file, if one is missing or has changed since it was written.
  bool proceed(uint64_t max_bytes);

 private:
  const std::string folder_;
  std::vector<StoredFile> files_;  // those not verified yet; the last one is being read
  std::ifstream stream_;
  uint64_t unread_ = 0;    // the bytes of that file that remain to be read
  uint32_t checksum_ = 0;  // of the bytes of that file that have been read
};

}  // namespace hemiola
