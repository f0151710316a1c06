// Tracks when a worker's updates would survive the failure of one node.
//
// A *point* is a sequence number that stands for all of a worker's updates so far. A *commit* makes
// the points before it safe: every table sends what it has buffered, and the commit ends when that
// and the changes of this node's rows are in the backups. Commits can be expensive, so a table can
// set a minimum time between them.
#pragma once

#include <deque>
#include <vector>

#include "hemiola/table/services.h"

namespace hemiola::table {

class SafePoints {
 public:
  SafePoints(Context& context, Services& services) : context_(context), services_(services) {}

  // Returns a new point. With `waited_for`, a commit begins at once.
  uint64_t add(bool waited_for);
  bool is_safe(uint64_t point) const { return point <= safe_; }

  // A commit for which a worker waits also needs a pong from the backup node. Updates do not need
  // it, but it tells a worker that its reports of finished blocks have arrived there
  // (NextBlock::reports_to_backup).
  void on_pong() { ++pongs_; }
  // Begins a commit if one is due. Call it before TableService::poll().
  void begin_commit();
  // Ends the commits that are complete, and lets the workers see that their points are safe.
  void end_commits();

 private:
  struct Commit {
    uint64_t point = 0;  // the last point that it makes safe
    // The number of pings that must have been answered before the commit ends.
    uint64_t pings = 0;
    std::vector<TableService::Commit>
        of_tables;  // those of the last tables are removed when complete
  };

  Context& context_;
  Services& services_;
  // The latest point, and the latest for which a worker waits.
  uint64_t last_ = 0;
  uint64_t waited_for_ = 0;
  uint64_t begun_ = 0;  // the last point for which a commit has begun
  uint64_t safe_ = 0;
  std::deque<Commit> commits_;
  std::optional<Instant> last_commit_;  // when the last commit began
  uint64_t pings_ = 0;
  uint64_t pongs_ = 0;
};

}  // namespace hemiola::table
