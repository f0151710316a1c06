// Tracks when a worker's updates have become durable against the failure of one node. The model
// consists of *tables*, which are matrices of parameters. Each row is stored by one node, and
// another node keeps a *backup* of it.
//
// A worker may report a block (a part of the training data) as done only when its updates cannot be
// lost any more. The worker therefore asks for a *point*, a sequence number that stands for all its
// updates so far. A point is *safe* once these updates are durable.
//
// A *commit* makes safe all points that were issued before it began. When it begins, every table
// sends the updates that it has buffered. It ends when these updates, and the changes to the rows
// that this node stores, have reached the backups. Commits can be expensive, so each table can set
// a minimum time between them, which applies unless a worker is waiting for a point to become safe.
#pragma once

#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/table_service.h"

namespace hemiola::table {

class SafePoints {
 public:
  // `context` gives access to the node's current time and outgoing messages. Each of the `services`
  // handles the reads, updates and backups of one table on this node.
  SafePoints(Context& context, std::span<const std::unique_ptr<TableService>> services)
      : context_(context), services_(services) {}

  // Returns a new point. With `waited_for` a worker is waiting for it, so a commit begins at once.
  uint64_t add(bool waited_for);
  bool is_safe(uint64_t point) const { return point <= safe_; }

  // A commit for which a worker waits also pings the node that keeps the backups of this node's
  // rows, and cannot end before the answer (the *pong*), which shows that all earlier messages have
  // arrived there. Updates do not need this, so other commits send no ping. It lets a waiting
  // worker on the job's coordinating node know that its reports of finished blocks have reached a
  // second node too. Call this for each pong.
  void on_pong() { ++pongs_; }
  // Begins a commit if one is due. Call it before TableService::poll(), in which each table sends
  // its pending messages.
  void begin_commit();
  // Ends the commits that are complete, and lets the workers see that their points are safe.
  void end_commits();

 private:
  struct Commit {
    uint64_t point = 0;  // the last point that it makes safe
    // The number of pings that must have been answered before the commit ends.
    uint64_t pings = 0;
    std::vector<TableService::Commit> of_tables;  // each table's part of the commit
  };

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
  // The latest point, and the latest for which a worker waits.
  uint64_t last_ = 0;
  uint64_t waited_for_ = 0;
  uint64_t begun_ = 0;  // the last point for which a commit has begun
  uint64_t safe_ = 0;   // the last point that is safe
  std::deque<Commit> commits_;
  std::optional<Instant> last_commit_;  // when the last commit began
  uint64_t pings_ = 0;
  uint64_t pongs_ = 0;
};

}  // namespace hemiola::table
