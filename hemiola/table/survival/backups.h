// Asynchronous backups of rows, which let the tables survive the failure of one node.
//
// The nodes form a ring. Each sends the rows that have changed to the next node, and stores those
// of the previous one. Workers do not wait for this. Instead, the node that made an update keeps it
// until the update is reported safe, that is, contained in the row's backup.
//
// Changed rows are queued and sent in rounds, of which at most kRoundsOpen are in flight. A row
// that changes repeatedly while it waits is sent once, so a slow backup makes the rounds larger and
// not the queue longer. A sweep sends all rows that were queued when it began, in one or more
// rounds, and sweeps are TableOptions::pace apart. When a sweep has arrived, every update logged
// before it began is safe.
//
// A rotated partition is large and changes all the time. If only this node has changed it, its
// backup is deferred until the next catch-up. That comes after one `pace` for each kCatchUpBytes
// sent in the last one, or as soon as a worker waits for it.
//
// Under every placement but static, the updates in each row (rows/units.h) are logged even without
// backups, because that list migrates with the row.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/survival/generation.h"

namespace hemiola {

class Backups {
 public:
  static constexpr uint64_t kTimer = 2;  // tag of the timers that it sets

  Backups(TableSet& tables, Streams& streams);

  // Rows have backups.
  bool on() const { return on_; }
  NodeId kept_by() const { return next(tables_.place().self); }
  // Tells how often a row has moved; set once.
  void set_moves(std::function<uint32_t(TableId, Key)> moves) { moves_ = std::move(moves); }

  // As owner: a row changed; this update was added to it. may_wait: no other node waits for that.
  void changed(TableId table, Key key, bool may_wait = false);
  void added(TableId table, Key key, Unit unit) {
    if (!logs_[table.value]) return;
    logs_[table.value]->add(key, unit);
  }

  [[gnu::always_inline]] void prefetch(TableId table, Key key) const {
    if (logs_[table.value]) logs_[table.value]->prefetch(key);
  }

  // The row moves away: writes its units, which the new owner reports from now on.
  uint32_t give(TableId table, Key key, Writer& writer);
  // `giver` has given this node the row, in its move number `moves`.
  void take(TableId table, Key key, std::span<const UnitRecord> units, NodeId giver,
            uint32_t moves);
  // A row that was given away is safe there: its backup here can go.
  void forget_backup(TableId table, GoneRecord gone);
  // The units in an owned row.
  void units(TableId table, Key key, std::vector<UnitRecord>& into) const;

  // Queues the deferred partitions if it is time, or those of a slice (restore.h).
  void catch_up(Instant now, bool hurry);
  void catch_up(TableId table, Key begin, Key end);
  // All that has changed so far is queued after so many catch-ups.
  uint64_t catch_up_of_now() const { return catch_ups_ + (waiting_.empty() ? 0 : 1); }
  bool has_caught_up(uint64_t number) const { return waiting_.empty() || catch_ups_ >= number; }

  // An origin has dropped its batches below `low`.
  void keeps_from(NodeId origin, uint32_t low);

  // Sends a round if it is time. hurry: without pace.
  void round(Instant now, bool hurry, Outbox& out);
  void on_timer() { timer_set_ = false; }
  // The backup has everything.
  bool idle() const { return queue_.empty() && rounds_.empty() && gone_.empty() && !sweep_; }

  // Messages of the node whose backups are here. False: cannot be read.
  bool on_backup(const Bytes& message);
  bool on_gone(Reader& reader);
  // After each message: acts on rounds that have arrived at the backup.
  void collect(Outbox& out);
  // This node's own updates that became safe since the last call.
  std::vector<SafeRecord> take_own_safe() { return std::exchange(own_safe_, {}); }

  // Everything that has changed so far is safe once this sweep has arrived.
  uint64_t sweep_of_now() const {
    const bool all_taken = queue_.size() == (sweep_ ? sweep_->left : 0);
    return sweeps_begun_ + (all_taken ? 0 : 1);
  }
  // How many sweeps have arrived.
  uint64_t sweeps() const { return sweeps_; }

  // Units remembered, in all tables.
  size_t units_logged() const;

  // A later generation has no BackupStore until workers start. Backups that arrive earlier wait
  // here.
  std::vector<Bytes> take_early() { return std::exchange(early_, {}); }
  void set_backup_store(std::shared_ptr<BackupStore> backup_store) {
    backup_store_ = std::move(backup_store);
  }
  const std::shared_ptr<BackupStore>& backup_store() const { return backup_store_; }
  // Rows whose last change may not have reached the backup. Rotated partitions are left out,
  // because the old backup has all work that counted as done, and the next generation renews them
  // in slices.
  RowList unsafe() const;
  std::vector<std::unique_ptr<UnitLog>> take_logs() { return std::move(logs_); }

 private:
  static constexpr uint32_t kRoundsOpen = 2;
  static constexpr size_t kChunkBytes = size_t{1} << 20;
  static constexpr size_t kRoundBytes = size_t{4} << 20;
  static constexpr size_t kCatchUpBytes = size_t{16} << 20;
  static constexpr size_t kTakenBytes = size_t{8} << 20;  // their givers keep them until a sweep

  struct Queued {
    TableId table;
    Key key;
  };
  struct Sweep {
    size_t left = 0;             // rows of the queue that it has still to send
    std::vector<uint64_t> ends;  // by table: end of the log when it began
  };
  struct Round {
    uint32_t number = 0;                          // of its last message
    std::optional<std::vector<uint64_t>> covers;  // Sweep::ends, if a sweep ended with it
    std::vector<Queued> rows;
  };

  NodeId next(NodeId node) const { return NodeId{(node.value + 1) % tables_.place().nodes}; }
  bool put_row(Writer& writer, TableId table, Key key);
  void send_round(Outbox& out);
  void send_gone(Outbox& out);
  void report(const std::vector<uint64_t>& covers, Outbox& out);
  void report_units(UnitLog& log, uint64_t from, uint64_t end,
                    std::vector<std::vector<SafeRecord>>& safe,
                    std::vector<std::vector<GoneRecord>>& migrations) const;

  TableSet& tables_;
  bool on_;
  Duration pace_;
  Streams& streams_;
  std::function<uint32_t(TableId, Key)> moves_;
  std::vector<std::unique_ptr<UnitLog>> logs_;  // by table, where units are logged
  std::vector<uint32_t> low_;                   // by origin
  std::vector<Arena<uint64_t>> queued_;         // by table: a bit per key
  std::deque<Queued> queue_;
  std::set<std::pair<TableId, Key>> waiting_;  // partitions whose backup is deferred
  uint64_t catch_ups_ = 0;
  Instant next_catch_up_;
  size_t taken_bytes_ = 0;  // of rows that have come since the last sweep began
  std::vector<std::vector<GoneRecord>> gone_records_;  // by table, to be sent
  std::vector<TableId> gone_;                          // tables that have some
  std::optional<Sweep> sweep_;
  // A row changed after the last sweep began. That may send it, but only the next reports it safe.
  bool changed_since_ = false;
  uint64_t sweeps_begun_ = 0;
  uint64_t sweeps_ = 0;
  std::deque<Round> rounds_;        // in flight
  std::vector<uint64_t> reported_;  // by table: all before this place in the log were reported
  std::vector<SafeRecord> own_safe_;
  std::vector<UnitRecord> units_;
  Instant next_round_;
  bool timer_set_ = false;
  std::vector<Bytes> early_;
  std::shared_ptr<BackupStore> backup_store_;
};

}  // namespace hemiola
