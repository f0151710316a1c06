#include "hemiola/table/access/step_rows.h"

#include <algorithm>

namespace hemiola::table {
namespace {

constexpr size_t kBookkeepingBytesPerRow = 80;  // its key, its slot and its share of the index
constexpr size_t kMaxPushesPerRow = 32;

}  // namespace

size_t StepRows::bytes_of(size_t rows, const NodeTable& table) {
  return rows * (table.format.float_form().bytes() + kBookkeepingBytesPerRow);
}

std::shared_ptr<RowRequest> StepRows::add(NodeId owner, std::span<const Key> keys,
                                          std::vector<uint32_t>& slots) {
  std::vector<Key> missing;
  auto next = static_cast<uint32_t>(rows_.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + kPrefetchDistance < keys.size()) index_.prefetch(keys[i + kPrefetchDistance]);
    slots.push_back(index_.find_or_insert(keys[i], next));
    if (slots.back() != next) continue;
    if (missing.empty()) missing.reserve(keys.size() - i);
    missing.push_back(keys[i]);
    ++next;
  }
  return make_request(owner, std::move(missing));
}

std::shared_ptr<RowRequest> StepRows::renew(NodeId owner, std::span<const Key> keys) {
  std::vector<Key> present;
  for (const Key key : keys) {
    if (!contains(key)) continue;
    index_.find_or_insert(key, 0) = static_cast<uint32_t>(rows_.size() + present.size());
    present.push_back(key);
  }
  return make_request(owner, std::move(present));
}

std::shared_ptr<RowRequest> StepRows::make_request(NodeId owner, std::vector<Key> keys) {
  if (keys.empty()) return nullptr;
  const size_t count = keys.size(), length = table_.format.length();
  RowRequest& request = *requests_.emplace_back(std::make_shared<RowRequest>());
  request.table = table_.id;
  request.owner = owner;
  request.needed = needed_;
  request.keys = std::move(keys);
  request.rows = MutableBytes(count * length * sizeof(float));
  auto* const values = reinterpret_cast<float*>(request.rows.data());
  for (size_t i = 0; i < count; ++i) rows_.push_back({values + i * length, &request});
  unanswered_.push_back(&request);
  bytes_in_use_ += bytes_of(count, table_);
  return requests_.back();
}

const std::vector<const RowRequest*>& StepRows::unanswered() {
  std::erase_if(unanswered_, [](const RowRequest* request) { return request->is_answered.load(); });
  return unanswered_;
}

bool StepRows::note_pushes(std::span<const std::shared_ptr<RemoteUpdates>> pushes) {
  pushes_.insert(pushes_.end(), pushes.begin(), pushes.end());
  for (const auto& push : pushes) pushed_rows_ += push->keys.size();
  // Replaying frees their memory, but is wasted on the push with which a step usually ends.
  if (pushed_rows_ > 2 * rows_.size() && unanswered().empty()) replay_pushes();
  return pushed_rows_ <= kMaxPushesPerRow * rows_.size();
}

void StepRows::replay_pushes() {
  const RowFormat& format = table_.format;
  const size_t length = format.pushed_length();
  std::vector<RowPair> lacking;
  for (const auto& push : std::exchange(pushes_, {})) {
    if (table_.options.sabotage == Sabotage::replay_skipped) break;
    const uint64_t number = push->number;
    const std::span<const Key> keys = push->keys;
    lacking.clear();
    for (size_t i = 0; i < keys.size(); ++i) {
      if (i + kPrefetchDistance < keys.size()) index_.prefetch(keys[i + kPrefetchDistance]);
      const uint32_t slot = index_.find(keys[i]);
      if (slot == KeyIndex::kAbsent || rows_[slot].request->applied >= number) continue;
      lacking.push_back({rows_[slot].values, push->update(i, length)});
    }
    format.apply(format.pushed_kind(), push->step, lacking);
  }
  pushed_rows_ = 0;
}

}  // namespace hemiola::table
