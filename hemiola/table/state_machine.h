// The state machine that serves the distributed tables on one node.
//
// It connects three parts: the Keeper, which holds and moves rows, the Backups, which copy changed
// rows to another node, and the ClockBoard, which tracks the progress of all workers. Everything
// that they send to a node goes over one reliable, ordered stream (core/streams.h), so none of them
// deals with broken connections.
//
// The order of that stream is what bounds staleness. When a worker ticks, its TickCall lists the
// keys that it may have changed. The changes are sent to the rows' owners, followed by a clock mark
// to all nodes. Once the marks of all nodes have passed a clock, this node's rows contain every
// update before that clock. It then answers the requests that were waiting for it, refreshes the
// copies on other nodes, and releases workers that were too far ahead.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/clock_board.h"
#include "hemiola/table/keeper/keeper.h"
#include "hemiola/table/safe_points.h"
#include "hemiola/table/survival/backups.h"
#include "hemiola/table/survival/handover_state.h"
#include "hemiola/table/survival/restore.h"

namespace hemiola {

class TableStateMachine : public TableSurvivor {
 public:
  // The tables are shared with the workers of this node and must outlive this object.
  explicit TableStateMachine(TableSet& tables);

  ~TableStateMachine() override;

  // For a later generation: resumes from the nodes' handover state. All nodes of the membership
  // must use this constructor. After Connected it exchanges rows with the others, and reports
  // StateReady when workers may start, which can be before all rows have arrived.
  TableStateMachine(TableSet& tables, TableRestore restore);

  // The rows came from a checkpoint, so they need backups before workers start. To be called before
  // any event, in a first generation, on all nodes.
  void rows_were_loaded();

  void on(Event& event, Instant now, Outbox& out) override;

  TableHandoverState handover_state() override;
  // All rows that the node before this one has changed; nullptr: some may be missing.
  const BackupStore* whole_backups() const {
    return vouches_ && (!restore_ || restore_->whole()) ? backups_.backup_store().get() : nullptr;
  }

  RowsRecovered rows_recovered() const {
    return restore_ ? restore_->recovered() : RowsRecovered{};
  }

  // What this node retains in case another fails. It shrinks to little when no updates are in
  // flight.
  struct Remembered {
    size_t units = 0;          // updates known to be in rows
    size_t journal_bytes = 0;  // own updates that might have to be sent again
    size_t migrations = 0;     // rows given away
  };
  Remembered remembered() const {
    return {backups_.units_logged(), keeper_.journal().bytes(), keeper_.migrations()};
  }

 private:
  TableStateMachine(TableSet& tables, bool initial);

  static constexpr Duration kLongWait = seconds(10);

  struct Waiting {
    TableCall* call = nullptr;
    Instant since;
    Instant said;
  };

  void on_call(TableCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& envelope, Outbox& out);
  bool take(const Envelope& envelope, Outbox& out);
  void flush(WorkerId worker, Clock clock, std::vector<DirtyKeys>& dirty, Outbox& out);
  void add_what_was_left_out(std::vector<DirtyKeys>& dirty);
  void worker_is_at(WorkerId worker, Clock clock, bool barrier);
  bool clocks_settled();
  void on_notice(const Notice& notice, Instant now, Outbox& out);
  // state_machine_survival.cc
  bool take_survival(const Envelope& envelope, Outbox& out);
  void begin_work(Outbox& out);
  bool holds_back(const Envelope& envelope, Outbox& out);
  void restore_more(Outbox& out);
  void on_timer(Instant now, Outbox& out);
  void clocks_moved(Outbox& out);
  void release_waiting(Outbox& out);
  bool may_go_on(const TableCall& call) const;
  std::string why_waits(const TableCall& call) const;
  void wait(TableCall& call, Instant now, Outbox& out);

  TableSet& tables_;
  Streams streams_;
  Backups backups_;
  Keeper keeper_;
  SafePoints safe_points_;
  ClockBoard board_;
  // Clocks of workers here that do not count yet: some updates of moving rows are not settled.
  struct Unsettled {
    WorkerId worker;
    Clock clock;
    bool barrier = false;
    uint32_t batch = 0;
  };
  std::deque<Unsettled> unsettled_;
  std::unique_ptr<Restore> restore_;  // in a later generation
  // By sender: a message that names due rows, and all behind it; each with its Restore::seek.
  std::map<NodeId, std::deque<std::pair<Envelope, uint64_t>>> held_;
  bool ready_ = true;    // workers may start
  bool vouches_ = true;  // all rows that the node before this one has changed have backups here
  bool connected_ = false;
  bool loaded_ = false;  // from a checkpoint
  bool needs_leavers_ = false;
  MarkBody told_;                 // the last mark that was sent
  uint32_t told_low_ = 0;         // and the journal's oldest batch then
  std::vector<Waiting> waiting_;  // ticks, barriers, pushes and fetches that are not done
  bool timer_set_ = false;
};

}  // namespace hemiola
