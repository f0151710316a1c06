#include "cli/calibration.h"

#include <filesystem>
#include <map>

#include "hemiola/core/check.h"
#include "hemiola/io/file_store.h"
#include "hemiola/io/publish.h"
#include "hemiola/report/json_text.h"
#include "job/catalogue.h"

namespace hemiola {
namespace {

std::map<std::string, double> read_numbers(const std::string& path) {
  return numbers_in_json(text_in(path), path);
}

}  // namespace

// Looking up rows costs more than indexing an array, so jobs on one node have their own key.
std::string calibration_key(const Job& job) {
  std::string key = job.model_name;
  for (const auto& [name, value] : job.engine.values()) {
    const bool costs = name.starts_with("model.") || name == "train.optimizer" ||
                       name == "data.kind" || name == "data.generator" || name == "data.train";
    if (!costs || value == find_known(name)->default_text) continue;
    key += " " + name.substr(name.find('.') + 1) + "=" + value;
  }
  return key + (job.engine.nodes() > 1 ? " nodes" : " node");
}

std::optional<double> read_calibration(const std::string& path, const Job& job) {
  if (!std::filesystem::exists(path)) return std::nullopt;
  const auto numbers = read_numbers(path);
  const auto found = numbers.find(calibration_key(job));
  if (found == numbers.end() || !(found->second > 0)) return std::nullopt;
  return found->second;
}

void write_calibration(const std::string& path, const Job& job, double ns_per_example) {
  std::map<std::string, double> numbers;
  if (std::filesystem::exists(path)) numbers = read_numbers(path);
  numbers[calibration_key(job)] = ns_per_example;
  const auto folder = std::filesystem::path(path).parent_path();
  if (!folder.empty()) std::filesystem::create_directories(folder);
  const std::string text = to_json(numbers);
  Publisher file(follow_links(path));
  file.write(text.data(), text.size());
  file.commit();
}

double ns_per_example_of(const std::string& summary_path) {
  const auto numbers = read_numbers(summary_path);
  const auto cost = numbers.find("ns_per_example");
  if (cost == numbers.end() || !(cost->second > 0)) {
    throw Error(summary_path + " says nothing of what an example costs");
  }
  return cost->second;
}

}  // namespace hemiola
