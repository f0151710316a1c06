#include "hemiola/core/unopened_links.h"

#include <utility>

namespace hemiola {

void UnopenedLinks::reset(const std::vector<NodeId>& peers) {
  waiting_.clear();
  for (const NodeId peer : peers) waiting_.try_emplace(peer);
}

std::vector<NodeId> UnopenedLinks::hold_back(std::vector<Outbox::Send>& sends, size_t first) {
  std::vector<NodeId> wanted;
  if (waiting_.empty()) return wanted;
  size_t kept = first;
  for (size_t i = first; i < sends.size(); ++i) {
    Outbox::Send send = std::move(sends[i]);
    const auto unopened = waiting_.find(send.to);
    if (unopened == waiting_.end()) {
      sends[kept++] = std::move(send);
      continue;
    }
    if (unopened->second.empty()) wanted.push_back(send.to);
    unopened->second.push_back(std::move(send));
  }
  sends.resize(kept);
  return wanted;
}

void UnopenedLinks::release(NodeId peer, std::vector<Outbox::Send>& sends) {
  const auto entry = waiting_.extract(peer);
  if (entry.empty()) return;
  for (Outbox::Send& send : entry.mapped()) sends.push_back(std::move(send));
}

}  // namespace hemiola
