// Reads and writes the lists of keys and of records in the tables' messages.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/table/frames.h"

namespace hemiola::table {

// A view of records in a message. The keys are decoded, and the rows stay in the message.
class Records {
 public:
  // Returns nullopt unless `bytes` are whole records whose keys are in the table's range.
  // `row_bytes` is the size of an encoded row, or 0 for a list of keys alone.
  static std::optional<Records> read(std::span<const std::byte> bytes, const RowFormat& format,
                                     size_t row_bytes) {
    const size_t size = format.key_bytes() + row_bytes;
    if (bytes.size() % size != 0) return std::nullopt;
    Records records{bytes.data() + format.key_bytes(), size};
    records.keys.resize(bytes.size() / size);
    for (size_t i = 0; i < records.keys.size(); ++i) {
      records.keys[i] = format.get_key(bytes.data() + i * size);
      if (!format.is_valid(records.keys[i])) return std::nullopt;
    }
    return records;
  }

  const std::byte* row(size_t i) const { return first_row + i * record_bytes; }

  const std::byte* first_row = nullptr;
  size_t record_bytes = 0;
  std::vector<Key> keys = {};
};

inline std::span<const std::byte> rest_of(Reader& reader) {
  const size_t size = reader.left();
  return {reader.skip(size), size};
}

inline void put_keys(Writer& writer, const RowFormat& format, std::span<const Key> keys) {
  std::byte* to = writer.skip(keys.size() * format.key_bytes());
  for (const Key key : keys) to = format.put_key(key, to);
}

inline void decode_rows(const RowForm& form, std::span<const std::byte> rows, float* to) {
  if (!form.lossy()) std::memcpy(to, rows.data(), rows.size());
  for (size_t at = 0; form.lossy() && at < rows.size(); at += form.bytes(), to += form.row_length())
    form.decode(&rows[at], to);
}

// Collects keys for several nodes, and sends each its list in one section.
class KeyLists {
 public:
  void add(NodeId to, Key key) { lists_[to].push_back(key); }

  void send(Frames& frames, Section kind, TableId table, const RowFormat& format) {
    for (const auto& [to, keys] : lists_) {
      put_keys(frames.open(to, kind, table, keys.size() * format.key_bytes()), format, keys);
    }
    lists_.clear();
  }

 private:
  std::map<NodeId, std::vector<Key>> lists_;
};

}  // namespace hemiola::table
