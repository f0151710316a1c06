#include "hemiola/cluster/membership/admission.h"

#include <fmt/format.h>

#include <sstream>
#include <string_view>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

using SettingLines = std::map<std::string, std::string>;  // maps each key to its whole line

SettingLines settings_of(const std::string& summary) {
  SettingLines settings;
  std::istringstream lines(summary);
  for (std::string line; std::getline(lines, line);) {
    std::string key = line.substr(0, line.find('='));
    key.erase(key.find_last_not_of(' ') + 1);
    settings[key] = line;
  }
  return settings;
}

}  // namespace

std::string difference(const std::string& there, const std::string& here) {
  const SettingLines theirs = settings_of(there);
  const SettingLines ours = settings_of(here);
  SettingLines keys = theirs;
  keys.insert(ours.begin(), ours.end());
  std::string text;
  size_t further_differences = 0;
  for (const auto& [key, line] : keys) {
    const auto a = theirs.find(key);
    const auto b = ours.find(key);
    const std::string their_line = a == theirs.end() ? "no " + key : a->second;
    const std::string our_line = b == ours.end() ? "no " + key : b->second;
    if (their_line == our_line) continue;
    if (text.empty()) {
      text = their_line + " there and " + our_line + " here";
    } else {
      ++further_differences;
    }
  }
  if (further_differences > 0) text += fmt::format(", and {} more", further_differences);
  return text;
}

std::optional<std::string> refusal(const ClusterOptions& here, NodeId from, const Join& join,
                                   const std::map<NodeId, Join>& joined) {
  const std::string node_name = name_of(from);
  if (join.version != kWireVersion) {
    return fmt::format(
        "{} uses protocol version {}, but {} uses version {}: run the same version of Hemiola "
        "on all nodes",
        node_name, join.version, name_of(here.self), kWireVersion);
  }
  if (join.rank != from) {
    return node_name + " identifies itself as " + name_of(join.rank) +
           ": check the ranks of the nodes";
  }
  if (join.nodes != here.nodes) {
    return fmt::format(
        "{} expects {} nodes and {} expects {}: start all of them with the same cluster.nodes",
        node_name, join.nodes, name_of(here.self), here.nodes);
  }
  if (join.rank.value >= max_nodes(here)) {
    return fmt::format("there is no {} in a job of {} nodes: ranks count from 0", node_name,
                       max_nodes(here));
  }
  if (const std::string mismatch = difference(join.job_summary, here.job_summary);
      !mismatch.empty()) {
    return node_name + " runs a different job: " + mismatch +
           (mismatch.starts_with("job.seed ")
                ? "; seed the program with the same number everywhere, or pass a seed to join()"
                : "");
  }
  if (join.workers == 0 || join.workers > 65536) {
    return fmt::format("{} has {} workers, but must have 1 to 65536", node_name, join.workers);
  }
  if (join.nodes > 1 && join.address.empty()) return node_name + " has no address for its peers";
  const auto holder = joined.find(join.rank);
  if (holder != joined.end() && holder->second.instance != join.instance) {
    return "two processes claim to be " + node_name + ": the one at " + holder->second.address +
           " joined first, so the one at " + join.address + " is refused";
  }
  return std::nullopt;
}

}  // namespace hemiola
