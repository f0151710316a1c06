// The tables of one node, which its workers and its event loop share.
//
// Workers read and change rows directly, without a call to the event loop, as long as their copies
// are fresh enough. For that decision the loop publishes its progress here in atomic variables: the
// clock of the slowest worker, the clock through which the copies from each node are complete, and
// the last safe point. A TableSet serves one membership, and the next one takes over its memory.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/table/rows/rows.h"
#include "hemiola/table/rows/sampling.h"

namespace hemiola {

class TableSet {
 public:
  // Throws Error for invalid options. copies: on how many nodes each row is stored, 1 or 2, but
  // not more than there are nodes. before: the tables of this node under the last membership.
  TableSet(std::vector<TableOptions> tables, Place place, Sampling sampling = {},
           uint32_t copies = 1, Homes homes = {},
           std::span<const std::unique_ptr<Rows>> before = {});

  const Place& place() const { return place_; }
  const Homes& homes() const { return homes_; }
  uint32_t size() const { return static_cast<uint32_t>(tables_.size()); }
  // 2: the next node has a backup of each row that this one owns (table/survival/backups.h).
  uint32_t copies() const { return copies_; }
  Rows& rows(TableId table) const { return *tables_[table.value]; }
  // Moves the rows out; the set must not be used afterwards.
  std::vector<std::unique_ptr<Rows>> take_rows() { return std::move(tables_); }
  bool any_due() const {
    return std::ranges::any_of(tables_, [](const auto& rows) { return rows->any_due(); });
  }

  // The tables of the model differ from the physical tables of this set only under rotation, where
  // consecutive rotated tables whose TableOptions::model() has the same name hold one table of the
  // model. Saved models and checkpoints number tables as the model does.
  bool rotated() const { return rotated_; }  // at least one table is
  // The number of tables of the model.
  uint32_t in_model() const { return static_cast<uint32_t>(model_starts_.size()) - 1; }
  // The physical tables that hold a table of the model.
  std::span<const std::unique_ptr<Rows>> holding(TableId model_table) const {
    const uint32_t first = model_starts_[model_table.value];
    return std::span(tables_).subspan(first, model_starts_[model_table.value + 1] - first);
  }
  const TableSpec& model_spec(TableId model_table) const {
    return holding(model_table).front()->options().model();
  }
  // The table of the model whose rows a physical table holds.
  TableId model_table_of(TableId table) const;

  TableId find(std::string_view name) const;

  // What workers draw from; each Client makes its samplers from it.
  const Sampling& sampling() const { return sampling_; }

  // The tightest bound of all tables: how far a worker may be ahead of the slowest.
  const StalenessRule& gate() const { return gate_; }
  // No other thread or node needs to know when a worker ticks.
  bool ticks_alone() const { return ticks_alone_; }
  // No other node does: there is no bound, and nobody keeps copies.
  bool ticks_unheard() const { return ticks_unheard_; }

  // The clock of the slowest worker of the job. The loop thread stores it after the rows that are
  // complete through it.
  std::atomic<int32_t> slowest{0};

  // How often the loop has unlinked rows. A worker that reads n while it holds no pointers, as at a
  // tick, can no longer reach rows of the first n unlinkings.
  std::atomic<uint64_t> unlinkings{0};

  // With backups: everything that workers of this node changed before the SecureCall that returned
  // this number is on two nodes.
  std::atomic<uint64_t> safe_point{0};

  // By local worker, written when it ends: rows of whose change the loop may not have heard.
  std::vector<std::vector<std::pair<TableId, Key>>> unreported;

  // Our kept copies of a node's rows are complete through this clock.
  Clock round_of(NodeId node) const {
    return Clock{rounds_[node.value].load(std::memory_order_acquire)};
  }
  void set_round(NodeId node, Clock clock) {
    rounds_[node.value].store(clock.value, std::memory_order_release);
  }

  // The clock through which a copy is complete.
  Clock complete(const Copies& copies, uint32_t slot) const {
    const NodeId source = copies.source(slot);
    return std::max(copies.tag(slot), source == Copies::kNobody ? Clock{0} : round_of(source));
  }
  // `copies` has the row itself, or a copy that is complete through `needed`.
  bool is_fresh(const Copies& copies, Key key, Clock needed) const {
    const Copies::Found found = copies.look(key);
    return found.owned || (found.slot != Copies::kNone && complete(copies, found.slot) >= needed);
  }

  // The loop's statistics of a table; read after the run.
  struct Moves {
    std::atomic<uint64_t> moved{0};  // rows that this node took over
    std::atomic<uint64_t> kept{0};   // copies that came to be kept fresh
    std::atomic<uint32_t> hops{0};   // most forwards that a request needed to reach the owner
  };
  Moves& moves(TableId table) { return *moves_[table.value]; }

 private:
  void check(const Sampling::Source& source) const;

  Place place_;
  Homes homes_;
  Sampling sampling_;
  uint32_t copies_;
  std::vector<std::unique_ptr<Rows>> tables_;
  // By table of the model, the first physical table that holds it. The last element is size().
  std::vector<uint32_t> model_starts_;
  bool rotated_ = false;
  StalenessRule gate_;
  bool ticks_alone_ = true, ticks_unheard_ = true;
  Arena<std::atomic<int32_t>> rounds_;
  std::vector<std::unique_ptr<Moves>> moves_;
};

}  // namespace hemiola
