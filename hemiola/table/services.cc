#include "hemiola/table/services.h"

#include <algorithm>
#include <utility>

#include "hemiola/table/node_table.h"

namespace hemiola::table {
namespace {

// Bounds the memory of the updates in flight, in all tables together.
constexpr size_t kMostBacklogBytes = size_t{24} << 20;
// Leaves the owners time to back up the pushes before the workers have to wait.
constexpr size_t kBytesPerBackupRequest = kMostBacklogBytes / 3;

}  // namespace

Services::Services(Context& context, std::vector<std::unique_ptr<TableService>> services)
    : context_(context), services_(std::move(services)), statuses_(services_.size()) {
  use_all();
  for (TableId id{0}; id.value < size(); ++id.value) {
    const CachePolicy& policy = context.tables[id].policy;
    if (policy.fits() || policy.bypasses_cache()) continue;
    for (const auto& cache : context.tables[id].caches) cache_budget_.add(*cache);
  }
}

void Services::mark_used(size_t table) {
  if (!std::exchange(statuses_[table].is_used, true)) used_.push_back(table);
}

TableService& Services::use(size_t table) {
  mark_used(table);
  return *services_[table];
}

std::span<const std::unique_ptr<TableService>> Services::use_all() {
  for (size_t table = 0; table < size(); ++table) mark_used(table);
  return services_;
}

void Services::poll() {
  for (auto due = wakes_.begin(); due != wakes_.end() && due->first <= context_.now; ++due)
    mark_used(due->second);
  const std::optional<Instant> wake_of_others = context_.wake;
  for (const size_t table : used_) {
    context_.wake.reset();
    services_[table]->poll();
    std::optional<Instant>& wake = statuses_[table].wake;
    if (wake == context_.wake) continue;
    if (wake) wakes_.erase({*wake, table});
    wake = context_.wake;
    if (wake) wakes_.emplace(*wake, table);
  }
  context_.wake = wake_of_others;
  if (!wakes_.empty()) context_.wake_at(wakes_.begin()->first);
  update_statuses();
  if (backlog_bytes_ > requested_bytes_ + kBytesPerBackupRequest) {
    for (const auto& service : services_) service->request_backups();
    requested_bytes_ = backlog_bytes_;
  }
  polls_ += used_.size();
  std::erase_if(used_, [&](size_t table) {
    statuses_[table].is_used = services_[table]->polls_after_every_event();
    return !statuses_[table].is_used;
  });
}

void Services::update_statuses() {
  bool has_new_time = false;
  for (const size_t table : used_) {
    const TableService& service = *services_[table];
    Status& status = statuses_[table];
    holding_back_ -= std::exchange(status.holds_back_updates, service.holds_back_updates());
    holding_back_ += status.holds_back_updates;
    const size_t before = std::exchange(status.backlog_bytes, service.backlog_bytes());
    backlog_bytes_ = backlog_bytes_ - before + status.backlog_bytes;
    if (before > status.backlog_bytes)
      requested_bytes_ -= std::min(requested_bytes_, before - status.backlog_bytes);
    const Duration time = service.time_between_commits();
    has_new_time |= std::exchange(status.time_between_commits, time) != time;
  }
  if (!has_new_time) return;
  time_between_commits_ =
      std::ranges::max(statuses_, {}, &Status::time_between_commits).time_between_commits;
}

bool Services::holds_back_updates() {
  update_statuses();
  return holding_back_ > 0;
}

Duration Services::time_between_commits() {
  update_statuses();
  return time_between_commits_;
}

bool Services::has_backlog() const { return backlog_bytes_ > kMostBacklogBytes; }

NodeId Services::slowest_owner() const {
  const auto largest = std::ranges::max_element(statuses_, {}, &Status::backlog_bytes);
  const TableId table{static_cast<uint32_t>(largest - statuses_.begin())};
  return context_.tables[table].log.slowest_owner();
}

}  // namespace hemiola::table
