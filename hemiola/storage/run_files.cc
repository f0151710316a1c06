#include "hemiola/unstable/storage/run_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/record/page.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

constexpr std::string_view kJobHeading = "# The job of this run, written by `hemiola train`.\n";
constexpr std::string_view kShardSuffix = ".safetensors";

bool is_number(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == text.npos;
}

// Whether this is a shard (TABLE.N.safetensors) or a temporary file (NAME.partPROCESS-N).
bool is_shard_or_temporary(std::string_view name) {
  const size_t part = name.rfind(".part"), dash = name.rfind('-');
  if (part != name.npos && dash != name.npos && dash > part + 5) {
    return is_number(name.substr(part + 5, dash - part - 5)) && is_number(name.substr(dash + 1));
  }
  if (!name.ends_with(kShardSuffix)) return false;
  name.remove_suffix(kShardSuffix.size());
  const size_t dot = name.rfind('.');
  return dot != name.npos && is_number(name.substr(dot + 1));
}

Manifest manifest_in(const std::string& folder) {
  try {
    refuse_special_file(folder);
    return read_manifest(folder);
  } catch (const Error&) {
    return {};
  }
}

// Whether record.json or report.html begins like the files that Hemiola writes. An empty file
// counts too, because a crash of the machine can leave one.
bool is_written_by_run(const std::string& folder, std::string_view name) {
  const std::string_view opening =
      name == record::kRecordFile ? record::kRecordOpening : record::kPageOpening;
  const int file = open_regular_file(folder + "/" + std::string(name), O_RDONLY);
  if (file < 0) return false;
  std::string found(opening.size(), ' ');
  const ssize_t length = ::read(file, found.data(), found.size());
  ::close(file);
  return length == 0 || found == opening;
}

// Lists record.json and report.html if a run has written them, and the temporary files that a
// killed process has left behind while replacing them.
std::vector<std::string> record_and_report_in(const std::string& folder) {
  std::vector<std::string> names = names_in(folder);
  std::erase_if(names, [&](const std::string& name) {
    const std::string final_name = name.substr(0, name.find(".part"));
    if (final_name != record::kRecordFile && final_name != record::kReportFile) return true;
    return name == final_name ? !is_written_by_run(folder, name) : !is_shard_or_temporary(name);
  });
  return names;
}

// The names that `hemiola export` gives to its files.
std::set<std::string> names_of_exports(const Manifest& model) {
  std::set<std::string> names;
  for (const StoredTable& table : model.tables) {
    for (const char* end : {".npy", ".csv", ".txt", ".bin", ".safetensors", ".names.txt"}) {
      names.insert(table.name + end);
    }
  }
  if (model.tables.size() > 1) names.insert("model.safetensors");
  if (model.model == "dense") names.insert("inputs.csv");
  return names;
}

}  // namespace

void check_run_folder(const std::string& folder) {
  constexpr std::string_view kOwnNames[] = {"lock",  "launcher", "summary.json", "metrics.jsonl",
                                            "model", "export",   ".offer",       kLogsFolder};
  for (const std::string& name : names_in(folder)) {
    const std::string final_name = name.substr(0, name.find(".part"));
    if (std::ranges::count(kOwnNames, final_name) > 0 || name.starts_with(".node-")) {
      refuse_special_files_below(folder + "/" + name);
    }
  }
  const std::string checkpoints = checkpoints_of_run(folder);
  refuse_special_files_below(is_link(checkpoints) ? checkpoints + "/." : checkpoints);
}

void refuse_to_overwrite(const std::string& path, const std::string& remedy) {
  throw Error(path + " was not written by Hemiola and will not be overwritten; " + remedy);
}

std::string run_id_in(const std::string& lock_text, const std::string& path) {
  const std::string run_id = lock_text.substr(0, lock_text.find('\n'));
  const bool fits =
      run_id.size() == 8 && run_id.find_first_not_of("0123456789abcdef") == run_id.npos;
  if (fits || lock_text.empty()) return run_id;
  throw Error(path + " was not written by a Hemiola run: choose another folder with --out");
}

bool write_job_of_run(const std::string& folder, const std::string& text) {
  const std::string path = folder + "/job.toml";
  const bool taken = is_there(path) || is_link(path);
  if (taken && !read_regular_file(path).starts_with(kJobHeading)) return false;
  publish_file(path, std::string(kJobHeading) + text);
  return true;
}

void remove_job_of_run(const std::string& folder) {
  const std::string path = folder + "/job.toml";
  std::error_code ignored;
  if (read_regular_file(path).starts_with(kJobHeading)) std::filesystem::remove(path, ignored);
}

void write_file_of_run(const std::string& folder, std::string_view name, const std::string& text) {
  const std::string path = folder + "/" + std::string(name);
  if ((is_there(path) || is_link(path)) && !is_written_by_run(folder, name)) {
    refuse_to_overwrite(path, "rename it");
  }
  publish_file(path, text);
}

void remove_report(const std::string& folder) {
  std::error_code ignored;
  for (const std::string& name : record_and_report_in(folder)) {
    if (name != record::kRecordFile) std::filesystem::remove(folder + "/" + name, ignored);
  }
}

void remove_record_and_report(const std::string& folder) {
  std::error_code ignored;
  for (const std::string& name : record_and_report_in(folder)) {
    std::filesystem::remove(folder + "/" + name, ignored);
  }
}

// Earlier versions wrote no lock file, so their runs are recognised by a summary or a model.
bool was_run_in(const std::string& folder) {
  const std::string lock = folder + "/lock";
  try {
    if (!run_id_in(read_regular_file(lock), lock).empty()) return true;
  } catch (const Error&) {
    return false;
  }
  return read_regular_file(folder + "/summary.json").find("\"ns_per_example\"") !=
             std::string::npos ||
         !manifest_in(folder + "/model").tables.empty();
}

bool has_foreign_launcher_file(const std::string& folder) {
  const std::string text = read_regular_file(folder + "/launcher");
  const bool is_one_path = text.starts_with('/') && text.find('\n') == text.size() - 1;
  return !text.empty() && !is_one_path;
}

std::vector<std::string> files_of_run(const std::string& folder) {
  std::vector<std::string> files;
  const auto add = [&](const std::string& name) {
    if (is_there(folder + "/" + name)) files.push_back(folder + "/" + name);
  };
  for (const char* name : {"summary.json", "metrics.jsonl"}) add(name);
  if (!has_foreign_launcher_file(folder)) add("launcher");
  for (const std::string& name : record_and_report_in(folder)) add(name);
  if (read_regular_file(folder + "/job.toml").starts_with(kJobHeading)) add("job.toml");
  const Manifest model = manifest_in(folder + "/model");
  std::set<std::string> saved = {std::string(kManifestFile)};
  for (const StoredFile& file : model.files()) saved.insert(file.name);
  for (const std::string& name : names_in(folder + "/model")) {
    if (saved.contains(name) || is_shard_or_temporary(name)) add("model/" + name);
  }
  for (const std::string& name : names_of_exports(model)) add("export/" + name);
  for (const std::string& name : names_in(folder + "/" + kLogsFolder))
    add(kLogsFolder + ("/" + name));
  return files;
}

}  // namespace hemiola
