#include "hemiola/table/cache/push_log.h"

#include <algorithm>

namespace hemiola::table {

PushLog::Push& PushLog::append(PushHead head) {
  head.number = last_number() + 1;
  return pushes_.emplace_back(Push{.head = head});
}

void PushLog::sent(Push& push, NodeId owner, size_t bytes) {
  ++push.not_received_by;
  ++push.not_safe_at;
  owners_[owner.value].not_safe.push_back({push.head.number, bytes});
  owners_[owner.value].bytes += bytes;
  bytes_ += bytes;
}

void PushLog::confirm(NodeId node, PushStatus status) {
  Owner& owner = owners_[node.value];
  for (; owner.received < owner.not_safe.size(); ++owner.received) {
    const uint64_t number = owner.not_safe[owner.received].number;
    if (number > status.received) break;
    --pushes_[number - first_].not_received_by;
  }
  for (; owner.received > 0 && owner.not_safe.front().number <= status.safe; --owner.received) {
    const Sent sent = owner.not_safe.front();
    owner.not_safe.pop_front();
    owner.bytes -= sent.bytes;
    bytes_ -= sent.bytes;
    Push& push = pushes_[sent.number - first_];
    if (--push.not_safe_at == 0) push = {.head = push.head};
  }
  trim();
}

void PushLog::trim() {
  while (first_not_received_ <= last_number() &&
         pushes_[first_not_received_ - first_].not_received_by == 0) {
    ++first_not_received_;
  }
  for (; !pushes_.empty() && pushes_.front().not_safe_at == 0; ++first_) pushes_.pop_front();
}

const PushLog::Push* PushLog::find(uint64_t number) const {
  if (number < first_ || number > last_number()) return nullptr;
  const Push& push = pushes_[number - first_];
  return push.keys.empty() ? nullptr : &push;
}

NodeId PushLog::slowest_owner() const {
  const auto slowest = std::ranges::max_element(owners_, {}, &Owner::bytes);
  return NodeId{static_cast<uint32_t>(slowest - owners_.begin())};
}

uint64_t PushLog::last_not_safe_at(NodeId owner) const {
  const auto& not_safe = owners_[owner.value].not_safe;
  return not_safe.empty() ? 0 : not_safe.back().number;
}

void PushLog::begin_generation(uint32_t nodes) {
  owners_.assign(nodes, {});
  bytes_ = 0;
  for (; !pushes_.empty() && pushes_.front().keys.empty(); ++first_) pushes_.pop_front();
  first_not_received_ = first_;
  for (Push& push : pushes_) {
    push.not_received_by = push.not_safe_at = 0;
    push.previous = std::vector<RecordRef>();
  }
}

}  // namespace hemiola::table
