// The TableService of a table that is not rotated. It routes calls and messages to the classes in
// cache/, owner/ and recovery/. Owners change only at the start of a generation.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "hemiola/table/cache/row_fetcher.h"
#include "hemiola/table/owner/push_applier.h"
#include "hemiola/table/owner/row_server.h"
#include "hemiola/table/recovery/handover.h"
#include "hemiola/table/table_service.h"

namespace hemiola::table {

class RowService final : public TableService {
 public:
  RowService(Context& context, NodeTable& table);

  void write_inventory(Writer& writer) const override { Handover::write_inventory(table_, writer); }
  bool plan(std::span<const Bytes> inventories) override;
  bool hand_over(LostRows& lost_rows) override { return handover_->proceed(lost_rows); }
  void start() override;
  bool is_ready_for_workers() const override;
  bool is_replicated() const override;
  bool needs_rebalancing() const override { return !is_balanced_; }
  void end_generation() override;

  bool handle(const ReceivedSection& section) override;
  void poll() override;
  void advance(Clock complete, bool at_barrier) override;

  void send_request(std::shared_ptr<RowRequest> request) override {
    links_.request(std::move(request));
  }
  void fetch(FetchCall& call) override;
  void push(const TableCall& call, TablePush& part) override;
  void intend(const TableCall& call, std::span<Intent> intents) override;
  void flush(const FlushCall& call, RowUses& uses) override;
  void expire(ExpireCall& call) override;
  size_t backlog_bytes() const override;
  void request_backups() override;

  // These are numbers of pushes. A push is delivered when it has been sent or, if
  // ClockTree::needs_push_acks(), acknowledged.
  uint64_t flushed() const override { return table_.log.last_number(); }
  bool is_delivered(uint64_t flushed) const override;
  Commit begin_commit(bool urgent) override;
  bool is_committed(const Commit& commit) const override;
  bool holds_back_updates() const override;
  Duration time_between_commits() const override;

  void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const override;

 private:
  // The objects that work on one of NodeTable::caches.
  struct CacheParts {
    CacheParts(RowService& service, uint32_t number);

    RowCache& cache;
    UpdateSender sender;
    CacheEvictor evictor;
    RowFetcher fetcher;
  };

  CacheParts& cache_of(WorkerId worker) { return *caches_[table_.cache_of(worker)]; }
  bool handle_as_owner(const ReceivedSection& section);
  bool handle_from_owner(const ReceivedSection& section);
  void note_changes(std::span<const OwnedRow> rows, NodeId author);
  // The caller of the next three functions holds the cache's lock.
  void act_on_intents(WorkerId worker, Clock clock);
  void count_uses(RowCache& cache, std::span<const Key> keys);
  void prefetch_rows(CacheParts& parts, std::span<const Key> keys, CopyMode mode, Clock needed,
                     int64_t clocks);
  void stop_wanting(CacheParts& parts, std::span<const Key> keys);

  Context& context_;
  NodeTable& table_;
  Intents intents_;
  WantedRows wanted_;
  OwnerLinks links_;
  std::vector<RecentPulls> pulls_;  // by requesting node
  PushApplier applier_;
  RowServer server_;
  Replicator replicator_;
  std::vector<std::unique_ptr<CacheParts>> caches_;

  std::optional<Handover> handover_;
  bool started_ = false;
  bool is_balanced_ = true;
  bool repairs_before_start_ = false;  // workers wait until all backups are complete
  uint32_t nodes_resending_ = 0;       // how many nodes' resent updates have not all arrived yet
  // The last completed sweep of `replicator_`.
  uint64_t reported_sweep_ = 0;
  uint64_t last_requested_push_ = 0;  // flushed() at the last request_backups()
  Clock last_barrier_;
  // flushed() at the last advance(). Only strict tables use it.
  uint64_t last_push_of_complete_clocks_ = 0;
};

}  // namespace hemiola::table
