// One node's part of the parameter server protocol for one *table*, a matrix of parameters. Each
// row has an *owner*, the node that stores it. Other nodes cache *copies* of single rows, and may
// keep *backups* in case the owner fails. Owners change only at the start of a *generation*, which
// is the time between two changes of the job's set of nodes. A worker's *clock* counts its steps.
//
// This class routes the workers' requests (*calls*) and other nodes' messages to the classes that
// do the work:
//
//   as a user of rows    RowFetcher, UpdateSender, CacheEvictor   (cache/)
//   as their owner       RowServer, PushApplier                   (owner/)
//   against failures     Replicator, Handover                     (recovery/)
//
// table_service.h describes the public methods in more detail.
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
  // `table` has this node's rows, caches and log of sent updates. `context` has what all tables
  // share, such as the node's rank, the current time and the outgoing messages.
  RowService(Context& context, NodeTable& table);

  // The start of a generation. The nodes exchange *inventories*, which list the groups of rows that
  // each has. plan() chooses the owners from them, and hand_over() moves the rows there.
  // `lost_rows` replaces rows that no node has any more, from a checkpoint or with initial values.
  // plan() returns false if an inventory is malformed, and hand_over() returns false while it has
  // work left. start() is called when all nodes have their rows.
  void write_inventory(Writer& writer) const override { Handover::write_inventory(table_, writer); }
  bool plan(std::span<const Bytes> inventories) override;
  bool hand_over(LostRows& lost_rows) override { return handover_->proceed(lost_rows); }
  void start() override;
  // Whether the start of the generation is complete on this node, so that workers may proceed.
  bool is_ready_for_workers() const override;
  // Whether the missing backups of this node's rows have been made, and the superfluous ones
  // deleted.
  bool is_replicated() const override;
  // Whether some rows must move to other owners in the next generation to even out the load.
  bool needs_rebalancing() const override { return !is_balanced_; }
  void end_generation() override;

  // Handles a *section*, the part of another node's message that concerns this table. Returns false
  // if it is malformed.
  bool handle(const ReceivedSection& section) override;
  void poll() override;  // sends the pending rows, backups and acknowledgements that are due
  // Reports that this node's rows now contain all updates made at clocks below `complete`.
  // `at_barrier` says that the workers have reached this clock by meeting at a barrier.
  void advance(Clock complete, bool at_barrier) override;

  // The calls of workers. fetch() reads rows, push() applies a call's updates for this table
  // (`part`), and intend() announces rows that will be used soon (*intents*). flush() passes on the
  // changes that a worker has made directly through pointers to rows, which `uses` lists. expire()
  // removes rows that have not been updated for a configured number of steps.
  void fetch(FetchCall& call) override;
  void push(const TableCall& call, TablePush& part) override;
  void intend(const TableCall& call, std::vector<Intent>& intents) override;
  void flush(const FlushCall& call, RowUses& uses) override;
  void expire(ExpireCall& call) override;
  // Workers must wait while the log of sent updates exceeds 24 MiB, unless training must be
  // reproducible bit by bit. If they must, this returns the owner for which the log holds the most
  // bytes.
  std::optional<NodeId> backlog() const override;

  // This node numbers its messages of updates, and keeps them in a log in case they must be resent.
  // flushed() returns the latest number. is_delivered() says whether the messages up to such a
  // number count as delivered, so that a worker's new clock may be announced to other nodes. With
  // at most 8 nodes (ClockTree::kFanOut) it is enough that they were sent. With more, their
  // receivers must have acknowledged them, because clocks are then announced through a tree of
  // nodes (clock_tree.h).
  uint64_t flushed() const override { return table_.log.last_number(); }
  bool is_delivered(uint64_t flushed) const override;
  // A *commit* brings all updates so far into the backups. `urgent` says that a worker waits for
  // it.
  Commit begin_commit(bool urgent) override;
  bool is_committed(const Commit& commit) const override;
  // Whether some updates reach the backups only by a commit, so that regular commits are needed.
  bool holds_back_updates() const override;
  Duration time_between_commits() const override;

  // Adds to `sum` the sizes of what is stored besides rows, such as the log of sent updates.
  void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const override;

 private:
  // The objects that work on the node's cache of copies with the index `number`. The workers share
  // one cache, unless training must be reproducible bit by bit; then each has its own.
  struct CacheParts {
    CacheParts(RowService& service, uint32_t number);

    RowCache& cache;
    UpdateSender sender;
    CacheEvictor evictor;
    RowFetcher fetcher;
  };

  CacheParts& cache_of(WorkerId worker) { return *caches_[table_.cache_of(worker)]; }
  // The first handles another node's requests concerning rows that this node owns. The second
  // handles what the owners of other rows send to this node.
  bool handle_as_owner(const ReceivedSection& section);
  bool handle_from_owner(const ReceivedSection& section);
  // Records that the node `author` has changed rows that this node owns, so that backups and copies
  // get updated.
  void note_changes(std::span<const OwnedRow> rows, NodeId author);
  // After the set of nodes has changed: sends logged updates again, to the rows' present owners.
  void resend_log();
  // The caller of the next three functions holds the cache's lock. This one prefetches the rows
  // that the worker's intents (cache/intents.h) announce for `clock` or shortly after it, and drops
  // the intents that concern only earlier clocks.
  void act_on_intents(WorkerId worker, Clock clock);
  // Prefetches rows. `mode` says whether the owner is to send later changes of these rows. The
  // copies must have all updates made at clocks below `needed`, and are wanted for `clocks` steps.
  void prefetch_rows(CacheParts& parts, std::span<const Key> keys, CopyMode mode, Clock needed,
                     int64_t clocks);
  // These rows are no longer wanted, so their copies may be evicted.
  void stop_wanting(CacheParts& parts, std::span<const Key> keys);

  Context& context_;
  NodeTable& table_;
  Intents intents_;
  WantedRows wanted_;  // the rows that this node's workers will use soon, or use frequently
  std::vector<RowFinder> finders_;  // look up owned rows by key; one for each requesting node
  PushApplier applier_;
  RowServer server_;
  Replicator replicator_;
  std::vector<std::unique_ptr<CacheParts>> caches_;

  std::optional<Handover> handover_;
  bool started_ = false;
  bool is_balanced_ = true;            // the opposite of needs_rebalancing()
  bool repairs_before_start_ = false;  // workers wait until all backups are complete
  uint32_t nodes_resending_ = 0;       // how many nodes' resent updates have not all arrived yet
  // The number of the last completed *sweep*, a transfer of changed rows to the backups.
  uint64_t reported_sweep_ = 0;
  Clock last_barrier_;  // the clock at which the workers last met at a barrier
  // flushed() at the last advance(). It is used only in bulk synchronous training that must be
  // reproducible bit by bit (`bsp strict`).
  uint64_t last_push_of_complete_clocks_ = 0;
};

}  // namespace hemiola::table
