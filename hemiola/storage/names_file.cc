#include "hemiola/unstable/storage/names_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

constexpr size_t kNamesChunkBytes = 1 << 16;

}  // namespace

StoredFile feed_names(const JobTable& table,
                      const std::function<void(std::span<const std::byte>)>& sink) {
  if (!table.names) return {};
  StoredFile file{names_file_name(table.spec.name)};
  std::string chunk;
  for (uint32_t row = 0; row < table.spec.rows; ++row) {
    const std::string_view name = table.names(row);
    HEMIOLA_CHECK(name.find('\n') == name.npos);  // names are read from single lines
    if (name.empty()) {
      chunk += name_of_unnamed_row(row);
    } else {
      chunk += name;
    }
    chunk += '\n';
    if (chunk.size() < kNamesChunkBytes && row + 1 < table.spec.rows) continue;
    file.bytes += chunk.size();
    file.crc32 = crc32(std::as_bytes(std::span(chunk)), file.crc32);
    sink(std::as_bytes(std::span(chunk)));
    chunk.clear();
  }
  return file;
}

std::string name_of_unnamed_row(uint32_t row) { return fmt::format("#{}", row); }

StoredFile write_names(const std::string& folder, const JobTable& table) {
  if (!table.names) return {};
  Publisher file(folder + "/" + names_file_name(table.spec.name));
  const StoredFile written =
      feed_names(table, [&](auto bytes) { file.write(bytes.data(), bytes.size()); });
  file.commit();
  return written;
}

Dictionary read_names(const std::string& folder, const StoredTable& table) {
  Dictionary names;
  if (table.names.name.empty()) return names;
  const std::string path = folder + "/" + table.names.name;
  const std::string text = read_file(folder, table.names);
  uint32_t line = 0;
  for (size_t at = 0; at < text.size(); ++line) {
    const size_t end = std::min(text.find('\n', at), text.size());
    if (names.add(std::string_view(text).substr(at, end - at)) != line) {
      throw Error(fmt::format("{}:{}: this name occurs twice", path, line + 1));
    }
    at = end + 1;
  }
  if (line != table.rows) {
    throw Error(fmt::format("{} has {} names for the {} rows of table `{}`", path, line, table.rows,
                            table.name));
  }
  return names;
}

}  // namespace hemiola
