#include "hemiola/storage/gradual_verifier.h"

#include <algorithm>

#include "hemiola/error.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {

namespace {

Error damaged(const std::string& path) {
  return Error(path + " is damaged or missing: its content differs from what the manifest says");
}

}  // namespace

GradualVerifier::GradualVerifier(std::string folder, const Manifest& manifest)
    : folder_(std::move(folder)), files_(manifest.files()) {}

bool GradualVerifier::proceed(uint64_t max_bytes) {
  std::vector<std::byte> buffer(size_t{1} << 20);
  for (uint64_t bytes = 0; !files_.empty();) {
    const StoredFile& file = files_.back();
    const std::string path = folder_ + "/" + file.name;
    if (!stream_.is_open()) {
      refuse_special_file(path);
      stream_.open(path, std::ios::binary);
      unread_ = file.bytes;
      checksum_ = 0;
    }
    while (unread_ > 0) {
      if (bytes >= max_bytes) return false;
      const size_t count = std::min<uint64_t>({buffer.size(), unread_, max_bytes - bytes});
      if (!stream_.read(reinterpret_cast<char*>(buffer.data()),
                        static_cast<std::streamsize>(count))) {
        throw damaged(path);
      }
      checksum_ = crc32({buffer.data(), count}, checksum_);
      unread_ -= count;
      bytes += count;
    }
    if (checksum_ != file.crc32 || stream_.peek() != EOF) throw damaged(path);
    stream_.close();
    files_.pop_back();
  }
  return true;
}

}  // namespace hemiola
