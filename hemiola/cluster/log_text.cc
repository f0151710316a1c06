#include "hemiola/cluster/log_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// A text names at most this many nodes or workers, and only counts the others.
constexpr size_t kMaxNamed = 4;

// "a", "a and b", "a, b and c"
std::string join_as_list(const std::vector<std::string>& parts) {
  std::string text;
  for (size_t i = 0; i < parts.size(); ++i) {
    if (i > 0) text += i + 1 == parts.size() ? " and " : ", ";
    text += parts[i];
  }
  return text;
}

// "node 2", "nodes 1 and 2", "nodes 1, 2 and 7 more"
template <class T>
std::string list_ids(const char* singular, const char* plural, std::span<const T> ids,
                     size_t more = 0) {
  std::vector<std::string> parts;
  for (const T id : ids) parts.push_back(std::to_string(id.value));
  if (more > 0) parts.push_back(fmt::format("{} more", more));
  return std::string(ids.size() == 1 && more == 0 ? singular : plural) + " " + join_as_list(parts);
}

}  // namespace

std::string text_of(Duration d) {
  const int64_t tenths = (d.ns + 50'000'000) / 100'000'000;
  if (tenths % 10 == 0) return fmt::format("{} s", tenths / 10);
  return fmt::format("{}.{} s", tenths / 10, tenths % 10);
}

std::string name_of(NodeId node) { return fmt::format("node {}", node.value); }

std::string names_of(std::span<const NodeId> nodes) {
  const size_t named = std::min(nodes.size(), kMaxNamed);
  return list_ids("node", "nodes", nodes.first(named), nodes.size() - named);
}

std::string names_of(std::span<const WorkerId> workers, const Membership& membership) {
  const size_t named = std::min(workers.size(), kMaxNamed);
  std::vector<std::string> parts;
  for (size_t i = 0; i < named;) {
    const NodeId node = node_of(workers[i], membership);
    size_t end = i + 1;
    while (end < named && node_of(workers[end], membership) == node) ++end;
    parts.push_back(list_ids("worker", "workers", workers.subspan(i, end - i)) + " on " +
                    name_of(node));
    i = end;
  }
  if (workers.size() > named) parts.push_back(fmt::format("{} more", workers.size() - named));
  return join_as_list(parts);
}

NodeId node_of(WorkerId worker, const Membership& membership) {
  const auto after =
      std::upper_bound(membership.members.begin(), membership.members.end(), worker,
                       [](WorkerId w, const Member& m) { return w.value < m.first_worker.value; });
  HEMIOLA_CHECK(after != membership.members.begin());
  const Member& m = *(after - 1);
  HEMIOLA_CHECK(worker.value - m.first_worker.value < m.workers);
  return m.node;
}

}  // namespace hemiola
