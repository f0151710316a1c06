#include "hemiola/transfer/snapshot.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "hemiola/unstable/io/file_store.h"

namespace hemiola {
namespace {

void read_from_file(const std::string& path, uint64_t offset, std::span<std::byte> into) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  int error = fd < 0 ? errno : 0;
  while (error == 0 && !into.empty()) {
    const ssize_t count = ::pread(fd, into.data(), into.size(), static_cast<off_t>(offset));
    if (count > 0) {
      into = into.subspan(static_cast<size_t>(count));
      offset += static_cast<uint64_t>(count);
    } else if (count == 0 || errno != EINTR) {
      error = count == 0 ? EIO : errno;  // EIO: the file has shrunk
    }
  }
  if (fd >= 0) ::close(fd);
  if (error != 0) throw Error("cannot read " + path + ": " + error_text(error));
}

}  // namespace

// Copying into fresh memory is mostly page faults, unless the pages are huge.
std::shared_ptr<std::byte[]> allocate_for_snapshot(size_t size) {
  if (size < size_t{2} << 20) return std::make_shared_for_overwrite<std::byte[]>(size);
  void* pages = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) throw std::bad_alloc();
  ::madvise(pages, size, MADV_HUGEPAGE);
  return {static_cast<std::byte*>(pages), [size](std::byte* all) { ::munmap(all, size); }};
}

Part Part::in_memory(FileName name, std::vector<Bytes> pieces) {
  Part part{.name = std::move(name), .pieces = std::move(pieces)};
  for (const Bytes& piece : part.pieces) part.size += piece.size();
  return part;
}

bool Snapshot::is_valid() const {
  uint64_t room = uint64_t{1} << 48;
  for (const Part& part : parts) {
    if (part.size >= room) return false;
    room -= part.size;
  }
  return true;
}

uint64_t Snapshot::size() const {
  uint64_t sum = 0;
  for (const Part& part : parts) sum += part.size;
  return sum;
}

Bytes Snapshot::content_of(std::string_view name) const {
  const auto part = std::ranges::find_if(parts, [&](const Part& p) { return p.name == name; });
  if (part == parts.end()) return {};
  HEMIOLA_CHECK(part->pieces.size() == 1);
  return part->pieces[0];
}

void Snapshot::read(uint64_t offset, std::span<std::byte> into) const {
  const auto read_next = [&](uint64_t size, const auto& read_from) {
    const uint64_t skipped = std::min(offset, size);
    const size_t count = std::min<uint64_t>(size - skipped, into.size());
    if (count > 0) read_from(skipped, into.first(count));
    offset -= skipped;
    into = into.subspan(count);
  };
  for (const Part& part : parts) {
    if (!part.path.empty()) read_next(part.size, std::bind_front(read_from_file, part.path));
    for (const Bytes& piece : part.pieces) {
      read_next(piece.size(), [&](uint64_t from, std::span<std::byte> to) {
        std::memcpy(to.data(), piece.data() + from, to.size());
      });
    }
  }
  HEMIOLA_CHECK(into.empty());
}

uint64_t Snapshot::borrowed_bytes() const {
  uint64_t sum = 0;
  for (const Part& part : parts) {
    if (part.feed && !part.is_frozen) sum += part.size;
    for (const Bytes& piece : part.pieces) sum += piece.is_borrowed() ? piece.size() : 0;
  }
  return sum;
}

void Snapshot::detach() {
  const auto memory = allocate_for_snapshot(borrowed_bytes());
  size_t used = 0;
  const auto append = [&](std::span<const std::byte> bytes) {
    std::ranges::copy(bytes, memory.get() + used);
    used += bytes.size();
  };
  for (Part& part : parts) {
    if (part.feed && !part.is_frozen) {
      part.pieces = {Bytes(memory, used, part.size)};
      std::exchange(part.feed, nullptr)(append);
    }
    for (Bytes& piece : part.pieces) {
      if (piece.is_borrowed()) append(std::exchange(piece, {memory, used, piece.size()}).span());
    }
  }
}

}  // namespace hemiola
