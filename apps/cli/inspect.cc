#include "cli/inspect.h"

#include <sys/stat.h>

#include <cstdio>
#include <ctime>
#include <filesystem>
#include <optional>
#include <ostream>

#include "hemiola/core/check.h"
#include "hemiola/core/text/human.h"
#include "hemiola/io/untrusted.h"
#include "hemiola/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

std::string count(uint64_t n, const std::string& what) {
  return std::to_string(n) + " " + what + (n == 1 ? "" : "s");
}

std::string short_text(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6g", value);
  return text;
}

// REQUIRES: the file exists.
std::string written_at(const std::string& path) {
  struct stat about {};
  tm parts{};
  char text[40] = "";
  if (::stat(path.c_str(), &about) != 0 || !::gmtime_r(&about.st_mtime, &parts)) return "?";
  std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S UTC", &parts);
  return text;
}

std::string manifest_in(const std::string& folder) {
  return folder + "/" + std::string(kManifestFile);
}

void write_run(const Manifest& m, std::ostream& out) {
  out << "  epoch " << m.epoch();
  if (m.unfinished_blocks() > 0) {
    out << " and " << count(m.unfinished_blocks(), "block") << " of the next";
  }
  if (!m.epochs.empty()) {
    out << ", loss " << short_text(m.epochs.back().loss);
    for (const Metric& metric : m.epochs.back().metrics) {
      out << ", " << metric.name << " " << short_text(metric.value);
    }
  }
  out << "\n  under " << m.scheme << ", seed " << m.seed << ", clock " << m.clock << "\n  "
      << count(m.nodes, "node") << " x " << count(m.workers, "worker") << ", "
      << count(m.examples, "example") << " an epoch\n";
}

void write_tables(const Manifest& m, std::ostream& out) {
  for (const StoredTable& table : m.tables) {
    out << "  " << table.name << "  " << table.rows << " x " << table.columns;
    if (table.state_columns > 0) out << ", optimiser's state " << table.state_columns;
    out << (table.names.name.empty() ? "" : ", rows have names") << "\n";
  }
  for (const StoredFile& file : m.files()) {
    out << "    " << file.name << "  " << human_bytes(file.bytes) << "\n";
  }
}

// Describes the model or checkpoint in `path` and, unless `fast`, verifies its files. Returns
// whether they are good.
bool write_about(const std::string& path, bool fast, std::ostream& out) {
  out << path << "\n";
  try {
    const Manifest manifest = read_manifest(path);
    out << "  " << manifest.job << ": " << manifest.model << ", written "
        << written_at(manifest_in(path)) << "\n";
    if (manifest.sequence > 0) write_run(manifest, out);
    write_tables(manifest, out);
    if (!fast) verify(path, manifest);
    out << (fast ? "  not read: --fast\n" : "  whole: all checksums are right\n");
    return true;
  } catch (const Error& error) {
    out << "  NOT GOOD: " << error.what() << "\n";
    return false;
  }
}

// `folder` is a model, or a run that contains one.
std::optional<std::string> model_meant(const std::string& folder) {
  for (const std::string& at : {folder, folder + "/model"}) {
    if (at != folder) refuse_special_file(at);
    const bool is_checkpoint = std::filesystem::path(at).filename().string().starts_with("ckpt-");
    if (!is_checkpoint && std::filesystem::exists(manifest_in(at))) return at;
  }
  return std::nullopt;
}

}  // namespace

int inspect(const InspectOptions& options, std::ostream& out) {
  std::string folder = options.folder;
  while (folder.size() > 1 && folder.ends_with('/')) folder.pop_back();
  const auto model = model_meant(folder);
  bool newest = true;
  if (!model || std::filesystem::exists(folder + "/checkpoints")) {
    for (const CheckpointPlace& place : checkpoints_meant(folder)) {
      // A leader that was lost before anybody wrote leaves an empty folder.
      if (model && names_in(place.path).empty()) continue;
      newest = write_about(place.path, options.fast, out);
    }
  }
  const bool whole = !model || write_about(*model, options.fast, out);
  return newest && whole ? 0 : 1;
}

}  // namespace hemiola
