#include "hemiola/table/safe_points.h"

namespace hemiola::table {

uint64_t SafePoints::add(bool waited_for) {
  if (waited_for) waited_for_ = last_ + 1;
  return ++last_;
}

void SafePoints::begin_commit() {
  if (!context_.tables.has_backups || context_.place.leaves()) return;
  const bool urgent = waited_for_ > begun_;
  if (!urgent) {
    if (!commits_.empty()) return;
    if (last_ == begun_ && !services_.holds_back_updates()) return;
    const Duration interval = services_.time_between_commits();
    if (!last_commit_) last_commit_ = context_.now;
    if (context_.now < *last_commit_ + interval) return context_.wake_at(*last_commit_ + interval);
  }
  // The pong confirms that the backup node has received everything that was sent to it earlier,
  // including reports of finished blocks.
  if (urgent) {
    context_.frames.open(context_.tables.backup_node(), Section::ping);
    ++pings_;
  }
  Commit& commit = commits_.emplace_back(Commit{.point = last_, .pings = pings_});
  for (const auto& service : services_.use_all())
    commit.of_tables.push_back(service->begin_commit(urgent));
  begun_ = last_;
  last_commit_ = context_.now;
}

void SafePoints::end_commits() {
  for (; !commits_.empty() && pongs_ >= commits_.front().pings; commits_.pop_front()) {
    Commit& commit = commits_.front();
    for (auto& left = commit.of_tables; !left.empty(); left.pop_back()) {
      if (!services_.view()[left.size() - 1]->is_committed(left.back())) return;
    }
    safe_ = commit.point;
    context_.tables.safe_point.store(safe_, std::memory_order_release);
    if (last_ > begun_) context_.wake_at(context_.now);  // the next commit may be due
  }
}

}  // namespace hemiola::table
