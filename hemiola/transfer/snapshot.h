// A snapshot is a list of named, immutable parts. Joins, repairs, resumes, checkpoints and saved
// models all move one (docs/protocols/snapshots.md).
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/fields.h"
#include "hemiola/io/file_name.h"

namespace hemiola {

using Sink = std::function<void(std::span<const std::byte>)>;

struct Part {
  static Part in_memory(FileName name, std::vector<Bytes> pieces);

  FileName name;
  uint64_t size = 0;
  uint32_t crc32 = 0;  // known once it has been written

  // The content is in one of these three, or in none if the snapshot is only a *listing*.
  std::vector<Bytes> pieces = {};
  std::string path = {};
  std::function<void(const Sink&)> feed = {};  // such a part can be written, but not served
  bool is_frozen = false;                      // `feed` may be called while training goes on

  auto fields() { return std::tie(name, size, crc32); }
  bool is_valid() const { return is_stored_name(name.text()); }
};

struct Snapshot {
  // Names one act of saving, because two nodes may save the same step as different bytes.
  uint64_t id = 0;
  std::string note = {};  // a few bytes that come with the listing
  std::vector<Part> parts = {};

  uint64_t size() const;
  // The content of a part that is one piece of memory. Empty if there is no such part.
  Bytes content_of(std::string_view name) const;
  // Reads from the concatenation of the parts. Throws Error if a file cannot be read.
  void read(uint64_t offset, std::span<std::byte> into) const;

  // The bytes that are valid only until training goes on. detach() copies them.
  uint64_t borrowed_bytes() const;
  void detach();

  auto fields() { return std::tie(id, note, parts); }
  bool is_valid() const;  // size() does not overflow
};

// Uninitialised memory that goes back to the system when it is freed, unlike that of MutableBytes.
std::shared_ptr<std::byte[]> allocate_for_snapshot(size_t size);

}  // namespace hemiola
