#include "hemiola/table/access/step_access.h"

#include <algorithm>
#include <array>

namespace hemiola::table {
namespace {

// In steps. Each push is replayed on the rows of that many.
constexpr int32_t kLongestLead = 16;

}  // namespace

// A barrier makes the rows of later steps stale too.
void StepAccess::drop_stale_steps(ReadTime time) {
  std::erase_if(steps_, [&](const auto& step) {
    return step.first < time.clock || step.second->needed() < time.needed;
  });
}

StepRows& StepAccess::step_at(Clock clock, ReadTime time, size_t expected_rows) {
  std::shared_ptr<StepRows>& step = steps_[clock];
  if (step) return *step;
  const Clock needed =
      clock == time.clock ? time.needed : table_.options.staleness.needed(clock, time.needed);
  step = std::make_shared<StepRows>(table_, needed, tables_.step_bytes.used);
  step->reserve(expected_rows);
  return *step;
}

bool StepAccess::has_room_for(size_t rows) const {
  return tables_.step_bytes.used + StepRows::bytes_of(rows, table_) <= tables_.step_bytes.budget;
}

void StepAccess::drop_overgrown_steps() {
  if (has_room_for(0) || !pinned_.empty()) return;
  std::erase_if(steps_, [](const auto& step) { return step.second->is_overgrown(); });
}

void StepAccess::request(Clock clock, NodeId owner, std::span<const Key> keys) {
  auto step = steps_.find(clock);
  const auto request = step->second->add(owner, keys, slots_);
  if (!request) return;
  calls_.add_request(request);
  stats_.bytes_out += request->keys.size() * table_.format.key_bytes();
  while (++step != steps_.end() && table_.options.sabotage != Sabotage::renewal_skipped) {
    if (auto renewed = step->second->renew(owner, request->keys))
      calls_.add_request(std::move(renewed));
  }
}

std::vector<Key> StepAccess::announce(std::span<const Key> keys, Clock first, Clock last) {
  for (const KeyBatch::Part& part : batch_of(keys).remote)
    announced_[first].push_back({last, part.owner, {part.keys.begin(), part.keys.end()}});
  return {};
}

void StepAccess::request_announced(ReadTime time) {
  drop_stale_steps(time);
  announced_.erase(announced_.begin(), announced_.lower_bound(time.clock));
  const Clock last = time.clock + std::min(table_.policy.longest_lead(), kLongestLead);
  while (!announced_.empty() && announced_.begin()->first <= last) {
    auto& [clock, parts] = *announced_.begin();
    size_t rows = 0;
    for (const Announced& part : parts) rows += part.keys.size();
    // A later step waits until all of it fits, because the rest would have to be requested after
    // the following steps, and be renewed for them.
    if (clock > time.clock && !steps_.contains(clock) && !has_room_for(rows)) return;
    StepRows& step = step_at(clock, time, has_room_for(rows) ? rows : 0);
    for (Announced& part : parts) {
      slots_.clear();
      if (has_room_for(part.keys.size())) {
        request(clock, part.owner, part.keys);
        step.note_announced();
      }
      if (part.last > clock + 1) announced_[clock + 1].push_back(std::move(part));
    }
    announced_.erase(announced_.begin());
  }
}

bool StepAccess::begin_round(const Round& round) {
  if (round.keys.empty()) return false;
  drop_stale_steps(round.time);
  StepRows& step = step_at(round.time.clock, round.time, round.keys.size());
  slots_.clear();
  for (const KeyBatch::Part& part : round.parts) request(round.time.clock, part.owner, part.keys);
  fetch_.awaited = step.unanswered();
  if (fetch_.awaited.empty()) return false;
  fetch_.keys.clear();
  for (size_t i = 0; i < slots_.size(); ++i) {
    if (!step[slots_[i]].request->is_answered) fetch_.keys.push_back(round.keys[i]);
  }
  stats_.missed_rows += fetch_.keys.size();
  return true;
}

std::shared_ptr<StepRows> StepAccess::take_round(ReadTime time) {
  std::shared_ptr<StepRows> step = steps_.at(time.clock);
  step->replay_pushes();
  stats_.remote_rows += slots_.size();
  for (size_t first = 0, end = 0; first < slots_.size(); first = end) {
    const RowRequest* const request = (*step)[slots_[first]].request;
    while (end < slots_.size() && (*step)[slots_[end]].request == request) ++end;
    stats_.staleness.add(time.clock.value - request->complete.value, end - first);
  }
  return step;
}

void StepAccess::end_round(const Round& round) {
  if (round.keys.empty()) return;
  const auto step = take_round(round.time);
  copies_.resize(slots_.size());
  for (size_t i = 0; i < slots_.size(); ++i) copies_[i] = {round.out[i], (*step)[slots_[i]].values};
  copy_rows(copies_, round.out.columns);
  drop_overgrown_steps();
}

void StepAccess::rows(ReadTime time, std::span<const Key> keys, Access, std::span<float*> out) {
  KeyBatch& batch = batch_of(keys);
  fetch_.requested = &batch;
  if (begin_round({.time = time, .parts = batch.remote, .keys = batch.remote_keys()}))
    calls_.fetch(std::array{&fetch_}, time.clock);
  if (!batch.remote.empty()) pinned_.push_back(take_round(time));
  const auto own = batch.own_rows.find_or_create(*table_.store, batch.own_keys());
  count_own_rows(time, own.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    const size_t place = batch.places[i];
    out[i] = place < own.size() ? own[place].values
                                : (*pinned_.back())[slots_[place - own.size()]].values;
  }
}

void StepAccess::release_rows(RowUses&) {
  pinned_.clear();
  drop_overgrown_steps();
}

void StepAccess::push(OptimizerStep step, TablePush* report) {
  ShardedAccess::push(step, report);
  std::erase_if(steps_,
                [&](const auto& rows) { return !rows.second->note_pushes(report->remote); });
}

void StepAccess::is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) {
  drop_stale_steps(time);
  const auto step = steps_.find(time.clock);
  const bool has_arrived = step != steps_.end() && step->second->unanswered().empty();
  for (size_t i = 0; i < keys.size(); ++i) {
    out[i] = table_.owner_of(keys[i]) == tables_.place().self ||
             (has_arrived && step->second->contains(keys[i]));
  }
}

}  // namespace hemiola::table
