#include "hemiola/cluster/admission.h"

#include <fmt/core.h>

#include <sstream>
#include <string_view>

#include "hemiola/cluster/why.h"

namespace hemiola {
namespace {

using Lines = std::map<std::string, std::string>;  // key → its whole line

Lines settings_of(const std::string& summary) {
  Lines settings;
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
  const Lines theirs = settings_of(there);
  const Lines ours = settings_of(here);
  Lines keys = theirs;
  keys.insert(ours.begin(), ours.end());
  std::string text;
  size_t more = 0;
  for (const auto& [key, line] : keys) {
    const auto a = theirs.find(key);
    const auto b = ours.find(key);
    const std::string x = a == theirs.end() ? "no " + key : a->second;
    const std::string y = b == ours.end() ? "no " + key : b->second;
    if (x == y) continue;
    if (text.empty()) {
      text = x + " there and " + y + " here";
    } else {
      ++more;
    }
  }
  if (more > 0) text += fmt::format(", and {} more", more);
  return text;
}

std::optional<std::string> refusal(const ClusterOptions& here, NodeId from, const Join& join,
                                   const std::map<NodeId, Join>& joined) {
  const std::string who = name_of(from);
  if (join.version != kWireVersion) {
    return fmt::format(
        "{} speaks version {} and node 0 version {}: run the same Hemiola on all nodes", who,
        join.version, kWireVersion);
  }
  if (join.rank != from) {
    return who + " says that it is " + name_of(join.rank) + ": a mix-up of ranks";
  }
  if (join.nodes != here.nodes) {
    return fmt::format(
        "{} expects {} nodes and node 0 expects {}: start all of them with the same cluster.nodes",
        who, join.nodes, here.nodes);
  }
  if (join.rank.value >= max_nodes(here)) {
    return fmt::format("there is no {} in a job of {} nodes: ranks count from 0", who,
                       max_nodes(here));
  }
  if (const std::string what = difference(join.job_summary, here.job_summary); !what.empty()) {
    return who + " runs another job: " + what;
  }
  if (join.job_hash != here.job_hash) {
    return who + " runs another job: its job file or data differ from those of node 0";
  }
  if (join.workers == 0 || join.workers > 65536) {
    return fmt::format("{} has {} workers: 1 to 65536 are possible", who, join.workers);
  }
  if (join.nodes > 1 && join.address.empty()) return who + " has no address for its peers";
  const auto holder = joined.find(join.rank);
  if (holder != joined.end() && holder->second.instance != join.instance) {
    return "two processes claim to be " + who + ": the one at " + holder->second.address +
           " was first, the one at " + join.address + " is refused";
  }
  return std::nullopt;
}

}  // namespace hemiola
