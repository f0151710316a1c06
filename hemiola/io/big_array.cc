#include "hemiola/unstable/io/big_array.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <new>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

constexpr size_t kMinCapacity = 256;
constexpr size_t kMinFileCapacity = size_t{1} << 20;
// From this capacity on, an array is allocated with mmap. With malloc, growing would copy it and
// the freed blocks would stay resident.
constexpr size_t kMinMmapCapacity = size_t{256} << 10;

}  // namespace

BigBytes::~BigBytes() {
  if (!mapped_ && capacity_ < kMinMmapCapacity) {
    std::free(data_);
  } else if (data_) {
    ::munmap(data_, capacity_);
  }
  if (file_ >= 0) ::close(file_);
}

void BigBytes::swap(BigBytes& o) noexcept {
  std::swap(data_, o.data_);
  std::swap(size_, o.size_);
  std::swap(capacity_, o.capacity_);
  std::swap(mapped_, o.mapped_);
  std::swap(file_, o.file_);
  std::swap(path_, o.path_);
  std::swap(sums_, o.sums_);
}

void BigBytes::keep_in(const std::string& path) {
  BigBytes file;
  file.path_ = path;
  file.mapped_ = true;
  file.file_ = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  if (file.file_ < 0) file.fail("create", errno);
  file.append(data_, size_);
  *this = std::move(file);
}

BigBytes BigBytes::mapped(const std::string& path, uint64_t size) {
  BigBytes file;
  file.path_ = path;
  file.mapped_ = true;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) file.fail("open", errno);
  struct stat info{};
  const int error = ::fstat(fd, &info) != 0 ? errno : 0;
  void* data = MAP_FAILED;
  const bool size_matches = error == 0 && static_cast<uint64_t>(info.st_size) == size;
  if (size_matches && size > 0) {
    data = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  }
  const int map_error = errno;
  ::close(fd);
  if (!size_matches)
    throw DiskError(path + " is damaged: its size has changed since it was written");
  if (size == 0) return file;
  if (data == MAP_FAILED) file.fail("map", map_error);
  file.data_ = static_cast<std::byte*>(data);
  file.size_ = file.capacity_ = size;
  return file;
}

void BigBytes::expect(std::vector<uint32_t> sums) {
  HEMIOLA_CHECK(sums.size() == PageSums::pages(size_));
  sums_ = std::make_shared<PageSums>(std::move(sums));
}

void BigBytes::append(const void* bytes, size_t size) {
  if (size == 0) return;
  reserve(size_ + size);
  std::memcpy(data_ + size_, bytes, size);
  size_ += size;
}

void BigBytes::resize(size_t size) {
  reserve(size);
  if (size > size_) std::memset(data_ + size_, 0, size - size_);
  size_ = size;
}

void BigBytes::grow(size_t wanted) {
  const size_t capacity = std::max({wanted, capacity_ + capacity_ / 2, kMinCapacity});
  if (mapped_ && file_ < 0) {  // a read-only mapping is copied into memory to grow
    BigBytes in_memory;
    in_memory.reserve(capacity);
    in_memory.append(data_, size_);
    *this = std::move(in_memory);
  } else if (mapped_) {
    grow_file(std::max(capacity, kMinFileCapacity));
  } else if (capacity >= kMinMmapCapacity) {
    const bool was_mmapped = capacity_ >= kMinMmapCapacity;
    void* data = was_mmapped ? ::mremap(data_, capacity_, capacity, MREMAP_MAYMOVE)
                             : ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE,
                                      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (data == MAP_FAILED) throw std::bad_alloc();
    if (!was_mmapped && data_) std::memcpy(data, data_, size_), std::free(data_);
    data_ = static_cast<std::byte*>(data);
    capacity_ = capacity;
  } else {
    void* data = std::realloc(data_, capacity);
    if (!data) throw std::bad_alloc();
    data_ = static_cast<std::byte*>(data);
    capacity_ = capacity;
  }
}

// Disk space is allocated up front, because writing to a mapped page on a full disk raises SIGBUS.
void BigBytes::grow_file(size_t capacity) {
  const int error = ::posix_fallocate(file_, 0, static_cast<off_t>(capacity));
  if (error != 0) fail("write", error);
  void* data = data_ ? ::mremap(data_, capacity_, capacity, MREMAP_MAYMOVE)
                     : ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_SHARED, file_, 0);
  if (data == MAP_FAILED) fail("map", errno);
  data_ = static_cast<std::byte*>(data);
  capacity_ = capacity;
}

void BigBytes::save(const std::string& path) {
  if (file_ < 0 || path_ != path) {
    ::unlink(path.c_str());
    keep_in(path);
  }
  if (::ftruncate(file_, static_cast<off_t>(size_)) != 0) fail("write", errno);
  if (::fsync(file_) != 0) fail("write", errno);
  *this = mapped(path, size_);
}

void BigBytes::release_pages() const {
  if (is_mapped() && data_) ::madvise(data_, capacity_, MADV_DONTNEED);
}

void BigBytes::disable_read_ahead() const {
  if (is_mapped() && data_) ::madvise(data_, capacity_, MADV_RANDOM);
}

void BigBytes::fetch(size_t begin, size_t end) const {
  if (!is_mapped() || begin == end) return;
  // Some disks would read ahead only the beginning of a longer range.
  constexpr size_t kReadAheadBytes = 128 << 10;
  for (begin -= begin % PageSums::kPage; begin < end; begin += kReadAheadBytes) {
    ::madvise(data_ + begin, std::min(kReadAheadBytes, end - begin), MADV_WILLNEED);
  }
}

void BigBytes::check(size_t begin, size_t end) const {
  if (verify(begin, end)) return;
  ::unlink(path_.c_str());
  throw DiskError(damaged_text() + "; run the command again to rebuild the data cache");
}

void BigBytes::fail(const char* what, int error) const {
  throw DiskError(std::string("cannot ") + what + " " + path_ + ": " + error_text(error), error);
}

}  // namespace hemiola
