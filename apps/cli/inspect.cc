#include "cli/inspect.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <ctime>
#include <filesystem>
#include <optional>
#include <sstream>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

std::string count_text(uint64_t n, const std::string& what) {
  return fmt::format("{} {}{}", n, what, n == 1 ? "" : "s");
}

std::string short_text(double value) { return fmt::format("{:.6g}", value); }

// REQUIRES: the file exists.
std::string modification_time_text(const std::string& path) {
  struct stat info{};
  tm parts{};
  char text[40] = "";
  if (::stat(path.c_str(), &info) != 0 || !::gmtime_r(&info.st_mtime, &parts)) return "?";
  std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts);
  return text;
}

std::string manifest_path(const std::string& folder) {
  return folder + "/" + std::string(kManifestFile);
}

void print_run(const Manifest& m, std::ostream& out) {
  out << "  epoch " << m.epoch();
  if (m.blocks_done_in_epoch() > 0) {
    out << " and " << count_text(m.blocks_done_in_epoch(), "block") << " of the next";
  }
  if (!m.epochs.empty()) {
    out << ", loss " << short_text(m.epochs.back().loss);
    for (const Metric& metric : m.epochs.back().metrics) {
      out << ", " << metric.name << " " << short_text(metric.value);
    }
  }
  out << "\n  scheme " << m.scheme << ", seed " << m.seed << ", clock " << m.clock << "\n  "
      << count_text(m.nodes, "node") << " x " << count_text(m.workers, "worker");
  // A user's program need not say how many examples it has.
  if (m.examples > 0) out << ", " << count_text(m.examples, "example") << " per epoch";
  out << "\n";
}

void print_tables(const Manifest& m, std::ostream& out) {
  for (const StoredTable& table : m.tables) {
    out << "  " << table.name << "  " << (table.sparse() ? table.rows_in_shards() : table.rows)
        << " x " << table.columns;
    if (table.sparse()) out << ", sparse";
    if (!table.optimizer.empty()) out << ", optimizer " << shown(table.optimizer);
    if (table.state_columns > 0) out << ", optimizer state " << table.state_columns;
    out << (table.names.name.empty() ? "" : ", rows have names") << "\n";
  }
  for (const StoredFile& file : m.files()) {
    out << "    " << file.name << "  " << human_bytes(file.bytes) << "\n";
  }
}

// Returns false if it finds an error.
bool describe_folder(const std::string& path, bool fast, std::ostream& out) {
  out << path << "\n";
  try {
    const Manifest manifest = read_manifest(path);
    out << "  " << manifest.job << ": " << manifest.model << ", written "
        << modification_time_text(manifest_path(path)) << "\n";
    if (manifest.sequence > 0) print_run(manifest, out);
    print_tables(manifest, out);
    if (!fast) verify(path, manifest);
    out << (fast ? "  checksums not verified (--fast)\n" : "  intact: all checksums match\n");
    return true;
  } catch (const Error& error) {
    out << "  INVALID: " << error.what() << "\n";
    return false;
  }
}

std::optional<std::string> find_model(const std::string& folder) {
  for (const std::string& candidate : {folder, folder + "/model"}) {
    if (candidate != folder) refuse_special_file(candidate);
    const bool is_checkpoint =
        std::filesystem::path(candidate).filename().string().starts_with("ckpt-");
    if (!is_checkpoint && std::filesystem::exists(manifest_path(candidate))) return candidate;
  }
  return std::nullopt;
}

}  // namespace

int inspect(const InspectOptions& options, std::ostream& out) {
  std::string folder = options.folder;
  while (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
  const auto model = find_model(folder);
  const auto describe = [&](const std::string& path) {
    std::ostringstream text;
    const bool is_intact = describe_folder(path, options.fast, text);
    out << replace_control_characters(text.str());
    return is_intact;
  };
  bool newest_is_intact = true;
  if (!model || std::filesystem::exists(folder + "/checkpoints")) {
    for (const CheckpointPlace& place : resolve_checkpoints(folder)) {
      // The folder is empty if the leader failed before any node had written its part.
      if (model && names_in(place.path).empty()) continue;
      newest_is_intact = describe(place.path);
    }
  }
  const bool model_is_intact = !model || describe(*model);
  return newest_is_intact && model_is_intact ? 0 : 1;
}

}  // namespace hemiola
