// Tracks when a worker's updates have become durable against the failure of one node.
//
// A block of data may be reported as done only when its updates cannot be lost any more. The worker
// therefore asks for a numbered point that follows all changes made on this node so far. The point
// becomes safe when the changes to this node's own rows have reached its backup, and the changes to
// other rows have reached their owners and the owners' backups. Points become safe in order.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "hemiola/table/keeper/keeper.h"
#include "hemiola/table/survival/backups.h"

namespace hemiola {

class SafePoints {
 public:
  SafePoints(TableSet& tables, const Keeper& keeper, const Backups& backups)
      : tables_(tables), keeper_(keeper), backups_(backups) {}

  // Sets a point after all changes that workers have handed over. waited_for: a worker waits for
  // it, so backups hurry.
  uint64_t add(bool waited_for);
  // After each event: this, then advance().
  void settle();
  // Publishes the latest safe point, if there is a new one.
  bool advance();

  bool safe(uint64_t point) const { return point <= safe_; }
  // Somebody waits for a point that is not safe.
  bool waited_for() const { return waited_for_ > safe_; }
  // What the oldest point that is not safe waits for.
  std::string why() const;

 private:
  struct Point {
    uint64_t number = 0;
    uint32_t batch = 0;     // Keeper::batches()
    uint32_t fixed = 0;     // Keeper::last_fixed()
    uint64_t catch_up = 0;  // set once all changes are in rows or with their owners
    uint64_t sweep = 0;     // set, with the next, once they are queued for their backups
    uint64_t migration = 0;
  };

  bool is_safe(const Point& point) const;

  TableSet& tables_;
  const Keeper& keeper_;
  const Backups& backups_;
  std::deque<Point> points_;  // not safe yet
  uint64_t last_ = 0;
  // Through this point updates are in their rows; those are queued for their backups; are there.
  uint64_t settled_ = 0, queued_ = 0, safe_ = 0;
  uint64_t waited_for_ = 0;
};

}  // namespace hemiola
