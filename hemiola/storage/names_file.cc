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

// Passes the text of the names file to `sink` in chunks, and returns the file's manifest entry.
template <class NamesSink>
StoredFile feed_names(const JobTable& table, const NamesSink& sink) {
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
    sink(chunk);
    chunk.clear();
  }
  return file;
}

}  // namespace

std::string name_of_unnamed_row(uint32_t row) { return fmt::format("#{}", row); }

StoredFile write_names(const std::string& folder, const JobTable& table, const FileStore& store,
                       Drafts* drafts) {
  if (!table.names) return {};
  auto file = std::make_unique<Publisher>(folder + "/" + names_file_name(table.spec.name), store);
  const StoredFile written =
      feed_names(table, [&](const std::string& text) { file->write(text.data(), text.size()); });
  if (drafts) {
    file->sync();
    drafts->push_back(std::move(file));
  } else {
    file->commit();
  }
  return written;
}

StoredFile names_file_of(const JobTable& table) {
  return feed_names(table, [](const std::string&) {});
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
