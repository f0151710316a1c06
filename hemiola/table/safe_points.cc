#include "hemiola/table/safe_points.h"

namespace hemiola {

uint64_t SafePoints::add(bool waited_for) {
  points_.push_back({++last_, keeper_.batches(), keeper_.last_fixed()});
  if (waited_for) waited_for_ = last_;
  return last_;
}

void SafePoints::settle() {
  for (; settled_ < last_; ++settled_) {
    Point& point = points_[settled_ - safe_];
    if (!keeper_.settled(point.batch) || keeper_.holds_back(point.batch)) return;
    point.catch_up = backups_.catch_up_of_now();
  }
}

bool SafePoints::is_safe(const Point& point) const {
  return backups_.sweeps() >= point.sweep && keeper_.migrations_safe(point.migration) &&
         (point.fixed == 0 || keeper_.journal().done_through(point.fixed));
}

bool SafePoints::advance() {
  for (; queued_ < settled_; ++queued_) {
    Point& point = points_[queued_ - safe_];
    if (!backups_.has_caught_up(point.catch_up)) break;
    point.sweep = backups_.sweep_of_now();
    point.migration = keeper_.last_migration();
  }
  const uint64_t before = safe_;
  while (safe_ < queued_ && is_safe(points_.front())) {
    safe_ = points_.front().number;
    points_.pop_front();
  }
  if (safe_ == before) return false;
  tables_.safe_point.store(safe_, std::memory_order_release);
  return true;
}

std::string SafePoints::why() const {
  if (points_.empty()) return "they are by now";
  const Point& point = points_.front();
  if (settled_ == safe_) return "some updates are not in their rows yet";
  if (queued_ == safe_) return "the nodes still hand partitions over";
  if (backups_.sweeps() < point.sweep) {
    return "node " + std::to_string(backups_.kept_by().value) + " has not stored its backups yet";
  }
  if (!keeper_.migrations_safe(point.migration)) return "rows that it gave away have no backup yet";
  return "other owners have not backed up its updates yet";
}

}  // namespace hemiola
