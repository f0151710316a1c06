// The TableServices of a node. It notes which of them an event has used, and polls and questions
// only those, so that the cost of an event does not grow with the number of tables.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "hemiola/table/cache/cache_budget.h"
#include "hemiola/table/table_service.h"

namespace hemiola::table {

class Services {
 public:
  // All services count as used until the first poll().
  Services(Context& context, std::vector<std::unique_ptr<TableService>> services);

  size_t size() const { return services_.size(); }
  // These mark the services as used.
  TableService& use(size_t table);
  std::span<const std::unique_ptr<TableService>> use_all();
  // For calls of const methods.
  std::span<const std::unique_ptr<TableService>> view() const { return services_; }

  // Polls the services that were used since the last call, or whose Context::wake_at() is due.
  void poll();
  uint64_t polls() const { return polls_; }  // of single services, so far

  // TableService's methods of the same names, over all tables.
  bool holds_back_updates();
  Duration time_between_commits();
  // Whether workers must wait, because too many of their pushes were not safe at the last poll().
  bool has_backlog() const;
  NodeId slowest_owner() const;  // REQUIRES: has_backlog()
  // Call it before TableService::flush(), which makes the caches fit their new capacities.
  void rebalance_caches() { cache_budget_.rebalance(); }

 private:
  // What a service has answered when it was last used.
  struct Status {
    bool is_used = false;
    bool holds_back_updates = false;
    size_t backlog_bytes = 0;
    Duration time_between_commits;
    std::optional<Instant> wake;
  };

  void mark_used(size_t table);
  void update_statuses();

  Context& context_;
  const std::vector<std::unique_ptr<TableService>> services_;
  std::vector<Status> statuses_;
  CacheBudget cache_budget_;
  uint64_t polls_ = 0;

  // These follow from `statuses_`.
  std::vector<size_t> used_;
  std::set<std::pair<Instant, size_t>> wakes_;
  size_t holding_back_ = 0;
  size_t backlog_bytes_ = 0;
  Duration time_between_commits_;

  size_t requested_bytes_ = 0;  // the part of the backlog whose backups have been requested
};

}  // namespace hemiola::table
