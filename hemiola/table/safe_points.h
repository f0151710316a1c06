// Tracks when a worker's updates have become durable against the failure of one node.
//
// A worker may report a block (a part of the training data) as done only when its updates cannot be
// lost any more. The worker therefore asks for a numbered *point* that follows all its changes so
// far. A *commit* makes all earlier points *safe*, that is, durable: every table of parameters
// sends the updates that it has buffered. The commit ends when these updates and the changes of
// this node's own rows have reached the backups. Commits can be expensive, so there is a minimum
// time between them unless a worker is waiting.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/table_service.h"

namespace hemiola::table {

class SafePoints {
 public:
  SafePoints(Context& context, std::span<const std::unique_ptr<TableService>> services)
      : context_(context), services_(services) {}

  // Returns a new point. With `waited_for` a worker is waiting for it, so a commit begins at once.
  uint64_t add(bool waited_for);
  bool is_safe(uint64_t point) const { return point <= safe_; }

  // The node that has this node's backups has answered a ping, so it has received all earlier
  // messages. A commit for which a worker waits needs that answer.
  void on_pong() { ++pongs_; }
  // Begins a commit if one is due. Call it before the tables' TableService::poll().
  void begin_commit();
  // Ends the commits that are complete, and lets the workers see that their points are safe.
  void end_commits();

 private:
  struct Commit {
    uint64_t point = 0;
    // The number of pings that must have been answered before the commit ends.
    uint64_t pings = 0;
    std::vector<TableService::Commit> of_tables;
  };

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  // The latest point, and the latest for which a worker waits.
  uint64_t last_ = 0;
  uint64_t waited_for_ = 0;
  uint64_t begun_ = 0;  // the last point that a commit covers
  uint64_t safe_ = 0;
  std::deque<Commit> commits_;
  std::optional<Instant> last_commit_;
  uint64_t pings_ = 0;
  uint64_t pongs_ = 0;
};

}  // namespace hemiola::table
