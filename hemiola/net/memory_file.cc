#include "hemiola/net/memory_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

#include "hemiola/unstable/core/hash.h"

namespace hemiola::net {
namespace {

// All zero if there is no such file.
struct stat status_of_path(const std::string& path) {
  struct stat status{};
  ::stat(path.c_str(), &status);
  return status;
}

std::string path_in_proc(const Fd& file) { return fmt::format("/proc/self/fd/{}", file.get()); }

uint64_t hash_of_text(const std::string& text) {
  return hash_bytes(std::as_bytes(std::span(text)));
}

uint64_t identity_of_file(const Fd& file) {
  const auto status = status_of_path(path_in_proc(file));
  return hash_of_text(fmt::format("{} {}", status.st_dev, status.st_ino));
}

// Returns 0 if the kernel does not tell.
uint64_t identity_of_machine() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  if (boot.empty()) return 0;
  return hash_of_text(fmt::format("{} {} {} {}", boot, status_of_path("/proc/self/ns/uts").st_ino,
                                  status_of_path("/proc/self/ns/pid").st_ino,
                                  status_of_path("/proc/self/ns/net").st_ino));
}

std::shared_ptr<std::byte[]> map_shared(const Fd& file, size_t bytes, int protection) {
  void* data = ::mmap(nullptr, bytes, protection, MAP_SHARED, file.get(), 0);
  if (data == MAP_FAILED) return nullptr;
  ::madvise(data, bytes, MADV_HUGEPAGE);
  return {static_cast<std::byte*>(data), [bytes](std::byte* at) { ::munmap(at, bytes); }};
}

}  // namespace

std::shared_ptr<std::byte[]> MemoryFile::allocate(size_t bytes) {
  rlimit limit{};  // exceeding it would raise SIGXFSZ
  if (::getrlimit(RLIMIT_FSIZE, &limit) != 0 || bytes > limit.rlim_cur) return nullptr;
  Fd file(::memfd_create("hemiola", MFD_CLOEXEC));
  if (!file || ::ftruncate(file.get(), static_cast<off_t>(bytes)) != 0) return nullptr;
  if (::fchmod(file.get(), S_IRUSR) != 0) return nullptr;
  auto segment = map_shared(file, bytes, PROT_READ | PROT_WRITE);
  if (!segment) return nullptr;
  address_ = {.machine = identity_of_machine(),
              .segment = identity_of_file(file),
              .process = static_cast<uint32_t>(::getpid()),
              .descriptor = static_cast<uint32_t>(file.get())};
  file_ = std::move(file);
  bytes_ = bytes;
  return segment;
}

void MemoryFile::release() {
  ::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
              static_cast<off_t>(bytes_));
}

// The numbers of the process and the descriptor may have been reused, so the file is identified
// before it is really opened.
MappedSegment MemoryFile::map(const MemoryAddress& other) {
  const std::string path = fmt::format("/proc/{}/fd/{}", other.process, other.descriptor);
  const Fd found(::open(path.c_str(), O_PATH | O_CLOEXEC));
  if (!found || identity_of_file(found) != other.segment ||
      status_of_path(path_in_proc(found)).st_size != static_cast<off_t>(bytes_)) {
    return nullptr;
  }
  const Fd file(::open(path_in_proc(found).c_str(), O_RDONLY | O_CLOEXEC));
  return file ? map_shared(file, bytes_, PROT_READ) : nullptr;
}

}  // namespace hemiola::net
