// Tracks when a worker's updates have become durable against the failure of one node.
//
// A block of data may be reported as done only when its updates cannot be lost any more. The worker
// therefore asks for a numbered *point* that follows all its changes so far. A *commit* makes all
// earlier points safe: every table sends what it holds back, and the commit ends when all of that,
// and the changes of this node's own rows, have reached the backups. Commits can be expensive, so
// they keep a distance unless a worker is waiting.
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

  uint64_t add(bool waited_for);
  bool is_safe(uint64_t point) const { return point <= safe_; }

  void on_pong() { ++pongs_; }
  // Begins a commit if one is due. Call it before the services are polled.
  void begin_commit();
  // Publishes the points that have become safe.
  void end_commits();

 private:
  struct Commit {
    uint64_t point = 0;
    uint64_t pings = 0;
    std::vector<TableService::Commit> of_tables;
  };

  Context& context_;
  const std::span<const std::unique_ptr<TableService>> services_;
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
